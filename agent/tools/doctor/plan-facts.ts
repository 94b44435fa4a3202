import { Failure } from '#agent/exit.ts';
import type { LoadContext } from '#agent/inputs/params.ts';
import { forPlanning, planOfNode } from '../limits/load-plan.ts';
import { loadHistory } from '../shared/history.ts';
import { loadNode } from '../shared/load-node.ts';
import { withBriefDeadline } from '../shared/with-own-node.ts';
import type { DoctorContext } from './context.ts';
import type { PlanFacts } from './rules/facts.ts';

/** Lists the pods and plans their values as `apply` does, but writes nothing. Problems with the node never throw. */
export async function planFacts(context: DoctorContext, io: LoadContext): Promise<PlanFacts | undefined> {
  const { nodeqos, params: asked } = context;
  const deadline = {
    file: 'doctor',
    text: `api: {deadline: ${withBriefDeadline(nodeqos).api.deadlineMs}ms}`,
  };
  const params = { ...asked, files: { ...asked.files, optionDropIns: [deadline] } };
  const quiet = { env: io.env, signal: io.signal, warn: () => undefined };
  try {
    const loaded = await loadNode(params, { pods: 'optional', cgroups: 'required' }, quiet);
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
  } catch (error) {
    if (error instanceof Failure) return undefined;
    throw error;
  }
}
