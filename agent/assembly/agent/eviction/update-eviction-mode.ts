// Keeps the eviction mode and the thresholds current between reloads. They change when the pod source changes, a kubelet appears, or
// the node is resized.

import { isDeepStrictEqual } from 'node:util';
import { evictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import { MEMORY_SIGNALS } from '#agent/decide/signals/memory-trend.ts';
import { hasFoundKubelet } from '#agent/observe/kubelet/detection.ts';
import { derivesThresholds } from '#config/policy.ts';
import type { Daemon } from '../daemon.ts';
import { withEvictionMode } from '../node/inputs.ts';
import { evictionRules, readerFor } from '../setup.ts';

/**
 * Returns a step to run before each tick. It updates the mode after each reading of the node, and immediately when the pod source or
 * the node's size changes or a kubelet appears.
 */
export function evictionModeUpdater(daemon: Daemon): (hasReadNode: boolean) => void {
  const { env, agent } = daemon;
  let lastCapacities: string | undefined;
  return (hasReadNode) => {
    const { inputs } = daemon;
    const { from } = inputs.pods.list.read(env.clock.nowMs());
    // The pod source determines the evictor.
    const hasNewSource = from !== undefined && from !== inputs.resolvedMode.podSource;
    const readings = MEMORY_SIGNALS.map((signal) => agent.last?.readings.get(signal));
    const capacities = readings.flatMap((one) => [one?.capacity, one?.limitBytes]).join();
    const dependsOnSize = derivesThresholds(inputs.settings) || inputs.node.machine.nesting !== undefined;
    const isResized = dependsOnSize && capacities !== lastCapacities;
    lastCapacities = capacities;
    // An agent that started alone must not evict a second victim alongside a kubelet that started later.
    const hasNewKubelet = inputs.resolvedMode.kubelet === undefined && hasFoundKubelet(env.kubelet.detection);
    if (hasReadNode || hasNewSource || isResized || hasNewKubelet) updateEvictionMode(daemon);
  };
}

/** Recomputes the eviction mode and the thresholds, and passes any change to the agent. */
function updateEvictionMode(daemon: Daemon): void {
  const { env, inputs, agent, access } = daemon;
  daemon.inputs = withEvictionMode(inputs, env);
  const { resolvedMode } = daemon.inputs;
  const { config } = agent;
  const isSame =
    (resolvedMode.kubelet === undefined) === (inputs.resolvedMode.kubelet === undefined) &&
    resolvedMode.evictor === inputs.resolvedMode.evictor &&
    resolvedMode.fallbacks.join() === inputs.resolvedMode.fallbacks.join() &&
    resolvedMode.evictions === config.eviction.evictions &&
    resolvedMode.because === config.evictionsBecause &&
    (config.eviction.taints === undefined || config.eviction.taints.because === resolvedMode.taints.because);
  const policy = evictionPolicy(inputs.node.kubelet, inputs.settings, 'nodeqos', resolvedMode.node);
  const hasSameThresholds = isDeepStrictEqual(policy.thresholds, config.eviction.policy.thresholds);
  if (isSame && hasSameThresholds && !config.eviction.isTraced) return;
  // Reuse the evictors if the mode is unchanged, so that they keep their connections.
  const eviction = isSame
    ? { ...config.eviction, policy, node: resolvedMode.node }
    : evictionRules(daemon.inputs, env, access);
  const reader = hasSameThresholds ? config.reader : readerFor(inputs, env, eviction);
  agent.use({ ...config, reader, eviction, evictionsBecause: resolvedMode.because });
}
