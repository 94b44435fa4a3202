import { observeMachine } from '#agent/observe/node/machine.ts';
import type { NodeRoot } from '#agent/observe/node/root.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { limitFiles } from '#cgroup/disk/limit-files.ts';
import type { CgroupMount } from '#cgroup/disk/mount.ts';
import type { LimitFiles, LimitWriter } from '#cgroup/tree/limit-port.ts';
import type { Journal } from '#cgroup/write/journal.ts';
import { unitNameOf } from '#cgroup/write/systemd-unit.ts';
import { floodLimitRecord } from '#cgroup/write/temporary.ts';

/** `memoryQos.writer`. */
export type WriterSetting = LimitWriter | 'auto';

/** A node's limit files, written directly or through systemd. */
export interface NodeLimits {
  readonly files: LimitFiles;
  /** Closes the D-Bus connection, if there is one. */
  readonly close: () => void;
}

export interface NodeLimitsOptions {
  readonly root: NodeRoot;
  readonly mount: CgroupMount;
  /** The setting that is in force now. */
  readonly writer: () => WriterSetting;
  /** The journal at this moment. */
  readonly journal: () => Journal | undefined;
  /** Called with the reason when systemd becomes unavailable, and with undefined when it recovers. */
  readonly onAvailability?: (whyUnavailable: string | undefined) => void;
}
const CGROUP_MOUNT = '/sys/fs/cgroup';

/** Only this machine's limits can be set through systemd; a directory, a fake node or another mount is written directly. */
export async function nodeLimits({
  root,
  mount,
  journal,
  ...options
}: NodeLimitsOptions): Promise<NodeLimits> {
  const direct = limitFiles(mount);
  if (!hasSystemd(root)) return { files: direct, close: () => undefined };
  const { systemUnits, UnitLimits } = await import('./systemd-writer.ts');
  const units = systemUnits();
  const { pageSizeBytes } = observeMachine(root);
  return {
    files: new UnitLimits({
      ...options,
      isFloodLimited: (cgroup) => floodLimitRecord(journal(), cgroup) !== undefined,
      direct,
      units,
      tree: root.cgroups,
      pageSizeBytes,
      clock: systemClock,
    }),
    close: units.close.bind(units),
  };
}

/** The writer in use, and why it is not the preferred one. */
export interface LimitWriterChoice {
  readonly memoryQosWriter: LimitWriter;
  readonly memoryQosWriterBecause?: string;
}

/** Probes once whether systemd can set the limits below `kubepods`. */
export async function chooseLimitWriter(
  root: NodeRoot,
  kubepods: string,
  writer: WriterSetting,
): Promise<LimitWriterChoice> {
  if (writer === 'cgroupfs' || !hasSystemd(root)) return { memoryQosWriter: 'cgroupfs' };
  if (unitNameOf(kubepods) === undefined) {
    return { memoryQosWriter: 'cgroupfs', memoryQosWriterBecause: `${kubepods} is not a systemd unit` };
  }
  const units = (await import('./systemd-writer.ts')).systemUnits();
  const whyUnavailable = await units.probe();
  units.close();
  if (whyUnavailable === undefined) return { memoryQosWriter: 'systemd' };
  return {
    memoryQosWriter: writer === 'systemd' ? 'systemd' : 'cgroupfs',
    memoryQosWriterBecause: whyUnavailable.error,
  };
}

/** Whether the cgroups of a root may be units of this machine's systemd. */
export function hasSystemd({ kind, isFake, cgroupMountPath }: NodeRoot): boolean {
  return kind === 'host' && !isFake && cgroupMountPath === CGROUP_MOUNT;
}
