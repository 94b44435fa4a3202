import { kubeletEviction } from '#agent/decide/pods/kubelet-eviction.ts';
import { isFinished } from '#agent/decide/pods/pod.ts';
import { allocatableBytesOf } from '#agent/decide/sizing/allocatable.ts';
import { byContainer, dayOf, historyOfOneReading, KEPT_DAYS } from '#agent/decide/sizing/history.ts';
import { oldestFirst, statusKills, withListedPods } from '#agent/decide/sizing/listed-pods.ts';
import { type ContainerNeed, needOf, rereadBytesAtLimit } from '#agent/decide/sizing/need.ts';
import { workloadContainer, workloadKey } from '#agent/decide/sizing/workload.ts';
import type { Container, Pod } from '#agent/model/pod.ts';
import type { ContainerHistory, PodOomCounters } from '#agent/model/sizing.ts';
import { CAPTURED_HISTORY } from '#agent/observe/captured/manifest.ts';
import { readLru } from '#agent/observe/node/lru.ts';
import { HISTORY_DIRECTORY, historyFiles, readHistoryFile } from '#agent/observe/sizing/history-files.ts';
import { readContainers, readPodEvents, readPodOomCounters } from '#agent/observe/sizing/read-sample.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import { type FileTree, subtree } from '#cgroup/tree/file-tree.ts';
import type { Warning } from '#cgroup/warning.ts';
import { greatest } from '#config/numbers/bytes.ts';
import { stateDirectoryOf } from './first-tick.ts';
import type { LoadedNode } from './load-node.ts';
import type { PodMemory } from './outside-containers.rules.ts';
import { loadPodMemory } from './outside-containers.ts';
import { loadReportedMemory } from './usage.ts';

/** The most history files that are read, since a capture can contain any number. This is twice what the agent keeps. */
const MAX_FILES = 2 * KEPT_DAYS;

/** Everything that is known about the memory use of a node's containers. */
export interface NodeHistory {
  /** One per container of each workload, combining the agent's week of history with current usage. */
  readonly histories: readonly ContainerHistory[];
  /** The pod-level memory of each running pod. */
  readonly pods: readonly PodMemory[];
  /** The sum of the running containers' peaks, plus what their pods use outside the containers. */
  readonly peaksBytes: bigint;
  readonly warnings: readonly Warning[];
}

/** The directory of the agent's history, on the node or in a capture. undefined if there is neither. */
export function historyDirectoryOf(node: LoadedNode): FileTree | undefined {
  if (node.root?.capture !== undefined) return subtree(node.root.files, CAPTURED_HISTORY);
  const stateDirectory = stateDirectoryOf(node);
  return stateDirectory === undefined ? undefined : diskTree(`${stateDirectory}/${HISTORY_DIRECTORY}`);
}

/** Throws Failure 65 for a summary that is malformed. */
export function loadHistory(node: LoadedNode, wallMs: number): NodeHistory {
  const isCapture = node.root?.capture !== undefined;
  const directory = historyDirectoryOf(node);
  const files =
    directory === undefined ? [] : historyFiles(directory, isCapture ? '' : dayOf(wallMs, KEPT_DAYS - 1));
  const days =
    directory === undefined || 'code' in files
      ? []
      : files.slice(-MAX_FILES).map((name) => readHistoryFile(directory, name));
  const stored = days.flatMap(({ histories }) => histories);
  const nowMs = isCapture ? stored.reduce((last, { lastSeenMs }) => Math.max(last, lastSeenMs), 0) : wallMs;
  const pods = loadPodMemory(node, node.pods);
  const present = presentNeeds(node, pods, new Set(stored.map(workloadKey))).map(({ pod, container, need }) =>
    historyOfOneReading(pod, container, need, nowMs),
  );
  // A capture is dated by its manifest, or else by its history. If neither has a date, use the current time.
  const takenAt = node.root?.capture?.takenAt;
  const todayMs = takenAt === undefined ? nowMs || wallMs : Date.parse(takenAt);
  const { root, layout } = node;
  const oomCounters = (pod: Pod): PodOomCounters =>
    root === undefined ? {} : readPodOomCounters({ tree: root.cgroups, layout }, pod);
  const killedIn = (pods: readonly Pod[]): readonly ContainerHistory[] =>
    statusKills(pods, stored, { seenMs: nowMs, todayMs, oomCounters });
  const ended = newestOfEachWorkload(node.podSnapshot?.pods ?? []).filter(isFinished);
  const evicted = oldestFirst(node.podSnapshot?.pods ?? []).flatMap((pod) => evictedIn(pod, nowMs, todayMs));
  const all = byContainer([...evicted, ...killedIn(ended), ...stored, ...killedIn(node.pods), ...present]);
  return {
    histories: withListedPods(all, node.pods, allocatableBytesOf(node), ended),
    pods,
    peaksBytes: [
      ...present.map((one) => all.get(workloadKey(one))?.heldBytes ?? 0n),
      ...pods.map((one) => (one.workingSetBytes === undefined ? (one.outside?.bytes ?? 0n) : 0n)),
    ].reduce((sum, bytes) => sum + bytes, 0n),
    warnings: 'code' in files ? [files] : days.flatMap(({ warnings }) => warnings),
  };
}

