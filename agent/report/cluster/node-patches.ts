import type { NodeCondition } from '#config/signal.ts';
import { asList, asRecord, asString, type PlainRecord, type PlainValue } from '#config/text/plain-value.ts';
import { timestamp } from './event-document.ts';
import { type ConditionState, type DesiredConditions, NO_CONDITIONS } from './node-conditions.ts';

/** The prefix of nodeqos' conditions and taints. No kubelet or controller writes anything under it. */
const DOMAIN = 'nodeqos.dev';
/** The maximum age of a condition's heartbeat (kubelet: nodeStatusReportFrequency). */
export const HEARTBEAT_MS = 300_000;

const MEMORY_TAINT = `${DOMAIN}/memory-pressure`;
const OWN_TAINTS: readonly (readonly [NodeCondition, string])[] = [
  ['DiskPressure', `${DOMAIN}/disk-pressure`],
  ['MemoryPressure', MEMORY_TAINT],
  ['PIDPressure', `${DOMAIN}/pid-pressure`],
];
const EFFECTS: Readonly<Partial<Record<ConditionState, string>>> = {
  True: 'NoSchedule',
  Easing: 'PreferNoSchedule',
};

/** A condition's status in the API. */
type ConditionStatus = Exclude<ConditionState, 'Easing'>;

/**
 * The strategic merge patch of nodes/NAME/status that sets the desired conditions; undefined if nothing is due. Conditions
 * are merged by type, so those of other writers stay. An unchanged condition keeps its lastTransitionTime and is rewritten
 * only when its heartbeat is five minutes old. One that is no longer desired is removed.
 */
export function conditionPatch(
  node: PlainRecord,
  desired: DesiredConditions,
  wallMs: number,
): PlainRecord | undefined {
  const now = timestamp(wallMs);
  const found = ownConditions(node);
  const wanted = [...desired].map(([condition, state]) => {
    const status = state === 'Easing' ? 'True' : state;
    const type = `${DOMAIN}/${condition}`;
    const before = found.get(type);
    const words = reasonAndMessage(condition, status);
    const isKept = before !== undefined && asString(before['status']) === status;
    const lastTransitionTime = (isKept ? asString(before['lastTransitionTime']) : undefined) ?? now;
    const isDue = !isKept || isOld(before, wallMs) || asString(before['message']) !== words.message;
    return { isDue, patch: { type, status, ...words, lastHeartbeatTime: now, lastTransitionTime } };
  });
  const types = new Set(wanted.map(({ patch }) => patch.type));
  const removed = [...found.keys()]
    .filter((type) => !types.has(type))
    .map((type) => ({ $patch: 'delete', type }));
  if (removed.length === 0 && !wanted.some(({ isDue }) => isDue)) return undefined;
  return { status: { conditions: [...removed, ...wanted.map(({ patch }) => patch)] } };
}

/**
 * The JSON patch of nodes/NAME that sets the taints for the desired conditions; undefined if the Node has them. The list is
 * replaced as a whole, after a test that nobody has changed it. A resourceVersion would instead go stale with every update of
 * the kubelet's status. The taint of an Unknown condition is left as it is.
 */
export function taintPatch(
  node: PlainRecord,
  desired: DesiredConditions,
): readonly PlainRecord[] | undefined {
  const taints = taintsOf(node);
  const own = OWN_TAINTS.flatMap(([condition, key]) => {
    const state = desired.get(condition) ?? 'False';
    if (state === 'Unknown') return [];
    return Object.values(EFFECTS).map((effect) => ({ key, effect, isWanted: effect === EFFECTS[state] }));
  });
  const missing = own.filter(({ key, effect, isWanted }) => isWanted && !taints.some(isOf(key, effect)));
  const kept = taints.filter(
    (taint) => !own.some(({ key, effect, isWanted }) => !isWanted && isOf(key, effect)(taint)),
  );
  if (missing.length === 0 && kept.length === taints.length) return undefined;
  const wanted = [...kept, ...missing.map(({ key, effect }) => ({ key, effect }))];
  return [
    // The API server omits an empty list, and treats a missing field as null.
    { op: 'test', path: '/spec/taints', value: taints.length === 0 ? null : taints },
    { op: 'add', path: '/spec/taints', value: wanted },
  ];
}

