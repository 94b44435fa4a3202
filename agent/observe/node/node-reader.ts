import { textOf } from '../../../cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '../../../cgroup/tree/layout.ts';
import { parseCounter } from '../../../cgroup/tree/parse.ts';
import { isPopulated } from '../../../cgroup/tree/populated.ts';
import { defined } from '../../../config/text/defined.ts';
import { withArc } from '../../decide/eviction/signals/honest.ts';
import { plausiblePodUsage, plausibleReadings } from '../../decide/eviction/signals/plausibility.ts';
import { filesystemLayout, signalReadings } from '../../decide/eviction/signals/signals.ts';
import { qosClassInForce } from '../../decide/pods/qos-class.ts';
import type { Readings } from '../../model/node.ts';
import type { Pod } from '../../model/pod.ts';
import type { CachedPods, CgroupIdentity, NodeReader, PodCache, SignalObservation } from '../../ports.ts';
import { unlistedPodCount } from '../pods/pods-in-tree.ts';
import { readCgroupUsage } from './cgroup-usage.ts';
import { type Machine, memoryCapacityOf, readMeminfo } from './machine.ts';
import { readNodeCounters, swapUseIn } from './node-counters.ts';
import type { NodeRoot } from './root.ts';
import { readArcBytes } from './zfs-arc.ts';

export interface NodeReaderOptions {
  readonly root: NodeRoot;
  readonly layout: CgroupLayout;
  readonly machine: Machine;
  readonly pods: Pick<PodCache, 'read'>;
}

/** Reads a node from its files: /proc, the cgroup tree and the disks. */
export function nodeReader({ root, layout, machine, pods }: NodeReaderOptions): NodeReader {
  return {
    signals: (nowMs) => readSignals({ root, layout, machine }, nowMs),
    memAvailableBytes: () =>
      withArc(readMeminfo(root.files).get('MemAvailable'), { arcBytes: readArcBytes(root.files) }),
    podsUsageBytes: () => parseCounter(textOf(root.cgroups, `${layout.kubepods}/memory.current`)),
    pods: (nowMs): CachedPods => pods.read(nowMs),
    unlistedPods: (list) => unlistedPodCount(list, { tree: root.cgroups, layout }),
    usage: (list, detail = 'full') => {
      const meminfo = readMeminfo(root.files);
      const { usage } = readCgroupUsage(root.cgroups, layout, list, { swap: swapUseIn(meminfo), detail });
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
