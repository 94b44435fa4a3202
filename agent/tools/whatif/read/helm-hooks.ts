// Helm's hooks: objects of a chart that Helm creates before or after the others, or not at all.

import { ObjectFields } from '#agent/observe/files/fields.ts';
import type { ManifestObject } from '#agent/observe/files/manifest-objects.ts';
import { asString } from '#config/text/plain-value.ts';

export interface HelmHook {
  /** Such as `pre-install` or `test`. */
  readonly events: readonly string[];
  /** Hooks of one event run by ascending weight, and then by name. */
  readonly weight: number;
  /** Whether Helm deletes the hook once all hooks of the event have succeeded. */
  readonly isDeleted: boolean;
}

export type HelmOperation = 'install' | 'upgrade';

/**
 * Reads an object's hook annotations; undefined if it is not a hook. Like Helm, it ignores the case of an event, and a weight that
 * is not a number. Throws InvalidFieldError.
 */
export function helmHookOf({ value, path }: ManifestObject): HelmHook | undefined {
  const annotations = new ObjectFields(value, path).map('metadata').map('annotations');
  const events = asString(annotations.plain('helm.sh/hook'));
  if (events === undefined) return undefined;
  const weight = Number(annotations.plain('helm.sh/hook-weight'));
  return {
    events: events.split(',').map((event) => event.trim().toLowerCase()),
    weight: Number.isInteger(weight) ? weight : 0,
    isDeleted: /hook-succeeded/i.test(asString(annotations.plain('helm.sh/hook-delete-policy')) ?? ''),
  };
}

/** When an operation runs the hook: before it creates the release's objects, afterwards, at both times or never. */
export function timesOf({ events }: HelmHook, operation: HelmOperation): readonly ('pre' | 'post')[] {
  return (['pre', 'post'] as const).filter((time) => events.includes(`${time}-${operation}`));
}

function allTimesOf(hook: HelmHook): readonly ('pre' | 'post')[] {
  return [...timesOf(hook, 'install'), ...timesOf(hook, 'upgrade')];
}

/** Whether neither an install nor an upgrade creates the hook, as with a test. */
export function isNeverCreated(hook: HelmHook | undefined): boolean {
  return hook !== undefined && allTimesOf(hook).length === 0;
}

/** Whether the hook runs only before the release's objects, on both install and upgrade. */
export function isOnlyPreHook(hook: HelmHook | undefined): boolean {
  const times = hook === undefined ? [] : allTimesOf(hook);
  return times.includes('pre') && !times.includes('post');
}
