import type { EffectiveProtection } from '../../../cgroup/memory-qos/effective.ts';
import type { PlanEntry } from '../../../cgroup/plan/plan.ts';
import { containerLabel } from '../../../cgroup/plan/plan.ts';
import type { Signal } from '../../../config/signal.ts';
import type { Pod, QosClass } from '../../model/pod.ts';
import type { Assumption, VerdictEntry } from '../../model/verdict.ts';
import { humanBytes } from '../../text/human.ts';
import { assumptionLines, verdictSentence } from '../../text/verdict.ts';
import type { RankedPod } from '../eviction/ranking/entries.ts';
import type { ThrottlingOutlook } from '../memory-qos/outlook.ts';
import { verdictSentences } from '../memory-qos/outlook-text.ts';
import type { ContainerEntry, PodEntry } from '../pods/pod-entry.ts';
import { taintSentences } from '../taints/taint-report.ts';
import type { PodTaintEntry } from '../taints/tolerations.ts';

type Protection = Pick<EffectiveProtection, 'min' | 'low'>;

/** A plan entry with its cgroup's effective protection, if the tree was read. */
export interface ExplainedCgroup extends PlanEntry {
  /** Once the plan is applied. */
  readonly effective?: Protection;
  /** With the values that the cgroups have now. */
  readonly effectiveNow?: Protection;
}

/** Everything known about one pod; PodExplanation without its envelope. */
export interface PodFacts {
  readonly pod: PodEntry;
  readonly cgroups: readonly ExplainedCgroup[];
  /** Of this pod's cgroups only. */
  readonly throttling: ThrottlingOutlook;
  readonly rankings: Readonly<Partial<Record<Signal, RankedPod>>>;
  /** Who is evicted for each of those signals, and for the node's most urgent one. */
  readonly verdicts: Readonly<Partial<Record<Signal, VerdictEntry>>>;
  readonly next: VerdictEntry;
  readonly assumes: readonly Assumption[];
  /** null: no node is known. */
  readonly taints: PodTaintEntry | null;
  /** For a graceful node shutdown; absent unless the kubelet configures it by priority. */
  readonly shutdownGraceSeconds?: number;
}

type PodIdentity = Pick<Pod, 'namespace' | 'name' | 'uid'>;

export function belongsTo(pod: PodIdentity, entry: Pick<PlanEntry, 'namespace' | 'pod' | 'uid'>): boolean {
  return entry.namespace === pod.namespace && entry.pod === pod.name && entry.uid === (pod.uid ?? null);
}

/** A pod's plan entries, each with its effective protection against node-wide reclaim. */
export function cgroupsOfPod(
  pod: PodIdentity,
  entries: readonly PlanEntry[],
  effective: readonly EffectiveProtection[] | undefined,
  effectiveNow?: readonly EffectiveProtection[],
): readonly ExplainedCgroup[] {
  return entries
    .filter((entry) => belongsTo(pod, entry))
    .map((entry) => {
      const [planned, now] = [effective, effectiveNow].map((all) =>
        all?.find(({ cgroup }) => cgroup === entry.cgroup),
      );
      return {
        ...entry,
        ...(planned && { effective: { min: planned.min, low: planned.low } }),
        ...(now && { effectiveNow: { min: now.min, low: now.low } }),
      };
    });
}

/** Explains a pod to an operator, sentence by sentence. */
export function explanationSentences(facts: PodFacts): readonly string[] {
  return [
    classSentence(facts.pod),
    resourceSentence(facts.pod),
    ...facts.pod.containers.flatMap(podLimitSentence),
    ...facts.cgroups.map(cgroupSentence),
    ...protectionSentences(facts),
    ...facts.pod.containers.flatMap(oomSentence),
    ...rankingSentences(facts),
    verdictSentence(facts.next),
    ...assumptionLines(facts.assumes),
    ...(facts.taints === null ? [] : taintSentences(facts.taints)),
    ...shutdownSentence(facts),
    ...verdictSentences(facts.throttling),
  ];
}

function classSentence(pod: PodEntry): string {
  const sentence = `${pod.namespace}/${pod.name} is ${pod.qosClass}: ${classReason(pod.qosClass)}`;
  return pod.reportedQosClass === null || pod.reportedQosClass === pod.qosClass
    ? `${sentence}.`
    : `${sentence}; its status says ${pod.reportedQosClass}, and plan and ranking use that: the class is fixed when a pod is created, and the API rejects a resize that would change it.`;
}

