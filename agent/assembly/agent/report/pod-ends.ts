import { INITIAL_POD_WATCH, watchPodEnds } from '#agent/decide/pods/ended-pods.ts';
import type { Daemon } from '../daemon.ts';

/** Records the pods that something else ends during a shortage. The tick does not wait for these records. */
export function attachPodEnds({ agent, evictions, reporter }: Daemon): void {
  let before = INITIAL_POD_WATCH;
  reporter.add({
    name: 'pod-ends',
    event: () => undefined,
    tick: ({ decision }) => {
      const { observation, state } = evictions;
      if (observation === undefined) return;
      const { policy } = agent.config.eviction;
      const { watch, ends } = watchPodEnds(before, { state, observation, policy }, decision);
      before = watch;
      void reporter.events(ends.map((end) => ({ kind: 'pod-ended', ...end })));
    },
  });
}
