import { annotationWarnings } from '#agent/decide/overrides/warnings.ts';
import { type ListCoverage, listCoverage } from '#agent/decide/pods/list-coverage.ts';
import { isFinished } from '#agent/decide/pods/pod.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { loadConfiguration, loadOwnConfiguration } from '#agent/inputs/configuration.ts';
import { configurationWarnings } from '#agent/inputs/configuration-warnings.ts';
import { loadSetup, type NodeSetup, profileWarnings, type WithRoot } from '#agent/inputs/node-setup.ts';
import { nodeUncheckedMessage } from '#agent/inputs/own-node.ts';
import type { LoadContext, NodeParams, OnNodeParams } from '#agent/inputs/params.ts';
import { podsInText } from '#agent/inputs/pod-files.ts';
import { activePodsOfNode, type PodSetup } from '#agent/inputs/pods.ts';
import {
  impossibleAmountWarnings,
  readCapacities,
  withoutImpossibleAmounts,
} from '#agent/inputs/possible-amounts.ts';
import { type InputRoot, loadRoot, unlessWorkstation, withSeenKubelet } from '#agent/inputs/root.ts';
import { withSummaryCapacities } from '#agent/inputs/summary.ts';
import { readNodeFacts } from '#agent/inputs/thresholds.ts';
import { requireTree, treeWarnings } from '#agent/inputs/tree-warnings.ts';
import { reportWarnings } from '#agent/io.ts';
import type { Pod, PodSnapshot, UsageByUid } from '#agent/model/pod.ts';
import { readInputFile } from '#agent/observe/files/input-file.ts';
import { podCgroups, podsInTree } from '#agent/observe/pods/pods-in-tree.ts';
import { kubeletSummaryText } from '#agent/peers/kubelet/kubelet-summary.ts';
import { detectDriver } from '#cgroup/tree/driver.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { TextFile } from '#config/diagnostic.ts';
import { adoptableOptions, agentOptionWarnings } from './agent-options.ts';
import { listPodsOnce, podsNotKnown, withClients } from './list-pods.ts';
import { withOwnNode } from './with-own-node.ts';

/** The inputs that a command needs besides the configuration. */
export interface NodeNeeds {
  /** `if-known` accepts a missing pod source. `optional` also accepts a source that fails, unless --pods named it. */
  readonly pods: 'required' | 'if-known' | 'optional';
  /** `unless-summary` needs no cgroup tree if usage comes from a summary, which is enough to rank pods. */
  readonly cgroups: 'required' | 'unless-summary';
  /** Absent: no summary is read. `optional`: an unavailable source is accepted, unless --stats named it. */
  readonly statistics?: 'required' | 'optional';
  /** Set if the output has cgroup paths even offline, so that a pod without a UID always gets a warning. */
  readonly cgroupPaths?: true;
  /** Whether the command reads finished pods in `podSnapshot`. */
  readonly withFinishedPods?: boolean;
  /** Whether `--profile` and the configuration files default to those of the running agent. */
  readonly usesAgentOptions?: boolean;
}

/** The node that NodeParams describes, with everything that a one-shot command starts from. */
export interface LoadedNode extends NodeSetup {
  /** All pods of the source, before filtering by node; undefined if there is no source. */
  readonly podSnapshot: PodSnapshot | undefined;
  /** Why an optional pod source returned no list. */
  readonly podsFailure?: Failure;
  /** Why the optional statistics could not be fetched from the cluster. */
  readonly summaryFailure?: Failure;
  /** The active pods of this node. */
  readonly pods: readonly Pod[];
  /** A /stats/summary from a file, a kubelet or the capture; undefined if usage comes from the cgroup tree. */
  readonly summary: TextFile | undefined;
  readonly warnings: readonly Warning[];
}

/**
 * Reads each input once, in dependency order. The limits in the cgroup tree are not read here: `apply` must read them under its
 * lock. Throws Failure.
 */
