// The flood limit as the agent reports it. decide/memory-qos/keep-free/flood-limit.ts has its rules.

/** Why a flood limit is lifted. agent/text/flood-limit.ts has a sentence for each. */
export type FloodLimitEnd =
  | 'allocating'
  | 'writing'
  | 'rereading'
  | 'enough-free'
  | 'not-needed'
  | 'swap'
  | 'other-containers'
  | 'pod-changed'
  | 'plan'
  | 'reset'
  | 'shortage'
  | 'evicting'
  | 'unreadable'
  | 'write-failed'
  | 'stopped';

/** An episode of flood limits has begun or ended. Limits of one pod that are less than 30 s apart are one episode. */
export type FloodLimitEvent = {
  readonly kind: 'flood-limit';
  /** `namespace/name`. */
  readonly pod: string;
  readonly cgroup: string;
} & (
  | {
      readonly state: 'started';
      readonly highBytes: bigint;
      readonly reason: 'streaming' | 'displacing';
    }
  | {
      readonly state: 'ended';
      /** The time from the episode's first limit until its last one was lifted. */
      readonly tookMs: number;
      /** How often the pod was limited in that time. */
      readonly limits: number;
      /** Why the last limit was lifted. */
      readonly because: FloodLimitEnd;
    }
);
