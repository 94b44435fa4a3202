import type { OverviewInputs } from '../../decide/overview/overview.ts';
import { coverageWarnings } from '../../decide/pods/list-coverage.ts';
import { coverageOf, type LoadedNode, loadNode } from '../../inputs/load-node.ts';
import { podsNotKnown } from '../../inputs/pod-files.ts';
import type { LoadContext, NodeQuestion } from '../../inputs/question.ts';
import { policyOf } from '../../inputs/thresholds.ts';
import { loadReadings, loadUsage, warnIfStale } from '../../inputs/usage.ts';
import type { NodeOverview } from '../../model/overview.ts';
import { readMemoryPressure } from '../../observe/node/node-counters.ts';
import { systemClock } from '../../observe/node/system-clock.ts';
import { writablePaths } from '../limits/write-session.ts';
import type { OverviewSeries } from './series.ts';

/** Throws Failure. */
export function loadForOverview(question: NodeQuestion, context: LoadContext): Promise<LoadedNode> {
  return loadNode(question, { pods: 'optional', cgroups: 'unless-summary', statistics: 'required' }, context);
}

/** The next overview of a node from its own files, without asking an agent. Throws Failure. */
export async function ownOverview(
  node: LoadedNode,
  series: OverviewSeries,
  context: LoadContext,
): Promise<NodeOverview> {
  const stateDirectory = stateDirectoryOf(node);
  const auditFile = stateDirectory && (node.nodeqos.audit.file ?? `${stateDirectory}/audit.jsonl`);
  return await series.next(ownInputs(node, context), { node, auditFile });
}

/** Samples the signals and the pods' usage. Throws Failure. */
export function ownInputs(node: LoadedNode, context: LoadContext): OverviewInputs {
  const { root, pods } = node;
  const { readings, warnings: ofSignals } = loadReadings(node);
  const { usage, layout, warnings: ofUsage } = loadUsage(node);
  warnIfStale(node, readings, context);
  const coverage = coverageOf(node, usage);
  const ofList =
    node.podSnapshot === undefined ? [node.podsFailure ?? podsNotKnown()] : coverageWarnings(coverage);
  return {
    observation: {
      atMs: systemClock.nowMs(),
      readings,
      pods,
      usage,
      layout,
      unlistedPods: coverage.unlisted.length,
    },
    policy: policyOf(node, readings, 'nodeqos'),
    wallMs: systemClock.wallMs(),
    psi: root && readMemoryPressure(root.files),
    warnings: [...ofList, ...ofSignals, ...ofUsage, ...node.warnings].map(({ message }) => message),
  };
}

/** undefined on a captured node and offline, where no agent runs. */
export function stateDirectoryOf({ root, nodeqos }: LoadedNode): string | undefined {
  return root?.stateDirectory === undefined || root.capture !== undefined
    ? undefined
    : writablePaths(root, nodeqos.stateDir).stateDirectory;
}
