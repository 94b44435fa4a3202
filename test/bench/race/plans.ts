import { createHash } from 'node:crypto';
import type { TestPodOptions } from '#test/kernel/guest/pod.ts';

/** A pod and its workload; see loads.c. */
export interface PodPlan {
  readonly name: string;
  readonly class: TestPodOptions['class'];
  readonly requestMib?: number;
  readonly limitMib?: number;
  readonly kind: 'hold' | 'leak' | 'deaf' | 'read' | 'swing';
  readonly heldMib?: number;
  readonly mibPerSecond?: number;
  readonly goalMib?: number;
  readonly fileMib?: number;
}

/** The arguments of loads.c from KIND on. A pod's file is in /data. */
export function loadArguments(plan: PodPlan): readonly (string | number)[] {
  const { name, kind, heldMib = 0, mibPerSecond = 0, goalMib = 0, fileMib } = plan;
  return [kind, heldMib, mibPerSecond, goalMib, ...(fileMib === undefined ? [] : [`/data/${name}`, fileMib])];
}

/** A number from 0 to 1 that depends on its arguments alone. */
function seeded(...keys: readonly (string | number)[]): number {
  return createHash('sha256').update(keys.join('/')).digest().readUInt32BE() / 2 ** 32;
}

/** A story with its rates varied by up to 20%, and a pause before it that no contestant's timer is in step with. */
export function seededStory<Story extends { readonly pods: readonly PodPlan[] }>(
  story: Story,
  { story: name, seed }: { readonly story: string; readonly seed: number },
): Story & { readonly pauseMs: number } {
  const pods = story.pods.map((pod) => ({
    ...pod,
    mibPerSecond: (pod.mibPerSecond ?? 0) * (0.8 + 0.4 * seeded(name, seed, pod.name)),
  }));
  return { ...story, pods, pauseMs: 500 + 1000 * seeded(name, seed, 'pause') };
}
