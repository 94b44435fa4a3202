import type { SchedulingPod } from '#agent/model/cluster.ts';
import type { Cluster } from '../fit/cluster.ts';
import type { Caveats } from '../fit/filter.ts';
import type { OccupiedNode } from '../fit/node-fit.ts';

export const MAX_SCORE = 100;

/** A pod, and the nodes on which it fits. */
export interface Scoring {
  readonly pod: SchedulingPod;
  readonly nodes: readonly OccupiedNode[];
  readonly cluster: Cluster;
  readonly caveats: Caveats;
}

/** From 0 to MAX_SCORE for each node, in order; undefined if the plugin does not apply to the pod. */
export type Scores = readonly number[] | undefined;

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

export function rangeOf(values: readonly number[]): { readonly min: number; readonly max: number } {
  return {
    min: values.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY),
    max: values.reduce((a, b) => Math.max(a, b), Number.NEGATIVE_INFINITY),
  };
}
