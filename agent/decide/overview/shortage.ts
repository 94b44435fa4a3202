import type { EvictionDecision, PendingEviction, PressureOrder } from '#agent/model/eviction.ts';
import type { Readings, SignalReading } from '#agent/model/node.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { PredictedEviction, ShortageOutcome } from '#agent/model/page.ts';
import { humanBytes } from '#agent/text/human.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { sumOf } from '#config/numbers/bytes.ts';
import type { Signal } from '#config/signal.ts';
import { decideEviction } from '../eviction/decide.ts';
import { withoutEvictions } from '../eviction/pending/lifecycle.ts';
import { evictionCounted } from '../eviction/pending/limits.ts';
import { pendingAmount } from '../eviction/pending/pending.ts';
import { pendingEvictions } from '../eviction/state/record.ts';
import { type EvictionState, INITIAL_EVICTION_STATE, podKey } from '../eviction/state/state.ts';
import { podName } from '../pods/pod.ts';
import { countedMemoryBytes, countedReadings, residentOnly } from '../signals/accounting.ts';
import { availableForThresholds } from '../signals/own-pages.ts';
import type { OverviewInputs } from './overview.ts';
import type { DecisionInputs } from './queue.ts';

type Ending = Omit<ShortageOutcome, 'evictions' | 'notes'>;

const SIGNAL = 'memory.available';
const OF_PODS = 'allocatableMemory.available';
/** A cap on simulated evictions, since each one ranks all pods. */
const MAX_EVICTIONS = 20;

/**
 * Runs the agent's decision on a node whose memory.available has fallen to `availableBytes` while its pods keep their current
 * usage, so that allocatableMemory.available starts at its current value. Each eviction succeeds and frees the pod's memory, and so
 * do those already under way. Yields one eviction at a time, so that the caller can pause, and returns why there are no more.
 */
export function* simulateShortage(
  inputs: DecisionInputs,
  availableBytes: bigint,
): Generator<PredictedEviction, Ending> {
  const { state: current = INITIAL_EVICTION_STATE, observation, policy } = inputs;
  let readings = startingReadings(inputs, availableBytes);
  if (readings === undefined) return ending(`${SIGNAL} is not observed, so no pod is evicted for it.`);
  const gone = new Set(pendingEvictions(current).map(podKey));
  let state: EvictionState = { ...withoutEvictions(current, (key) => gone.has(key)), outage: undefined };
  let { atMs } = observation;
  for (let count = 0; ; ) {
    const pods = observation.pods.filter((pod) => !gone.has(podKey(pod)));
    const simulated: Observation = { ...observation, atMs, readings, pods };
    // No pod grows in this simulation, so `protect` would defer to the kubelet, which evicts in the same order.
    const { decision, state: next } = decideEviction(state, simulated, {
      ...policy,
      isLastResort: policy.evictsGrowingPod,
    });
    const [order] = decision.evictions;
    state = next;
    if (order === undefined) {
      atMs = nextGraceEndMs(decision);
      if (atMs === Infinity) return endingOf(decision, readings, count, leavingPods(current));
      continue;
    }
    if (count === MAX_EVICTIONS) return ending(`More pods would follow these ${count}.`);
    const { pod, usage } = order;
    const freed = usage && countedMemoryBytes(usage, residentOnly(policy.accounting));
    yield {
      pod: podName(pod),
      cause: causeOf(order),
      afterMs: atMs - observation.atMs,
      freedBytes: freed === undefined ? null : Number(freed),
    };
    state = evictionCounted(state, pod, simulated, policy);
    gone.add(podKey(pod));
    readings = new Map(
      [...readings].map(([signal, one]) => [signal, raised(one, freed ?? 0n, usage?.activeFileBytes ?? 0n)]),
    );
    count += 1;
  }
}

/** The memory signals after the fall, once the evictions under way have finished. undefined if memory.available is not observed. */
function startingReadings(
  { state = INITIAL_EVICTION_STATE, observation, policy: { accounting } }: DecisionInputs,
  availableBytes: bigint,
): Readings | undefined {
  const observed = countedReadings(observation.readings, accounting);
  if (!observed.has(SIGNAL)) return undefined;
  const pending = pendingEvictions(state);
  const cacheBytes = sumOf(leavingPods(state), ({ usage }) => usage?.activeFileBytes ?? 0n);
  const readings = new Map<Signal, SignalReading>();
  for (const signal of [SIGNAL, OF_PODS] as const) {
    const reading = observed.get(signal);
    if (reading === undefined) continue;
    const freedBytes = pendingAmount(signal, { reading, pending, layout: observation.layout, accounting });
    const start = signal === SIGNAL ? readingAt(availableBytes, reading) : reading;
    readings.set(signal, raised(start, freedBytes, cacheBytes));
  }
  return readings;
}