/** The usage of a pod's containers when the kubelet evicted the pod for memory. Empty unless that happened in the last week. */
function evictedIn(pod: Pod, seenMs: number, todayMs: number): readonly ContainerHistory[] {
  const eviction = kubeletEviction(pod);
  if (eviction?.kind !== 'shortage' || eviction.resource !== 'memory') return [];
  if (Date.parse(pod.disruption?.time ?? '') < Date.parse(dayOf(todayMs, KEPT_DAYS - 1))) return [];
  return pod.containers.flatMap((container) => {
    const bytes = eviction.usedBytes.get(container.name);
    if (bytes === undefined) return [];
    return {
      ...historyOfOneReading(pod, container, { heldBytes: 0n, neededBytes: bytes }, seenMs),
      evictedAtBytes: bytes,
    };
  });
}

/** Picks each workload's newest pod. Older ones are ignored, since a Job's failed pod stays listed after the limit has been raised. */
function newestOfEachWorkload(pods: readonly Pod[]): readonly Pod[] {
  const byWorkload = oldestFirst(pods).map((pod) => [workloadKey(workloadContainer(pod, '')), pod] as const);
  return [...new Map(byWorkload).values()];
}

interface PresentNeed {
  readonly pod: Pod;
  readonly container: Container;
  readonly need: ContainerNeed;
}

/**
 * Each container's current need, from the cgroup tree or else the kubelet's statistics. `watched` contains the `workloadKey`s for
 * which an agent has kept a history.
 */
function presentNeeds(
  node: LoadedNode,
  wholes: readonly PodMemory[],
  watched: ReadonlySet<string>,
): readonly PresentNeed[] {
  const { root, layout, machine, pods } = node;
  const sampled = root && { tree: root.cgroups, layout, pageSizeBytes: machine.pageSizeBytes };
  const read = sampled === undefined ? [] : readContainers(sampled, pods, 0);
  const lru = root && readLru(root.files);
  // Count memory in other cgroups of the pod as needed by its containers, so that no request is lowered below it.
  const besideBytes = new Map(
    wholes.map(({ pod, outside }) => [pod, outside?.cgroup === undefined ? 0n : outside.bytes]),
  );
  const inTree = new Map(
    read.map((one) => {
      const inheritedBytes = (one.inheritedBytes ?? 0n) + (besideBytes.get(one.pod) ?? 0n);
      const isWatched = watched.has(workloadKey(workloadContainer(one.pod, one.container.name)));
      const refaultedBytes =
        isWatched || sampled === undefined ? 0n : rereadBytesAtLimit(one, readPodEvents(sampled, one.cgroup));
      return [one.container, needOf({ ...one, inheritedBytes }, lru, refaultedBytes)];
    }),
  );
  const reported = loadReportedMemory(node);
  return pods.flatMap((pod) =>
    pod.containers.flatMap((container) => {
      const use = reported?.get(pod.cgroupUid ?? '')?.get(container.name);
      const heldBytes = use?.neededBytes ?? 0n;
      const need: ContainerNeed | undefined =
        inTree.get(container) ??
        (use && {
          heldBytes,
          neededBytes: greatest(heldBytes, use.neededAtMostBytes ?? 0n),
          isFromSummary: true,
        });
      return need === undefined || container.type === 'ephemeral' ? [] : [{ pod, container, need }];
    }),
  );
}
