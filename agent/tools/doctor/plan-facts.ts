import { Failure } from '#agent/exit.ts';
import { configurationWarnings } from '#agent/inputs/configuration-warnings.ts';
import type { LoadContext, OnNodeParams } from '#agent/inputs/params.ts';
import { impossibleAmountWarnings, readCapacities } from '#agent/inputs/possible-amounts.ts';
import { readNodeFacts } from '#agent/inputs/thresholds.ts';
import { forPlanning, planOfNode } from '../limits/load-plan.ts';
import { loadHistory } from '../shared/history.ts';
import { type LoadedNode, loadNode } from '../shared/load-node.ts';
import { withBriefDeadline } from '../shared/with-own-node.ts';
import type { DoctorContext } from './context.ts';
import type { DoctorFacts, PlanFacts } from './rules/facts.ts';

/** Loads the node and plans its values as `apply` does, but writes nothing. Problems with the node never throw. */
export async function planFacts(
  context: DoctorContext,
  io: LoadContext,
): Promise<Pick<DoctorFacts, 'plan' | 'settingWarnings'>> {
  const { nodeqos, params: asked } = context;
  const deadline = {
    file: 'doctor',
    text: `api: {deadline: ${withBriefDeadline(nodeqos).api.deadlineMs}ms}`,
  };
  const params = { ...asked, files: { ...asked.files, optionDropIns: [deadline] } };
  const quiet = { env: io.env, signal: io.signal, warn: () => undefined };
  try {
    const loaded = await loadNode(params, { pods: 'optional', cgroups: 'required' }, quiet);
    const amounts = { capacities: readCapacities(loaded), facts: readNodeFacts(loaded) };
    return {
      plan: await planOf(loaded, params),
      settingWarnings: [...impossibleAmountWarnings(loaded), ...configurationWarnings(loaded, amounts)],
    };
  } catch (error) {
    if (error instanceof Failure) return {};
    throw error;
  }
}

async function planOf(loaded: LoadedNode, params: OnNodeParams): Promise<PlanFacts | undefined> {
  const { podSnapshot, podsFailure } = loaded;
  if (podSnapshot === undefined) return podsFailure && { whyUnavailable: podsFailure.message };
  // Drop the warnings about the configuration, since other checks report them.
  const node = await forPlanning({ ...loaded, warnings: [] }, params);
  return {
    warnings: planOfNode(node).plan.warnings,
    pods: loaded.pods,
    histories: loadHistory(loaded, Date.now()).histories,
    podSource: podSnapshot.source,
  };
}
