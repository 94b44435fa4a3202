import { conditionOf, type NodeCondition } from '../../../config/signal.ts';
import { asList, asRecord, asString, type PlainRecord } from '../../../config/text/plain-value.ts';
import type { TickRecord } from '../../model/tick.ts';
import { timestamp } from './event-document.ts';

/** Nothing that a kubelet or a controller writes is in this domain. */
const DOMAIN = 'nodeqos.dev';
/** The maximum age of a condition's heartbeat (kubelet: nodeStatusReportFrequency). */
export const HEARTBEAT_MS = 300_000;

const OWN_TAINTS: readonly (readonly [NodeCondition, string])[] = [
  ['DiskPressure', `${DOMAIN}/disk-pressure`],
  ['MemoryPressure', `${DOMAIN}/memory-pressure`],
  ['PIDPressure', `${DOMAIN}/pid-pressure`],
];
const EFFECT = 'NoSchedule';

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
  const wanted = [...desired].map(([condition, status]) => {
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
 * The merge patch of nodes/NAME that sets the taints for the desired conditions; undefined if the Node has them. The list
 * is replaced as a whole: other taints are sent back unchanged, and the resourceVersion makes the patch fail after a
 * concurrent update. The taint of an Unknown condition is left as it is.
 */
export function taintPatch(node: PlainRecord, desired: DesiredConditions): PlainRecord | undefined {
  const taints = asList(asRecord(node['spec'])?.['taints']) ?? [];
  const isOf = (key: string) => (taint: PlainRecord | undefined) =>
    asString(taint?.['key']) === key && asString(taint?.['effect']) === EFFECT;
  const missing = OWN_TAINTS.filter(
    ([condition, key]) =>
      desired.get(condition) === 'True' && !taints.map((taint) => asRecord(taint)).some(isOf(key)),
  );
  const ended = OWN_TAINTS.filter(([condition]) => (desired.get(condition) ?? 'False') === 'False');
  const kept = taints.filter((taint) => !ended.some(([, key]) => isOf(key)(asRecord(taint))));
  if (missing.length === 0 && kept.length === taints.length) return undefined;
  const wanted = [...kept, ...missing.map(([, key]) => ({ key, effect: EFFECT }))];
  const resourceVersion = asString(asRecord(node['metadata'])?.['resourceVersion']) ?? '';
  return { metadata: { resourceVersion }, spec: { taints: wanted.length === 0 ? null : wanted } };
}

/** Describes nodeqos' taints and conditions on a Node and how to remove them; undefined if there are none. */
export function marksText(node: PlainRecord, nodeName: string): string | undefined {
  const keys = OWN_TAINTS.map(([, key]) => key);
  const taints = (asList(asRecord(node['spec'])?.['taints']) ?? [])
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
  return `the Node ${nodeName} still has ${what} of nodeqos; a run in enforce that shuts down cleanly removes them, or ${ways}`;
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

/** A time far in the future comes from a wrong clock, and counts as old too. */
function isOld(condition: PlainRecord, wallMs: number): boolean {
  const writtenMs = Date.parse(asString(condition['lastHeartbeatTime']) ?? '');
  return !(Math.abs(wallMs - writtenMs) < HEARTBEAT_MS);
}

interface ReasonAndMessage {
  readonly reason: string;
  readonly message: string;
}

/** Constant for each status: a message with numbers in it would need a patch every second. */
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

/** A condition's status in the API. */
type ConditionStatus = 'True' | 'False' | 'Unknown';

/** The conditions that the Node should have. An absent one should be removed. */
export type DesiredConditions = ReadonlyMap<NodeCondition, ConditionStatus>;

/** Since when none of a condition's signals could be read, monotonic. */
export type UnseenSince = ReadonlyMap<NodeCondition, number>;

/** Removes all of nodeqos' conditions and taints. */
export const NO_CONDITIONS: DesiredConditions = new Map();

/** One tick without readings is no reason to alert the cluster. */
const UNKNOWN_AFTER_MS = 30_000;
const CONDITIONS: readonly NodeCondition[] = ['DiskPressure', 'MemoryPressure', 'PIDPressure'];

/**
 * The conditions that the Node should have after a tick: one for each that has thresholds. If none of its signals can be
 * read it becomes Unknown after a while, unless its transition period keeps it True.
 */
export function desiredConditions(
  { atMs, agent, decision }: TickRecord,
  before: UnseenSince,
): { readonly desired: DesiredConditions; readonly unseen: UnseenSince } {
  const desired = new Map<NodeCondition, ConditionStatus>();
  const unseen = new Map<NodeCondition, number>();
  if (agent.evictions === 'off') return { desired, unseen };
  for (const condition of CONDITIONS) {
    const own = decision.thresholds.filter(({ threshold }) => conditionOf(threshold.signal) === condition);
    if (own.length === 0) continue;
    const isSeen = own.some(({ met }) => met !== undefined);
    if (!isSeen) unseen.set(condition, before.get(condition) ?? atMs);
    const isUnknown = !isSeen && atMs - (before.get(condition) ?? atMs) >= UNKNOWN_AFTER_MS;
    const isTrue = decision.conditions.includes(condition);
    desired.set(condition, isTrue ? 'True' : isUnknown ? 'Unknown' : 'False');
  }
  return { desired, unseen };
}

/** Whether every condition has the same status in both. */
export function areSameConditions(one: DesiredConditions, other: DesiredConditions): boolean {
  return CONDITIONS.every((condition) => one.get(condition) === other.get(condition));
}
