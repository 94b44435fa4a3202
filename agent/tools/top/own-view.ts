import type { OverviewSeries } from '#agent/assembly/overview/series.ts';
import type { OverviewInputs } from '#agent/decide/overview/overview.ts';
import type { LoadContext, NodeParams } from '#agent/inputs/params.ts';
import type { NodeOverview } from '#agent/model/overview.ts';
import { readMemoryPressure } from '#agent/observe/node/node-counters.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { firstTickOf, stateDirectoryOf } from '../shared/first-tick.ts';
import { podsNotKnown } from '../shared/list-pods.ts';
import { type LoadedNode, loadNode } from '../shared/load-node.ts';
import { isKubeletsPolicy } from '../shared/who-evicts.ts';

/** Loads a node for an overview, which needs statistics but also works without a pod list. Throws Failure. */
export function loadForOverview(params: NodeParams, context: LoadContext): Promise<LoadedNode> {
  return loadNode(
    params,
    { pods: 'optional', cgroups: 'unless-summary', statistics: 'required', usesAgentOptions: true },
    context,
  );
}

/** Builds the next overview directly from the node's files, without asking an agent. Throws Failure. */
export async function localOverview(
  node: LoadedNode,
  series: OverviewSeries,
  context: LoadContext,
): Promise<NodeOverview> {
  const stateDirectory = stateDirectoryOf(node);
  const auditFile = stateDirectory && (node.nodeqos.audit.file ?? `${stateDirectory}/audit.jsonl`);
  return await series.next(localOverviewInputs(node, context), { node, auditFile });
}

/** Samples the signals and the pods' usage. Throws Failure. */
export function localOverviewInputs(node: LoadedNode, context: LoadContext): OverviewInputs {
  const { warnings, ...tick } = firstTickOf(node, context);
  const { ofList, ofSignals, ofUsage } = warnings;
  const ofSource = node.podSnapshot === undefined ? [node.podsFailure ?? podsNotKnown()] : [];
  return {
    ...tick,
    isKubeletsPolicy: isKubeletsPolicy(node, tick.policy),
    wallMs: systemClock.wallMs(),
    psi: node.root && readMemoryPressure(node.root, node.machine),
    warnings: [...ofSource, ...ofList, ...ofSignals, ...ofUsage, ...node.warnings].map(
      ({ message }) => message,
    ),
  };
}
