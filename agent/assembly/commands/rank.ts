import { type Warning } from '../../../cgroup/warning.ts';
import { type Signal } from '../../../config/signal.ts';
import { type RankedPod, rankPods } from '../../decide/eviction/ranking/rank.ts';
import { accountingRules } from '../../decide/eviction/signals/accounting.ts';
import { starvedResource } from '../../decide/eviction/signals/usage.ts';
import { podGroupWarnings } from '../../decide/pods/group-priority.ts';
import { coverageWarnings } from '../../decide/pods/list-coverage.ts';
import { type Compatibility } from '../../decide/pods/resources.ts';
import { coverageOf, type LoadedNode, loadNode } from '../../inputs/load-node.ts';
import { type LoadContext, type NodeQuestion } from '../../inputs/question.ts';
import { loadUsage, storageWarning, warnIfStale } from '../../inputs/usage.ts';

interface RankQuestion {
  readonly signal: Signal;
  readonly compat: Compatibility;
  /** Overrides `eviction.groups`. */
  readonly groups: 'ignore' | 'count' | undefined;
}

interface Ranking {
  readonly order: readonly RankedPod[];
  readonly warnings: readonly Warning[];
}

/** `nodeqos rank`: the node's pods in eviction order for one signal. Throws Failure. */
export async function rankNodePods(
  question: NodeQuestion & RankQuestion,
  context: LoadContext,
): Promise<Ranking> {
  const node = await loadNode(
    question,
    { pods: 'required', cgroups: 'unless-summary', statistics: 'required' },
    context,
  );
  return rankLoadedNode(node, question, context);
}

/** Throws Failure. */
export function rankLoadedNode(node: LoadedNode, question: RankQuestion, context: LoadContext): Ranking {
  const { signal, compat } = question;
  const { usage, layout, warnings, readings } = loadUsage(node, compat);
  warnIfStale(node, readings, context);
  const { unmeasured, withinRequests, groups, protected: protectedPods } = node.nodeqos.eviction;
  const rules = {
    signal,
    layout,
    compat,
    unmeasured,
    withinRequests,
    groups: question.groups ?? groups,
    protected: protectedPods,
    ...accountingRules(node.nodeqos.eviction, compat),
    overrides: node.nodeqos.overrides,
  };
  const resource = starvedResource(signal);
  return {
    order: rankPods(node.pods, usage, rules),
    warnings: [
      ...node.warnings,
      ...coverageWarnings(coverageOf(node, usage)),
      ...warnings,
      ...(resource === 'disk' || resource === 'inodes' ? storageWarning(node) : []),
      ...podGroupWarnings(node.pods, rules),
    ],
  };
}
