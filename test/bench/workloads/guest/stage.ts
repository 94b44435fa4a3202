import { sleep } from '#test/kernel/guest/machine.ts';
import type { Agent } from './agent.ts';
import type { Container } from './container.ts';

/** What a story is played with. */
export interface Stage {
  /** The story's first pod. */
  readonly subject: Container;
  readonly pods: readonly Container[];
  readonly agent: Agent | undefined;
  readonly isAlone: boolean;
}

export type Play = (stage: Stage) => Promise<void>;

export function podOf({ pods }: Stage, name: string): Container {
  const found = pods.find(({ plan }) => plan.name === name);
  if (found === undefined) throw new Error(`the story has no pod ${name}`);
  return found;
}

/** Until something holds, or the container has ended. */
export async function whileRunning(container: Container, isMet: () => boolean): Promise<void> {
  while (container.isRunning && !isMet()) await sleep(50);
}
