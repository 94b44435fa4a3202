import type { NodeQosSettings } from '../../../config/nodeqos/settings.ts';
import type { AgentMode } from '../../model/agent-event.ts';

/** Whether evictions are real, and why not. */
export interface EvictionMode {
  readonly evictions: 'on' | 'dry' | 'off';
  /** Absent when they are on. */
  readonly because?: string;
  /** Set where the configuration asks for what must not be: `run` does not start with it (status 78). */
  readonly refusal?: string;
}

/** What decides on it. */
export interface EvictionModeInputs {
  readonly eviction: NodeQosSettings['eviction'];
  readonly mode: AgentMode;
  /** By what a live kubelet was recognised, as a sentence; undefined where there is none. */
  readonly kubelet: string | undefined;
  readonly evictor: ChosenEvictor;
}

/**
 * How evictions stand, beside a live kubelet and alone. Two agents on the same thresholds take two victims, and a kubelet
 * starts again what was killed behind its back; so beside one, evictions are real only where the operator said so, gave
 * thresholds of nodeqos' own, and has an evictor that the kubelet is told by.
 */
export function evictionMode({ eviction, mode, kubelet, evictor }: EvictionModeInputs): EvictionMode {
  if (!eviction.enabled) {
    return { evictions: 'off', because: 'eviction.enabled is false' };
  }
  const refusal = kubelet === undefined ? undefined : refusalBeside(kubelet, eviction, evictor);
  if (refusal !== undefined) {
    return { evictions: 'dry', because: refusal, refusal };
  }
  const because = whyDry({ eviction, mode, kubelet, evictor });
  return because === undefined ? { evictions: 'on' } : { evictions: 'dry', because };
}

function refusalBeside(
  kubelet: string,
  { alongsideKubelet, thresholds }: NodeQosSettings['eviction'],
  evictor: ChosenEvictor,
): string | undefined {
  if (alongsideKubelet === 'observe') {
    return undefined;
  }
  const asked = `${kubelet}, and eviction.alongsideKubelet is act`;
  if (thresholds === undefined) {
    return `${asked}: that needs eviction.thresholds, since two agents on the same thresholds take two victims`;
  }
  return evictor.name === 'cgroup'
    ? `${asked}: that needs an evictor other than cgroup, since the kubelet starts again what is killed behind its back`
    : undefined;
}

function whyDry({ eviction, mode, kubelet, evictor }: EvictionModeInputs): string | undefined {
  if (mode === 'dry-run') {
    return 'the mode is dry-run';
  }
  if (kubelet !== undefined && eviction.alongsideKubelet === 'observe') {
    return `${kubelet}, which evicts by itself (eviction.alongsideKubelet: observe)`;
  }
  return evictor.lack ?? (evictor.name === 'dry' ? 'eviction.evictor is dry' : undefined);
}

/** The evictor that a configuration comes to. */
export interface ChosenEvictor {
  readonly name: 'dry' | 'cgroup' | 'cri' | 'api';
  /** Set where there is nobody whom it could ask: evictions stay dry. */
  readonly lack?: string;
}

/** Why an evictor that asks somebody has nobody to ask; absent where it has. */
export interface UnavailableEvictors {
  readonly api?: string;
  readonly cri?: string;
}

/**
 * The evictor for a setting and a source of pods such as `file:PATH` or `auto`. `auto` is the one who can keep a pod from
 * coming back: the API for pods that it owns, the runtime for its own; pods from files have nobody but their cgroups. A source
 * that is undefined is not known yet.
 */
export function chooseEvictor(
  setting: NodeQosSettings['eviction']['evictor'],
  podSource: string | undefined,
  lacks: UnavailableEvictors = {},
): ChosenEvictor {
  const name = setting === 'auto' && podSource !== undefined ? evictorOf(podSource) : setting;
  if (name === 'auto') {
    return { name: 'dry', lack: 'it is not known yet from where the pods come, and so not who ends them' };
  }
  const lack = name === 'api' || name === 'cri' ? lacks[name] : undefined;
  if (lack === undefined) return { name };
  const from = setting === 'auto' && podSource !== undefined ? ` for pods from ${podSource}` : '';
  return {
    name,
    lack: `the evictor ${name}${from} has nobody to ask (${lack}), so evictions stay dry; eviction.evictor: cgroup works on cgroups alone`,
  };
}

/**
 * Who may stand in for an evictor whose peer is unreachable, in order. None for one that the operator named, and not cgroups
 * beside a live kubelet, which restarts what is killed behind its back.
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

function evictorOf(podSource: string): 'cgroup' | 'cri' | 'api' {
  if (podSource === 'api' || podSource.startsWith('kubelet:')) {
    return 'api';
  }
  return podSource.startsWith('cri:') ? 'cri' : 'cgroup';
}
