import { type Warning } from '../../../cgroup/warning.ts';
import { type Signal } from '../../../config/signal.ts';
import { type RankedPod, rankingEntries } from '../../decide/eviction/ranking/entries.ts';
import { starvedResource } from '../../decide/eviction/signals/usage.ts';
import { INITIAL_EVICTION_STATE } from '../../decide/eviction/state/state.ts';
import { verdict } from '../../decide/eviction/verdict/verdict.ts';
import { podGroupWarnings } from '../../decide/pods/group-priority.ts';
import { coverageWarnings } from '../../decide/pods/list-coverage.ts';
import { type Compatibility } from '../../decide/pods/resources.ts';
import { coverageOf, type LoadedNode, loadNode } from '../../inputs/load-node.ts';
import { type LoadContext, type NodeQuestion } from '../../inputs/question.ts';
import { policyOf } from '../../inputs/thresholds.ts';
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
  const stated = policyOf(node, readings, compat);
  const policy = { ...stated, groups: question.groups ?? stated.groups };
  const observation = { atMs: 0, readings, pods: node.pods, usage, layout };
  const { queue, rules } = verdict(signal, undefined, { state: INITIAL_EVICTION_STATE, observation, policy });
  const resource = starvedResource(signal);
  return {
    order: rankingEntries(queue, rules),
    warnings: [
      ...node.warnings,
      ...coverageWarnings(coverageOf(node, usage)),
      ...warnings,
      ...(resource === 'disk' || resource === 'inodes' ? storageWarning(node) : []),
      ...podGroupWarnings(node.pods, rules),
    ],
  };
}
