import { decideEviction } from '../decide/eviction/decide.ts';
import { evictionCounted } from '../decide/eviction/pending/limits.ts';
import { countedMemoryBytes, residentOnly } from '../decide/eviction/signals/accounting.ts';
import { type EvictionState, INITIAL_EVICTION_STATE, podKey } from '../decide/eviction/state/state.ts';
import type { DecisionInputs } from '../decide/overview/queue.ts';
import { podName } from '../decide/pods/pod.ts';
import type { EvictionDecision } from '../model/eviction.ts';
import type { Observation } from '../model/observation.ts';
import type { PredictedEviction } from '../model/page.ts';
import { humanBytes } from '../text/human.ts';

const SIGNAL = 'memory.available';
/** Each one costs a ranking of all pods. */
const MAX_EVICTIONS = 20;

/**
 * Runs the agent's decision on a node whose memory.available has fallen to `availableBytes` while its pods use what they use
 * now. Each eviction succeeds and frees the pod's memory; those under way have ended before. Yields one eviction at a
 * time, so that the caller can pause, and returns why there are no more.
 */
export function* simulateShortage(
  { state: current = INITIAL_EVICTION_STATE, observation, policy }: DecisionInputs,
  availableBytes: bigint,
): Generator<PredictedEviction, string> {
  const capacity = observation.readings.get(SIGNAL)?.capacity;
  if (capacity === undefined) return `${SIGNAL} is not observed, so no pod is evicted for it.`;
  const gone = new Set(current.pending.map(podKey));
  let state: EvictionState = { ...current, pending: [], outage: undefined };
  let available = availableBytes;
  let { atMs } = observation;
  for (let count = 0; ; ) {
    const simulated: Observation = {
      ...observation,
      atMs,
      readings: new Map([[SIGNAL, { available, capacity, source: 'a what-if' }]]),
      pods: observation.pods.filter((pod) => !gone.has(podKey(pod))),
    };
    const { decision, state: next } = decideEviction(state, simulated, policy);
    const [order] = decision.evictions;
    state = next;
    if (order === undefined) {
      atMs = nextGraceEndMs(decision);
      if (atMs === Infinity) return conclusion(decision, available, count);
      continue;
    }
    if (count === MAX_EVICTIONS) return `More pods would follow these ${count}.`;
    const { pod, cause, usage } = order;
    const freed = usage && countedMemoryBytes(usage, residentOnly(policy.accounting));
    yield {
      pod: podName(pod),
      cause: cause.kind === 'threshold' ? `${cause.threshold.type} threshold` : cause.limit,
      afterMs: atMs - observation.atMs,
      freedBytes: freed === undefined ? null : Number(freed),
    };
    state = evictionCounted(state, pod, simulated, policy);
    gone.add(podKey(pod));
    available += freed ?? 0n;
    count += 1;
  }
}

/** Infinity if no threshold is in its grace period. One millisecond late, so that rounding cannot leave it unexpired. */
function nextGraceEndMs({ thresholds }: EvictionDecision): number {
  return Math.min(
    ...thresholds.flatMap(({ inGrace, metSinceMs, threshold }) =>
      inGrace && metSinceMs !== undefined ? [metSinceMs + threshold.gracePeriodMs + 1] : [],
    ),
  );
}

function conclusion({ withheld }: EvictionDecision, available: bigint, evicted: number): string {
  const blocker = withheld.find(({ signal }) => signal === SIGNAL);
  if (blocker !== undefined) return `Memory stays short at ${humanBytes(available)}: ${blocker.why}.`;
  return evicted === 0
    ? 'No threshold is met, so no pod is evicted.'
    : `Then ${humanBytes(available)} is available, and no threshold is met.`;
}
