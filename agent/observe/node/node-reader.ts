import { oncePerPod } from '#agent/decide/pods/per-pod.ts';
import { isFinished } from '#agent/decide/pods/pod.ts';
import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import { podMemoryRequestBytes } from '#agent/decide/pods/resources.ts';
import { correctedMemAvailableBytes } from '#agent/decide/signals/kernel-availability.ts';
import { plausiblePodUsage, plausibleReadings } from '#agent/decide/signals/plausibility.ts';
import { filesystemLayout, signalReadings } from '#agent/decide/signals/signals.ts';
import type { Readings } from '#agent/model/node.ts';
import type { Pod, QosClass } from '#agent/model/pod.ts';
import type { TierStats } from '#agent/model/tick.ts';
import type { CachedPods, CgroupIdentity, NodeReader, PodCache, SignalObservation } from '#agent/ports.ts';
import { textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { isPopulated } from '#cgroup/tree/placement.ts';
import { defined } from '#config/text/defined.ts';
import { unlistedPodCount } from '../pods/pods-in-tree.ts';
import { gpuReclaimIn, readWatermarkBytes } from './available-memory.ts';
import { readCgroupUsage, type UnreclaimableByContainer } from './cgroup-usage.ts';
import { type Machine, memoryCapacityOf, readMeminfo } from './machine.ts';
import { readNodeCounters, swapUseIn } from './node-counters.ts';
import type { NodeRoot } from './root.ts';
import { readArcBytes } from './zfs-arc.ts';

const TIERS = ['Guaranteed', 'Burstable', 'BestEffort'] as const satisfies readonly QosClass[];

export interface NodeReaderOptions {
  readonly root: NodeRoot;
  readonly layout: CgroupLayout;
  readonly machine: Machine;
  readonly pods: Pick<PodCache, 'read'>;
}

/** Reads a node from its files: /proc, the cgroup tree and the disks. */
export function nodeReader({ root, layout, machine, pods }: NodeReaderOptions): NodeReader {
  // A poll between two ticks has to be cheap, so it reuses this value from the last tick.
  let cpuListBytes: bigint | undefined;
  const containers = new WeakMap<Pod, UnreclaimableByContainer>();
  return {
    signals: (nowMs) => {
      const signals = readSignals({ root, layout, machine }, nowMs);
      cpuListBytes = signals.cpuListBytes;
      return signals;
    },
    memAvailableBytes: () => {
      const meminfo = readMeminfo(root.files);
      return correctedMemAvailableBytes(meminfo.get('MemAvailable'), {
        arcBytes: readArcBytes(root.files),
        gpuReclaimBytes: gpuReclaimIn(meminfo),
        watermarkBytes: readWatermarkBytes(root.files, meminfo, machine),
        cpuListBytes,
      });
    },
    podsUsageBytes: () => parseCounter(textOf(root.cgroups, `${layout.kubepods}/memory.current`)),
    pods: (nowMs): CachedPods => pods.read(nowMs),
    unlistedPods: (list) => unlistedPodCount(list, { tree: root.cgroups, layout }),
    usage: (list, detail = 'full') => {
      const meminfo = readMeminfo(root.files);
      const { usage } = readCgroupUsage(root.cgroups, layout, list, {
        swap: swapUseIn(meminfo),
        detail,
        files: root.files,
        containers,
      });
      return plausiblePodUsage(usage, list, memoryCapacityOf(meminfo, machine)).usage;
    },
    isWithoutStorage: true,
    isRunning: (pod) => {
      const place = placeOf(root, layout, pod);
      return place !== undefined && isPopulated(root.cgroups, place.cgroup);
    },
    placeOf: (pod) => placeOf(root, layout, pod),
  };
}

function readSignals(
  { root, layout, machine }: Omit<NodeReaderOptions, 'pods'>,
  nowMs: number,
): SignalObservation {
  const { counters, warnings } = readNodeCounters(root, layout, machine);
  const { readings: credible, unavailableReasons } = plausibleReadings(signalReadings(counters));
  const readings: Readings = new Map(
    [...credible].map(([signal, reading]) => [signal, { ...reading, atMs: nowMs }]),
  );
  const { memAvailableBytes, podsFreeableBytes, swapFreeBytes, cacheTurnoverBytes, unreclaimableBytes } =
    counters;
  return {
    readings,
    psi: counters.memoryPressure ?? null,
    ...defined({ memAvailableBytes }),
    arcBytes: counters.arcBytes,
    gpuReclaimBytes: counters.gpuReclaimBytes,
    watermarkBytes: counters.watermarkBytes,
    cpuListBytes: counters.cpuListBytes,
    slabInUseBytes: counters.slabInUseBytes,
    podsSlabInUseBytes: counters.podsSlabInUseBytes,
    activeFileBytes: counters.activeFileBytes,
    podsFreeableBytes,
    nested: counters.nested,
    swapFreeBytes,
    cacheTurnoverBytes,
    unreclaimableBytes,
    ...defined({ hugepages: counters.hugepages }),
    layout: filesystemLayout(counters.filesystems),
    unavailableReasons: [...warnings.map(({ message }) => message), ...unavailableReasons],
  };
}

function cgroupOf(layout: CgroupLayout, pod: Pod): string | undefined {
  return pod.cgroupUid === undefined ? undefined : layout.podCgroup(qosClassInForce(pod), pod.cgroupUid);
}

function placeOf(root: NodeRoot, layout: CgroupLayout, pod: Pod): CgroupIdentity | undefined {
  const cgroup = cgroupOf(layout, pod);
  const inode = cgroup === undefined ? undefined : root.cgroups.inodeOf(cgroup);
  return cgroup === undefined || inode === undefined ? undefined : { cgroup, inode };
}

/**
 * Returns a reader of per-tier statistics. Pod counts and requests are computed once per pod list; usage is read from the
 * tier's cgroup each time. Guaranteed pods have no tier cgroup, so their usage is unknown.
 */
export function tierReader(
  root: NodeRoot,
  layout: CgroupLayout,
): (pods: readonly Pod[]) => readonly TierStats[] {
  let known: { readonly of: readonly Pod[]; readonly tiers: readonly TierStats[] } | undefined;
  return (pods) => {
    if (known?.of !== pods) known = { of: pods, tiers: TIERS.map((qosClass) => requestsOf(qosClass, pods)) };
    return known.tiers.map((tier) => ({
      ...tier,
      ...defined({ usageBytes: usageOf(tier.qosClass, root, layout) }),
    }));
  };
}

const requestBytesOf = oncePerPod(podMemoryRequestBytes);

function requestsOf(qosClass: QosClass, pods: readonly Pod[]): TierStats {
  const ofClass = pods.filter((pod) => !isFinished(pod) && qosClassInForce(pod) === qosClass);
  const requestBytes = ofClass.reduce((sum, pod) => sum + requestBytesOf(pod), 0n);
  return { qosClass, pods: ofClass.length, requestBytes };
}

function usageOf(qosClass: QosClass, root: NodeRoot, layout: CgroupLayout): bigint | undefined {
  if (qosClass === 'Guaranteed') return undefined;
  const cgroup = qosClass === 'Burstable' ? layout.burstable : layout.besteffort;
  return parseCounter(textOf(root.cgroups, `${cgroup}/memory.current`));
}
