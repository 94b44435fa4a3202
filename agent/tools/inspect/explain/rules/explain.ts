import type { RankedPod } from '#agent/decide/eviction/ranking/entries.ts';
import { lruConsequence } from '#agent/decide/memory-qos/lru-leak.ts';
import type { ThrottlingOutlook } from '#agent/decide/memory-qos/outlook.ts';
import { starvedResource } from '#agent/decide/signals/usage.ts';
import type { PodTaintEntry } from '#agent/decide/taints/tolerations.ts';
import type { Lru } from '#agent/model/node.ts';
import type { Pod, QosClass } from '#agent/model/pod.ts';
import type { Assumption, StorageLimitEntry, VerdictEntry } from '#agent/model/verdict.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { humanBytes, ordinal, preciseBytes } from '#agent/text/human.ts';
import { listed } from '#agent/text/sentences.ts';
import { assumptionLines, imageLines, storageLimitLines, verdictSentence } from '#agent/text/verdict.ts';
import { throttlingVerdictSentences } from '#agent/tools/limits/outlook-text.rules.ts';
import type { PodEntry } from '#agent/tools/limits/pod-entry.rules.ts';
import { taintLines } from '#agent/tools/whatif/rules/taints/taint-report.ts';
import type { EffectiveProtection } from '#cgroup/memory-qos/effective.ts';
import { containerLabel, type PlanEntry } from '#cgroup/plan/diff.ts';
import { isProtectionFile, parseLimit } from '#cgroup/tree/memory-files.ts';
import type { Warning } from '#cgroup/warning.ts';
import type { Signal } from '#config/signal.ts';

type Protection = Pick<EffectiveProtection, 'min' | 'low'>;

/** A plan entry with its cgroup's effective protection, if the tree was read. */
export interface ExplainedCgroup extends PlanEntry {
  /** The effective protection once the plan is applied. */
  readonly effective?: Protection;
  /** The effective protection with the cgroups' current values. */
  readonly effectiveNow?: Protection;
}

/** Everything known about one pod; PodExplanation without its envelope. */
export interface PodFacts {
  readonly pod: PodEntry;
  readonly cgroups: readonly ExplainedCgroup[];
  /** The node's LRU mode; absent if it is unknown, or if the pod has no protection. */
  readonly lru?: Lru;
  /** Covers only this pod's cgroups. */
  readonly throttling: ThrottlingOutlook;
  readonly rankings: Readonly<Partial<Record<Signal, RankedPod>>>;
  /** The pod that would be evicted for each signal in `rankings`. `next` is the same for the node's most urgent signal. */
  readonly verdicts: Readonly<Partial<Record<Signal, VerdictEntry>>>;
  readonly next: VerdictEntry;
  /** Set if neither nodeqos nor a kubelet is known to carry out these evictions. It affects only the wording of the sentences. */
  readonly isHypothetical?: boolean;
  /** The pods of the node that exceed a limit on their own storage; absent if none does. */
  readonly overStorageLimit?: readonly StorageLimitEntry[];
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
        effective: planned && { min: planned.min, low: planned.low },
        effectiveNow: now && { min: now.min, low: now.low },
      };
    });
}

/** Codes of warnings about the node's settings, which `plan` shows and `explain` leaves out. */
const SETTINGS_WARNING_CODES = ['memory-qos-gate', 'protection-safe', 'protection-leak'];

/** Whether a warning is about this pod, a cgroup above or below it, or the inputs as a whole. */
export function warningConcernsPod(
  { code, pod: name, cgroup }: Warning,
  { pod, cgroups }: PodFacts,
): boolean {
  if (name !== null) return name === `${pod.namespace}/${pod.name}`;
  if (code === 'min-equals-limit') return pod.memoryRequestBytes === pod.memoryLimitBytes;
  if (SETTINGS_WARNING_CODES.includes(code)) return false;
  const own = cgroups.find(({ level }) => level === 'pod')?.cgroup ?? null;
  if (own === null || cgroup === null || cgroup === '') return true;
  return `${own}/`.startsWith(`${cgroup}/`) || cgroup.startsWith(`${own}/`);
}

/** A part of an explanation. */
export interface Section {
  readonly heading: string;
  readonly sentences: readonly string[];
}

/** A pod's place in the eviction order for one signal. */
export interface QueuePosition {
  readonly verdict: VerdictEntry;
  /** 1 is evicted first; undefined if the pod is exempt from eviction. */
  readonly position: number | undefined;
  /** Why the pod has that position, or why it is exempt. */
  readonly grounds: string;
}

