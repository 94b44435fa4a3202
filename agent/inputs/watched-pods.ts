import type { Warning } from '../../cgroup/warning.ts';
import type { Failure } from '../exit.ts';
import type { Pod, PodSnapshot } from '../model/pod.ts';
import { NodeCheckedPodCache } from '../observe/pods/list-guards.ts';
import { PodFileCache, WatchedPodCache } from '../observe/pods/pod-cache.ts';
import type { PodCache, PodSource } from '../ports.ts';
import { type NodeSetup } from './load-node.ts';
import { podPaths, podsInFiles } from './pod-files.ts';
import { remotePodSource } from './pod-source.ts';
import { countedPods, type LoadedPods } from './pods.ts';
import type { RemoteClients } from './remote-clients.ts';

/** The pods of a node that is looked at again and again. */
export interface WatchedPods {
  readonly list: PodCache;
  /** What the last reading of them had to say. */
  warnings(): readonly Warning[];
  /**
   * Begins, and looks for the first time; a source that is asked over a connection is waited for as long as one answer may
   * take. Gives why there is no list: of files, that is a mistake that somebody should hear of at the start.
   */
  first(): Promise<Failure | undefined>;
  /** Whether the source is asked over a connection, and may answer later what it does not now. */
  readonly isRemote: boolean;
  /** Follows no more. */
  stop(): void;
}

/** The pods of a setup; nothing is read or asked before `first`. `wake` is called when a source has told of a change. */
export function watchedPods(setup: NodeSetup, peers: RemoteClients, wake: () => void): WatchedPods {
  let last: LoadedPods | undefined;
  const count = (read: PodSnapshot): readonly Pod[] => {
    last = countedPods(setup, read);
    return last.pods;
  };
  const warnings = (): readonly Warning[] => last?.warnings ?? [];
  const source = remotePodSource(setup, peers);
  const remark = (): string | undefined => remarkOf(warnings());
  if (source !== undefined) return { ...followed(source, { setup, peers, count, remark, wake }), warnings };
  const read = (): readonly Pod[] | undefined => {
    const pods = podsInFiles(setup);
    return pods === undefined ? undefined : count(pods);
  };
  const inFiles = new PodFileCache({ paths: podPaths(setup), read });
  const first = (): Promise<Failure | undefined> => {
    inFiles.look(peers.parts.clock.nowMs());
    return Promise.resolve(inFiles.failure);
  };
  return { list: ownPods(inFiles, setup), warnings, first, isRemote: false, stop: () => undefined };
}

/** Without a root there is nothing to tell the pods of another node by. */
function ownPods(list: PodCache, { root, layout }: NodeSetup): PodCache {
  return root === undefined ? list : new NodeCheckedPodCache(list, { tree: root.cgroups, layout });
}

interface FollowedWith {
  readonly setup: NodeSetup;
  readonly peers: RemoteClients;
  count(read: PodSnapshot): readonly Pod[];
  remark(): string | undefined;
  wake(): void;
}

/** What may be wrong with the list as a whole, and can come at any time; what is to be said of single pods is said at the start. */
const OF_THE_WHOLE: readonly string[] = ['no-pods-of-node', 'pods-source'];

function remarkOf(warnings: readonly Warning[]): string | undefined {
  const sentences = warnings.filter(({ code }) => OF_THE_WHOLE.includes(code)).map(({ message }) => message);
  return sentences.length === 0 ? undefined : sentences.join('; ');
}

function followed(source: PodSource, { setup, peers, ...told }: FollowedWith): Omit<WatchedPods, 'warnings'> {
  const { kubelet, api, runtime } = setup.nodeqos;
  const pods = new WatchedPodCache({ source, clock: peers.parts.clock, ...told });
  return {
    list: ownPods(pods, setup),
    first: async () => {
      pods.start();
      await pods.heard(Math.max(kubelet.deadlineMs, api.deadlineMs, runtime.deadlineMs));
      return pods.failure;
    },
    isRemote: true,
    stop: () => {
      pods.stop();
    },
  };
}
