import type { ClusterNode, SchedulingPod } from '#agent/model/cluster.ts';
import type { PodAffinityTerm } from '#agent/model/selector.ts';
import { increase } from '#agent/text/grouped-by.ts';
import type { OccupiedNode } from '../fit/node-fit.ts';
import { termMatcher } from '../fit/pod-affinity.ts';
import { matchesNodeTerms } from '../fit/selectors.ts';
import { avoidanceScores, preferNoScheduleCount } from '../taints/taint-match.ts';
import { MAX_SCORE, rangeOf, type Scores, type Scoring, sum } from './scorer.ts';

function relativeToBest(values: readonly number[]): readonly number[] {
  const { max } = rangeOf(values);
  return values.map((value) => (max === 0 ? 0 : Math.trunc((MAX_SCORE * value) / max)));
}

/** Fewer untolerated PreferNoSchedule taints score higher. */
export function taintScores({ pod, nodes }: Scoring): Scores {
  return avoidanceScores(nodes.map(({ node }) => BigInt(preferNoScheduleCount(pod, node.taints)))).map(
    Number,
  );
}

export function nodeAffinityScores({ pod: { preferredNodeTerms }, nodes }: Scoring): Scores {
  if (preferredNodeTerms === undefined) return undefined;
  return relativeToBest(
    nodes.map(({ node }) =>
      sum(preferredNodeTerms.map(({ term, weight }) => (matchesNodeTerms([term], node) ? weight : 0))),
    ),
  );
}

/** The weight of a running pod's required affinity to the incoming pod (hardPodAffinityWeight). */
const REQUIRED_AFFINITY_WEIGHT = 1;

const PODS_THAT_SCORE = new WeakMap<OccupiedNode, readonly SchedulingPod[]>();

/** A node's pods whose own affinity can count for the score of another pod. Kept, since every member of a group asks for them. */
function podsThatScore(occupied: OccupiedNode): readonly SchedulingPod[] {
  const pods =
    PODS_THAT_SCORE.get(occupied) ??
    occupied.pods.filter(
      ({ podAffinity: own }) => own !== undefined && own.preferred.length + own.required.length > 0,
    );
  PODS_THAT_SCORE.set(occupied, pods);
  return pods;
}

/** The pod's preferences about running pods, and theirs about it, summed by topology domain. */
export function podAffinityScores({ pod, nodes, cluster, caveats }: Scoring): Scores {
  const matches = termMatcher(cluster, () => {
    caveats.assumptions.add(
      'for preferred affinity, a Namespace that the snapshot does not contain has no labels',
    );
  });
  const weights = new Map<string, Map<string | undefined, number>>();
  const add = ({ topologyKey }: PodAffinityTerm, node: ClusterNode, weight: number): void => {
    if (!node.labels.has(topologyKey)) return;
    const byValue = weights.get(topologyKey) ?? new Map<string | undefined, number>();
    weights.set(topologyKey, byValue);
    increase(byValue, node.labels.get(topologyKey), weight);
  };
  const addPreferences = (owner: SchedulingPod, target: SchedulingPod, node: ClusterNode): void => {
    if (owner.podAffinity === undefined) return;
    for (const { term, weight } of owner.podAffinity.preferred)
      if (matches(term, owner, target)) add(term, node, weight);
  };
  const hasPreferences = (pod.podAffinity?.preferred.length ?? 0) > 0;
  for (const occupied of cluster.nodes.values()) {
    const { node, pods } = occupied;
    for (const other of hasPreferences ? pods : podsThatScore(occupied)) {
      addPreferences(pod, other, node);
      addPreferences(other, pod, node);
      for (const term of other.podAffinity?.required ?? [])
        if (matches(term, other, pod)) add(term, node, REQUIRED_AFFINITY_WEIGHT);
    }
  }
  if (weights.size === 0) return undefined;
  const totals = nodes.map(({ node }) =>
    sum([...weights].map(([key, byValue]) => byValue.get(node.labels.get(key)) ?? 0)),
  );
  const { min, max } = rangeOf(totals);
  return totals.map((total) => (max === min ? 0 : Math.trunc(MAX_SCORE * ((total - min) / (max - min)))));
}

const MIN_IMAGE_BYTES = 23 * 2 ** 20;
const MAX_IMAGE_BYTES = 1000 * 2 ** 20;

/** The bytes of the pod's images that a node already has, each scaled by the share of nodes that have it. */
export function imageScores({ pod: { images = [] }, nodes, cluster }: Scoring): Scores {
  const pulled = images.flatMap((name) => cluster.snapshot.images.get(name) ?? []);
  if (pulled.length === 0) return undefined;
  const bytesByNode = new Map<string, number>();
  for (const { sizeBytes, nodeNames } of pulled) {
    const scaledBytes = Math.trunc(sizeBytes * (nodeNames.length / cluster.nodes.size));
    for (const name of nodeNames) increase(bytesByNode, name, scaledBytes);
  }
  const maxBytes = MAX_IMAGE_BYTES * images.length;
  return nodes.map(({ node }) => {
    const bytes = Math.min(Math.max(bytesByNode.get(node.name) ?? 0, MIN_IMAGE_BYTES), maxBytes);
    return Math.trunc((MAX_SCORE * (bytes - MIN_IMAGE_BYTES)) / (maxBytes - MIN_IMAGE_BYTES));
  });
}