function classReason(qosClass: QosClass): string {
  switch (qosClass) {
    case 'Guaranteed':
      return 'its cpu and memory limits are all set and equal the requests';
    case 'Burstable':
      return 'it requests or limits something, but not every limit is set and equal to its request';
    case 'BestEffort':
      return 'it neither requests nor limits cpu or memory';
  }
}

function resourceSentence(pod: PodEntry): string {
  const limit =
    pod.memoryLimitBytes === null
      ? 'has no memory limit as a whole'
      : `may use ${humanBytes(pod.memoryLimitBytes)} at most`;
  return `It requests ${humanBytes(pod.memoryRequestBytes)} of memory and ${pod.cpuRequestMilli}m of cpu, and ${limit}.`;
}

function podLimitSentence({ name, memoryLimitFromPodBytes: bytes }: ContainerEntry): readonly string[] {
  if (bytes === undefined) return [];
  return [
    `Container ${name} has no memory limit of its own: the pod-level limit of ${humanBytes(bytes)} applies.`,
  ];
}

function cgroupSentence(entry: ExplainedCgroup): string {
  const whose = entry.container === null ? 'the pod' : `container ${containerLabel(entry) ?? ''}`;
  const prefix = `${entry.desired}: `;
  const reason = entry.reason.startsWith(prefix) ? entry.reason.slice(prefix.length) : entry.reason;
  return `${entry.file} of ${whose} should be ${limitText(entry.desired)}${actionText(entry)}: ${reason}.`;
}

function actionText(entry: ExplainedCgroup): string {
  switch (entry.action) {
    case 'keep':
      return ', and is';
    case 'missing':
      return ', but its cgroup is missing';
    case 'write':
      return entry.current === null ? '' : `, and is ${limitText(entry.current)}`;
  }
}

/** A limit file's content with a readable size: 993210368 (947.2Mi), 0, max. */
function limitText(text: string): string {
  return /^[0-9]{4,}$/.test(text) ? `${text} (${humanBytes(BigInt(text))})` : text;
}

/** One sentence for each cgroup, though it has three files. */
function protectionSentences(facts: PodFacts): readonly string[] {
  const seen = new Map<string, string>();
  for (const { cgroup, container, effective, effectiveNow, isOuter } of facts.cgroups) {
    if (cgroup === null || isOuter === true || effective === undefined || seen.has(cgroup)) continue;
    const whose = container === null ? 'the pod' : `container ${container}`;
    const [now, planned] = [keptText(effectiveNow ?? effective), keptText(effective)];
    const change =
      now === planned
        ? ''
        : ` with the values that it and its parents have now; after nodeqos apply it would keep ${planned}`;
    seen.set(cgroup, `When the whole node reclaims, ${whose} keeps ${now}${change}.`);
  }
  return [...seen.values()];
}

/** memory.min is unconditional, so memory.low is mentioned only if it is higher. */
function keptText({ min, low }: Protection): string {
  if (low > min)
    return `${humanBytes(low)} while others can be reclaimed, and ${humanBytes(min)} in any case`;
  return min === 0n ? 'nothing for certain' : `${humanBytes(min)} in any case`;
}

/** Signals with the same reason share a sentence. */
function rankingSentences({ rankings, verdicts }: PodFacts): readonly string[] {
  const signals = new Map<string, string[]>();
  for (const { signal, pod, why } of Object.values(verdicts)) {
    const entry = rankings[signal];
    if (entry === undefined) continue;
    const place = entry.evictable && pod === null ? `${entry.why}, but ${why}.` : `${entry.why}.`;
    signals.set(place, [...(signals.get(place) ?? []), signal]);
  }
  return [...signals].map(([place, names]) => `When ${names.join(' or ')} is low: ${place}`);
}

function shutdownSentence({ shutdownGraceSeconds: seconds, pod }: PodFacts): readonly string[] {
  if (seconds === undefined) return [];
  const time = seconds === 0 ? 'no time at all' : `${seconds} s`;
  return [
    `When the node shuts down gracefully it has ${time} to terminate, by its priority ${pod.priority}.`,
  ];
}

function oomSentence(container: ContainerEntry): readonly string[] {
  if (container.oomScoreAdj === null) return [];
  return [
    `Container ${container.name} has oom_score_adj ${container.oomScoreAdj}: the higher, up to 1000, the sooner the kernel kills it when memory runs out.`,
  ];
}
