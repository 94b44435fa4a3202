import { isReplacement } from './controllers.ts';
import type { Twin } from './twin.ts';
import { sumOf } from './workload.ts';

/** A pod counts once, however often its container is killed. */
function allLost({ deaths }: Twin) {
  return deaths.filter((death) => deaths.find(({ name }) => name === death.name) === death);
}

/** The story's own pods. */
function lost(twin: Twin) {
  return allLost(twin).filter(({ name }) => !isReplacement(name));
}

function lostWith(isPriority: (priority: number) => boolean) {
  return (twin: Twin) => lost(twin).filter(({ priority }) => isPriority(priority)).length;
}

/** What the twins are compared by. */
export const COUNTS = {
  'Pods lost': (twin: Twin) => lost(twin).length,
  '  of low priority': lostWith((priority) => priority < 0),
  '  of the default priority': lostWith((priority) => priority === 0),
  '  of high or critical priority': lostWith((priority) => priority > 0),
  '  evicted by nodeqos': (twin: Twin) => lost(twin).filter(({ by }) => by === 'agent').length,
  /** A pod is healthy if the story has no leak for it. */
  'Healthy pods of high priority': (twin: Twin) =>
    lost(twin).filter(
      ({ name, priority }) =>
        priority > 0 && !twin.life.steps.some((step) => step.kind === 'leak' && step.name === name),
    ).length,
  /** The other pods that were lost after a leak began. */
  'Bystanders of leaks': (twin: Twin) =>
    sumOf(
      twin.life.steps.filter((step) => step.kind === 'leak'),
      (leak) =>
        lost(twin).filter(({ name, atMs }) => name !== leak.name && atMs >= leak.atSeconds * 1000).length,
    ),
  'Replacements lost': (twin: Twin) => allLost(twin).length - lost(twin).length,
  'Node-wide OOM kills': ({ deaths }: Twin) =>
    deaths.filter(({ by }) => by === 'node' || by === 'kubepods').length,
};