/** Explains a pod as it is now. */
export function explanationSections(
  facts: PodFacts,
  positions: readonly QueuePosition[],
  kernelRelease?: string,
): readonly Section[] {
  const { pod, cgroups, throttling, next, assumes, taints } = facts;
  return [
    {
      heading: 'Class and resources',
      sentences: [classLine(pod), resourceLine(pod), ...podLimitLine(pod), ...oomScoreLine(pod)],
    },
    {
      heading: 'Memory QoS',
      sentences: [
        ...limitLines(cgroups),
        ...protectionLine(cgroups),
        ...(facts.lru === undefined
          ? []
          : [`The node has the ${facts.lru} LRU: ${lruConsequence({ lru: facts.lru, kernelRelease })}.`]),
        ...throttlingVerdictSentences(throttling),
      ],
    },
    {
      heading: 'Eviction',
      sentences: [
        ...storageLimitLines(facts.overStorageLimit, facts.isHypothetical),
        ...orderLines(facts, positions),
        ...imageLines([...positions.map(({ verdict }) => verdict), next]),
        ...assumptionLines(assumes),
        ...(taints === null ? [] : taintLines(taints)),
        ...shutdownLine(facts),
      ],
    },
  ].filter(({ sentences }) => sentences.length > 0);
}

function classLine(pod: PodEntry): string {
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
      return 'it has requests or limits, but not every limit is set and equal to its request';
    case 'BestEffort':
      return 'it has no requests or limits for cpu or memory';
  }
}

function resourceLine({ memoryRequestBytes, memoryLimitBytes, cpuRequestMilli }: PodEntry): string {
  const memory = memoryRequestBytes === 0n ? 'no memory' : `${humanBytes(memoryRequestBytes)} of memory`;
  const cpu = cpuRequestMilli === 0n ? 'no cpu' : `${cpuRequestMilli}m of cpu`;
  const limit =
    memoryLimitBytes === null
      ? 'has no overall memory limit'
      : `may use ${humanBytes(memoryLimitBytes)} at most`;
  return `It requests ${memory} and ${cpu}, and ${limit}.`;
}

function podLimitLine({ containers }: PodEntry): readonly string[] {
  const sharing = containers.filter((one) => one.memoryLimitFromPodBytes !== undefined);
  const bytes = sharing[0]?.memoryLimitFromPodBytes;
  if (bytes === undefined) return [];
  const names = listed(sharing.map(({ name }) => name));
  return [
    `The pod-level limit of ${humanBytes(bytes)} applies to ${names}, since no container limit is set.`,
  ];
}

/** One sentence for each value that is or will be set, and one for each reason why a value is not set. */
function limitLines(entries: readonly ExplainedCgroup[]): readonly string[] {
  const isUnset = ({ file, desired, current }: ExplainedCgroup): boolean =>
    desired === UNSET.get(file) && (current ?? desired) === desired;
  const set = entries.filter((entry) => !isUnset(entry));
  const hasProtection = set.some(({ file }) => file === 'memory.min' || file === 'memory.low');
  // Skip unset values that are normal: the unused one of memory.min and memory.low, and a pod-level memory.high.
  const unset = entries.filter(
    (entry) => isUnset(entry) && (entry.file === 'memory.high' ? entry.container !== null : !hasProtection),
  );
  const missing = [...new Set(entries.filter(({ action }) => action === 'missing').map(ownerText))];
  return [
    ...set.map(valueLine),
    ...[...groupedBy(unset, ({ reason }) => reason)].map(([reason, all]) => {
      const files = [...new Set(all.map(({ file }) => file))];
      const owners = [...new Set(all.map(ownerText))];
      const isGeneral = entries.every((one) => one.container === null || owners.includes(ownerText(one)));
      return `No ${files.join(' or ')} is set${isGeneral ? '' : ` for ${listed(owners)}`}: ${reason}.`;
    }),
    ...(missing.length === 0 ? [] : [`There is no cgroup for ${listed(missing)}.`]),
  ];
}

const UNSET: ReadonlyMap<string, string> = new Map([
  ['memory.min', '0'],
  ['memory.low', '0'],
  ['memory.high', 'max'],
]);

function ownerText(entry: ExplainedCgroup): string {
  return entry.container === null ? 'the pod' : `container ${containerLabel(entry) ?? ''}`;
}

function valueLine(entry: ExplainedCgroup): string {
  const { file, desired, current, action, reason } = entry;
  const text = (value: string): string => (/^[0-9]{4,}$/.test(value) ? preciseBytes(BigInt(value)) : value);
  const now = current === null ? '' : ` (now ${text(current)})`;
  const value = action === 'keep' ? `is ${text(desired)}` : `is planned as ${text(desired)}${now}`;
  return `${file} of ${ownerText(entry)} ${value}: ${reason}.`;
}

