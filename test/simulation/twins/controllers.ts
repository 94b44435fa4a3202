import { createHash } from 'node:crypto';
import type { Life, LifePod } from './short-stories.ts';

/** The share of owners whose replacements the scheduler puts back on the same node, as a real one does. */
const RETURNING_SHARE = 0.7;
/** From an eviction until its replacement is scheduled, and from then until that starts. */
const SCHEDULED_AFTER_MS = 60;
const STARTS_AFTER_MS = 3000;
const RETRY_MS = 5000;
const SUFFIX = /-again-(\d+)$/;

export function isReplacement(name: string): boolean {
  return SUFFIX.test(name);
}

interface Cluster {
  readonly life: Life;
  readonly isTainted: () => boolean;
  readonly after: (ms: number, act: () => void) => void;
  readonly start: (pod: LifePod) => void;
}

/**
 * Plays an evicted pod's controller, and the scheduler. A replacement uses what the pod did at first, so a leaker's does not
 * leak. A job gets none, since the story ends each job by its name.
 */
export function replace(pod: LifePod, { life, isTainted, after, start }: Cluster): void {
  const draw = createHash('sha256').update(`${life.seed}/${pod.owner}`).digest().readUInt16BE() / 2 ** 16;
  if (pod.name.startsWith('job') || (draw >= RETURNING_SHARE && life.isOnlyNode !== true)) return;
  const generation = Number(SUFFIX.exec(pod.name)?.[1] ?? 0) + 1;
  const name = `${pod.name.replace(SUFFIX, '')}-again-${generation}`;
  const schedule = (): void => {
    if (!isTainted())
      after(STARTS_AFTER_MS, () => {
        start({ ...pod, name });
      });
    else if (life.isOnlyNode === true) after(RETRY_MS, schedule);
  };
  after(SCHEDULED_AFTER_MS, schedule);
}
