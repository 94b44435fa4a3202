import { learnedFrom } from '#agent/decide/memory-qos/lru-leak.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { protectionObstacle } from '#agent/decide/rereads/obstacle.ts';
import { isProtected, type ProtectionFacts, type ProtectionSettings } from '#agent/decide/rereads/outcome.ts';
import type { MemoryQosOutcome } from '#agent/model/agent-state.ts';
import type { TickRecord } from '#agent/model/tick.ts';
import { readNumaBinding } from '#agent/observe/node/numa.ts';
import type { ContainerWatch } from '#agent/observe/sizing/container-watch.ts';
import type { Agent } from '#agent/run/agent.ts';
import type { ProtectionStep } from '#agent/run/memory-qos/protection-step.ts';
import type { MemoryQosReconciler } from '#agent/run/memory-qos/reconciler.ts';
import type { AgentEnvironment, AgentInputs } from '../node/inputs.ts';

interface DaemonParts {
  readonly env: AgentEnvironment;
  readonly inputs: AgentInputs;
  readonly agent: Agent;
  readonly containers: ContainerWatch;
  readonly memoryQos: MemoryQosReconciler;
  readonly protection: ProtectionStep;
  readonly protectionSettings: ProtectionSettings;
}

/** What the daemon's parts know that bears on the verdict. */
export function protectionFacts({
  inputs,
  agent,
  memoryQos,
  protectionSettings,
}: DaemonParts): ProtectionFacts {
  const { machine, policy, layout } = inputs.node;
  const node = { machine, policy, ...learnedFrom(agent.last) };
  return {
    ...protectionSettings,
    isBlind: (agent.last?.agent.blindTicks ?? 0) > 0,
    obstacle: protectionObstacle(memoryQos.obstacles, node, layout.kubepods),
  };
}

/** Whether protection holds, and how much memory is free. It is worked out for each request, so that no tick pays for it. */
export function memoryQosOutcome(daemon: DaemonParts, { keepFree }: TickRecord): MemoryQosOutcome {
  const { containers, env, protection, protectionSettings: settings } = daemon;
  const served = containers.all.filter(
    (one) => one.endedAtMs === undefined && isProtected(one, settings.policy),
  );
  const boundPods = keepFree?.keptBytes === undefined ? [] : [...readNumaBinding(served, env.root).boundPods];
  return {
    protection: protection.outcome,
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
