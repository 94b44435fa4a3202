import type { EvictionDecision, PressureOrder } from '#agent/model/eviction.ts';
import type { SignalReading } from '#agent/model/node.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { PredictedEviction, ShortageOutcome } from '#agent/model/page.ts';
import { humanBytes } from '#agent/text/human.ts';
import { decideEviction } from '../eviction/decide.ts';
import { withoutEvictions } from '../eviction/pending/lifecycle.ts';
import { evictionCounted } from '../eviction/pending/limits.ts';
import { pendingEvictions } from '../eviction/state/record.ts';
import { type EvictionState, INITIAL_EVICTION_STATE, podKey } from '../eviction/state/state.ts';
import { podName } from '../pods/pod.ts';
import { countedMemoryBytes, countedReadings, residentOnly } from '../signals/accounting.ts';
import type { OverviewInputs } from './overview.ts';
import type { DecisionInputs } from './queue.ts';

type Ending = Omit<ShortageOutcome, 'evictions' | 'notes'>;

const SIGNAL = 'memory.available';
/** A cap on simulated evictions, since each one ranks all pods. */
const MAX_EVICTIONS = 20;

/**
 * Runs the agent's decision on a node whose memory.available has fallen to `availableBytes` while its pods keep their current
 * usage. Each eviction succeeds and frees the pod's memory, and evictions already under way count as finished. Yields one eviction
 * at a time, so that the caller can pause, and returns why there are no more.
 */
export function* simulateShortage(
  { state: current = INITIAL_EVICTION_STATE, observation, policy }: DecisionInputs,
  availableBytes: bigint,
): Generator<PredictedEviction, Ending> {
  const now = countedReadings(observation.readings, policy.accounting).get(SIGNAL);
  if (now === undefined) return ending(`${SIGNAL} is not observed, so no pod is evicted for it.`);
  const gone = new Set(pendingEvictions(current).map(podKey));
  let state: EvictionState = { ...withoutEvictions(current, (key) => gone.has(key)), outage: undefined };
  let available = availableBytes;
  let cacheBytes = reclaimableBytes(now);
  let { atMs } = observation;
  for (let count = 0; ; ) {
    const simulated: Observation = {
      ...observation,
      atMs,
      readings: new Map([[SIGNAL, readingAt(available, cacheBytes, now)]]),
      pods: observation.pods.filter((pod) => !gone.has(podKey(pod))),
    };
    // No pod grows in this simulation, so `protect` would defer to the kubelet, which evicts in the same order.
    const { decision, state: next } = decideEviction(state, simulated, {
      ...policy,
      isLastResort: policy.evictsGrowingPod,
    });
    const [order] = decision.evictions;
    state = next;
    if (order === undefined) {
      atMs = nextGraceEndMs(decision);
      if (atMs === Infinity) return endingOf(decision, available, count);
      continue;
    }
    if (count === MAX_EVICTIONS) return ending(`More pods would follow these ${count}.`);
    const { pod, trigger, usage } = order;
    const freed = usage && countedMemoryBytes(usage, residentOnly(policy.accounting));
    yield {
      pod: podName(pod),
      cause: trigger.kind === 'threshold' ? `${trigger.threshold.type} threshold` : trigger.limit,
      afterMs: atMs - observation.atMs,
      freedBytes: freed === undefined ? null : Number(freed),
    };
    state = evictionCounted(state, pod, simulated, policy);
    gone.add(podKey(pod));
    available += freed ?? 0n;
    cacheBytes -= cacheOf(order);
    count += 1;
  }
}

/** The inputs of a what-if. A trace does not record whether nodeqos or the kubelet evicts, so those fields are optional. */
export type ShortageInputs = DecisionInputs & Pick<OverviewInputs, 'agent' | 'isKubeletsPolicy'>;

/** The notes shown beside the simulated evictions: who would evict, and what the simulation assumes. */
export function shortageNotes(inputs: ShortageInputs): readonly string[] {
  return [
    ...evictorNote(inputs),
    'This assumes that the pods keep their present usage.',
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

/**
 * The active page cache that the kubelet's formula counts as used; 0 under `availability: honest`, which counts it as available.
 */
function reclaimableBytes({ activeCacheBytes = 0n, isHonest }: SignalReading): bigint {
  return isHonest === true ? 0n : activeCacheBytes;
}

function readingAt(available: bigint, cacheBytes: bigint, { capacity }: SignalReading): SignalReading {
  return {
    available,
    capacity,
    source: 'a what-if',
    ...(cacheBytes > 0n && { activeCacheBytes: cacheBytes }),
  };
}

function cacheOf({ usage }: PressureOrder): bigint {
  return usage?.activeFileBytes ?? 0n;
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

function endingOf({ withheld, thresholds }: EvictionDecision, available: bigint, evicted: number): Ending {
  const left = humanBytes(available);
  const blocker = withheld.find(({ signal }) => signal === SIGNAL);
  // Replace the usual message for `outside-pods`: no pod accounts for the simulated fall, but that does not mean that a service is
  // growing.
  const why = blocker?.reason === 'outside-pods' ? 'no pod is left that may be evicted' : blocker?.why;
  if (blocker !== undefined)
    return { conclusion: `Memory stays short at ${left}: ${why}.`, reason: blocker.reason };
  if (thresholds.some(({ isDeferred }) => isDeferred === true))
    return ending(`At ${left}, a pod is evicted only once the node stalls or memory is running out.`);
  return ending(
    evicted === 0
      ? 'No threshold is met, so no pod is evicted.'
      : `Then ${left} is available, and no threshold is met.`,
  );
}

function ending(conclusion: string): Ending {
  return { conclusion, reason: null };
}
