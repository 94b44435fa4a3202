// The restarts, exits and disruption in a pod's status. Times are RFC 3339.

/** runc's message in a StartError if the limit is too low to start the container at all. */
export const INIT_OOM_KILLED = 'container init was OOM-killed';

/** One finished run of a container. Only a known phrase is kept from the status message, which may contain the program's output. */
export interface ContainerExit {
  readonly exitCode: number;
  /** Such as OOMKilled, Error or Completed. */
  readonly reason?: string;
  readonly message?: typeof INIT_OOM_KILLED;
  readonly startedAt?: string;
  readonly finishedAt?: string;
}

/** From a container's status. */
export interface ContainerPast {
  readonly restarts: number;
  /** `state.terminated`. */
  readonly exit?: ContainerExit;
  /** `lastState.terminated`. */
  readonly exitBefore?: ContainerExit;
  /** It waits in CrashLoopBackOff. */
  readonly isBackingOff?: boolean;
}

/** Why Kubernetes has ended a pod, or is ending it. */
export interface Disruption {
  /** `status.reason` of a failed pod, such as Evicted, or else the reason of the condition DisruptionTarget. */
  readonly reason: string;
  readonly message?: string;
  readonly time?: string;
}
