import type { RankingRules } from '#agent/decide/eviction/ranking/candidate.ts';
import type { RankedPod } from '#agent/decide/eviction/ranking/entries.ts';
import { skipLabel } from '#agent/decide/eviction/verdict/reasons.ts';
import { overStorageLimit } from '#agent/decide/overview/over-storage-limit.ts';
import { evictionQueue, queueEntries, situationOf, verdictEntry } from '#agent/decide/overview/queue.ts';
import { podGroupWarnings } from '#agent/decide/pods/group-priority.ts';
import { type Compatibility } from '#agent/decide/pods/resources.ts';
import { isDiskSignal, starvedResource } from '#agent/decide/signals/usage.ts';
import { type LoadContext, type NodeParams } from '#agent/inputs/params.ts';
import type { Assumption, StorageLimitEntry, VerdictEntry } from '#agent/model/verdict.ts';
import { type FirstTick, firstTickOf } from '#agent/tools/shared/first-tick.ts';
import { type LoadedNode, loadNode } from '#agent/tools/shared/load-node.ts';
import { storageWarning } from '#agent/tools/shared/usage.ts';
import { areEvictionsHypothetical } from '#agent/tools/shared/who-evicts.ts';
import { type Warning } from '#cgroup/warning.ts';
import { type Signal } from '#config/signal.ts';

interface RankParams {
  readonly signal: Signal;
  readonly compat: Compatibility;
  /** Overrides `eviction.groups`. */
  readonly groups: 'ignore' | 'count' | undefined;
}

export interface Ranking {
  readonly order: readonly RankedPod[];
  /** For each entry of `order`, why it is skipped in a few words; empty if it is not. */
  readonly skipLabels: readonly string[];
  /** Whether usage leaves out active page cache, and so is not the working set. */
  readonly isWithoutCache: boolean;
  /** Neither nodeqos nor a kubelet is known to carry out these evictions. */
  readonly isHypothetical: boolean;
  readonly noThreshold?: VerdictEntry['noThreshold'];
  /** Set if the verdict names a pod for a filesystem that also stores images, where unused images are deleted first. */
  readonly imagesFirst?: true;
  /**
   * `verdict` is for the requested signal, and `next` for the node's most urgent one. Absent with `--compat kubelet`, since the
   * kubelet simply evicts the first pod.
   */
  readonly verdicts?: {
    readonly verdict: VerdictEntry;
    readonly next: VerdictEntry;
    readonly assumes: readonly Assumption[];
  };
  readonly overStorageLimit?: readonly StorageLimitEntry[];
  readonly warnings: readonly Warning[];
}

/** `nodeqos rank`: the node's pods in eviction order for one signal. Throws Failure. */
export async function rankNodePods(params: NodeParams & RankParams, context: LoadContext): Promise<Ranking> {
  const node = await loadNode(
    params,
    { pods: 'required', cgroups: 'unless-summary', statistics: 'required' },
    context,
  );
  const { signal, compat } = params;
  const tick = firstTickOf(node, context, compat);
  const situation = situationOf({
    ...tick,
    policy: { ...tick.policy, groups: params.groups ?? tick.policy.groups },
  });
  const queue = evictionQueue(situation, signal);
  const verdict = verdictEntry(queue);
  const ranking = {
    order: queueEntries(queue),
    skipLabels: queue.queue.map(({ skipReason }) => (skipReason === undefined ? '' : skipLabel(skipReason))),
    isWithoutCache: starvedResource(signal) === 'memory' && queue.rules.accounting?.availability === 'honest',
    isHypothetical: await areEvictionsHypothetical(node, tick.policy),
    noThreshold: queue.noThreshold,
    imagesFirst: verdict.imagesFirst,
    overStorageLimit: overStorageLimit(situation),
    warnings: rankingWarnings(node, tick, queue.rules),
  };
  if (compat === 'kubelet') return ranking;
  const next = verdictEntry(evictionQueue(situation));
  return { ...ranking, verdicts: { verdict, next, assumes: tick.assumes } };
}

/** Warnings about inputs that make the ranking unreliable. */
export function rankingWarnings(
  node: LoadedNode,
  { warnings }: FirstTick,
  rules: RankingRules,
): readonly Warning[] {
  return [
    ...node.warnings,
    ...warnings.ofList,
    ...warnings.ofUsage,
    ...(isDiskSignal(rules.signal) ? storageWarning(node) : []),
    ...podGroupWarnings(node.pods, rules),
  ];
}
