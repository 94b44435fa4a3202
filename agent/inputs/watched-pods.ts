import type { Warning } from '#cgroup/warning.ts';
import { annotationWarnings } from '../decide/overrides/warnings.ts';
import type { Failure } from '../exit.ts';
import type { Pod, PodSnapshot } from '../model/pod.ts';
import { NodeCheckedPodCache } from '../observe/pods/list-guards.ts';
import { PodFileCache, WatchedPodCache } from '../observe/pods/pod-cache.ts';
import { hasRunningPods } from '../observe/pods/pods-in-tree.ts';
import type { PodCache } from '../ports.ts';
import type { NodeSetup } from './node-setup.ts';
import { remotePodSource } from './pod-source.ts';
import { activePodsOfNode, type LoadedPods, podPaths } from './pods.ts';
import type { RemoteClients } from './remote-clients.ts';

/** The pods of a node, kept up to date for `run` and `record`. */
export interface WatchedPods {
  readonly list: PodCache;
  /** The warnings of the latest snapshot. */
  warnings(): readonly Warning[];
  /**
   * Starts watching and reads the first list, waiting up to one request timeout for a remote source. Returns why there is
   * no list; for files that is an error to report at startup.
   */
  first(): Promise<Failure | undefined>;
  /** Whether the source is remote, and so may recover later. */
  readonly isRemote: boolean;
  /** Stops watching. */
  stop(): void;
}

/**
 * Nothing is read or requested before `first`. `wake` is called when a remote source reports a change, and `warn` once for
 * each ignored annotation, if overrides are configured.
 */
export async function watchedPods(
  setup: NodeSetup,
  clients: RemoteClients,
  wake: () => void,
  warn?: (message: string) => void,
): Promise<WatchedPods> {
  let logged = new Set<string>();
  let last: LoadedPods | undefined;
  const count = (read: PodSnapshot): readonly Pod[] => {
    last = activePodsOfNode(setup, read);
    if (setup.policy.overrides !== undefined) {
      const messages = annotationWarnings(last.pods, setup.policy).map(({ message }) => message);
      for (const message of messages) if (!logged.has(message)) warn?.(message);
      logged = new Set(messages);
    }
    return last.pods;
  };
  const warnings = (): readonly Warning[] => (last?.warnings ?? []).filter((one) => !isIdleNode(one, setup));
  const source = await remotePodSource(setup, clients);
  const { clock } = clients.options;
  if (source !== undefined) {
    const { kubelet, api, runtime } = setup.nodeqos;
    const remote = new WatchedPodCache({ source, clock, count, notice: () => noticeOf(warnings()), wake });
    const first = async (): Promise<Failure | undefined> => {
      remote.start();
      await remote.firstUpdate(Math.max(kubelet.deadlineMs, api.deadlineMs, runtime.deadlineMs));
      return remote.failure;
    };
    return { list: ownPods(remote, setup), warnings, first, isRemote: true, stop: remote.stop.bind(remote) };
  }
  const { podsInFiles } = await import('./pod-files.ts');
  const read = (): readonly Pod[] | undefined => {
    const pods = podsInFiles(setup);
    return pods === undefined ? undefined : count(pods);
  };
  const inFiles = new PodFileCache({ paths: podPaths(setup), read });
  const first = (): Promise<Failure | undefined> => {
    inFiles.read(clock.nowMs());
    return Promise.resolve(inFiles.failure);
  };
  return { list: ownPods(inFiles, setup), warnings, first, isRemote: false, stop: () => undefined };
}

/**
 * Whether this is the warning about an empty pod list on a node where no pod runs. Only running pods would suggest a wrong node
 * name.
 */
function isIdleNode({ code }: Warning, { root, layout }: NodeSetup): boolean {
  return code === 'no-pods-of-node' && root !== undefined && !hasRunningPods({ tree: root.cgroups, layout });
}

/** Adds a check that the list is not another node's. That check needs the cgroup tree, so it is skipped without a root. */
function ownPods(list: PodCache, { root, layout }: NodeSetup): PodCache {
  return root === undefined ? list : new NodeCheckedPodCache(list, { tree: root.cgroups, layout });
}

/** Warnings about the whole list, which can appear at any time. Those about single pods are logged only at startup. */
const LIST_WARNING_CODES: readonly string[] = ['no-pods-of-node', 'pods-source'];

function noticeOf(warnings: readonly Warning[]): string | undefined {
  const messages = warnings
    .filter(({ code }) => LIST_WARNING_CODES.includes(code))
    .map(({ message }) => message);
  return messages.length === 0 ? undefined : messages.join('; ');
}
