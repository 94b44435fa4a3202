import { podsOfNode } from '#agent/decide/pods/pods-of-node.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { loadConfiguration } from '#agent/inputs/configuration.ts';
import type { ConfigurationFiles, LoadContext } from '#agent/inputs/params.ts';
import { admittedByRelease, podsInFiles, podsInText } from '#agent/inputs/pod-files.ts';
import { remotePodSource } from '#agent/inputs/pod-source.ts';
import { createClients, type LoadedPods, type PodSetup } from '#agent/inputs/pods.ts';
import type { RemoteClients } from '#agent/inputs/remote-clients.ts';
import { loadRoot } from '#agent/inputs/root.ts';
import type { NodeObject } from '#agent/model/node.ts';
import type { PodSnapshot } from '#agent/model/pod.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { readPods } from '#agent/observe/pods/pod-files.ts';
import { isRemote, parseSourceName } from '#agent/observe/pods/source-name.ts';
import type { TextFile } from '#config/diagnostic.ts';
import { parseMinor } from '#config/kubelet/version.ts';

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
    const source = await remotePodSource(setup, clients);
    return source === undefined ? podsInFiles(setup) : await source.list(context.signal);
  });
}

/**
 * The active pods of a Node object, for what-if commands, without warnings that only concern cgroups. The configurations are
 * read only for a remote source, and default to this machine's. Throws Failure 64, 65, 66, 69 and 77.
 */
export async function podsOnNode(
  /** The name of a pod source, or a pod list that was already fetched. */
  source: string | TextFile,
  files: ConfigurationFiles,
  {
    name: nodeName,
    kubeletVersion = '',
  }: Pick<NodeObject, 'kubeletVersion'> & { readonly name: string | undefined },
  context: LoadContext,
  moreFiles?: readonly string[],
): Promise<LoadedPods> {
  const listRemote = async (namedSource: string): Promise<LoadedPods> => {
    const root = await loadRoot({ root: '/' });
    const setup = { ...loadConfiguration(files, root, context), root, namedSource, nodeName };
    return (await listPodsOnce(setup, context)) ?? { pods: [], warnings: [] };
  };
  const listNamed = async (name: string): Promise<LoadedPods> =>
    isRemote(parseSourceName(name))
      ? await listRemote(name)
      : readPods(name, undefined, nodeName, moreFiles, files.kubeletMinor ?? parseMinor(kubeletVersion));
  const [name, read] =
    typeof source === 'string' ? [source, await listNamed(source)] : [source.file, podsInText(source)];
  const counted = podsOfNode(admittedByRelease(read, parseMinor(kubeletVersion)).pods, nodeName);
  if (!counted.ok) throw new Failure(EXIT.badData, `${name}: ${counted.message}`);
  const warnings = counted.value.warnings.filter(({ code }) => code !== 'pod-without-uid');
  return { pods: counted.value.pods, warnings: [...read.warnings, ...warnings] };
}

/** The error for a command that requires pods and has no pod source. */
export function podsNotKnown(): Failure {
  return new Failure(
    EXIT.usage,
    'no pod source was found: give --pods FILE (kubectl get pods -A -o json), a directory of manifests, kubelet:URL, cri:SOCKET or api; plan, rank, status and explain also take --from-cluster NODE',
  );
}
