import { type StrayProcesses, strayWarnings } from '#agent/decide/pods/stray-processes.ts';
import type { NodeReader } from '#agent/ports.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { childCgroups, isPopulated } from '#cgroup/tree/placement.ts';
import { KATA_OVERHEAD } from '#cgroup/tree/runtimes.ts';

/**
 * A runtime with the cgroupfs driver mistakes a pod's slice name for a path. Docker then creates the cgroup below the root, and
 * containerd creates `SLICE:PREFIX:ID` next to its own cgroup.
 */
const POD_SLICE = /kubepods-(?:burstable-|besteffort-)?pod[^./]+\.slice/;

/** A cgroup outside kubepods in which a runtime keeps processes of pods; undefined if there is none. */
export function findStrayProcesses(tree: FileTree): StrayProcesses | undefined {
  const top = childCgroups(tree, '');
  // The runtime's service is in system.slice or, as on EKS, in a slice of its own.
  const units = top.flatMap((slice) => childCgroups(tree, slice));
  const inUnits = units
    .filter((unit) => unit.endsWith('.service'))
    .flatMap((unit) => childCgroups(tree, unit));
  const cgroup = [...top, ...[...units, ...inUnits].filter((one) => one.includes(':'))].find(
    (one) => (one === KATA_OVERHEAD || POD_SLICE.test(one)) && isPopulated(tree, one),
  );
  if (cgroup === undefined) return undefined;
  return { cgroup, cause: cgroup === KATA_OVERHEAD ? 'kata' : 'runtime-driver' };
}

const SEARCH_INTERVAL_MS = 300_000;

/** Adds the warning about stray processes to a reader's signals. It names the same cgroup for as long as the cause lasts. */
export function withStrayNotice(reader: NodeReader, tree: FileTree): NodeReader {
  let stray: StrayProcesses | undefined;
  let searchedAtMs = Number.NEGATIVE_INFINITY;
  return {
    ...reader,
    signals: (nowMs) => {
      const signals = reader.signals(nowMs);
      if (nowMs - searchedAtMs >= SEARCH_INTERVAL_MS) {
        const found = findStrayProcesses(tree);
        if (found?.cause !== stray?.cause) stray = found;
        searchedAtMs = nowMs;
      }
      if (stray === undefined) return signals;
      const notices = strayWarnings(stray).map(({ message }) => message);
      return { ...signals, unavailableReasons: [...signals.unavailableReasons, ...notices] };
    },
  };
}