export function loadNode(
  params: OnNodeParams,
  needs: NodeNeeds,
  context: LoadContext,
): Promise<WithRoot<LoadedNode>>;
export function loadNode(params: NodeParams, needs: NodeNeeds, context: LoadContext): Promise<LoadedNode>;
export async function loadNode(
  params: NodeParams,
  needs: NodeNeeds,
  context: LoadContext,
): Promise<LoadedNode> {
  if (params.cluster === undefined) return await readNode(params, needs, context);
  const { fetchInputs } = await import('./from-cluster.ts');
  const fetched = await fetchInputs(params, params.cluster, needs.statistics, context);
  const [summary, summaryFailure] =
    fetched.summary instanceof Failure ? [undefined, fetched.summary] : [fetched.summary];
  const node = await readNode(fetched.params, needs, context, summary);
  const missing =
    summaryFailure === undefined
      ? []
      : [warning('summary-unavailable', `usage is not known: ${summaryFailure.message}`)];
  return { ...node, summaryFailure, warnings: [...missing, ...fetched.warnings, ...node.warnings] };
}

/** With --from-cluster, fetches just the Node and its pods into the params; otherwise returns them unchanged. Throws Failure. */
export async function withClusterObjects(params: NodeParams, context: LoadContext): Promise<NodeParams> {
  if (params.cluster === undefined) return params;
  const { withNodeAndPods } = await import('./from-cluster.ts');
  return await withNodeAndPods(params, params.cluster, context);
}

type SetupOnce = NodeSetup & Pick<PodSetup, 'nodeFailure'>;

/** Loads the setup as the agent does, with the Node from the API server if that is reachable. Throws Failure. */
export async function loadSetupOnce(
  params: NodeParams,
  opened: InputRoot | undefined,
  context: LoadContext,
): Promise<SetupOnce> {
  const own = loadOwnConfiguration(params.files, opened, context);
  const root = withSeenKubelet(opened, own.nodeqos.stateDir);
  const { files } = await withOwnNode(params, { root, nodeqos: own.nodeqos }, context);
  const setup = loadSetup(params, root, (node) => {
    const configuration = loadConfiguration(files, root, context, node, own);
    const hasKubepods =
      root !== undefined && detectDriver(root.cgroups, configuration.kubelet.cgroupRoot) !== undefined;
    // A workstation has no kubelet, but the node whose summary it reads has one.
    return unlessWorkstation(root, hasKubepods)
      ? configuration
      : { ...configuration, withoutKubelet: undefined };
  });
  return files.published instanceof Failure ? { ...setup, nodeFailure: files.published } : setup;
}

async function readSetup(params: NodeParams, needs: NodeNeeds, context: LoadContext): Promise<SetupOnce> {
  const root = params.location && (await loadRoot(params.location));
  if (root !== undefined && needs.cgroups === 'required') await requireCgroups(root, params, context);
  const setup = await loadSetupOnce(params, root, context);
  if (root !== undefined && needs.cgroups === 'unless-summary' && setup.stats.kind === 'cgroup')
    await requireCgroups(root, params, context);
  return setup;
}

async function readNode(
  params: NodeParams,
  needs: NodeNeeds,
  context: LoadContext,
  fetchedSummary?: TextFile,
): Promise<LoadedNode> {
  const setup = await readSetup(params, needs, context);
  const adopted = needs.usesAgentOptions === true ? adoptableOptions(setup, params.files) : undefined;
  if (adopted !== undefined)
    return await readNode({ ...params, files: { ...params.files, ...adopted } }, needs, context);

  warnIfNodeIsDenied(setup, context);
  const listed = await listPods(params.pods, setup, needs, context);
  const podSnapshot = listed instanceof Failure ? undefined : listed;
  const { pods = [], warnings = [] } = podSnapshot === undefined ? {} : activePodsOfNode(setup, podSnapshot);
  // Report these now, since a missing file below may end the command.
  reportWarnings(context, treeWarnings(setup, podSnapshot && pods));
  if (podSnapshot === undefined && needs.pods === 'required') throw podsNotKnown();

  const isOptional = needs.statistics === 'optional' && params.stats === undefined;
  const summary = fetchedSummary ?? (needs.statistics && (await loadSummary(setup, isOptional, context)));
  const needsUids = (needs.cgroupPaths ?? setup.root ?? summary) !== undefined;
  const capacities = withSummaryCapacities(readCapacities(setup), summary);
  const possible = withoutImpossibleAmounts(setup, capacities);
  const facts = readNodeFacts(setup);
  return {
    ...possible,
    podSnapshot,
    ...(listed instanceof Failure ? { podsFailure: listed } : {}),
    pods,
    summary,
    warnings: [
      ...(setup.nodeCheck.warning === undefined ? [] : [setup.nodeCheck.warning]),
      ...impossibleAmountWarnings(possible),
      ...configurationWarnings(possible, { capacities, facts, whatIf: params.policy }),
      ...profileWarnings(setup, params.policy),
      ...agentOptionWarnings(setup, params.files),
      ...setup.machineWarnings,
      ...warnings.filter(({ code }) => needsUids || code !== 'pod-without-uid'),
      ...annotationWarnings(pods, setup.policy),
      ...setup.driverWarnings,
    ],
  };
}

