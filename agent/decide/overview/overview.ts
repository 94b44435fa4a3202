import type { WithheldEviction } from '#agent/model/eviction.ts';
import type { Pressure } from '#agent/model/node.ts';
import type { Observation } from '#agent/model/observation.ts';
import type {
  NodeOverview,
  OverviewAgent,
  OverviewCgroup,
  OverviewPod,
  OverviewSignal,
  RecentActions,
} from '#agent/model/overview.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import type { Assumption } from '#agent/model/verdict.ts';
import { orderedBy, whereFirst } from '#agent/text/ordered-by.ts';
import { nobodyEvicts } from '#agent/text/verdict.ts';
import type { Signal } from '#config/signal.ts';
import { candidateOf } from '../eviction/ranking/candidate.ts';
import { groundsOf } from '../eviction/ranking/entries.ts';
import { podKey } from '../eviction/state/state.ts';
import type { QueueEntry } from '../eviction/verdict/context.ts';
import { skipLabel } from '../eviction/verdict/reasons.ts';
import { qosClassInForce } from '../pods/qos-class.ts';
import { countedMemoryBytes, type MemoryAccounting } from '../signals/accounting.ts';
import { availableForThresholds } from '../signals/own-pages.ts';
import { starvedResource } from '../signals/usage.ts';
import { type MemoryTree, numberOrNull, overviewCgroups, overviewTiers } from './cgroups.ts';
import { type ContainerValues, overviewContainers } from './containers.ts';
import { underWayText, withProgress } from './eviction-progress.ts';
import { type KubeletShortage, kubeletShortages, kubeletShortageText } from './kubelet-shortage.ts';
import { joinedCaveats, lookaheadText, whenText } from './next-eviction.ts';
import { overStorageLimit } from './over-storage-limit.ts';
import {
  type DecisionInputs,
  type EvictionQueue,
  type EvictionSituation,
  evictionQueue,
  queueEntries,
  situationOf,
  verdictEntry,
  whyBefore,
} from './queue.ts';
import { changePerMinute, MIN_LEAK_SPAN_MS, type OverviewSample, samplesMatchingRate } from './rates.ts';
import { overviewSignals, type Trends } from './signals.ts';

/** The inputs of an overview. One line of a trace is enough, since missing inputs are shown as unknown. */
export interface OverviewInputs extends DecisionInputs, Omit<Trends, 'memoryTrend'> {
  readonly wallMs: number;
  readonly nodeName?: string;
  /** The evictions that the agent's tick withheld. */
  readonly withheld?: readonly WithheldEviction[];
  readonly assumes?: readonly Assumption[];
  readonly agent?: OverviewAgent;
  /** Whether a kubelet evicts by the thresholds of `policy`. Used only if no agent is running. */
  readonly isKubeletsPolicy?: boolean;
  readonly psi?: Pressure | null;
  readonly tree?: MemoryTree;
  readonly containers?: readonly WatchedContainer[];
  /** By cgroup. */
  readonly containerValues?: ReadonlyMap<string, ContainerValues>;
  readonly recent?: RecentActions;
  readonly warnings?: readonly string[];
}

/** Builds the overview of a node. The next victim is chosen by the same code that evicts. */
export function nodeOverview(inputs: OverviewInputs): NodeOverview {
  const { policy, tree, assumes = [] } = inputs;
  const situation = situationOf(inputs);
  const { observation, outlooks, conditions } = situation;
  const served = evictionQueue(situation);
  const verdict = verdictEntry(served);
  const queue = shownQueue(served, situation);
  const { signal, pod, why } = queue === served ? verdict : verdictEntry(queue);
  const cgroups = tree === undefined ? new Map<string, OverviewCgroup>() : overviewCgroups(tree);
  const signals = overviewSignals(observation.readings, outlooks, inputs);
  const pods = overviewPods(queue, cgroups, inputs, growthRates(signals, signal, inputs));
  const ofKubelet = kubeletsOwnShortage(situation);
  const severity = queue.outlook?.severity ?? 'ok';
  const blindness = missingInputText(situation);
  const isFarFromAll = outlooks.length > 0 && outlooks.every(({ severity }) => severity === 'ok');
  return {
    ...givenFields(inputs),
    signals,
    conditions,
    ...clearingConditions(situation),
    next: {
      signal,
      severity,
      pod,
      underWay: pod === null ? underWayText(queue, situation.state) : undefined,
      why,
      when: `${whenText(queue.outlook, inputs.state !== undefined)}${lookaheadText(queue.outlook, observation.readings, policy)}`,
      caveat: joinedCaveats(
        queue === served ? null : `no pod is evicted for ${verdict.signal}: ${verdict.why}`,
        ofKubelet === undefined ? null : kubeletShortageText(ofKubelet),
        caveatOf(queue, inputs),
      ),
      isCalm: isFarFromAll && ofKubelet === undefined && blindness === undefined,
      isLeftToKubelet: ofKubelet !== undefined && severity === 'ok' ? true : undefined,
      blindness,
      isHypothetical: nobodyEvicts(inputs.agent, inputs.isKubeletsPolicy),
    },
    verdict,
    overStorageLimit: overStorageLimit(situation),
    assumes,
    pods,
    tiers: tree === undefined ? [] : overviewTiers(pods, cgroups, tree.layout),
  };
}

