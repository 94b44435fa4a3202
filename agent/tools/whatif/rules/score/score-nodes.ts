import { byNumber, byText, orderedBy, reversed } from '#agent/text/ordered-by.ts';
import { imageScores, nodeAffinityScores, podAffinityScores, taintScores } from './preferences.ts';
import { balanceScores, leastAllocatedScores, legacyBalanceScores } from './resources.ts';
import { rangeOf, type Scoring, sum } from './scorer.ts';
import { spreadScores } from './spread.ts';
import { storageScores } from './storage.ts';

/** The score of a node on which the pod fits. */
export interface NodeScore {
  readonly node: string;
  readonly total: number;
  /** The total up to Kubernetes 1.35, which scores the balance of resources differently. */
  readonly legacyTotal: number;
  /** Weighted points by plugin; a plugin that does not apply to the pod is absent. */
  readonly plugins: Readonly<Record<string, number>>;
}

const BALANCE = 'NodeResourcesBalancedAllocation';

/** The score plugins of the default profile. `advantage` says what a lead in that plugin means. */
const PLUGINS = [
  {
    name: 'TaintToleration',
    weight: 3,
    score: taintScores,
    advantage: 'fewer untolerated PreferNoSchedule taints',
  },
  { name: 'NodeAffinity', weight: 2, score: nodeAffinityScores, advantage: 'preferred node affinity' },
  { name: 'PodTopologySpread', weight: 2, score: spreadScores, advantage: 'a more even spread' },
  {
    name: 'InterPodAffinity',
    weight: 2,
    score: podAffinityScores,
    advantage: 'preferred affinity between pods',
  },
  { name: 'NodeResourcesFit', weight: 1, score: leastAllocatedScores, advantage: 'more free cpu and memory' },
  { name: 'VolumeBinding', weight: 1, score: storageScores, advantage: 'more free storage' },
  { name: BALANCE, weight: 1, score: balanceScores, advantage: 'a better balance of cpu and memory' },
  { name: 'ImageLocality', weight: 1, score: imageScores, advantage: 'images that it already has' },
] as const;

/** Scores the nodes as the default scheduler profile does: best first, then by name. */
export function scoreNodes(scoring: Scoring): readonly NodeScore[] {
  const results = PLUGINS.map(({ name, weight, score }) => ({ name, weight, scores: score(scoring) }));
  const legacy = legacyBalanceScores(scoring);
  return scoring.nodes
    .map(({ node }, at): NodeScore => {
      const plugins: Record<string, number> = {};
      for (const { name, weight, scores } of results)
        if (scores !== undefined) plugins[name] = weight * (scores[at] ?? 0);
      const total = sum(Object.values(plugins));
      return {
        node: node.name,
        total,
        legacyTotal: total - (plugins[BALANCE] ?? 0) + (legacy?.[at] ?? 0),
        plugins,
      };
    })
    .sort(
      orderedBy<NodeScore>(
        reversed(byNumber(({ total }) => total)),
        byText(({ node }) => node),
      ),
    );
}

/** The nodes with the highest total, in their given order. This is faster than `scoreNodes`, which keeps each plugin's points. */
export function bestScored(scoring: Scoring): Scoring['nodes'] {
  const totals = scoring.nodes.map(() => 0);
  for (const { weight, score } of PLUGINS) {
    score(scoring)?.forEach((points, at) => {
      totals[at] = (totals[at] ?? 0) + weight * points;
    });
  }
  const { max } = rangeOf(totals);
  return scoring.nodes.filter((_, at) => totals[at] === max);
}

/** The names of the nodes with the highest score, sorted. */
export function bestNodes(scores: readonly NodeScore[], by: 'total' | 'legacyTotal'): readonly string[] {
  const { max } = rangeOf(scores.map((score) => score[by]));
  return scores
    .filter((score) => score[by] === max)
    .map(({ node }) => node)
    .sort();
}

/** Describes the plugin that contributes most to one node's lead over another. */
export function advantageOver(winner: NodeScore, other: NodeScore): string {
  const lead = ({ name }: { readonly name: string }): number =>
    (winner.plugins[name] ?? 0) - (other.plugins[name] ?? 0);
  return PLUGINS.reduce((best, plugin) => (lead(plugin) > lead(best) ? plugin : best)).advantage;
}