function leavingPods(state: EvictionState): readonly PendingEviction[] {
  return pendingEvictions(state).filter(({ goneAtMs }) => goneAtMs === undefined);
}

function causeOf({ trigger }: PressureOrder): string {
  if (trigger.kind !== 'threshold') return trigger.limit;
  const { type, signal } = trigger.threshold;
  return signal === SIGNAL ? `${type} threshold` : `${type} threshold of ${signal}`;
}

/** The inputs of a what-if. A trace does not record whether nodeqos or the kubelet evicts, so those fields are optional. */
export type ShortageInputs = DecisionInputs & Pick<OverviewInputs, 'agent' | 'isKubeletsPolicy'>;

/** The notes shown beside the simulated evictions: who would evict, and what the simulation assumes. */
export function shortageNotes(inputs: ShortageInputs): readonly string[] {
  return [
    ...evictorNote(inputs),
    'This assumes that the pods keep their present usage.',
    ...(leavingPods(inputs.state ?? INITIAL_EVICTION_STATE).length > 0
      ? ['Evictions under way count as finished.']
      : []),
    ...(inputs.policy.evictsGrowingPod === true
      ? ['A pod that is growing beyond its request would go first.']
      : []),
    'Nothing is changed.',
  ];
}

function evictorNote({ agent, isKubeletsPolicy, observation }: ShortageInputs): readonly string[] {
  if (agent === undefined)
    return isKubeletsPolicy === false
      ? ['Only an agent with evictions turned on would evict like this.']
      : [];
  if (agent.evictions === 'on') return [];
  return observation.node?.hasKubelet === true
    ? ['nodeqos evicts no pod here. That is left to the kubelet, which goes by its own thresholds.']
    : ['Nothing evicts on this node: no kubelet was found, and nodeqos does not evict.'];
}

/** The kubelet's formula counts active page cache as used, whereas `availability: honest` counts it as available. */
function readingAt(
  available: bigint,
  { capacity, activeCacheBytes, isHonest }: SignalReading,
): SignalReading {
  return { available, capacity, source: 'a what-if', ...(isHonest !== true && { activeCacheBytes }) };
}

/** A reading after pods have freed `bytes`, and their active page cache is gone. It has no time, so it always counts as new. */
function raised(reading: SignalReading, bytes: bigint, cacheBytes: bigint): SignalReading {
  const { available, honestBytes, honestAloneBytes, activeCacheBytes = 0n } = reading;
  return {
    ...reading,
    atMs: undefined,
    available: available + bytes,
    honestBytes: honestBytes === undefined ? undefined : honestBytes + bytes,
    honestAloneBytes: honestAloneBytes === undefined ? undefined : honestAloneBytes + bytes,
    activeCacheBytes: activeCacheBytes > cacheBytes ? activeCacheBytes - cacheBytes : undefined,
  };
}

/**
 * When the next grace period ends; Infinity if none is running. One millisecond is added, so that rounding cannot leave it
 * unexpired.
 */
function nextGraceEndMs({ thresholds }: EvictionDecision): number {
  return Math.min(
    ...thresholds.flatMap(({ inGrace, metSinceMs, threshold }) =>
      inGrace && metSinceMs !== undefined ? [metSinceMs + threshold.gracePeriodMs + 1] : [],
    ),
  );
}

function endingOf(
  { withheld, thresholds }: EvictionDecision,
  readings: Readings,
  evicted: number,
  leaving: readonly PendingEviction[],
): Ending {
  const leftOf = (signal: Signal): string => {
    const reading = readings.get(signal);
    const amount = humanBytes(reading === undefined ? 0n : availableForThresholds(reading));
    return signal === SIGNAL ? amount : `${amount} of ${signal}`;
  };
  for (const signal of readings.keys()) {
    const blocker = withheld.find((one) => one.signal === signal);
    if (blocker === undefined) continue;
    // Replace the usual message for `outside-pods`: no pod accounts for the simulated fall, but that does not mean that a service
    // is growing.
    const why = blocker.reason === 'outside-pods' ? 'no pod is left that may be evicted' : blocker.why;
    return { conclusion: `Memory stays short at ${leftOf(signal)}: ${why}.`, reason: blocker.reason };
  }
  const deferred = thresholds.find(({ isDeferred }) => isDeferred === true)?.threshold.signal;
  if (deferred !== undefined)
    return ending(
      `At ${leftOf(deferred)}, a pod is evicted only once the node stalls or memory is running out.`,
    );
  const relieved = `${leftOf(SIGNAL)} is available, and no memory threshold is met.`;
  if (evicted > 0) return ending(`Then ${relieved}`);
  return ending(
    leaving.length === 0
      ? 'No memory threshold is met, so no pod is evicted.'
      : `No other pod is evicted. After the eviction of ${truncatedList(leaving.map(podName))}, ${relieved}`,
  );
}

function ending(conclusion: string): Ending {
  return { conclusion, reason: null };
}
