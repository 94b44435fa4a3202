import { isDeepStrictEqual } from 'node:util';
import { comparePods } from '#agent/decide/pods/pod.ts';
import { Failure } from '#agent/exit.ts';
import type { Pod, PodSnapshot } from '#agent/model/pod.ts';
import { readPod } from '#agent/observe/pods/podspec.ts';
import type { Clock, PodSource, SourcedSnapshot } from '#agent/ports.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { polledSource } from '../polling.ts';
import type { CriClient } from './cri-client.ts';
import { DetailCache } from './detail-cache.ts';
import { mergeWithManifests, type RunningCriPod } from './manifest-pods.ts';
import type { ContainerDetail, SandboxDetail } from './messages.ts';
import {
  CONFIG_SOURCE,
  type KnownPod,
  podDocument,
  qosClassOf,
  type RuntimePod,
  runtimePods,
} from './runtime-pod.ts';

export interface CriPodsOptions {
  readonly client: CriClient;
  /** Returns the current static pod manifests, which supply the fields that the runtime does not know. */
  readonly manifests?: () => PodSnapshot;
  readonly everyMs: number;
  readonly clock: Clock;
}

/** A poll is two rounds of calls: the lists, then the status of new entries. */
const ROUNDS = 2;

/**
 * A container runtime as a pod source, merged with the static pod manifests. Each poll lists sandboxes and containers, and
 * fetches the status of new ones. An unchanged list keeps its object identity.
 */
export function criPods({ client, manifests, everyMs, clock }: CriPodsOptions): PodSource<SourcedSnapshot> {
  const lister = new RuntimeLister(client, clock);
  const source = `cri:${client.socket}`;
  let last: SourcedSnapshot | undefined;
  const list = async (signal: AbortSignal): Promise<SourcedSnapshot> => {
    const known = await lister.list(signal);
    const read = { ...snapshotOf(client.name, known, manifests), source };
    last = isDeepStrictEqual(read, last) ? last : read;
    return last ?? read;
  };
  const deadlineMs = client.deadlineMs * ROUNDS;
  return polledSource(source, { name: client.name, list, everyMs, deadlineMs, clock });
}

/** Lists a runtime's pods and caches their details. */
class RuntimeLister {
  readonly #client: CriClient;
  readonly #sandboxes: DetailCache<SandboxDetail>;
  readonly #containers: DetailCache<ContainerDetail>;
  #runtime: string | undefined;

  constructor(client: CriClient, clock: Clock) {
    this.#client = client;
    this.#sandboxes = new DetailCache({ ask: (id, signal) => client.sandboxDetail(id, signal), clock });
    this.#containers = new DetailCache({ ask: (id, signal) => client.containerDetail(id, signal), clock });
  }

  async list(signal: AbortSignal): Promise<readonly KnownPod[]> {
    const [sandboxes, containers] = await Promise.all([
      this.#client.sandboxes(signal),
      this.#client.containers(signal),
    ]);
    const pods = runtimePods(sandboxes, containers);
    const [details, limits, runtime] = await Promise.all([
      this.#sandboxes.of(
        pods.map(({ sandbox }) => sandbox.id),
        signal,
      ),
      this.#containers.of(
        pods.flatMap((pod) => pod.containers.map(({ id }) => id)),
        signal,
      ),
      this.#nameOfRuntime(signal),
    ]);
    return pods.flatMap((pod) => {
      const detail = details.get(pod.sandbox.id);
      return detail === undefined ? [] : [{ ...pod, ...stillThere(pod, limits), detail, limits, runtime }];
    });
  }

  /** The runtime's own name, which prefixes container IDs in a pod status. */
  async #nameOfRuntime(signal: AbortSignal): Promise<string> {
    this.#runtime ??= (await this.#client.version(signal)).name;
    return this.#runtime;
  }
}

function stillThere(
  { containers }: RuntimePod,
  limits: ReadonlyMap<string, unknown>,
): Pick<RuntimePod, 'containers'> {
  return { containers: containers.filter(({ id }) => limits.has(id)) };
}

