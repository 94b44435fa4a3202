import type { Taint, TaintedNode } from '#agent/model/node.ts';
import type { Pod } from '#agent/model/pod.ts';
import { withClauses } from '#agent/text/sentences.ts';
import { formatDuration } from '#config/numbers/duration.ts';

/** Taints as they were read. */
interface ReadTaints {
  /** Undefined if the taints were never read, or belong to another node. */
  readonly taints: readonly Taint[] | undefined;
  /** The time since the last successful read; 0 while reads succeed. */
  readonly ageMs: number;
  readonly whyUnavailable?: string;
  readonly node?: TaintedNode;
}

/** The taints that decisions may rely on. */
export interface KnownTaints {
  /** Undefined if the taints are unknown. No pod is then evicted for them, and no toleration expires. */
  readonly taints: readonly Taint[] | undefined;
  readonly ageMs: number;
  /** The source's error and its consequence. Changes only when either does, so that it is logged once. */
  readonly whyUnavailable: string | undefined;
}

/**
 * Validates the taints that were read. A read error takes precedence over a complaint about the last Node read, which
 * may no longer be in the file. Taints of a Node other than the pods' node count as unknown.
 */
export function knownTaints(
  { taints: read, ageMs, whyUnavailable, node }: ReadTaints,
  pods: readonly Pick<Pod, 'nodeName'>[],
  maxAgeMs: number,
): KnownTaints {
  const foreign = wrongNodeError(node, pods);
  const taints = foreign === undefined ? read : undefined;
  if (whyUnavailable === undefined) return { taints, ageMs, whyUnavailable: foreign };
  const follows = consequence(taints, ageMs, maxAgeMs);
  return { taints, ageMs, whyUnavailable: withClauses(whyUnavailable, [follows]) };
}

/** Describes what it means for taint evictions that their source cannot be read. */
function consequence(taints: readonly Taint[] | undefined, ageMs: number, maxAgeMs: number): string {
  if (taints === undefined) return 'no pod is evicted for taints until those of this node are known';
  const limit = `${formatDuration(maxAgeMs)} (pods.maxAge)`;
  return ageMs > maxAgeMs
    ? `the last known taints are older than ${limit}, so no pod is evicted for taints`
    : `the last known taints stay in force for ${limit}`;
}

/**
 * Returns an error, with file and remedy, if the pods' spec.nodeName names a different Node. A pod without
 * spec.nodeName, as in a manifest, is accepted for any Node.
 */
export function wrongNodeError(
  node: TaintedNode | undefined,
  pods: readonly Pick<Pod, 'nodeName'>[],
): string | undefined {
  if (node === undefined) return undefined;
  const other = pods.find(({ nodeName }) => nodeName !== undefined && nodeName !== node.name)?.nodeName;
  return other === undefined
    ? undefined
    : `${node.file}: it is the Node ${node.name}, and the pods here are on ${other}, so no pod is evicted for its taints; taints.node names the file of this node`;
}