export function wantsTaint(desired: DesiredConditions): boolean {
  return [...desired.values()].some((state) => state in EFFECTS);
}

export function hasOwnTaints(node: PlainRecord | undefined): boolean {
  return node !== undefined && taintPatch(node, NO_CONDITIONS) !== undefined;
}

export function hasMakeRoomTaint(node: PlainRecord | undefined): boolean {
  return taintsOf(node).some(isOf(MEMORY_TAINT, 'NoSchedule'));
}

function taintsOf(node: PlainRecord | undefined): readonly PlainValue[] {
  return asList(asRecord(node?.['spec'])?.['taints']) ?? [];
}

function isOf(key: string, effect: string): (taint: PlainValue) => boolean {
  return (taint) => asRecord(taint)?.['key'] === key && asRecord(taint)?.['effect'] === effect;
}

/** Describes nodeqos' taints and conditions on a Node and how to remove them; undefined if there are none. */
export function marksText(node: PlainRecord, nodeName: string): string | undefined {
  const keys = OWN_TAINTS.map(([, key]) => key);
  const taints = taintsOf(node)
    .map((taint) => asString(asRecord(taint)?.['key']))
    .filter((key) => key !== undefined)
    .filter((key) => keys.includes(key));
  const conditions = [...ownConditions(node).keys()];
  if (taints.length + conditions.length === 0) return undefined;
  const what = [
    ...(taints.length === 0 ? [] : [`the taints ${taints.join(', ')}`]),
    ...(conditions.length === 0 ? [] : [`the conditions ${conditions.join(', ')}`]),
  ].join(' and ');
  const ways = [
    ...(taints.length === 0
      ? []
      : [`kubectl taint node ${nodeName} ${taints.map((key) => `${key}-`).join(' ')}`]),
    ...(conditions.length === 0 ? [] : [`kubectl edit node ${nodeName} --subresource=status`]),
  ].join(' and ');
  return `the Node ${nodeName} still has ${what} of nodeqos; unless an enforcing agent takes them over, remove them with ${ways}`;
}

function ownConditions(node: PlainRecord): ReadonlyMap<string, PlainRecord> {
  const conditions = asList(asRecord(node['status'])?.['conditions']) ?? [];
  const own = new Set(OWN_TAINTS.map(([condition]) => `${DOMAIN}/${condition}`));
  return new Map(
    conditions.flatMap((one): readonly (readonly [string, PlainRecord])[] => {
      const condition = asRecord(one);
      const type = asString(condition?.['type']);
      return condition !== undefined && type !== undefined && own.has(type) ? [[type, condition]] : [];
    }),
  );
}

/** Whether the condition's heartbeat is due. A time far in the future comes from a wrong clock, and counts as old too. */
function isOld(condition: PlainRecord, wallMs: number): boolean {
  const writtenMs = Date.parse(asString(condition['lastHeartbeatTime']) ?? '');
  return !(Math.abs(wallMs - writtenMs) < HEARTBEAT_MS);
}

interface ReasonAndMessage {
  readonly reason: string;
  readonly message: string;
}

/** The reason and message are constant for each status, since a message with numbers in it would need a patch every second. */
function reasonAndMessage(condition: NodeCondition, status: ConditionStatus): ReasonAndMessage {
  const what = WHAT[condition];
  switch (status) {
    case 'True':
      return {
        reason: 'EvictionThresholdMet',
        message: `an eviction threshold of ${what} is met, or was within the transition period`,
      };
    case 'False':
      return { reason: 'NoEvictionThresholdMet', message: `no eviction threshold of ${what} is met` };
    case 'Unknown':
      return { reason: 'SignalsNotRead', message: `the available ${what} could not be read` };
  }
}

const WHAT: Readonly<Record<NodeCondition, string>> = {
  DiskPressure: 'disk space or inodes',
  MemoryPressure: 'memory',
  PIDPressure: 'process IDs',
};
