import { hostname } from 'node:os';
import { type CgroupLayout } from '../../cgroup/tree/layout.ts';
import type { Warning } from '../../cgroup/warning.ts';
import type { TextFile } from '../../config/finding.ts';
import { podsOfNode } from '../decide/pods/pods-of-node.ts';
import { EXIT, Failure } from '../exit.ts';
import type { NodeObject } from '../model/node.ts';
import type { Pod, PodSnapshot } from '../model/pod.ts';
import { systemClock } from '../observe/node/system-clock.ts';
import { identitiesInTree } from '../observe/pods/fake-identities.ts';
import { readPods } from '../observe/pods/pod-files.ts';
import { isRemote, parseSourceName } from '../observe/pods/source-name.ts';
import type { Clock } from '../ports.ts';
import { loadConfiguration } from './configuration.ts';
import { type ConfigurationFiles, type LoadContext } from './params.ts';
import { type PodOrigin, type PodSetup, podSourceName, podsInFiles, podsInText } from './pod-files.ts';
import { remotePodSource } from './pod-source.ts';
import { RemoteClients } from './remote-clients.ts';
import { loadRoot } from './root.ts';

/** The active pods of one node. */
export interface LoadedPods {
  readonly pods: readonly Pod[];
  readonly warnings: readonly Warning[];
}

/** The caller closes them. */
export function createClients(
  { kubelet, nodeqos, root, nodeName, namedSource }: PodSetup,
  env: LoadContext['env'],
  clock: Clock,
): RemoteClients {
  const source = parseSourceName(namedSource ?? nodeqos.pods.source);
  return new RemoteClients({ kubelet, nodeqos, root, source, nodeName, hostname: hostname(), env, clock });
}

/** Runs `request` with clients that are closed afterwards. */
export async function withClients<T>(
  setup: PodSetup,
  { env }: LoadContext,
  request: (clients: RemoteClients) => Promise<T>,
): Promise<T> {
  const clients = createClients(setup, env, systemClock);
  try {
    return await request(clients);
  } finally {
    clients.close();
  }
}

/**
 * All pods of the source, local or remote; undefined if there is none. Throws Failure 65 for malformed pods, 66 and 77 for
 * missing or unreadable files, 69 and 77 for a peer that is unreachable or denies access.
 */
export async function listPodsOnce(setup: PodSetup, context: LoadContext): Promise<PodSnapshot | undefined> {
  return await withClients(setup, context, async (clients) => {
    const source = remotePodSource(setup, clients);
    return source === undefined ? podsInFiles(setup) : await source.list(context.signal);
  });
}

/** Filters a snapshot to the active pods of this node. Throws Failure 65 for conflicting pods. */
export function countedPods(
  setup: PodOrigin & { readonly layout: CgroupLayout },
  read: PodSnapshot,
): LoadedPods {
  const counted = podsOfNode(read.pods, setup.nodeName);
  if (!counted.ok) throw new Failure(EXIT.badData, `${podSourceName(setup)}${counted.message}`);
  const { root, layout } = setup;
  const pods =
    root?.isFake === true ? identitiesInTree(counted.value.pods, layout, root.cgroups) : counted.value.pods;
  return { pods, warnings: [...read.warnings, ...counted.value.warnings] };
}

/**
 * The active pods of a Node object, for what-if commands, without warnings that only concern cgroups. The configurations are
 * read only for a remote source, and default to this machine's. Throws Failure 64, 65, 66, 69 and 77.
 */
export async function podsOnNode(
  /** Its name, or a list that was fetched. */
  source: string | TextFile,
  files: ConfigurationFiles,
  { name: nodeName }: NodeObject,
  context: LoadContext,
): Promise<LoadedPods> {
  const listRemote = async (namedSource: string): Promise<LoadedPods> => {
    const root = await loadRoot({ root: '/' });
    const setup = { ...loadConfiguration(files, root, context), root, namedSource, nodeName };
    return (await listPodsOnce(setup, context)) ?? { pods: [], warnings: [] };
  };
  const listNamed = async (name: string): Promise<LoadedPods> =>
    isRemote(parseSourceName(name)) ? await listRemote(name) : readPods(name, undefined, nodeName);
  const [name, read] =
    typeof source === 'string' ? [source, await listNamed(source)] : [source.file, podsInText(source)];
  const counted = podsOfNode(read.pods, nodeName);
  if (!counted.ok) throw new Failure(EXIT.badData, `${name}: ${counted.message}`);
  const warnings = counted.value.warnings.filter(({ code }) => code !== 'pod-without-uid');
  return { pods: counted.value.pods, warnings: [...read.warnings, ...warnings] };
}
