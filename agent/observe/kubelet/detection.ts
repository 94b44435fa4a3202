// Detects the node's kubelet. All code that depends on the kubelet's process uses this result, so that it cannot disagree.

import type { FileTree } from '#cgroup/tree/file-tree.ts';
import type { RancherDistribution } from '#config/kubelet/rancher.ts';
import { rootProcesses } from './processes.ts';
import { isStillRunning, type RunningKubelet, runningKubelet } from './running-kubelet.ts';
import { installedRancher, type RunningRancher, rancherNamed, runningRancher } from './running-rancher.ts';
import { kubeletSocket } from './sockets.ts';

export interface KubeletDetection {
  /** A message with the evidence that a kubelet is running now; undefined if none is. */
  readonly running: string | undefined;
  /** Whether this check or an earlier one in this boot has found a kubelet. */
  readonly hasRun: boolean;
  /**
   * The kubelet's process. The last one is kept while the kubelet is down, since a restart must not change the files and thresholds.
   */
  readonly process: RunningKubelet | undefined;
  /** The last known k3s or RKE2. It is used only if no kubelet process is known. */
  readonly rancher: RunningRancher | undefined;
  /** The k3s or RKE2 that this check or an earlier one has found running or installed. */
  readonly distribution: RancherDistribution | undefined;
}

export const NO_KUBELET_DETECTED: KubeletDetection = {
  running: undefined,
  hasRun: false,
  process: undefined,
  rancher: undefined,
  distribution: undefined,
};

const KUBELET = 'kubelet';

/**
 * Looks for a listening kubelet socket, and for a process named kubelet. A false match makes evictions dry-run only, which is
 * safe; the process must be root's so that ordinary users cannot cause that.
 */
export function detectKubelet(
  files: FileTree,
  before: KubeletDetection = NO_KUBELET_DETECTED,
): KubeletDetection {
  const listening = listeningKubelet(files);
  if (before.process !== undefined && isStillRunning(files, before.process))
    return { ...before, running: listening ?? processText(before.process.pid) };
  const found = rootProcesses(files, (name) => name === KUBELET || rancherNamed(name) !== undefined);
  const kubelets = found.filter(({ name }) => name === KUBELET);
  const running = listening ?? (kubelets[0] && processText(kubelets[0].pid));
  const rancher = runningRancher(files, found);
  // k3s embeds its kubelet, so forget any separate kubelet process that was seen earlier.
  const lastProcess = rancher?.distribution === 'k3s' ? undefined : before.process;
  return {
    running,
    hasRun: before.hasRun || running !== undefined,
    process: runningKubelet(files, kubelets) ?? lastProcess,
    rancher: rancher ?? before.rancher,
    distribution: rancher?.distribution ?? before.distribution ?? installedRancher(files),
  };
}

/** Whether the node has shown that it has a kubelet, even if none is running now. */
export function hasFoundKubelet({ hasRun, distribution }: KubeletDetection): boolean {
  return hasRun || distribution !== undefined;
}

/** Like `running`, but checks only the sockets, which is quick enough to do before an eviction. */
export function listeningKubelet(files: FileTree): string | undefined {
  const socket = kubeletSocket(files);
  return socket === undefined ? undefined : `a kubelet listens on ${socket}`;
}

function processText(pid: number): string {
  return `process ${pid} is a kubelet`;
}
