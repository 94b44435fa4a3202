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

/** What an agent with a valid configuration reports about its process. */
export function processStatus() {
  return {
    pid: 1,
    version: '0',
    startedAtMs: 0,
    configurationValid: true,
    configurationLoadedAtMs: 0,
    psiTrigger: false,
  };
}
