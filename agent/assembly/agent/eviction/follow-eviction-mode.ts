// The eviction mode and the thresholds also change without a reload: with the pod source, a kubelet, and the node's size.

import { isDeepStrictEqual } from 'node:util';
import { evictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import { MEMORY_SIGNALS } from '#agent/decide/signals/memory-trend.ts';
import { derivesThresholds } from '#config/policy.ts';
import type { Daemon } from '../daemon.ts';
import { withEvictionMode } from '../node/inputs.ts';
import { evictionRules, readerFor } from '../setup.ts';

/** Returns the step before each tick. It updates the mode whenever the node has been read, and at once for what cannot wait. */
export function evictionModeFollower(daemon: Daemon): (hasReadNode: boolean) => void {
  const { env, agent } = daemon;
  let lastCapacities: string | undefined;
  return (hasReadNode) => {
    const { inputs } = daemon;
    const { from } = inputs.pods.list.read(env.clock.nowMs());
    // The pod source determines the evictor.
    const hasNewSource = from !== undefined && from !== inputs.resolvedMode.podSource;
    const readings = MEMORY_SIGNALS.map((signal) => agent.last?.readings.get(signal));
    const capacities = readings.flatMap((one) => [one?.capacity, one?.limitBytes]).join();
    const followsSize = derivesThresholds(inputs.settings) || inputs.node.machine.nesting !== undefined;
    const isResized = followsSize && capacities !== lastCapacities;
    lastCapacities = capacities;
    // An agent that started alone must not evict a second victim alongside a kubelet that started later.
    const hasNewKubelet = inputs.resolvedMode.kubelet === undefined && env.kubelet.sighting.hasRun;
    if (hasReadNode || hasNewSource || isResized || hasNewKubelet) followEvictionMode(daemon);
  };
}

/** Gives the agent the mode and the thresholds of this moment. */
function followEvictionMode(daemon: Daemon): void {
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
  // Evictors that stay keep their connections.
  const eviction = isSame
    ? { ...config.eviction, policy, node: resolvedMode.node }
    : evictionRules(daemon.inputs, env, access);
  const reader = hasSameThresholds ? config.reader : readerFor(inputs, env, eviction);
  agent.use({ ...config, reader, eviction, evictionsBecause: resolvedMode.because });
}