/** Warns if access to the Node is denied. Any other failure to fetch it shows up anyway when the pods are listed. */
function warnIfNodeIsDenied({ nodeFailure }: SetupOnce, context: LoadContext): void {
  if (nodeFailure?.status === EXIT.notPermitted) context.warn(nodeUncheckedMessage(nodeFailure));
}

/**
 * Throws Failure unless the cgroup tree is usable. If no option names a location, the message also says how to read another node,
 * since the user may be on a laptop.
 */
async function requireCgroups(root: InputRoot, params: NodeParams, context: LoadContext): Promise<void> {
  try {
    await requireTree(root, params, context);
  } catch (error) {
    if (!(error instanceof Failure) || root.kind !== 'host' || params.location?.cgroupRoot !== undefined)
      throw error;
    const hint =
      'for another node, plan, rank, status and explain take --from-cluster NODE, or its files with --offline';
    throw new Failure(error.status, `${error.message}; ${hint}`);
  }
}

/** Lists the pods. A Failure is returned if the pod source is optional, and thrown otherwise. */
async function listPods(
  { source, text }: NodeParams['pods'],
  setup: NodeSetup,
  needs: NodeNeeds,
  context: LoadContext,
): Promise<PodSnapshot | Failure | undefined> {
  if (text !== undefined) return podsInText(text);
  const { root, layout } = setup;
  // Without pod cgroups, `coverageOf` compares the list with a summary, which can still have finished pods.
  const withFinishedPods =
    needs.withFinishedPods ?? (root === undefined || podCgroups({ tree: root.cgroups, layout }).length === 0);
  return await listPodsOnce({ ...setup, withFinishedPods }, context).catch((error: unknown) => {
    if (error instanceof Failure && needs.pods === 'optional' && source === undefined) return error;
    throw error;
  });
}

async function loadSummary(
  setup: NodeSetup,
  isOptional: boolean,
  context: LoadContext,
): Promise<TextFile | undefined> {
  const { stats, root } = setup;
  if (stats.kind === 'cgroup') return root?.captured?.statsSummary;
  try {
    if (stats.kind === 'summary') return readInputFile(stats.path);
    return await withClients(setup, context, async (clients) =>
      kubeletSummaryText(await clients.kubelet(stats.url), context.signal),
    );
  } catch (error) {
    if (!isOptional || !(error instanceof Failure)) throw error;
    context.warn(`${error.message}; its statistics are left out`);
    return undefined;
  }
}

/** The memory capacity, for results that depend on it. Throws Failure 64 offline, else 69. */
export function requireCapacity(node: LoadedNode): bigint {
  const capacity = node.machine.memoryCapacityBytes;
  if (capacity !== undefined) return capacity;
  if (node.root === undefined) {
    throw new Failure(
      EXIT.usage,
      '--offline needs the memory capacity: give --memory-capacity Q or --node FILE',
    );
  }
  throw new Failure(
    EXIT.unavailable,
    `${node.root.files.nameOf('proc/meminfo')} has no MemTotal that can be read; give --memory-capacity Q or --node FILE`,
  );
}

/**
 * Compares the pod list with the cgroup tree. Without a tree, or with no pods in it, the pods in `usage` are used instead.
 */
export function coverageOf(
  { root, layout, pods, podSnapshot }: LoadedNode,
  usage: UsageByUid = new Map(),
): ListCoverage {
  const inTree = root === undefined ? undefined : podsInTree({ tree: root.cgroups, layout }, pods);
  const measured = new Set(usage.keys());
  const observed =
    inTree !== undefined && inTree.here.size > 0 ? inTree : { here: measured, running: measured };
  return listCoverage(pods, observed, podSnapshot?.pods.filter(isFinished));
}
