import { podName } from '#agent/decide/pods/pod.ts';
import { isProtected, protectionOutcome } from '#agent/decide/rereads/outcome.ts';
import type { MemoryQosOutcome } from '#agent/model/agent-state.ts';
import type { TickRecord } from '#agent/model/tick.ts';
import { readNumaBinding } from '#agent/observe/node/numa.ts';
import type { Daemon } from '../daemon.ts';

/** Whether protection holds, and how much memory is free. It is worked out for each request, so that no tick pays for it. */
export function memoryQosOutcome(daemon: Daemon, { agent, keepFree }: TickRecord): MemoryQosOutcome {
  const { containers, env, protectionSettings: settings } = daemon;
  const served = containers.all.filter(
    (one) => one.endedAtMs === undefined && isProtected(one, settings.policy),
  );
  const boundPods = keepFree?.keptBytes === undefined ? [] : [...readNumaBinding(served, env.root).boundPods];
  return {
    protection:
      agent.blindTicks > 0
        ? { state: 'unknown', containers: [] }
        : protectionOutcome(containers.all, settings, env.clock.nowMs()),
    keepFree: keepFree && {
      ...keepFree,
      reclaimedFrom: keepFree.reclaimedFrom?.map((one) => {
        const watched = containers.all.find(({ cgroup }) => cgroup === one.cgroup);
        return { ...one, pod: watched && podName(watched.pod), container: watched?.container.name };
      }),
      boundPods: boundPods.length === 0 ? undefined : boundPods.toSorted(),
    },
  };
}