function snapshotOf(
  name: string,
  known: readonly KnownPod[],
  manifests: CriPodsOptions['manifests'],
): PodSnapshot {
  const warnings: Warning[] = [];
  const running: RunningCriPod[] = [];
  for (const one of known) {
    const reading = readPod(podDocument(one));
    if (reading.ok) {
      const isOfKubelet = one.sandbox.annotations.has(CONFIG_SOURCE);
      running.push({ pod: reading.value, qosClass: qosClassOf(one), isOfKubelet });
    } else {
      const { id } = one.sandbox;
      warnings.push(warning('pod-left-out', `${name}: sandbox ${id} is ignored, because ${reading.message}`));
    }
  }
  const declared = manifestsRead(manifests);
  const { ofManifests, others } = mergeWithManifests(declared.pods, running);
  const pods = [...ofManifests, ...others.map(withUnknowns)].toSorted(comparePods);
  return { pods, warnings: [...declared.warnings, ...warnings, ...warningsOf(name, others)] };
}

/** Unreadable manifests are only a warning: the running pods are still known. */
function manifestsRead(manifests: CriPodsOptions['manifests']): PodSnapshot {
  try {
    return manifests?.() ?? { pods: [], warnings: [] };
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return { pods: [], warnings: [warning('manifests-not-read', error.message)] };
  }
}

/** The namespace of cluster components. */
const SYSTEM_NAMESPACE = 'kube-system';

/**
 * Marks a pod known only from the runtime. If a kubelet created it, only the API server knows its priority, so it may be
 * critical; so may anything in kube-system. Other pods never had a priority or a request.
 */
function withUnknowns(running: RunningCriPod): Pod {
  const { pod, isOfKubelet, qosClass } = running;
  const mayBeCritical = (isOfKubelet || pod.namespace === SYSTEM_NAMESPACE) && !pod.isStatic;
  return {
    ...pod,
    ...(mayBeCritical && { mayBeCritical }),
    ...(isOfKubelet && { hasUnknownSwapLimits: true }),
    ...(isOfKubelet && qosClass === 'Guaranteed' && impliesRequests(running) && { hasPartialRequest: true }),
    ...(isOfKubelet && !impliesRequests(running) && { hasUnknownRequests: true }),
  };
}

/**
 * Whether the requests can be inferred. A BestEffort pod requests nothing, and a Guaranteed pod requests its containers' limits,
 * unless it declares limits only for the whole pod.
 */
function impliesRequests({ pod, qosClass }: RunningCriPod): boolean {
  if (qosClass !== 'Guaranteed') return qosClass === 'BestEffort';
  return pod.containers.length > 0 && pod.containers.every(({ limits }) => limits.has('memory'));
}

/** Warnings that the runtime does not know priorities or requests. Their text does not depend on the number of pods. */
function warningsOf(name: string, pods: readonly RunningCriPod[]): readonly Warning[] {
  if (pods.length === 0) return [];
  const warnings = [
    warning(
      'priority-not-known',
      `${name} does not report priorities or owners, so pods without a manifest are ranked with priority 0; those that a kubelet created or that are in ${SYSTEM_NAMESPACE} are not evicted, since they may be critical`,
    ),
  ];
  const withoutRequests = pods.filter(
    ({ qosClass, pod }) => qosClass !== 'Guaranteed' && pod.containers.length > 0,
  );
  if (withoutRequests.length > 0) {
    // Suggest api.kubeconfig only for a kubelet's pods: on a host without a kubelet, that setting would turn evictions off.
    const effect = withoutRequests.some(({ isOfKubelet }) => isOfKubelet)
      ? 'so those of a Burstable pod are not known unless it has a manifest, and a ranking shows them as 0; to get them, set api.kubeconfig, or set --pods or pods.source to a kubelet, the API server or a file'
      : 'so they count as 0 unless a pod is Guaranteed or has a manifest; to state them, set --pods or pods.source to a file';
    warnings.push(warning('requests-not-known', `${name} does not report memory requests, ${effect}`));
  }
  return warnings;
}
