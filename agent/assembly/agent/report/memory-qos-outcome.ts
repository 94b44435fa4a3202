import { reclaimsBelowMemoryLow, swappinessSupportOf } from '#agent/decide/memory-qos/lru-leak.ts';
import { writingKubelet } from '#agent/decide/memory-qos/writing-kubelet.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { listedReaders, namedReader, type ReclaimConditions } from '#agent/decide/rereads/conditions.ts';
import { emptyParentsText, type ParentFacts } from '#agent/decide/rereads/empty-parents.ts';
import { protectionObstacle } from '#agent/decide/rereads/obstacle.ts';
import { isProtected, type ProtectionFacts, type ProtectionSettings } from '#agent/decide/rereads/outcome.ts';
import type { MemoryQosOutcome } from '#agent/model/agent-state.ts';
import type { LossSurroundings, ProtectionObstacle } from '#agent/model/rereads.ts';
import type { KeepFreeStats, TickRecord } from '#agent/model/tick.ts';
import { readOwnCpuWaitMs } from '#agent/observe/agent/cpu-wait.ts';
import { readMeminfo } from '#agent/observe/node/machine.ts';
import { readNumaBinding } from '#agent/observe/node/numa.ts';
import type { ContainerWatch } from '#agent/observe/sizing/container-watch.ts';
import type { Agent } from '#agent/run/agent.ts';
import type { EventReporter } from '#agent/run/event-reporter.ts';
import type { ProtectionStep } from '#agent/run/memory-qos/protection-step.ts';
import type { MemoryQosReconciler } from '#agent/run/memory-qos/reconciler.ts';
import { parentPath } from '#agent/text/paths.ts';
import { textOf } from '#cgroup/tree/file-tree.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import { flatKeyedValue } from '#cgroup/tree/parse.ts';
import type { AgentEnvironment, AgentInputs } from '../node/inputs.ts';

interface DaemonParts {
  readonly env: AgentEnvironment;
  readonly inputs: AgentInputs;
  readonly agent: Agent;
  readonly reporter: EventReporter;
  readonly containers: ContainerWatch;
  readonly memoryQos: MemoryQosReconciler;
  readonly protection: ProtectionStep;
  readonly protectionSettings: ProtectionSettings;
}

/** Collects the facts that the protection verdict depends on from the daemon's parts. */
export function protectionFacts(daemon: DaemonParts): ProtectionFacts {
  const { agent, protectionSettings } = daemon;
  return {
    ...protectionSettings,
    isBlind: (agent.last?.agent.blindTicks ?? 0) > 0,
    obstacle: currentObstacle(daemon, agent.last?.keepFree),
  };
}

/** The conditions on the node that could explain a loss of protected cache found in this tick. */
export function nodeConditions(
  daemon: DaemonParts,
  keepFree: KeepFreeStats | undefined,
): Omit<ReclaimConditions, 'atMs' | 'wallMs'> {
  const { env, inputs, containers, memoryQos } = daemon;
  const { machine, policy } = inputs.node;
  const conditions = {
    obstacle: currentObstacle(daemon, keepFree),
    isCapped: memoryQos.obstacles.isCapped,
    doesLruLeak: reclaimsBelowMemoryLow(machine) && policy.scheme.hasRootLow,
    surroundings: () => readSurroundings(daemon, keepFree),
  };
  if (keepFree?.keptBytes === undefined) return conditions;
  const { root } = env;
  const reader = keepFree.fastestReaders?.[0];
  const podsEvents = textOf(root.cgroups, `${inputs.node.layout.kubepods}/memory.events.local`);
  return {
    ...conditions,
    keepFree,
    fastestReader: reader && namedReader(reader, containers.all),
    // The load of the machine that hosts a fake node says nothing about that node.
    cpuWaitMs: root.isFake ? undefined : readOwnCpuWaitMs(),
    podsLimitEvents: flatKeyedValue(podsEvents, 'max'),
  };
}

function readSurroundings(
  { env, containers }: DaemonParts,
  keepFree: KeepFreeStats | undefined,
): LossSurroundings {
  const freeBytes = readMeminfo(env.root.files).get('MemFree');
  return {
    freeBytes: freeBytes === undefined ? undefined : Number(freeBytes),
    readers: listedReaders(keepFree?.fastestReaders ?? [], containers.all, env.clock.nowMs()),
  };
}

function currentObstacle(
  { env, inputs, agent, containers, memoryQos, reporter }: DaemonParts,
  keepFree: KeepFreeStats | undefined,
): ProtectionObstacle | undefined {
  const { machine, policy, layout } = inputs.node;
  const node = { machine, policy, ...swappinessSupportOf(agent.last) };
  const keeper = { isFailing: reporter.hasFailure('keep-free'), limitedBy: keepFree?.limitedBy };
  const leftToKubelet = readKubeletSums(env, inputs);
  const emptyParents = emptyParentsText(containers.all, { policy, layout, leftToKubelet });
  return protectionObstacle({ ...memoryQos.obstacles, emptyParents }, node, layout.kubepods, keeper);
}

/** Reads the parents' files that the agent leaves to a running kubelet. Usually there are none. */
function readKubeletSums(
  { root, kubelet }: AgentEnvironment,
  { node }: AgentInputs,
): ParentFacts['leftToKubelet'] {
  const sums = (kubelet.hasRunLately ? writingKubelet(node)?.sums : undefined) ?? [];
  return new Map(
    Array.from(sums, (file) => [file, { isZero: parseLimit(textOf(root.cgroups, file)) === 0n }]),
  );
}

/** Whether protection holds, and how much memory is free. It is computed per request, so that it adds no cost to a tick. */
export function memoryQosOutcome(daemon: DaemonParts, { keepFree }: TickRecord): MemoryQosOutcome {
  const { containers, env, protection, protectionSettings: settings } = daemon;
  const served = containers.all.filter(
    (one) => one.endedAtMs === undefined && isProtected(one, settings.policy),
  );
  const boundPods = keepFree?.keptBytes === undefined ? [] : [...readNumaBinding(served, env.root).boundPods];
  return {
    protection: protection.outcome,
    keepFree: keepFree && {
      ...withoutReaders(keepFree),
      reclaimedFrom: keepFree.reclaimedFrom?.map((one) => {
        const watched = containers.all.find(
          ({ cgroup }) => (one.isLeftover ? parentPath(cgroup) : cgroup) === one.cgroup,
        );
        const container = one.isLeftover ? undefined : watched?.container.name;
        return { ...one, pod: watched && podName(watched.pod), container };
      }),
      boundPods: boundPods.length === 0 ? undefined : boundPods.toSorted(),
    },
  };
}

/** Drops the fastest readers, which are only reported with the cause of a protection failure. */
function withoutReaders({ fastestReaders, ...stats }: KeepFreeStats): KeepFreeStats {
  return stats;
}
