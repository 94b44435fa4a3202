import { daysOf } from './long-stories.ts';
import { type Plot, recordedOf } from './recorded-stories.ts';
import { readRecordings } from './recordings.ts';
import { type Life, lifeOf } from './short-stories.ts';
import { smallPodsOf } from './small-pod-stories.ts';

export type Family = (seed: number) => Life;

const RECORDINGS = readRecordings();

/** A family is undefined if it needs recordings and there are none. */
export const FAMILIES = new Map<string, Family | undefined>([
  ['minutes', (seed) => lifeOf(seed)],
  ['days', daysOf],
  ['small-pods', smallPodsOf],
  ['peaks', recorded({ hasLeak: false, isCrowded: false })],
  ['leaks', recorded({ hasLeak: true, isCrowded: false })],
  ['crowded-peaks', recorded({ hasLeak: false, isCrowded: true })],
  ['crowded-leaks', recorded({ hasLeak: true, isCrowded: true })],
]);

function recorded(plot: Plot): Family | undefined {
  return RECORDINGS.length === 0 ? undefined : (seed) => recordedOf(seed, plot, RECORDINGS);
}

/** The same pods and steps, beside a kubelet that has no memory threshold, as on k3s. */
export function withoutThreshold(life: Life): Life {
  return { ...life, node: { ...life.node, thresholdMi: 0 } };
}

/** The same story with an agent that deletes a pod whose budget refuses. */
export function overridingBudgets(life: Life): Life {
  return { ...life, overridesBudgets: true };
}
