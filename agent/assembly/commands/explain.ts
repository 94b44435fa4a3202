import { effectiveProtection } from '../../../cgroup/memory-qos/effective.ts';
import { type Warning } from '../../../cgroup/warning.ts';
import { type Signal } from '../../../config/signal.ts';
import type { RankedPod } from '../../decide/eviction/ranking/entries.ts';
import {
  belongsTo,
  cgroupsOfPod,
  explanationSentences,
  type PodFacts,
} from '../../decide/explain/explain.ts';
import {
  evictionQueue,
  queueEntries,
  type Situation,
  situationOf,
  verdictEntry,
} from '../../decide/overview/queue.ts';
import { podName } from '../../decide/pods/pod.ts';
import { podEntry } from '../../decide/pods/pod-entry.ts';
import { priorityOf, shutdownGraceSeconds } from '../../decide/pods/priority.ts';
import { tolerationWarnings } from '../../decide/taints/toleration-warnings.ts';
import { podTaintEntry } from '../../decide/taints/tolerations.ts';
import { EXIT, Failure } from '../../exit.ts';
import { firstTickOf } from '../../inputs/first-tick.ts';
import { loadNode } from '../../inputs/load-node.ts';
import { type LoadContext, type NodeQuestion } from '../../inputs/question.ts';
import { storageWarning } from '../../inputs/usage.ts';
import { type Pod } from '../../model/pod.ts';
import type { VerdictEntry } from '../../model/verdict.ts';
import { nearNames } from '../../text/near-names.ts';
import { visible } from '../../text/visible.ts';
import { planOfNode } from '../limits/plan.ts';

/** The rankings that a pod is shown in; writable layers are ranked like images or the node's own disk. */
const EXPLAINED_SIGNALS = [
  'memory.available',
  'allocatableMemory.available',
  'pid.available',
  'nodefs.available',
  'nodefs.inodesFree',
  'imagefs.available',
  'imagefs.inodesFree',
] as const satisfies readonly Signal[];

interface PodExplanation extends PodFacts {
  readonly sentences: readonly string[];
  readonly warnings: readonly Warning[];
}

/** `nodeqos explain`: one pod's resources, limits, rankings and taints. Throws Failure; 65 for an unknown pod. */
export async function explainPod(
  question: NodeQuestion,
  name: string,
  context: LoadContext,
): Promise<PodExplanation> {
  const node = await loadNode(
    question,
    { pods: 'required', cgroups: 'required', statistics: 'required' },
    context,
  );
  const pod = podNamed(name, node.pods);
  const tick = firstTickOf(node, context);
  const { plan, snapshot } = planOfNode(node);
  const { memoryRecursiveProt: recursive, pageSizeBytes } = node.machine;
  const effectiveNow =
    snapshot && effectiveProtection(snapshot, { recursive, pageSizeBytes, planned: () => undefined });
  const warnings = [
    ...plan.warnings,
    ...withoutDuplicates(tick.warnings.ofUsage, plan.warnings),
    ...storageWarning(node),
    ...tolerationWarnings(pod),
  ].filter((one) => one.pod === null || one.pod === podName(pod));
  const graceSeconds = shutdownGraceSeconds(priorityOf(pod), node.kubelet.shutdownGraceByPriority ?? []);
  const facts: PodFacts = {
    pod: podEntry(pod, node.machine.memoryCapacityBytes),
    cgroups: cgroupsOfPod(pod, plan.entries, plan.effective, effectiveNow),
    throttling: { ...plan.throttling, cgroups: plan.throttling.cgroups.filter((one) => belongsTo(pod, one)) },
    ...rankingsOf(pod, situationOf(tick)),
    assumes: tick.assumes,
    taints: node.nodeObject === undefined ? null : podTaintEntry(pod, node.nodeObject.taints),
    ...(graceSeconds === undefined ? {} : { shutdownGraceSeconds: graceSeconds }),
  };
  return { ...facts, sentences: explanationSentences(facts), warnings };
}

/** Drops warnings about files and cgroups that `others` already cover: plan and usage read the same tree. */
function withoutDuplicates(warnings: readonly Warning[], others: readonly Warning[]): readonly Warning[] {
  const paths = new Set(others.flatMap(({ path }) => path ?? []));
  const withoutCgroup = new Set(others.filter(({ code }) => code === 'pod-not-found').map(({ pod }) => pod));
  return warnings.filter(
    ({ code, path, pod, message }) =>
      !others.some((other) => other.message === message) &&
      !(path !== undefined && paths.has(path)) &&
      !(code === 'no-cgroup' && withoutCgroup.has(pod)),
  );
}

/** Finds a pod by `namespace/name`. Throws Failure 65, suggesting similar names. */
function podNamed(wanted: string, pods: readonly Pod[]): Pod {
  const pod = pods.find((one) => podName(one) === wanted);
  if (pod !== undefined) return pod;
  const near = nearNames(wanted, pods.map(podName));
  const hint =
    near.length === 0
      ? `there are ${pods.length} pods here, none with a name like it`
      : `perhaps ${near.join(' or ')} is meant`;
  throw new Failure(
    EXIT.badData,
    `no pod ${visible(wanted)} is active on this node (finished pods are ignored; --evicted explains an evicted one); ${visible(hint)}`,
  );
}

function rankingsOf(pod: Pod, situation: Situation): Pick<PodFacts, 'rankings' | 'verdicts' | 'next'> {
  const rankings: Partial<Record<Signal, RankedPod>> = {};
  const verdicts: Partial<Record<Signal, VerdictEntry>> = {};
  for (const signal of EXPLAINED_SIGNALS) {
    const queue = evictionQueue(situation, signal);
    const own = queueEntries(queue).find((entry) => isSamePod(entry, pod));
    if (own !== undefined) rankings[signal] = own;
    verdicts[signal] = verdictEntry(queue);
  }
  return { rankings, verdicts, next: verdictEntry(evictionQueue(situation)) };
}

function isSamePod(entry: RankedPod, pod: Pod): boolean {
  return entry.namespace === pod.namespace && entry.name === pod.name && entry.uid === (pod.uid ?? null);
}
