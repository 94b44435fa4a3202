// One look for the node's kubelet. Everything that depends on a kubelet's process takes it from here, so all of it agrees.

import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { rootProcesses } from './processes.ts';
import { isStillRunning, type RunningKubelet, runningKubelet } from './running-kubelet.ts';
import { type RunningRancher, rancherNamed, runningRancher } from './running-rancher.ts';
import { kubeletSocket } from './sockets.ts';

export interface KubeletSighting {
  /** What shows that a kubelet runs now, for messages; undefined if none does. */
  readonly running: string | undefined;
  /** Whether this look or an earlier one has found a kubelet. */
  readonly hasRun: boolean;
  /** The kubelet's process. While it is away, the last one stays: a restart must not change the files and thresholds. */
  readonly process: RunningKubelet | undefined;
  /** The same for k3s or RKE2, which count only if no process of a kubelet is known. */
  readonly rancher: RunningRancher | undefined;
}

export const NO_SIGHTING: KubeletSighting = {
  running: undefined,
  hasRun: false,
  process: undefined,
  rancher: undefined,
};

const KUBELET = 'kubelet';

/**
 * Looks for a listening kubelet socket, and for a process named kubelet. A false match makes evictions dry-run only, which is
 * safe; the process must be root's so that ordinary users cannot cause that.
 */
export function lookForKubelet(files: FileTree, before: KubeletSighting = NO_SIGHTING): KubeletSighting {
  const listening = listeningKubelet(files);
  if (before.process !== undefined && isStillRunning(files, before.process))
    return { ...before, running: listening ?? processText(before.process.pid) };
  const found = rootProcesses(files, (name) => name === KUBELET || rancherNamed(name) !== undefined);
  const kubelets = found.filter(({ name }) => name === KUBELET);
  const running = listening ?? (kubelets[0] && processText(kubelets[0].pid));
  const rancher = runningRancher(files, found);
  // k3s embeds its kubelet, so an earlier one is gone for good.
  const lastProcess = rancher?.distribution === 'k3s' ? undefined : before.process;
  return {
    running,
    hasRun: before.hasRun || running !== undefined,
    process: runningKubelet(files, kubelets) ?? lastProcess,
    rancher: rancher ?? before.rancher,
  };
}

/** `running` by the sockets alone, which is quick enough to precede an eviction. */
export function listeningKubelet(files: FileTree): string | undefined {
  const socket = kubeletSocket(files);
  return socket === undefined ? undefined : `a kubelet listens on ${socket}`;
}

function processText(pid: number): string {
  return `process ${pid} is a kubelet`;
}
