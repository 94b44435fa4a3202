import { incompleteList } from '#agent/decide/pods/list-coverage.ts';
import type { ActiveConfiguration } from '#agent/run/agent.ts';
import { Agent, type AgentDependencies } from '#agent/run/agent.ts';
import { type EvictionDependencies, EvictionStep } from '#agent/run/eviction/step.ts';

/** The real eviction step. Unless a test says otherwise, it stores and traces nothing and is never stopped. */
export function evictionStep(
  dependencies: Pick<EvictionDependencies, 'clock' | 'reporter'> & Partial<EvictionDependencies>,
): EvictionStep {
  return new EvictionStep({
    pending: { save: () => Promise.resolve(undefined) },
    trace: () => undefined,
    wake: () => undefined,
    signal: new AbortController().signal,
    ...dependencies,
  });
}

/** The real agent. Unless a test says otherwise, its process reports a valid configuration. */
export function testAgent(
  dependencies: Omit<AgentDependencies, 'processStatus'> & Partial<AgentDependencies>,
  configuration: ActiveConfiguration,
): Agent {
  return new Agent({ processStatus, ...dependencies }, configuration);
}

/** Unless a test says otherwise, the agent enforces, writes no memory values, and reads its pods locally. */
export function activeConfiguration(
  parts: Pick<ActiveConfiguration, 'reader' | 'eviction' | 'intervals'> & Partial<ActiveConfiguration>,
): ActiveConfiguration {
  return {
    mode: 'enforce',
    memoryQos: undefined,
    evictionsBecause: undefined,
    unlistedText: incompleteList,
    remoteInputs: { pods: false, statistics: false },
    tiers: () => [],
    ...parts,
  };
}

/** What an agent with a valid configuration reports about its process. */
function processStatus() {
  return {
    pid: 1,
    version: '0',
    startedAtMs: 0,
    configurationValid: true,
    configurationLoadedAtMs: 0,
    psiTrigger: false,
  };
}
