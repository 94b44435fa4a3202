import { isDeepStrictEqual } from 'node:util';
import { derivesThresholds } from '../../../config/policy.ts';
import { defined } from '../../../config/text/defined.ts';
import { MEMORY_SIGNALS } from '../../decide/eviction/signals/memory-trend.ts';
import { evictionPolicy } from '../../decide/eviction/state/policy.ts';
import type { ReportedEvictionMode } from '../../model/agent-event.ts';
import type { ActiveConfiguration, Agent } from '../../run/agent.ts';
import type { EventReporter } from '../../run/event-reporter.ts';
import {
  type AgentEnvironment,
  type AgentInputs,
  currentEvictionMode,
  evictionRules,
  readerFor,
} from './setup.ts';
import type { NodeWriteAccess } from './write-access.ts';

/** The eviction mode of a configuration, as events carry it. */
export function reportedEvictionMode({
  eviction: { evictions, because, taints },
}: Pick<ActiveConfiguration, 'eviction'>): ReportedEvictionMode {
  return {
    evictions,
    ...defined({ because }),
    taints: taints && {
      evictions: taints.evictions,
      ...(taints.because === undefined ? {} : { because: taints.because }),
    },
  };
}

/**
 * In enforce, reports the eviction mode when it changes, and at startup unless evictions are fully enabled. In dry-run
 * there is nothing to add.
 */
export class EvictionModeReporter {
  readonly #reporter: EventReporter;
  #last: ReportedEvictionMode | undefined;

  constructor(reporter: EventReporter) {
    this.#reporter = reporter;
  }

  async report({ mode, ...config }: Pick<ActiveConfiguration, 'mode' | 'eviction'>): Promise<void> {
    const now = reportedEvictionMode(config);
    const before = this.#last;
    this.#last = now;
    const isReal = now.evictions === 'on' && now.taints?.evictions !== 'dry';
    if (mode === 'dry-run' || isDeepStrictEqual(now, before) || (before === undefined && isReal)) return;
    await this.#reporter.event({ kind: 'standing', ...now });
  }
}

/** A kubelet that starts is noticed within this time, and before any eviction. One check costs a few milliseconds. */
const CHECK_INTERVAL_MS = 30_000;

interface ModeCheckDependencies {
  readonly env: AgentEnvironment;
  readonly current: { inputs: AgentInputs };
  readonly agent: Agent;
  readonly access: NodeWriteAccess;
}

/**
 * Periodically checks whether a kubelet has started or stopped, and updates the eviction mode: an agent that started alone must
 * not evict a second victim alongside a kubelet that started later. Derived thresholds follow the node here too.
 */
export function evictionModeCheck(deps: ModeCheckDependencies): () => void {
  const { env, current, agent } = deps;
  let checkedAtMs = env.clock.nowMs();
  let lastCapacities: string | undefined;
  return () => {
    const nowMs = env.clock.nowMs();
    const { inputs } = current;
    const { from } = inputs.pods.list.read(nowMs);
    // The pod source determines the evictor, so a new source is handled at once.
    const hasNewSource = from !== undefined && from !== inputs.resolvedMode.podSource;
    const readings = MEMORY_SIGNALS.map((signal) => agent.last?.readings.get(signal));
    const capacities = readings.flatMap((one) => [one?.capacity, one?.limitBytes]).join();
    const followsSize = derivesThresholds(inputs.settings) || inputs.node.machine.nesting !== undefined;
    const isResized = followsSize && capacities !== lastCapacities;
    lastCapacities = capacities;
    const hasNewKubelet = inputs.resolvedMode.kubelet === undefined && env.kubelet.isRemembered;
    if (nowMs - checkedAtMs < CHECK_INTERVAL_MS && !hasNewSource && !isResized && !hasNewKubelet) return;
    checkedAtMs = nowMs;
    follow(deps);
  };
}

/** Gives the agent the mode and the thresholds of this moment. */
function follow({ env, current, agent, access }: ModeCheckDependencies): void {
  const { inputs } = current;
  const resolvedMode = currentEvictionMode(inputs, env);
  current.inputs = { ...inputs, resolvedMode };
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
    : evictionRules(inputs, env, access, resolvedMode);
  const reader = hasSameThresholds ? config.reader : readerFor(inputs, env, eviction);
  agent.use({ ...config, reader, eviction, evictionsBecause: resolvedMode.because });
}
