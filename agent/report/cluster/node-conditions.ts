import type { RoomTaint } from '#agent/model/room.ts';
import type { TickRecord } from '#agent/model/tick.ts';
import { conditionOf, NODE_CONDITIONS, type NodeCondition } from '#config/signal.ts';

/** A condition's status in the API. `Easing` is True, too: memory is no longer short, but the transition period lasts. */
export type ConditionState = 'True' | 'Easing' | 'False' | 'Unknown';

/** The conditions that the Node should have. An absent one should be removed. */
export type DesiredConditions = ReadonlyMap<NodeCondition, ConditionState>;

/** When a threshold of each condition was last met, wall clock. */
export type LastMet = ReadonlyMap<NodeCondition, number>;

/** What one tick leaves to the next. */
export interface ConditionHistory {
  /** Since when none of a condition's signals could be read, monotonic. */
  readonly unseen: ReadonlyMap<NodeCondition, number>;
  /** It may come from an earlier run. */
  readonly lastMet: LastMet;
}

/** All that nodeqos wants on its Node. */
export interface NodeMarks {
  readonly conditions: DesiredConditions;
  /** The conditions that come with a taint. */
  readonly taints: DesiredConditions;
  readonly room?: RoomTaint;
}

export const NO_CONDITIONS: DesiredConditions = new Map();
/** Removes all of nodeqos' conditions and taints. */
export const NO_MARKS: NodeMarks = { conditions: NO_CONDITIONS, taints: NO_CONDITIONS };

/** One tick without readings is no reason to alert the cluster. */
const UNKNOWN_AFTER_MS = 30_000;
/** By then an evicted pod's successor has been scheduled elsewhere, if it can be: a Job waits 10 s to create it. */
const EASING_AFTER_MS = 30_000;

/**
 * The conditions that the Node should have after a tick: one for each that has thresholds. If none of its signals can be
 * read it becomes Unknown after a while, unless its transition period keeps it True.
 */
export function desiredConditions(
  { atMs, wallMs, agent, decision }: TickRecord,
  before: ConditionHistory,
  transitionPeriodMs: number,
): ConditionHistory & { readonly desired: DesiredConditions } {
  const desired = new Map<NodeCondition, ConditionState>();
  const unseen = new Map<NodeCondition, number>();
  const lastMet = new Map(before.lastMet);
  for (const condition of agent.evictions === 'off' ? [] : NODE_CONDITIONS) {
    const own = decision.thresholds.filter(({ threshold }) => conditionOf(threshold.signal) === condition);
    if (own.length === 0) continue;
    if (own.every(({ met }) => met === undefined))
      unseen.set(condition, before.unseen.get(condition) ?? atMs);
    const metMs = own.some(({ met }) => met === true) ? wallMs : lastMet.get(condition);
    // A clock that was set back must not prolong a taint by as much.
    if (metMs !== undefined) lastMet.set(condition, Math.min(metMs, wallMs));
    const calmMs = metMs === undefined ? undefined : Math.max(0, wallMs - metMs);
    const isTrue = decision.conditions.includes(condition) || (calmMs ?? Infinity) < transitionPeriodMs;
    const isUnknown = atMs - (unseen.get(condition) ?? atMs) >= UNKNOWN_AFTER_MS;
    desired.set(condition, isTrue ? trueState(condition, calmMs) : isUnknown ? 'Unknown' : 'False');
  }
  return { desired, unseen, lastMet };
}

/** The kubelet's taints for disks and PIDs keep out all pods throughout, so only that for memory eases. */
function trueState(condition: NodeCondition, calmMs = 0): ConditionState {
  return condition === 'MemoryPressure' && calmMs >= EASING_AFTER_MS ? 'Easing' : 'True';
}

/** The marks for these conditions, as far as the settings publish them, and for the room that is kept free. */
export function desiredMarks(
  desired: DesiredConditions,
  room: RoomTaint | undefined,
  { conditions, taints }: Readonly<Record<'conditions' | 'taints', boolean>>,
): NodeMarks {
  return { conditions: conditions ? desired : NO_CONDITIONS, taints: taints ? desired : NO_CONDITIONS, room };
}

/** The state of each taint. While room is kept free, that for memory does not ease. */
export function taintStates({ taints, room }: NodeMarks): DesiredConditions {
  return room === undefined ? taints : new Map([...taints, ['MemoryPressure', 'True']]);
}

export function areSameMarks(one: NodeMarks, other: NodeMarks): boolean {
  const isSame = (part: 'conditions' | 'taints'): boolean =>
    NODE_CONDITIONS.every((condition) => one[part].get(condition) === other[part].get(condition));
  return isSame('conditions') && isSame('taints') && one.room?.untilMs === other.room?.untilMs;
}
