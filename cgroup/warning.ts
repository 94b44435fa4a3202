/** A non-fatal problem. `code` is stable and kebab-case; `pod` is namespace/name. */
export interface Warning {
  readonly code: string;
  readonly message: string;
  readonly cgroup: string | null;
  readonly pod: string | null;
  /** The file below the cgroup mount, if the warning is about one that cannot be read. */
  readonly path?: string;
}

/** A warning about the whole input. */
export function warning(code: string, message: string): Warning {
  return { code, message, cgroup: null, pod: null };
}

/** A warning about one pod, named `namespace/name`. */
export function podWarning(code: string, pod: string, message: string): Warning {
  return { code, message, cgroup: null, pod };
}
