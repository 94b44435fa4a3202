import { podName } from '#agent/decide/pods/pod.ts';
import type { ClusterNode, SchedulingPod } from '#agent/model/cluster.ts';
import { truncatedList } from '#agent/text/sentences.ts';

export type ObstacleKind =
  | 'taint'
  | 'node-selector'
  | 'node-affinity'
  | 'node-feature'
  | 'port'
  | 'pods'
  | 'resource'
  | 'volume'
  | 'volume-limit'
  | 'spread'
  | 'pod-affinity'
  | 'pod-anti-affinity'
  | 'existing-anti-affinity'
  | 'device';

/** Something that keeps a pod off a node. */
export interface SchedulingObstacle {
  readonly kind: ObstacleKind;
  /** False if removing pods cannot help (scheduler: UnschedulableAndUnresolvable). */
  readonly resolvable: boolean;
  readonly message: string;
}

/** An obstacle whose message is built on demand, before the filter is next updated. Most are never shown. */
export interface FilterFailure extends Omit<SchedulingObstacle, 'message'> {
  readonly describe: () => string;
}

/** One of the scheduler's filters, prepared for one incoming pod. */
export interface Filter {
  /** Set if the scheduler skips this plugin. It decides that before it adds nominated pods, so this filter must not count them. */
  readonly isSkipped?: boolean;
  /** The reasons why the node fails this filter; empty if it passes. */
  check(node: ClusterNode): readonly FilterFailure[];
  /** Accounts for a pod that is added to any node, or removed from it. */
  update?(pod: SchedulingPod, node: ClusterNode, delta: 1 | -1): void;
}

export function resolvable(kind: ObstacleKind, describe: () => string): FilterFailure {
  return { kind, resolvable: true, describe };
}

export function unresolvable(kind: ObstacleKind, describe: () => string): FilterFailure {
  return { kind, resolvable: false, describe };
}

/** Something that the snapshot lacks or nodeqos does not model. */
export interface Unknown {
  /** Its entry in `notModelled`. */
  readonly subject: string;
  /** What is missing, and the remedy if there is one. */
  readonly detail: string;
  /** Whether the missing information could rule nodes out, make more nodes feasible, or both. */
  readonly effect: 'restricts' | 'helps' | 'either';
}

/** Collects the unknowns and assumptions of an answer, without duplicates. */
export class Caveats {
  /** Facts that are assumed because they nearly always hold, or only affect the choice among the nodes that fit. */
  readonly assumptions = new Set<string>();
  readonly #unknowns = new Map<string, Unknown>();

  get unknowns(): readonly Unknown[] {
    return [...this.#unknowns.values()];
  }

  unknown(subject: string, detail: string, effect: Unknown['effect'] = 'restricts'): void {
    this.#unknowns.set(detail, { subject, detail, effect });
  }

  /** Records an object that the snapshot lacks. `object` is its kind and name, and `kinds` is the argument for `kubectl get`. */
  missing(subject: string, object: string, kinds: string): void {
    this.unknown(subject, `the snapshot contains no ${object} (add: kubectl get ${kinds} -A -o json)`);
  }
}

/** The first few pods by name, and a count of the rest. */
export function podList(pods: Iterable<SchedulingPod>): string {
  return truncatedList([...pods].map(podName).sort());
}

export function obstaclesText(obstacles: readonly SchedulingObstacle[]): string {
  return obstacles.map(({ message }) => message).join('; ');
}

/** A string key that is the same for equal values, including their maps and bigints. */
export function keyOf(...values: readonly unknown[]): string {
  return JSON.stringify(values, (_, value: unknown) => {
    if (value instanceof Map) return [...value];
    return typeof value === 'bigint' ? value.toString() : value;
  });
}
