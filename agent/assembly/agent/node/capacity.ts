// Keeps amounts above the node's capacity out of a running agent: at its start, in a reload, and when the capacity changes.

import { locatedProblem, withoutImpossibleAmounts } from '#agent/inputs/possible-amounts.ts';
import { formatDiagnostic } from '#config/diagnostic.ts';
import type { Capacities } from '#config/eviction/capacity.ts';
import type { AgentSettings } from './inputs.ts';

/** Removes the amounts that exceed the node's capacity from the inputs. */
export function fittedToCapacities<Inputs extends AgentSettings>(
  capacities: Capacities,
  inputs: Inputs,
): Inputs {
  const node = withoutImpossibleAmounts(inputs.node, capacities);
  const eviction = { ...node.nodeqos.eviction, enabled: inputs.settings.eviction.enabled };
  return { ...inputs, node, settings: { ...inputs.settings, eviction } };
}

export function impossibleIds({ node }: AgentSettings): readonly string[] {
  return (node.amounts?.impossible ?? []).map(({ id }) => id);
}

/**
 * The error that rejects a reload because it adds an amount above the capacity; undefined if it adds none. An amount that the agent
 * already ignores must not block other changes, such as a switch to dry-run.
 */
export function newImpossibleAmount(before: AgentSettings, { node }: AgentSettings): string | undefined {
  const ignored = impossibleIds(before);
  const problem = node.amounts?.impossible.find(({ id }) => !ignored.includes(id));
  return problem && formatDiagnostic(locatedProblem(problem, node.texts));
}