/** Describes the pod cgroup's effective protection, since that is what counts against other pods. */
function protectionLine(entries: readonly ExplainedCgroup[]): readonly string[] {
  const { effective, effectiveNow } = entries.find(({ container }) => container === null) ?? {};
  if (effective === undefined) return [];
  const [now, planned] = [keptText(effectiveNow ?? effective), keptText(effective)];
  const outcome = now === undefined ? 'the pod has no protection' : `the pod keeps ${now}`;
  const plannedOutcome = planned === undefined ? 'have no protection' : `keep ${planned}`;
  const change = now === planned ? '' : `; with the planned values it would ${plannedOutcome}`;
  return entries.some(hasParentsShare)
    ? [`If the node reclaims memory now, ${outcome}${change}.`, PARENTS_SHARE]
    : [`When the node reclaims memory, ${outcome}${change}.`];
}

const PARENTS_SHARE =
  'That is more than its own values, because the kernel lends it protection that other pods are not using (memory_recursiveprot). It gets less as those pods grow.';

/** Whether a pod's effective protection exceeds its own value, now or as planned. */
function hasParentsShare({
  container,
  file,
  current,
  desired,
  effective,
  effectiveNow,
}: ExplainedCgroup): boolean {
  if (container !== null || !isProtectionFile(file)) return false;
  const exceeds = (protection: Protection | undefined, value: string | null): boolean => {
    const own = value === null ? undefined : parseLimit(value);
    return typeof own === 'bigint' && (protection?.[file === 'memory.min' ? 'min' : 'low'] ?? 0n) > own;
  };
  return exceeds(effectiveNow, current) || exceeds(effective, desired);
}

/** memory.min is unconditional, so memory.low is mentioned only if it is higher. Undefined without any protection. */
function keptText({ min, low }: Protection): string | undefined {
  const parts = [
    ...(low > min ? [`${humanBytes(low)} as long as memory can be reclaimed elsewhere`] : []),
    ...(min > 0n ? [`${humanBytes(min)} even if nothing else can be reclaimed`] : []),
  ];
  return parts.length === 0 ? undefined : parts.join(', and ');
}

/**
 * Gives the eviction order once. If the pod is the next victim, the verdict replaces its position. A verdict that names another pod
 * is left out while the node is far from an eviction, unless it is also about this pod, as when the other one makes room for it.
 */
function orderLines(
  { pod, next, isHypothetical }: PodFacts,
  positions: readonly QueuePosition[],
): readonly string[] {
  const name = `${pod.namespace}/${pod.name}`;
  const verdict = verdictSentence(next, isHypothetical);
  const others = positions.filter((one) => shortageName(one.verdict) !== shortageName(next));
  if (next.pod === name) return [verdict, ...positionLines(others, next)];
  const isCalm = next.state === 'ahead' && (next.deferred ?? next.noThreshold) === undefined;
  const addsNothing =
    isCalm && next.pod !== null && !next.why.includes(name) && others.length < positions.length;
  return [...positionLines(positions, next), ...(addsNothing ? [] : [verdict])];
}

function shortageName({ signal }: VerdictEntry): string {
  return starvedResource(signal) === 'memory' ? 'memory' : signal;
}

/** Signals with the same answer share a sentence. An obstacle that `next` reports is not repeated. */
function positionLines(positions: readonly QueuePosition[], next: VerdictEntry): readonly string[] {
  const answer = ({ verdict: { pod, why }, position, grounds }: QueuePosition): string =>
    position === undefined
      ? `it is not evicted: ${grounds}`
      : `it is ${ordinal(position)} in line: it ${grounds}${pod === null && why !== next.why ? `; but ${why}` : ''}`;
  const unguarded = positions.filter(({ verdict }) => verdict.noThreshold !== undefined);
  const guarded = positions.filter((one) => !unguarded.includes(one));
  const lines = [...groupedBy(guarded, answer)].map(([text, all]) => {
    const names = all.map(({ verdict }) => shortageName(verdict));
    return `When ${[...new Set(names)].join(' or ')} runs low, ${text}.`;
  });
  return [
    ...unguarded.map((one) => `Once you set a threshold for ${one.verdict.signal}, ${answer(one)}.`),
    ...lines,
  ];
}

function shutdownLine({ shutdownGraceSeconds: seconds, pod }: PodFacts): readonly string[] {
  if (seconds === undefined) return [];
  const time = seconds === 0 ? 'no time at all' : `${seconds} s`;
  return [
    `When the node shuts down gracefully it has ${time} to terminate, based on its priority ${pod.priority}.`,
  ];
}

function oomScoreLine({ containers }: PodEntry): readonly string[] {
  const scores = [
    ...groupedBy(
      containers.filter(({ oomScoreAdj }) => oomScoreAdj !== null),
      ({ oomScoreAdj }) => String(oomScoreAdj),
    ),
  ];
  if (scores.length === 0) return [];
  const values = scores.map(([score, all]) =>
    scores.length === 1 ? score : `${score} for ${listed(all.map(({ name }) => name))}`,
  );
  return [
    `Its oom_score_adj is ${values.join(', ')}. When the node runs out of memory, the kernel kills processes with higher values (up to 1000) first.`,
  ];
}
