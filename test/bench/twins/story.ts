import type { Workload } from '../race/workloads.ts';

export const RESERVED_MIB = 300;

/** A start waits until the pods in `after` are gone. */
export type Step = { readonly atSeconds: number } & (
  | { readonly kind: 'start'; readonly workload: Workload; readonly after?: readonly string[] }
  | { readonly kind: 'delete' | 'roll'; readonly name: string }
  /** A step of race-node.sh, and how long what it sets going takes. */
  | { readonly kind: 'node'; readonly words: readonly (string | number)[]; readonly seconds: number }
);

export interface Story {
  /** On the node before it begins. Those that do more than hold memory set to work then. */
  readonly pods: readonly Workload[];
  /** What is left when it begins. */
  readonly leftMib: number;
  /** A steady pod that takes the rest of kubepods. Without one, memory outside the pods takes the rest of the node. */
  readonly filler?: Workload;
  /** In the order of time. */
  readonly steps?: readonly Step[];
  /** The story lasts until it has ended. */
  readonly leaker?: string;
  /** Those that grow beyond their requests, and may pay for it. */
  readonly causes?: readonly string[];
}
