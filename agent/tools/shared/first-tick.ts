import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import { coverageWarnings, type ListCoverage } from '#agent/decide/pods/list-coverage.ts';
import type { Compatibility } from '#agent/decide/pods/resources.ts';
import type { LoadContext } from '#agent/inputs/params.ts';
import { policyOf } from '#agent/inputs/thresholds.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { Assumption } from '#agent/model/verdict.ts';
import { canSeeStopFile, findStopFile, stateDirectoryIn } from '#agent/observe/agent/state-directory.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { foreignListHere, podCgroups, unlistedPodCount } from '#agent/observe/pods/pods-in-tree.ts';
import type { Warning } from '#cgroup/warning.ts';
import { coverageOf, type LoadedNode } from './load-node.ts';
import { loadReadings, loadUsage, warnIfStale } from './usage.ts';

/** A node as an agent that has just started would see it. */
export interface FirstTick {
  readonly observation: Observation;
  readonly policy: EvictionPolicy;
  readonly assumes: readonly Assumption[];
  readonly warnings: Readonly<Record<'ofList' | 'ofSignals' | 'ofUsage', readonly Warning[]>>;
}

const WITHOUT_HISTORY: readonly Assumption[] = [
  'no-eviction-under-way',
  'no-eviction-refused',
  'no-limit-reached',
];

/** Samples the signals and the pods' usage. Every command that predicts an eviction starts from this. Throws Failure. */
export function firstTickOf(
  node: LoadedNode,
  context: LoadContext,
  compat: Compatibility = 'nodeqos',
): FirstTick {
  const { readings, warnings: ofSignals } = loadReadings(node);
  const { usage, layout, warnings: ofUsage } = loadUsage(node, compat);
  warnIfStale(node, readings, context);
  const coverage = coverageOf(node, usage);
  const stopFile = stopFileOf(node);
  return {
    observation: {
      atMs: systemClock.nowMs(),
      readings,
      pods: node.pods,
      usage,
      layout,
      ...(compat === 'nodeqos' && listProblems(node, coverage)),
      stopFile: stopFile ?? undefined,
    },
    policy: policyOf(node, readings, compat),
    assumes: stopFile === undefined ? [...WITHOUT_HISTORY, 'no-stop-file'] : WITHOUT_HISTORY,
    warnings: {
      ofList: node.podSnapshot === undefined ? [] : coverageWarnings(coverage),
      ofSignals,
      ofUsage,
    },
  };
}

/**
 * Compares the pod list with the cgroup tree and rejects a list from another node, as the agent does. Without a tree, it compares
 * the list with the kubelet's statistics.
 */
function listProblems(
  { root, layout, podSnapshot, pods }: LoadedNode,
  coverage: ListCoverage,
): Pick<Observation, 'unlistedPods' | 'podsAgeMs' | 'podsError'> {
  if (podSnapshot === undefined) return { podsAgeMs: Infinity };
  const where = root && { tree: root.cgroups, layout };
  const [unlistedPods, foreign] =
    where !== undefined && podCgroups(where).length > 0
      ? [unlistedPodCount(pods, where), foreignListHere(pods, where)]
      : [coverage.unlisted.length, pods.length === 0 ? undefined : coverage.foreign];
  return foreign === undefined ? { unlistedPods } : { unlistedPods, podsAgeMs: Infinity, podsError: foreign };
}

/** The path of the operator's stop file. Returns null if there is no such file, and undefined if that is not known. */
export function stopFileOf(node: LoadedNode): string | null | undefined {
  const stateDirectory = stateDirectoryOf(node);
  if (stateDirectory === undefined) return node.root?.capture?.inputs.stopFile;
  return canSeeStopFile(stateDirectory) ? (findStopFile(stateDirectory) ?? null) : undefined;
}

/** Returns undefined for a capture and offline, where no agent runs. */
export function stateDirectoryOf({ root, nodeqos }: LoadedNode): string | undefined {
  return root && stateDirectoryIn(root, nodeqos.stateDir);
}