/** A shortage that the kubelet sees, in a signal for which no threshold of nodeqos is met. */
function kubeletsOwnShortage({
  observation,
  policy,
  outlooks,
}: EvictionSituation): KubeletShortage | undefined {
  const met = outlooks.filter(({ severity }) => severity === 'met').map(({ threshold }) => threshold.signal);
  return kubeletShortages(observation.readings, policy).find(
    ({ threshold }) => !met.includes(threshold.signal),
  );
}

function recentActions({ recent, state, observation }: OverviewInputs): RecentActions | null {
  if (recent === undefined || state === undefined) return recent ?? null;
  return { ...recent, evictions: recent.evictions.map((one) => withProgress(one, state, observation)) };
}

function missingInputText({
  observation: { readings, podsAgeMs = 0 },
  policy,
}: EvictionSituation): string | undefined {
  if (!readings.has('memory.available')) return 'there is no current reading of memory.available';
  return podsAgeMs > policy.maxPodListAgeMs ? 'there is no current list of pods' : undefined;
}

/** The conditions that are still set although their thresholds are no longer met. They last for the pressure transition period. */
function clearingConditions(situation: EvictionSituation): Pick<NodeOverview, 'clearing'> {
  const { conditions, conditionSeenMs, observation, policy } = situation;
  const clearing = conditions.flatMap((condition) => {
    const sinceMs = observation.atMs - (conditionSeenMs.get(condition) ?? observation.atMs);
    return sinceMs > 0 ? { condition, inMs: policy.pressureTransitionPeriodMs - sinceMs } : [];
  });
  return clearing.length === 0 ? {} : { clearing };
}

/** Returns the change in a pod's usage per minute, given its cgroup UID. */
type GrowthRates = (uid: string) => number | null;

/**
 * The pods' growth rates, measured over the same time as the fall in available memory. In a fast leak that is only the last few
 * seconds.
 */
function growthRates(
  signals: readonly OverviewSignal[],
  urgent: Signal,
  { samples = [], state }: OverviewInputs,
): GrowthRates {
  const signal = starvedResource(urgent) === 'memory' ? urgent : 'memory.available';
  const ratePerMinute = signals.find((one) => one.signal === signal)?.changePerMinute ?? 0;
  if (ratePerMinute >= 0) return (uid) => changePerMinute(samples, uid);
  const ofAgent = (state?.history.samples ?? []).map(({ atMs, leftBytes, heldBytes }) => ({
    atMs,
    values: { get: (name: string) => (name === signal ? leftBytes.get(signal) : heldBytes.get(name)) },
  }));
  const window = samplesMatchingRate(ratePerMinute, signal, [samples, ofAgent]);
  // Show no rates if the pods have not been sampled often enough since the fall began.
  if ((changePerMinute(window, signal, MIN_LEAK_SPAN_MS) ?? ratePerMinute) > ratePerMinute / 2)
    return () => null;
  return (uid) => changePerMinute(window, uid, MIN_LEAK_SPAN_MS) ?? changePerMinute(samples, uid);
}

/**
 * The eviction order to show. A full disk for which no pod can be evicted may last for days, and must not hide which pod is next
 * for memory.
 */
function shownQueue(served: EvictionQueue, situation: EvictionSituation): EvictionQueue {
  if (served.skipReason === undefined || starvedResource(served.rules.signal) === 'memory') return served;
  const memory = evictionQueue(situation, 'memory.available');
  return memory.skipReason === undefined && memory.outlook !== undefined ? memory : served;
}

function givenFields(
  inputs: OverviewInputs,
): Omit<NodeOverview, 'signals' | 'conditions' | 'next' | 'verdict' | 'assumes' | 'pods' | 'tiers'> {
  const memory = inputs.observation.readings.get('memory.available');
  return {
    atMs: inputs.wallMs,
    nodeName:
      inputs.nodeName ??
      inputs.observation.pods.find(({ nodeName }) => nodeName !== undefined)?.nodeName ??
      null,
    agent: inputs.agent ?? null,
    kubeletAvailableBytes: numberOrNull(memory?.available),
    honestAvailableBytes: numberOrNull(memory?.honestBytes),
    stallPercent: inputs.psi?.some.avg10 ?? null,
    recent: recentActions(inputs),
    warnings: [...new Set(inputs.warnings)],
  };
}

