// What a pod's status says of its past. Times are RFC 3339.

/** What runc says in a StartError if the limit is too low to start the container at all. */
export const INIT_OOM_KILLED = 'container init was OOM-killed';

/** One run of a container that has ended. Of the status's message only a known phrase is kept: it may hold the program's output. */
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
  /** `status.reason` of a failed pod, such as Evicted; else that of the condition DisruptionTarget. */
  readonly reason: string;
  readonly message?: string;
  readonly time?: string;
}
