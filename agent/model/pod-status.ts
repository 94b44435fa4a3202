// What a pod's status says of its past. Times are RFC 3339.

/** One run of a container that has ended. The status's message is not kept: it may hold the program's output. */
export interface ContainerExit {
  readonly exitCode: number;
  /** Such as OOMKilled, Error or Completed. */
  readonly reason?: string;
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