function caveatOf(
  { rules, skipReason }: EvictionQueue,
  { agent, withheld = [] }: OverviewInputs,
): string | null {
  if (agent !== undefined && agent.evictions !== 'on') {
    const mode = agent.evictions === 'dry' ? 'nodeqos only logs it' : 'nodeqos evicts no pod';
    return agent.evictionsBecause === null ? mode : `${mode}: ${agent.evictionsBecause}`;
  }
  if (skipReason !== undefined) return null;
  const obstacle = withheld.find(
    (one) => one.signal === rules.signal && one.pod === undefined && one.waitsFor !== 'sample',
  );
  return obstacle?.why ?? null;
}

function overviewPods(
  judged: EvictionQueue,
  cgroups: ReadonlyMap<string, OverviewCgroup>,
  {
    observation: { usage = new Map(), atMs },
    tree,
    samples = [],
    containers = [],
    containerValues,
  }: OverviewInputs,
  growthOf: GrowthRates,
): readonly OverviewPod[] {
  const { queue, next, rules } = judged;
  const ranking = queue.toSorted(
    orderedBy<QueueEntry>(
      whereFirst(({ candidate }) => candidate === next),
      whereFirst(({ skipReason }) => skipReason === undefined),
    ),
  );
  const reasons = queueEntries({ ...judged, queue: ranking }).map(({ why }) => why);
  const memoryRules =
    starvedResource(rules.signal) === 'memory'
      ? undefined
      : ({ ...rules, signal: 'memory.available' } as const);
  const containersByPod = overviewContainers(containers, atMs, containerValues);
  const inLine = ranking.flatMap(({ candidate, skipReason }) => (skipReason === undefined ? candidate : []));
  return ranking.map(({ candidate, skipReason }, index) => {
    const { pod, priority } = candidate;
    const memory = memoryRules === undefined ? candidate : candidateOf(pod, usage, memoryRules);
    return {
      namespace: pod.namespace,
      name: pod.name,
      uid: pod.uid ?? null,
      qosClass: qosClassInForce(pod),
      priority,
      turn: skipReason === undefined ? index + 1 : null,
      exemption: skipReason === undefined ? null : skipLabel(skipReason),
      reason: skipReason?.kind ?? null,
      why: reasons[index] ?? '',
      grounds: groundsOf({ candidate, skipReason }, rules),
      decidedBy:
        skipReason === undefined
          ? whyBefore(candidate, inLine[index + 1], index + 1, rules.signal)
          : skipLabel(skipReason),
      workingSetBytes: numberOrNull(memory.usage),
      requestBytes: Number(memory.request ?? 0n),
      overRequestBytes: memory.usage === undefined ? null : Number(memory.over),
      changeBytesPerMinute: pod.cgroupUid === undefined ? null : growthOf(pod.cgroupUid),
      ranked: memoryRules && {
        usage: numberOrNull(candidate.usage),
        request: Number(candidate.request ?? 0n),
      },
      ...cgroupFields(pod, tree, cgroups, samples),
      containers: containersByPod.get(podKey(pod)) ?? [],
    };
  });
}

function cgroupFields(
  pod: Pod,
  tree: MemoryTree | undefined,
  cgroups: ReadonlyMap<string, OverviewCgroup>,
  samples: readonly OverviewSample[],
): Pick<OverviewPod, 'cgroup' | 'highHits' | 'highHitsPerMinute'> {
  const path =
    pod.cgroupUid === undefined ? undefined : tree?.layout.podCgroup(qosClassInForce(pod), pod.cgroupUid);
  if (path === undefined) return { cgroup: null, highHits: null, highHitsPerMinute: null };
  const rate = changePerMinute(samples, path);
  return {
    cgroup: cgroups.get(path) ?? null,
    highHits: numberOrNull(tree?.byCgroup.get(path)?.highHits),
    // A negative rate means that the cgroup was recreated, which resets the counter.
    highHitsPerMinute: rate !== null && rate < 0 ? null : rate,
  };
}

/**
 * Samples the values whose rates are shown: each signal (keyed by name), each pod's usage as the ranking counts it (by UID), and
 * memory.high events (by cgroup).
 */
export function overviewSample(
  { atMs, readings, usage }: Observation,
  tree: MemoryTree | undefined,
  accounting?: MemoryAccounting,
): OverviewSample {
  const values = new Map<string, bigint>();
  for (const [signal, reading] of readings) values.set(signal, availableForThresholds(reading));
  for (const [uid, ofPod] of usage ?? []) {
    const bytes = countedMemoryBytes(ofPod, accounting);
    if (bytes !== undefined) values.set(uid, bytes);
  }
  for (const [cgroup, { highHits }] of tree?.byCgroup ?? []) {
    if (highHits !== undefined) values.set(cgroup, highHits);
  }
  return { atMs, values };
}
