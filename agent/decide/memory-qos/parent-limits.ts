// The memory.max of kubepods and its tiers. The kubelet sets them and no formula reads them, but they bound every pod.
import { humanBytes, preciseBytes } from '#agent/text/human.ts';
import { absoluteAllocatableBytes, type ReservationSettings } from '#cgroup/memory-qos/allocatable.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { MIB } from '#config/numbers/bytes.ts';

/** The limit is rounded to pages, and MemTotal can change a little after the kubelet has read it. */
const TOLERANCE_BYTES = 16n * MIB;

interface ReservingNode {
  readonly kubelet: ReservationSettings;
  readonly layout: CgroupLayout;
  readonly machine: { readonly memoryCapacityBytes?: bigint };
}

export const UNENFORCED_RESERVATION = {
  consequence: 'pods can take the memory that is reserved for the system',
  remedy: 'restart the kubelet, which sets that limit, and check that nothing else changes it',
} as const;

/** A message if kubepods may use more memory than the reservations leave for it; undefined if it may not, or if that is unknown. */
export function unenforcedReservation(
  { kubelet, layout, machine }: ReservingNode,
  tree: FileTree,
): string | undefined {
  const { memoryCapacityBytes: capacityBytes } = machine;
  if (capacityBytes === undefined || !kubelet.enforceNodeAllocatable.includes('pods')) return undefined;
  const limit = parseLimit(textOf(tree, `${layout.kubepods}/memory.max`));
  if (limit === undefined) return undefined;
  const usableBytes = limit === 'max' || limit > capacityBytes ? capacityBytes : limit;
  const allocatableBytes = absoluteAllocatableBytes(capacityBytes, kubelet);
  if (usableBytes <= allocatableBytes + TOLERANCE_BYTES) return undefined;
  return `memory.max of ${layout.kubepods} is ${limit === 'max' ? limit : preciseBytes(limit)}, but reserving ${humanBytes(capacityBytes - allocatableBytes)} leaves ${preciseBytes(allocatableBytes)}`;
}

export function reservationWarnings(node: ReservingNode, tree: FileTree | undefined): readonly Warning[] {
  const found = tree && unenforcedReservation(node, tree);
  if (found === undefined) return [];
  const { consequence, remedy } = UNENFORCED_RESERVATION;
  return [
    {
      ...warning('reservation-not-enforced', `${found}, so ${consequence}; ${remedy}`),
      cgroup: node.layout.kubepods,
    },
  ];
}

/** Warns if a QoS tier has a memory.max, because a pod can hit that limit while it is still below its own memory.high. */
export function tierLimitWarnings(layout: CgroupLayout, tree: FileTree | undefined): readonly Warning[] {
  if (tree === undefined) return [];
  return Object.entries({ Burstable: layout.burstable, BestEffort: layout.besteffort }).flatMap(
    ([qosClass, cgroup]) => {
      const limitBytes = parseCounter(textOf(tree, `${cgroup}/memory.max`));
      if (limitBytes === undefined) return [];
      const usedBytes = parseCounter(textOf(tree, `${cgroup}/memory.current`));
      const used = usedBytes === undefined ? '' : ` and use ${preciseBytes(usedBytes)}`;
      const message = `the ${qosClass} pods share a memory.max of ${preciseBytes(limitBytes)}${used}, so one can be OOM-killed below its own memory.high or limit; see the kubelet's qosReserved`;
      return [{ ...warning('tier-limited', message), cgroup }];
    },
  );
}
