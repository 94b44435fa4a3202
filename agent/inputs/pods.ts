import { hostname } from 'node:os';
import type { Warning } from '../../cgroup/warning.ts';
import type { TextFile } from '../../config/finding.ts';
import { podsOfNode } from '../decide/pods/pods-of-node.ts';
import { EXIT, Failure } from '../exit.ts';
import { identitiesInTree } from '../fake/identities.ts';
import type { Io } from '../io.ts';
import type { NodeObject } from '../model/node.ts';
import type { Pod, PodSnapshot } from '../model/pod.ts';
import { openRoot } from '../observe/node/root.ts';
import { systemClock } from '../observe/node/system-clock.ts';
import { readPods } from '../observe/pods/pod-files.ts';
import { isRemote, parseSourceName } from '../observe/pods/source-name.ts';
import { kubeletSummaryText } from '../peers/kubelet/kubelet-summary.ts';
import type { Clock } from '../ports.ts';
import { type ConfigurationArguments, loadConfiguration } from './configuration.ts';
import type { NodeSetup } from './machine.ts';
import { podSourceName, podsInFiles } from './pod-files.ts';
import { type PodSetup, podFeed } from './pod-source.ts';
import { RemoteClients } from './remote-clients.ts';
import { statsSource } from './stats-source.ts';

/** Pods as they were read. */
export interface LoadedPods {
  /** All pods of the input, before those of this node were chosen. */
  readonly read: PodSnapshot;
  /** The pods of this node that count. */
  readonly pods: readonly Pod[];
  readonly warnings: readonly Warning[];
}

/** Those who may be asked for the pods of a setup. Whoever has them closes them. */
export function createClients(
  { kubelet, nodeqos, places }: PodSetup,
  env: Io['env'],
  clock: Clock,
): RemoteClients {
  const { root, nodeName } = places;
  const source = parseSourceName(places.named ?? nodeqos.pods.source);
  return new RemoteClients({ kubelet, nodeqos, root, source, nodeName, hostname: hostname(), env, clock });
}

/**
 * The pods of this node that count, from files or from whoever is asked over a connection; undefined where nothing says which
 * pods run here. Throws Failure 65 where they contradict each other, 66 and 77 for files that are not there or not readable,
 * 69 and 77 for somebody who does not answer or may not be asked.
 */
export async function loadPods(
  setup: PodSetup & Pick<NodeSetup, 'layout'>,
  io: Io,
): Promise<LoadedPods | undefined> {
  const read = await podsRead(setup, io);
  return read === undefined ? undefined : countedPods(setup, read);
}

/** All pods of the source, as of `loadPods`. */
export async function podsRead(setup: PodSetup, { env, signal }: Io): Promise<PodSnapshot | undefined> {
  const peers = createClients(setup, env, systemClock);
  try {
    const feed = podFeed(setup, peers);
    return feed === undefined ? podsInFiles(setup.places, setup) : (await feed.list(signal))?.read;
  } finally {
    peers.close();
  }
}

/** The pods of a reading that count on this node. Throws Failure 65 where they contradict each other. */
export function countedPods(
  { places, layout }: Pick<NodeSetup, 'places' | 'layout'>,
  read: PodSnapshot,
): LoadedPods {
  const counted = podsOfNode(read.pods, places.nodeName);
  if (!counted.ok) throw new Failure(EXIT.badData, `${podSourceName(places)}${counted.message}`);
  const { root } = places;
  const pods =
    root?.isFake === true ? identitiesInTree(counted.value.pods, layout, root.cgroups) : counted.value.pods;
  return { read, pods, warnings: [...read.warnings, ...counted.value.warnings] };
}

/** What the kubelet answers that tells the statistics; undefined where they are from somewhere else. Throws Failure. */
export async function kubeletSummary(
  named: string | undefined,
  setup: PodSetup,
  { env, signal }: Io,
): Promise<TextFile | undefined> {
  const { root } = setup.places;
  const source = statsSource(named, { root, nodeqos: setup.nodeqos });
  if (source.kind !== 'kubelet') return undefined;
  const peers = createClients(setup, env, systemClock);
  try {
    return await kubeletSummaryText(peers.kubelet(source.url), signal);
  } finally {
    peers.close();
  }
}

/** From where the pods of a node are wanted. */
export interface NodePodsArguments extends ConfigurationArguments {
  readonly pods: string;
}

/**
 * The pods of a source that count on a node. Of what there is to say about them only that is said which matters to a
 * question about a node. Throws Failure 64, 65, 66, 69 and 77.
 */
export async function podsOnNode(args: NodePodsArguments, node: NodeObject, io: Io): Promise<PodSnapshot> {
  const { pods: source } = args;
  const read = isRemote(parseSourceName(source))
    ? await podsAsked(args, node, io)
    : readPods(source, undefined, node.name);
  const counted = podsOfNode(read.pods, node.name);
  if (!counted.ok) throw new Failure(EXIT.badData, `${source}: ${counted.message}`);
  const warnings = counted.value.warnings.filter(({ code }) => code !== 'pod-without-uid');
  return {
    pods: counted.value.pods,
    warnings: [...read.warnings, ...warnings],
  };
}

/** Whoever is asked over a connection is asked as the configurations of this machine say. */
async function podsAsked(args: NodePodsArguments, node: NodeObject, io: Io): Promise<PodSnapshot> {
  const root = await openRoot({ root: '/', cgroupRoot: undefined });
  const configuration = loadConfiguration(args, root, io);
  const places = { named: args.pods, root, captured: undefined, nodeName: node.name };
  return (await podsRead({ ...configuration, places }, io)) ?? { pods: [], warnings: [] };
}
