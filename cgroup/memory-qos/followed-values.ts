// What `protection: safe` follows of a pod in `run`, and the values that come of it, with their reasons.
import { humanLimit } from '../../config/numbers/bytes.ts';
import { floorToPage, type MemoryFile } from '../tree/memory-files.ts';
import { podValues } from './desired.ts';
import type { ClassSums, FollowedNode, FollowedPod, ProtectedPod } from './followed-node.ts';
import type { DesiredValue, QosInputs, QosPod } from './model.ts';
import { plannedProtection } from './protection.ts';
import { releaseRules } from './releases.ts';

type FollowedValue = Pick<DesiredValue, 'desired' | 'reason' | 'followsUsage' | 'loan'>;
type Files = Readonly<Partial<Record<MemoryFile, FollowedValue>>>;
/** By cgroup and file. */
export type FollowedValues = ReadonlyMap<string, Files>;

export interface PodWithLoans extends ProtectedPod {
  /** The memory.min of its containers while the agent lends. It passes the pod's loan on, and protects nothing beyond it. */
  readonly containers: readonly (readonly [cgroup: string, files: Files])[];
}

/** Empty for a pod without protection. */
export function protectedPod(pod: QosPod, inputs: QosInputs, isLending: boolean): readonly PodWithLoans[] {
  const { minBytes, lowBytes } = plannedProtection(pod, inputs);
  const { cgroup, qosClass, overrides } = pod;
  const plannedBytes = minBytes + lowBytes;
  if (cgroup === null || plannedBytes === 0n || qosClass === 'BestEffort') return [];
  const isSoft = inputs.policy.memoryReservationPolicy === 'Soft';
  const loans = isLending ? lendableValues(pod, inputs) : [];
  const own = loans.find(({ level }) => level === 'pod')?.desired;
  return [
    {
      cgroup,
      isGuaranteed: qosClass === 'Guaranteed',
      file: minBytes > 0n ? 'memory.min' : 'memory.low',
      plannedBytes,
      lendableBytes: typeof own === 'bigint' ? own : 0n,
      yieldsIdleCache: (minBytes > 0n || isSoft) && overrides?.protection?.value !== 'kubelet',
      containers: loans.flatMap(({ level, cgroup: inner, desired, reason }) =>
        level === 'pod' || inner === null
          ? []
          : [[inner, { 'memory.min': { desired, reason: `${LENT}: ${reason}`, loan: 'lent' } }] as const],
      ),
    },
  ];
}

const LENT = 'lent under the multi-generational LRU';

/** Those of Hard: the request, and below the limit by the headroom, whatever layout the pod asks for. */
function lendableValues(pod: QosPod, inputs: QosInputs): readonly DesiredValue[] {
  const policy = { ...inputs.policy, memoryReservationPolicy: 'Hard' } as const;
  const values = podValues({ ...pod, overrides: undefined }, { ...inputs, policy });
  return values.filter(({ file }) => file === 'memory.min');
}

/** The values that take the place of planned ones. */
export function followedValues(
  node: FollowedNode,
  pods: readonly PodWithLoans[],
  inputs: QosInputs,
  isLending: boolean,
): FollowedValues {
  const values = new Map(sumValues(node, inputs, isLending));
  for (const pod of pods) {
    const followed = node.pods.get(pod.cgroup);
    for (const [cgroup, files] of pod.containers) values.set(cgroup, files);
    const files = followed && podFiles(pod, followed, inputs.node.pageSizeBytes);
    if (files !== undefined) values.set(pod.cgroup, files);
  }
  return values;
}

/** Undefined while the planned values hold. */
function podFiles(
  { file, lendableBytes }: ProtectedPod,
  { need, value, plannedBytes, minBytes }: FollowedPod,
  pageSizeBytes: number,
): Files | undefined {
  const withMin = (loan: 'lent' | 'bounded', reason: string): Files => ({
    'memory.min': { desired: floorToPage(minBytes, pageSizeBytes), reason, followsUsage: true, loan },
  });
  if (file === 'memory.min' && minBytes < value.bytes)
    return withMin('bounded', 'the node cannot spare more page cache');
  const lent =
    lendableBytes > 0n
      ? withMin('lent', `${LENT}, as far as the pod needs it and the node can spare it`)
      : undefined;
  if (value.bytes >= plannedBytes) return lent;
  const reason = `follows what the pod needs, ${humanLimit(value.wantedBytes)} of the ${humanLimit(need.use.currentBytes)} in memory.current: the rest is idle page cache`;
  return {
    ...lent,
    [file]: { desired: floorToPage(value.bytes, pageSizeBytes), reason, followsUsage: true },
  };
}

function sumValues(
  { min, low, isBounded }: FollowedNode,
  { layout, node, policy }: QosInputs,
  isLending: boolean,
): readonly (readonly [string, Files])[] {
  const value = (of: ClassSums, ...classes: readonly ('Guaranteed' | 'Burstable')[]): FollowedValue => {
    const sums = classes.map((name) => (name === 'Guaranteed' ? of.guaranteed : of.burstable).sum);
    const desired = sums.reduce((all, { bytes }) => all + floorToPage(bytes, node.pageSizeBytes), 0n);
    const wantedBytes = sums.reduce((all, sum) => all + sum.wantedBytes, 0n);
    const reason = `follows what ${classes.join(' and ')} pods use of their protection: ${humanLimit(wantedBytes)}, plus room to grow`;
    if (of === min && isLending)
      return { desired, reason: `${LENT}; ${reason}`, followsUsage: true, loan: 'lent' };
    return { desired, reason, followsUsage: true, ...(of === min && isBounded && { loan: 'bounded' }) };
  };
  const { isTiered, hasRootLow } = releaseRules(policy);
  const isSoft = policy.memoryReservationPolicy === 'Soft';
  if (isTiered && !isSoft) {
    const rootLow = hasRootLow ? value(low, 'Burstable') : undefined;
    return [[layout.kubepods, { 'memory.min': value(min, 'Guaranteed'), 'memory.low': rootLow }]];
  }
  const files = (...classes: readonly ('Guaranteed' | 'Burstable')[]): Files => ({
    'memory.min': isLending || !isSoft ? value(min, ...classes) : undefined,
    'memory.low': isSoft ? value(low, ...classes) : undefined,
  });
  return [
    [layout.kubepods, files('Guaranteed', 'Burstable')],
    [layout.burstable, files('Burstable')],
  ];
}
