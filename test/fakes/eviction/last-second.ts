// The context of a decision under `profile: protect`, after a second in which pods have grown.

import { decideEviction } from '#agent/decide/eviction/decide.ts';
import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import type { EvictionRecord, EvictionRecords } from '#agent/decide/eviction/state/record.ts';
import { type EvictionState, INITIAL_EVICTION_STATE } from '#agent/decide/eviction/state/state.ts';
import type { Context } from '#agent/decide/eviction/verdict/context.ts';
import type { EvictionOrder, PendingEviction } from '#agent/model/eviction.ts';
import type { Victim } from '#agent/model/freezing.ts';
import type { MakeRoomRecord } from '#agent/model/make-room.ts';
import type { Pod } from '#agent/model/pod.ts';
import { derivedThresholds } from '#config/eviction/derived.ts';
import type { Threshold } from '#config/signal.ts';
import { hard, observationOf } from './eviction.ts';
import { policyOf } from './policy.ts';
import { MI, memoryPod, type RankedParts } from './ranking.ts';

export const SIGNAL = 'memory.available';
export const NOW_MS = 1_000_000;
/** It lies at 300Mi, beside a kubelet's of 100Mi. */
export const OWN_THRESHOLD = derivedThresholds(
  [hard(SIGNAL, '100Mi')],
  { hasKubelet: true, capacityBytes: 8n << 30n },
  'kubelet',
).find(({ signal }) => signal === SIGNAL) as Threshold;

export const mi = (count: number): bigint => BigInt(count) * MI;

/** Mi a second ago and now. */
type Change = readonly [number, number];

export interface LastSecond {
  readonly left?: Change;
  readonly pods: Readonly<Record<string, readonly [...Change, RankedParts?]>>;
  readonly policy?: Partial<EvictionPolicy>;
  readonly state?: Partial<EvictionState>;
}

export function contextAfter({ left = [130, 130], pods, policy: more, state: known }: LastSecond): Context {
  const policy = policyOf([OWN_THRESHOLD], { evictsGrowingPod: true, ...more });
  const [before, observation] = ([0, 1] as const).map((at) =>
    observationOf(
      NOW_MS / 1000 - 1 + at,
      { [SIGNAL]: `${left[at]}Mi` },
      {
        pods: Object.entries(pods).map(([name, sizes]) =>
          memoryPod(name, sizes[at], { uid: name, ...sizes[2] }),
        ),
      },
    ),
  ) as [Context['observation'], Context['observation']];
  const { state } = decideEviction(
    decideEviction(INITIAL_EVICTION_STATE, before, policy).state,
    observation,
    policy,
  );
  return { state: { ...state, ...known }, observation, policy };
}

/** A pod's key is its name. */
export function podNamed(name: string, parts: RankedParts = {}): Pod {
  return memoryPod(name, 0, { uid: name, ...parts }).pod;
}

/** The eviction of a pod of 1000Mi, perhaps for another. */
export function orderFor(
  name: string,
  growingPod?: string,
  more: Partial<EvictionOrder> = {},
  threshold = OWN_THRESHOLD,
): EvictionOrder {
  return {
    pod: podNamed(name),
    gracePeriodSeconds: 1,
    candidates: [],
    message: '',
    trigger: { kind: 'threshold', threshold, available: mi(130), capacity: mi(8192) },
    roomFor: growingPod === undefined ? undefined : { pod: podNamed(growingPod), reason: 'lower-priority' },
    usage: { memoryWorkingSetBytes: mi(1000) },
    ...more,
  };
}

/** The records of pods whose last attempts have failed. */
export function failed(
  name: string,
  kind: 'refused' | 'unreachable' | 'still-there',
  more = {},
): EvictionRecords {
  const failure = { kind, pod: name, why: '', atMs: NOW_MS, attempts: 1, ...more };
  return new Map([[name, { stage: kind === 'refused' ? 'refused' : 'failed', failure }]]);
}

/** The records of these victims, and of these pending evictions. One of those that is no victim is only decided. */
export function recordsOf(
  victims: readonly Victim[],
  pending: readonly PendingEviction[] = [],
): EvictionRecords {
  const records = new Map<string, EvictionRecord>(
    pending.map((one) => [one.name, { stage: 'decided', pending: one }]),
  );
  for (const { progress, ...freezePlan } of victims) {
    const { order, place } = freezePlan;
    const known = records.get(order.pod.name)?.pending;
    const call = { order, place, evictedAtMs: NOW_MS, startedAtMs: NOW_MS, isThroughApi: true };
    const gone = known && { ...known, goneAtMs: NOW_MS };
    const ended: EvictionRecord = gone
      ? { stage: 'gone', pending: gone, freezePlan }
      : { stage: 'settled', freezePlan };
    const stage = progress === 'undeleted' ? 'asked' : progress;
    records.set(order.pod.name, stage === 'over' ? ended : { stage, call, pending: known, freezePlan });
  }
  return records;
}

/** A victim whose request is open, unless `more` says otherwise. */
export function victimOf(order: EvictionOrder, more: Partial<Victim> = {}): Victim {
  const place = { cgroup: order.pod.name, inode: 1n };
  return { order, place, signal: SIGNAL, cutsGrace: false, progress: 'undeleted', ...more };
}

/** The room of a cause that held this much a minute ago. */
export function makeRoomRecordOf(
  growingPod: string,
  heldMi = 0,
  more: Partial<MakeRoomRecord> = {},
): MakeRoomRecord {
  const since = { atMs: NOW_MS - 60_000, bytes: mi(heldMi) };
  return { growingPod, since, lastEvictionAtMs: NOW_MS, bytesPerMs: 0, victims: [], refusals: [], ...more };
}

export function pendingOf(name: string, backMi = 0) {
  const usage = { memoryWorkingSetBytes: mi(1000) };
  const shortage = { signal: SIGNAL, available: mi(130), back: mi(backMi) } as const;
  return {
    namespace: 'default',
    name,
    uid: name,
    evictedAtMs: NOW_MS,
    gracePeriodSeconds: 1,
    usage,
    shortage,
  };
}
