// The pod sources on the node itself: the kubelet, its Pods API, the container runtime, and `auto`, which chooses among them
// and the API server.

import { EXIT, Failure } from '../exit.ts';
import type { PodSnapshot } from '../model/pod.ts';
import { LastGood, type WatchedSource } from '../observe/files/last-good.ts';
import { type KubeletDetection, listeningKubelet } from '../observe/kubelet/detection.ts';
import { isSocket, socketPath } from '../observe/node/runtime-socket.ts';
import type { PodSourceName } from '../observe/pods/source-name.ts';
import { type AutoSource, autoPods, lastResort } from '../peers/auto-pods.ts';
import { criPods } from '../peers/cri/cri-pods.ts';
import { hasKubeletCredentials } from '../peers/kubelet/credential-files.ts';
import { kubeletPods } from '../peers/kubelet/kubelet-pods.ts';
import { PODS_API_SOCKET } from '../peers/pods-api/pods-api.ts';
import type { Clock, PodSource } from '../ports.ts';
import { podsInFiles, podsInManifests } from './pod-files.ts';
import { manifestPaths, type PodSetup, podPaths } from './pods.ts';
import type { RemoteClients } from './remote-clients.ts';

/** The local kubelet is reached over loopback. */
const LOOPBACK = '127.0.0.1';
const KUBELET_PORT = 10_250;
/** Listing pods from a runtime takes several calls, each with its own timeout. */
const CALLS_PER_LIST = 3;

/** Throws Failure 64 for an invalid URL or socket. */
export async function localPodSource(
  name: PodSourceName,
  setup: PodSetup,
  clients: RemoteClients,
): Promise<PodSource> {
  const { clock } = clients.options;
  switch (name.kind) {
    case 'kubelet':
      return kubeletPods(await clients.kubelet(name.url), {
        everyMs: setup.nodeqos.loop.intervalMs,
        clock,
        withFinishedPods: setup.withFinishedPods,
      });
    case 'pods-api':
      return await clients.podsApi(namedSocket(name, PODS_API_SOCKET));
    case 'cri':
      return await runtimePods(namedSocket(name, '/run/containerd/containerd.sock'), setup, clients);
    default:
      throw new Error(`${name.kind} is not a local pod source`);
  }
}

function namedSocket({ kind, socket }: Extract<PodSourceName, { socket: string }>, example: string): string {
  const path = socketPath(socket);
  if (path !== undefined) return path;
  throw new Failure(
    EXIT.usage,
    `${kind}:${socket} names no socket; give its path, such as ${kind}:${example}`,
  );
}

/** The runtime as a pod source. Static pod manifests supply the requests and priorities, which the runtime does not know. */
async function runtimePods(socket: string, setup: PodSetup, clients: RemoteClients): Promise<PodSource> {
  const { clock } = clients.options;
  const manifests = fileReader({ paths: manifestPaths(setup), read: () => podsInManifests(setup) }, clock);
  return criPods({
    client: await clients.runtime(socket),
    manifests: () => manifests() ?? NO_PODS,
    everyMs: setup.nodeqos.loop.intervalMs,
    clock,
  });
}

const NO_PODS: PodSnapshot = { pods: [], warnings: [] };

/** Rereads pod files when they change; gives undefined if there are none. */
function fileReader(source: WatchedSource<PodSnapshot>, clock: Clock): () => PodSnapshot | undefined {
  const last = new LastGood(source);
  return () => {
    const { value } = last.read(clock.nowMs());
    if (last.failure !== undefined) throw last.failure;
    return value;
  };
}

/**
 * Builds the source `auto`, with the sources that know the pods' requests first. The kubelet and the runtime are asked only if
 * the root is this machine.
 */
export async function autoSource(
  setup: PodSetup,
  clients: RemoteClients,
  { api, isHost }: { readonly api: PodSource | undefined; readonly isHost: boolean },
): Promise<PodSource> {
  const { clock } = clients.options;
  const { loop, pods, kubelet, runtime } = setup.nodeqos;
  const files = localFiles(setup, clock);
  const sources = isHost
    ? [
        await localKubelet(setup, clients),
        api,
        localRuntime(setup, clients),
        lastResort(await clients.podsApi(PODS_API_SOCKET), () => isSocket(PODS_API_SOCKET), files),
        files,
      ]
    : [api, files];
  const apiDeadlineMs = api === undefined ? 0 : setup.nodeqos.api.deadlineMs;
  return autoPods({
    sources: sources.filter((source) => source !== undefined),
    everyMs: loop.intervalMs,
    deadlineMs: Math.max(kubelet.deadlineMs, runtime.deadlineMs * CALLS_PER_LIST, apiDeadlineMs),
    failoverAfterMs: pods.maxAgeMs,
    clock,
  });
}

/** The local kubelet, if it is running and accessible. */
async function localKubelet(setup: PodSetup, clients: RemoteClients): Promise<AutoSource> {
  const { root, kubelet, nodeqos } = setup;
  const isOpen = kubelet.readOnlyPort !== undefined;
  const port = kubelet.readOnlyPort ?? kubelet.port ?? KUBELET_PORT;
  const url = `${isOpen ? 'http' : 'https'}://${LOOPBACK}:${port}`;
  const name = `kubelet:${url}`;
  const remote = await localPodSource({ kind: 'kubelet', url }, setup, clients);
  const { detectKubelet: detectKubelet = (): KubeletDetection | undefined => root?.kubelet } = setup;
  return {
    name,
    list: async (signal) => {
      if (root === undefined || !(isOpen || hasKubeletCredentials(nodeqos.kubelet))) return undefined;
      const running = listeningKubelet(root.files) ?? detectKubelet()?.running;
      return running === undefined ? undefined : await remote.list(signal);
    },
  };
}

/** The local container runtime. Its socket may appear later, or move. */
function localRuntime(setup: PodSetup, clients: RemoteClients): AutoSource {
  let remote: PodSource | undefined;
  return {
    get name() {
      return remote?.name ?? 'cri:';
    },
    list: async (signal) => {
      const socket = clients.runtimeSocket;
      if (socket === undefined || !isSocket(socket)) return undefined;
      if (remote?.name !== `cri:${socket}`) remote = await runtimePods(socket, setup, clients);
      return await remote.list(signal);
    },
  };
}

/** The static pod manifests, or the pods that a fake node was built with. */
function localFiles(setup: PodSetup, clock: Clock): AutoSource {
  const read = fileReader({ paths: podPaths(setup), read: () => podsInFiles(setup) }, clock);
  return { name: 'auto', list: async () => await Promise.resolve(read()) };
}
