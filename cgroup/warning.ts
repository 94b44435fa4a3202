/**
 * What a setting is about. Eviction settings are `own-eviction` where nodeqos is configured to evict, and `kubelet-eviction`
 * wherever it is not. `agent` covers how the agent serves and logs.
 */
export type Subject = 'memory-qos' | 'own-eviction' | 'kubelet-eviction' | 'agent';

/** The key is a symbol, so that the subject is not serialised with the warning. */
export const SUBJECT = Symbol('subject');

/** A non-fatal problem. `code` is stable and kebab-case; `pod` is namespace/name. */
export interface Warning {
  readonly code: string;
  readonly message: string;
  readonly cgroup: string | null;
  readonly pod: string | null;
  /** The file below the cgroup mount, if the warning is about one that cannot be read. */
  readonly path?: string;
  /** Absent if the warning can affect every answer. */
  readonly [SUBJECT]?: Subject;
}

/** A warning about the whole input. */
export function warning(code: string, message: string): Warning {
  return { code, message, cgroup: null, pod: null };
}

/** A warning about one pod, named `namespace/name`. */
export function podWarning(code: string, pod: string, message: string): Warning {
  return { code, message, cgroup: null, pod };
}

/** Gives a warning a subject, so that only the commands with that subject print it. */
export function about(subject: Subject | undefined, one: Warning): Warning {
  return subject === undefined ? one : { ...one, [SUBJECT]: subject };
}
