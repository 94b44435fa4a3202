// Tracks how long each pod has been frozen in a shortage. A pod has two separate time budgets, called accounts: one for freezes
// during its own eviction, and one for freezes while other pods are evicted.

import type { FreezeAccount, FreezeLedger, Victim } from '#agent/model/freezing.ts';
import type { Pod } from '#agent/model/pod.ts';
import { podsBytesPerMs } from '../history/growth.ts';
import { SAME_SHORTAGE_MS } from '../protect/make-room.ts';
import { victimsIn } from '../state/record.ts';
import { type EvictionState, podKey } from '../state/state.ts';

/**
 * How long a pod may be frozen for other pods in one shortage, and again for its own eviction. It is short, so that a pod that is
 * thawed again has not lost a leader-election lease or been restarted meanwhile.
 */
const MAX_FREEZE_MS = 5000;

type AccountName = Pick<FreezeAccount, 'key' | 'isOwn'>;

/** The account that a pod's freeze for this victim is charged to. */
export function accountFor(pod: Pod, { order }: Victim): AccountName {
  return { key: podKey(pod), isOwn: podKey(pod) === podKey(order.pod) };
}

export function freezeLeftMs({ accounts }: FreezeLedger, name: AccountName, atMs: number): number {
  const account = accounts.find((one) => isSame(one, name));
  return MAX_FREEZE_MS - (account === undefined ? 0 : closed(account, atMs).frozenMs);
}

/** Whether the last tick left the pod frozen. A frozen pod's usage is flat, although it would go on growing. */
export function isFrozen(pod: Pod, { freezes }: EvictionState): boolean {
  return freezes.accounts.some(
    ({ key, frozenSinceMs }) => key === podKey(pod) && frozenSinceMs !== undefined,
  );
}

/**
 * How fast the pods' usage is rising. Pods that are frozen for an eviction that has not been accepted count with their earlier
 * growth rate.
 */
export function unfrozenBytesPerMs(state: EvictionState): number {
  const paces = victimsIn(state).flatMap(({ freeze, deletedAtMs }) =>
    freeze && deletedAtMs === undefined ? freeze.bytesPerMs : [],
  );
  return Math.max(podsBytesPerMs(state.history.samples), ...paces);
}

/** Drops the freeze times of a shortage that has ended, and records when the current shortage last had a victim. */
export function currentLedger(freezes: FreezeLedger, victims: readonly Victim[], atMs: number): FreezeLedger {
  return {
    accounts: atMs - freezes.evictingAtMs < SAME_SHORTAGE_MS ? freezes.accounts : [],
    evictingAtMs: victims.length > 0 ? atMs : freezes.evictingAtMs,
  };
}

/** Starts the clock for each pod that is frozen for these victims, and stops it for all other pods. */
export function withFreezes(ledger: FreezeLedger, victims: readonly Victim[], atMs: number): FreezeLedger {
  const frozen = victims.flatMap((victim) => victim.freeze?.pods.map((pod) => accountFor(pod, victim)) ?? []);
  const accounts = withAccounts(ledger.accounts, frozen).map((one) =>
    frozen.some((name) => isSame(name, one))
      ? { ...one, frozenSinceMs: one.frozenSinceMs ?? atMs }
      : closed(one, atMs),
  );
  return { ...ledger, accounts };
}

function withAccounts(
  accounts: readonly FreezeAccount[],
  names: readonly AccountName[],
): readonly FreezeAccount[] {
  const all = [...accounts, ...names.map((name) => ({ ...name, frozenMs: 0 }))];
  return all.filter((one, index) => all.findIndex((other) => isSame(one, other)) === index);
}

function closed({ frozenSinceMs, ...account }: FreezeAccount, atMs: number): FreezeAccount {
  return { ...account, frozenMs: account.frozenMs + atMs - (frozenSinceMs ?? atMs) };
}

function isSame(one: AccountName, other: AccountName): boolean {
  return one.key === other.key && one.isOwn === other.isOwn;
}
