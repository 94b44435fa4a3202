import type { EvictionOrder, PendingEviction } from '#agent/model/eviction.ts';
import type { EvictionTarget } from '#agent/ports.ts';
import type { EvictionRules } from '#agent/run/eviction/rules.ts';
import type { Seen } from '../fakes/simulation/sim-reader.ts';
import type { EvictionLedger, Recorded } from './eviction-ledger.ts';
import { graceLeftMs, isOver } from './eviction-ledger.ts';
import { cutsGrace, isFinished, nameOf, whyNot } from './pod-rules.ts';

/** The moment at which an evictor is called. */
export interface Call {
  readonly target: EvictionTarget;
  readonly seen: Seen;
  readonly rules: EvictionRules;
  readonly nowMs: number;
}

/** What is wrong with an eviction that begins, one sentence each. */
export function evictionStartViolations(call: Call, ledger: EvictionLedger): readonly string[] {
  const { target, seen, nowMs } = call;
  const name = nameOf(target.pod);
  const order = ledger.recorded.get(name)?.order;
  const isOnRecord = order?.pod === target.pod;
  const mayCut = order?.trigger.kind === 'threshold' && cutsGrace(order.trigger.threshold, call.rules.policy);
  const earlier = ledger.isGoing(name, seen, nowMs) ? ledger.told.get(name) : undefined;
  const other =
    isOnRecord && call.rules.policy.accounting === undefined
      ? ledger.whoCovers(order, seen, nowMs)
      : undefined;
  return [
    ...faultsOfPod(call, order?.trigger.kind === 'taint', mayCut),
    ...(isOnRecord ? faultsOfNumbers(order, call) : ['that is not on record']),
    ...faultsOfStore(target, ledger),
    ...when(other !== undefined, `${other ?? ''} is about to end the shortage`),
    ...when(
      earlier !== undefined && !(mayCut && graceLeftMs(earlier, seen.atMs ?? 0) > 1000),
      'it was told before',
    ),
    ...when(!ledger.asked.some((one) => nameOf(one) === name), 'nobody asked the disk to keep that'),
  ].map((fault) => `${name} is told to go: ${fault}`);
}

/** Violations in resuming an earlier process's eviction: it must be the same pod in the same cgroup, and not overdue. */
export function faultsOfSeeingThrough(
  { target, seen, rules }: Call,
  stored: PendingEviction,
  recorded: Recorded | undefined,
): readonly string[] {
  const name = nameOf(target.pod);
  const why = whyNot({ ...target.pod, terminating: false }, rules.policy);
  const isByUid = rules.evictor.name === 'api';
  const isOnlyWaiting = isByUid && target.pod.terminating;
  // An eviction's time begins when the API server accepts it, which can be long after its record.
  const isOnRecord = recorded !== undefined && recorded.atMs >= stored.evictedAtMs - (isByUid ? 30_000 : 0);
  return [
    ...when(why !== undefined && !isOnlyWaiting, why ?? ''),
    ...when(seen.isStopped && !isOnlyWaiting, 'the stop file exists'),
    ...when(
      !isByUid && stored.unfinished?.place?.inode !== target.place?.inode,
      'its cgroup is not that of then',
    ),
    ...when(isOver(stored, seen.atMs ?? 0), 'its time is over'),
    ...when(!isOnRecord, 'it is on no record'),
  ].map((fault) => `the eviction of ${name} is seen through: ${fault}`);
}

/** A pod that is not eligible for eviction, or of which too little is known. */
function faultsOfPod(
  { target: { pod }, seen, rules: { policy } }: Call,
  isForTaint: boolean,
  mayCut: boolean,
): readonly string[] {
  const why = whyNot(mayCut ? { ...pod, terminating: false } : pod, policy);
  const { pods, ageMs = 0 } = seen.pods ?? { pods: undefined };
  const isMeasured = pod.cgroupUid !== undefined && seen.usage?.has(pod.cgroupUid) === true;
  return [
    ...when(why !== undefined, why ?? ''),
    ...when(pods?.includes(pod) !== true, 'it is on no list'),
    ...when(isFinished(pod), 'it has finished'),
    ...when(ageMs > policy.maxPodListAgeMs, 'the list is too old'),
    ...when(policy.unmeasured === 'skip' && !isMeasured && !isForTaint, 'it is unmeasured'),
  ];
}

/** Numbers that were not read again, or are too old. */
function faultsOfNumbers({ trigger }: EvictionOrder, { seen, rules }: Call): readonly string[] {
  if (trigger.kind !== 'threshold') return [];
  const { signal } = trigger.threshold;
  const last = seen.signals.at(-1);
  const reading = last?.look.readings.get(signal);
  if (last === undefined || reading === undefined) return [`${signal} could not be read`];
  const ageMs = last.atMs - (reading.atMs ?? last.atMs);
  return [
    ...when(seen.signals.length < 2, 'nobody looked a second time'),
    ...when(ageMs > rules.maxSampleAgeMs, `the sample is ${ageMs} ms old`),
  ];
}

/** On disk, with its place, before anything reaches it; unless the disk does not take it. */
function faultsOfStore(
  { pod, place }: EvictionTarget,
  { stored, isBehind }: EvictionLedger,
): readonly string[] {
  const kept = stored.find((one) => nameOf(one) === nameOf(pod));
  if (isBehind) return [];
  if (kept === undefined) return ['the disk does not know'];
  return when(kept.unfinished?.place?.inode !== place?.inode, 'the disk has another cgroup of it');
}

function when(is: boolean, sentence: string): readonly string[] {
  return is ? [sentence] : [];
}
