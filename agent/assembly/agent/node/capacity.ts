// Keeps amounts above the node's capacity out of a running agent: at its start, in a reload, and when the capacity changes.

import { locatedProblem, withPossibleAmounts } from '#agent/inputs/possible-amounts.ts';
import { formatDiagnostic } from '#config/diagnostic.ts';
import type { Capacities } from '#config/eviction/capacity.ts';
import type { AgentSettings } from './inputs.ts';

/** The inputs without their impossible amounts. */
export function fittedTo<Inputs extends AgentSettings>(capacities: Capacities, inputs: Inputs): Inputs {
  const node = withPossibleAmounts(inputs.node, capacities);
  const eviction = { ...node.nodeqos.eviction, enabled: inputs.settings.eviction.enabled };
  return { ...inputs, node, settings: { ...inputs.settings, eviction } };
}

export function impossibleIds({ node }: AgentSettings): readonly string[] {
  return (node.amounts?.impossible ?? []).map(({ id }) => id);
}

/**
 * Why a reload is rejected; undefined if it brings no impossible amount. One that the agent ignores already must not block
 * other changes, such as one to dry-run.
 */
export function newImpossibleAmount(before: AgentSettings, { node }: AgentSettings): string | undefined {
  const ignored = impossibleIds(before);
  const problem = node.amounts?.impossible.find(({ id }) => !ignored.includes(id));
  return problem && formatDiagnostic(locatedProblem(problem, node.texts));
}
