import type { CgroupLayout } from '../../cgroup/tree/layout.ts';
import type { Warning } from '../../cgroup/warning.ts';
import type { TextFile } from '../../config/finding.ts';
import type { KubeletSettings } from '../../config/kubelet/settings.ts';
import type { NodeQosSettings } from '../../config/nodeqos/settings.ts';
import type { MemoryQosPolicy } from '../../config/policy.ts';
import { type ListCoverage, listCoverage } from '../decide/pods/list-coverage.ts';
import { isFinished } from '../decide/pods/pod.ts';
import { EXIT, Failure } from '../exit.ts';
import type { Io } from '../io.ts';
import type { NodeObject } from '../model/node.ts';
import type { Pod, PodSnapshot, UsageByUid } from '../model/pod.ts';
import { present } from '../observe/files/present.ts';
import type { Machine } from '../observe/node/machine.ts';
import { type NodeRoot, openRoot, requireCgroup2 } from '../observe/node/root.ts';
import { podsInTree } from '../observe/pods/pods-in-tree.ts';
import { type Configuration, loadConfiguration } from './configuration.ts';
import { type InputArguments, loadSetup, type NodeSetup } from './machine.ts';
import { podsNotKnown } from './pod-files.ts';
import { kubeletSummary, loadPods } from './pods.ts';
import { statsSource } from './stats-source.ts';

/** Everything that the commands about a node start from. */
export interface LoadedNode {
  /** Absent with --offline. */
  readonly root: NodeRoot | undefined;
  readonly kubelet: KubeletSettings;
  readonly nodeqos: NodeQosSettings;
  readonly policy: MemoryQosPolicy;
  /** All pods of the input, before those of this node were chosen; absent where it is not known which pods run. */
  readonly podsRead: PodSnapshot | undefined;
  /** The pods of this node that count. */
  readonly pods: readonly Pod[];
  /** The name of the node, as far as somebody said it. */
  readonly nodeName: string | undefined;
  readonly nodeObject: NodeObject | undefined;
  /** The machine, with what the command line says instead of what was seen. */
  readonly machine: Machine;
  readonly layout: CgroupLayout;
  /** What the kubelet answered, where it tells the statistics and they are needed. */
  readonly summary?: TextFile;
  readonly warnings: readonly Warning[];
}

/** What a command needs besides the configuration. */
export interface NodeNeeds {
  /** `status` shows a node without knowing its pods. */
  readonly pods: 'required' | 'if-known';
  /** Ranking by a saved summary needs no cgroup tree. */
  readonly cgroups: 'required' | 'unless-summary';
  /** Of the commands that look at usage. `if-told`: those of a kubelet that only the configuration names may be missing. */
  readonly statistics?: 'required' | 'if-told';
}

/** Opens the root, reads the configurations, the machine and the pods, and decides the layout. Throws Failure. */
export async function loadNode(args: InputArguments, io: Io, needs: NodeNeeds): Promise<LoadedNode> {
  const root = args.offline ? undefined : await openRoot({ root: args.root, cgroupRoot: args.cgroupRoot });
  if (root !== undefined && needs.cgroups === 'required') requireCgroup2(root);
  const configuration = loadConfiguration(args, root, io);
  if (needs.cgroups === 'unless-summary') requireStatistics(args, root, configuration);
  const setup = loadSetup(args, root, configuration);
  const { kubelet, nodeqos, policy, nodeObject, machine, layout } = setup;
  const found = await loadPods(setup, io);
  if (found === undefined && needs.pods === 'required') throw podsNotKnown();
  const summary = await neededSummary(args, needs, setup, io);
  return {
    root,
    kubelet,
    nodeqos,
    policy,
    podsRead: found?.read,
    pods: found?.pods ?? [],
    nodeName: setup.places.nodeName,
    nodeObject,
    machine,
    layout,
    ...present('summary', summary),
    warnings: [...setup.machineWarnings, ...(found?.warnings ?? []), ...setup.driverWarnings],
  };
}

async function neededSummary(
  args: InputArguments,
  needs: NodeNeeds,
  setup: NodeSetup,
  io: Io,
): Promise<TextFile | undefined> {
  if (needs.statistics === undefined) return undefined;
  try {
    return await kubeletSummary(args.stats, setup, io);
  } catch (error) {
    const isWanted = needs.statistics === 'required' || args.stats !== undefined;
    if (isWanted || !(error instanceof Failure)) throw error;
    io.warn(`${error.message}; its statistics are left out`);
    return undefined;
  }
}

function requireStatistics(
  args: InputArguments,
  root: NodeRoot | undefined,
  { nodeqos }: Configuration,
): void {
  const source = statsSource(args.stats, { root, nodeqos });
  if (root !== undefined && source.kind === 'cgroup') requireCgroup2(root);
}

/** The capacity, or Failure 64: for commands whose answer depends on it. */
export function requireCapacity(inputs: LoadedNode): bigint {
  const capacity = inputs.machine.memoryCapacityBytes;
  if (capacity !== undefined) return capacity;
  if (inputs.root === undefined) {
    throw new Failure(
      EXIT.usage,
      '--offline needs the memory capacity: give --memory-capacity Q or --node FILE',
    );
  }
  throw new Failure(
    EXIT.unavailable,
    `${inputs.root.files.nameOf('proc/meminfo')} has no MemTotal that can be read; give --memory-capacity Q or --node FILE`,
  );
}

/**
 * Compares the list of pods with the cgroup tree. Where that has no pods, or there is none, the pods of a summary (`usage`)
 * stand in for it.
 */
export function coverageOf(
  { root, layout, pods, podsRead }: Pick<LoadedNode, 'root' | 'layout' | 'pods' | 'podsRead'>,
  usage: UsageByUid = new Map(),
): ListCoverage {
  const inTree = root === undefined ? undefined : podsInTree({ tree: root.cgroups, layout });
  const measured = new Set(usage.keys());
  const observed =
    inTree !== undefined && inTree.here.size > 0 ? inTree : { here: measured, running: measured };
  return listCoverage(pods, observed, podsRead?.pods.filter(isFinished));
}
