import type { AgentMode } from '#agent/model/agent-event.ts';
import { isClusterSource, isRuntimeSource } from '#agent/model/pod.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';

/** Whether evictions are enforced, and if not, why. */
export interface EvictionMode {
  readonly evictions: 'on' | 'dry' | 'off';
  /** Why evictions are dry-run only or off; absent when they are on. */
  readonly because?: string;
}

export interface EvictionModeInputs {
  readonly eviction: NodeQosSettings['eviction'];
  readonly mode: AgentMode;
  /** The evidence that the node has a kubelet, as a clause for messages; undefined if it has none. */
  readonly kubelet: string | undefined;
  readonly evictor: ChosenEvictor;
}

/**
 * Decides whether evictions are enforced. On a kubelet's node they require an opt-in, such as `profile: protect`, because nodeqos
 * and the kubelet would each evict a pod if they acted on the same threshold. They also require an evictor other than `cgroup`,
 * because the kubelet restarts containers that are killed through their cgroup.
 */
export function evictionMode({ eviction, mode, kubelet, evictor }: EvictionModeInputs): EvictionMode {
  if (!eviction.enabled) {
    return { evictions: 'off', because: 'eviction.enabled is false' };
  }
  const because = dryRunReason({ eviction, mode, kubelet, evictor });
  return because === undefined ? { evictions: 'on' } : { evictions: 'dry', because };
}

/** Whether the settings ask for no evictions on this node, in which case their absence is not a problem to report. */
export function isEvictionUnwanted({
  eviction,
  kubelet,
}: Pick<EvictionModeInputs, 'eviction' | 'kubelet'>): boolean {
  const isLeftToKubelet = kubelet !== undefined && eviction.alongsideKubelet === 'observe';
  return !eviction.enabled || eviction.evictor === 'dry' || isLeftToKubelet;
}

function dryRunReason({ eviction, mode, kubelet, evictor }: EvictionModeInputs): string | undefined {
  if (mode === 'dry-run') {
    return 'the mode is dry-run';
  }
  if (kubelet !== undefined && eviction.alongsideKubelet === 'observe') {
    return `${kubelet}, which evicts by itself (eviction.alongsideKubelet: observe)`;
  }
  if (kubelet !== undefined && eviction.evictor !== 'dry') {
    const remedy = apiRemedy(eviction, evictor);
    if (remedy !== undefined)
      return `${kubelet}, so pods can only be evicted through the API server; ${remedy}`;
  }
  return evictor.unavailable ?? (evictor.name === 'dry' ? 'eviction.evictor is dry' : undefined);
}

/** What the operator has to change so that evictions can go through the API server. */
function apiRemedy(
  { actsByProfile, evictor: setting }: NodeQosSettings['eviction'],
  { name, reason }: ChosenEvictor,
): string | undefined {
  if (name === 'api') return reason;
  if (actsByProfile === true) return `delete eviction.evictor: ${setting}`;
  // Setting both `alongsideKubelet: act` and `evictor: cgroup` explicitly is a configuration error. So `cgroup` was chosen here by
  // `auto`, because the pods are read from files.
  return name === 'cgroup'
    ? 'they are read from files now, so start the API server, or set pods.source: api'
    : undefined;
}

/**
 * The effective eviction.evictor. With `profile: protect` on a node that has a kubelet, `auto` means `api`, unless
 * eviction.alongsideKubelet is set explicitly.
 */
export function evictorSetting(
  { actsByProfile, evictor }: NodeQosSettings['eviction'],
  hasKubelet: boolean,
): NodeQosSettings['eviction']['evictor'] {
  return actsByProfile === true && hasKubelet && evictor === 'auto' ? 'api' : evictor;
}

export interface ChosenEvictor {
  readonly name: 'dry' | 'cgroup' | 'cri' | 'api';
  /** Why the evictor cannot be used; evictions are then dry-run only. */
  readonly unavailable?: string;
  /** The part of `unavailable` that says why the API server or the runtime cannot be used. */
  readonly reason?: string;
}

/** Why each remote evictor is unavailable; absent if it is available. */
export interface UnavailableEvictors {
  readonly api?: string;
  readonly cri?: string;
}

/**
 * Resolves eviction.evictor for a pod source such as `file:PATH`; `podSource` is undefined until the source is known. `auto`
 * picks the evictor that can keep the pod from restarting: `api` for pods from the cluster, `cri` for pods from the container
 * runtime, and `cgroup` for pods from files.
 */
export function chooseEvictor(
  setting: NodeQosSettings['eviction']['evictor'],
  podSource: string | undefined,
  unavailable: UnavailableEvictors = {},
): ChosenEvictor {
  const name = setting === 'auto' && podSource !== undefined ? evictorOf(podSource) : setting;
  if (name === 'auto') {
    return { name: 'dry', unavailable: 'the pod source is not known yet, so no evictor is chosen' };
  }
  const reason = name === 'api' || name === 'cri' ? unavailable[name] : undefined;
  if (reason === undefined) return { name };
  const from = setting === 'auto' && podSource !== undefined ? ` for pods from ${podSource}` : '';
  return {
    name,
    reason,
    unavailable: `the evictor ${name}${from} is unavailable (${reason}), so evictions are dry-run only${name === 'cri' ? '; a host without a kubelet can use eviction.evictor: cgroup' : ''}`,
  };
}

/**
 * The evictors to try, in order, if the API server or the runtime is unreachable; none unless `setting` is `auto`. Alongside a
 * kubelet `cgroup` is left out, because the kubelet would restart the killed containers.
 */
export function fallbackEvictors(
  setting: NodeQosSettings['eviction']['evictor'],
  chosen: ChosenEvictor['name'],
  node: { readonly hasRuntime: boolean; readonly hasKubelet: boolean },
): readonly ('cri' | 'cgroup')[] {
  if (setting !== 'auto' || (chosen !== 'api' && chosen !== 'cri')) return [];
  return [
    ...(chosen === 'api' && node.hasRuntime ? (['cri'] as const) : []),
    ...(node.hasKubelet ? [] : (['cgroup'] as const)),
  ];
}

/** The evictor that `eviction.evictor: auto` selects for a pod source. */
function evictorOf(podSource: string): 'cgroup' | 'cri' | 'api' {
  if (isClusterSource(podSource)) {
    return 'api';
  }
  return isRuntimeSource(podSource) ? 'cri' : 'cgroup';
}

/**
 * The remedy if the evictor `api` has no credentials. `ofKubelet` is the running kubelet's `--kubeconfig`. No kubeconfig is
 * suggested on a host without a kubelet, because configuring one there would turn evictions off.
 */
export function missingApiRemedy(hasKubelet: boolean, ofKubelet: string | undefined): string {
  if (!hasKubelet) return 'this host has no kubelet, so delete eviction.evictor: api';
  const example = ofKubelet === undefined ? '' : `, such as the kubelet's ${ofKubelet}`;
  return `name a valid kubeconfig in api.kubeconfig${example}`;
}
