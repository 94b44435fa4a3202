import { isSameTaint } from '#agent/decide/taints/taint.ts';
import type { ClusterNode } from '#agent/model/cluster.ts';
import type { ReportedCondition, Taint } from '#agent/model/node.ts';

/** The Node fields from which the control plane derives taints. */
export interface NodeTaintSources {
  /** spec.unschedulable. */
  readonly isUnschedulable: boolean;
  readonly conditions: readonly ReportedCondition[];
}

/** Where a node's taints and its conditions differ, by key and effect. */
export interface TaintDrift {
  /** Expected but absent. */
  readonly missing: readonly Taint[];
  /** Present, but the control plane would remove it. */
  readonly unexpected: readonly Taint[];
}

const NOT_READY = 'node.kubernetes.io/not-ready';
const UNREACHABLE = 'node.kubernetes.io/unreachable';
const UNSCHEDULABLE = 'node.kubernetes.io/unschedulable';
/** These conditions taint only when True; Unknown, as on an unreachable node, is ignored. */
const TAINT_WHEN_TRUE: readonly (readonly [string, string])[] = [
  ['MemoryPressure', 'node.kubernetes.io/memory-pressure'],
  ['DiskPressure', 'node.kubernetes.io/disk-pressure'],
  ['PIDPressure', 'node.kubernetes.io/pid-pressure'],
  ['NetworkUnavailable', 'node.kubernetes.io/network-unavailable'],
];
/** The NoSchedule keys that the node lifecycle controller manages; it leaves all others alone. */
const MANAGED_KEYS = new Set([
  NOT_READY,
  UNREACHABLE,
  UNSCHEDULABLE,
  ...TAINT_WHEN_TRUE.map(([, key]) => key),
]);

/**
 * The taints the node lifecycle controller keeps on such a node, in this order: NoSchedule and NoExecute if Ready is
 * False or Unknown, then NoSchedule for pressure, an unavailable network and a cordon.
 */
export function expectedTaints(node: NodeTaintSources): readonly Taint[] {
  const ready = readyKey(node);
  return [
    ...(ready === undefined ? [] : [taint(ready, 'NoSchedule'), taint(ready, 'NoExecute')]),
    ...TAINT_WHEN_TRUE.filter(([type]) => statusOf(node, type) === 'True').map(([, key]) =>
      taint(key, 'NoSchedule'),
    ),
    ...(node.isUnschedulable ? [taint(UNSCHEDULABLE, 'NoSchedule')] : []),
  ];
}

/**
 * Compares `taints` with those the node's state calls for. Only managed taints can be unexpected: the controller's keys with
 * NoSchedule, and those of Ready with NoExecute too. On a Node without conditions, only the cordon taint can be unexpected.
 */
export function taintDrift(taints: readonly Taint[], node: NodeTaintSources): TaintDrift {
  const expected = expectedTaints(node);
  const isIn = (list: readonly Taint[], one: Taint): boolean => list.some((other) => isSameTaint(other, one));
  return {
    missing: expected.filter((one) => !isIn(taints, one)),
    unexpected: taints.filter((one) => isManaged(one, node) && !isIn(expected, one)),
  };
}

/** Adds the conditions that a node's taints stand for, unless the node reports them itself. A hand-written Node often has only the taints. */
export function withImpliedConditions(node: ClusterNode): ClusterNode {
  const implied = CONDITIONS_BY_TAINT.filter(
    ([key, { type }]) => node.taints.some((one) => one.key === key) && statusOf(node, type) === undefined,
  );
  if (implied.length === 0) return node;
  return { ...node, conditions: [...node.conditions, ...implied.map(([, condition]) => condition)] };
}

const CONDITIONS_BY_TAINT: readonly (readonly [key: string, condition: ReportedCondition])[] = [
  [UNREACHABLE, { type: 'Ready', status: 'Unknown' }],
  [NOT_READY, { type: 'Ready', status: 'False' }],
  ...TAINT_WHEN_TRUE.map(([type, key]) => [key, { type, status: 'True' }] as const),
];

function isManaged({ key, effect }: Taint, node: NodeTaintSources): boolean {
  if (node.conditions.length === 0 && key !== UNSCHEDULABLE) return false;
  if (effect === 'NoSchedule') return MANAGED_KEYS.has(key);
  // Without a Ready condition the node's health is unknown, so its NoExecute taints are never reported as unexpected.
  return effect === 'NoExecute' && isOfReady(key) && statusOf(node, 'Ready') !== undefined;
}

function isOfReady(key: string): boolean {
  return key === NOT_READY || key === UNREACHABLE;
}

function readyKey(node: NodeTaintSources): string | undefined {
  switch (statusOf(node, 'Ready')) {
    case 'False':
      return NOT_READY;
    case 'Unknown':
      return UNREACHABLE;
    default:
      return undefined;
  }
}

function statusOf(node: Pick<NodeTaintSources, 'conditions'>, type: string): string | undefined {
  return node.conditions.find((condition) => condition.type === type)?.status;
}

function taint(key: string, effect: string): Taint {
  return { key, value: '', effect };
}
