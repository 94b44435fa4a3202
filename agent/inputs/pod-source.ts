import { isRemote } from '../observe/pods/source-name.ts';
import type { PodSource } from '../ports.ts';
import type { PodSetup } from './pods.ts';
import type { RemoteClients } from './remote-clients.ts';

/**
 * The remote pod source; undefined if pods are read from files: a file source, a capture, a fake node, or `auto` under any
 * root but this machine's. Throws Failure 64 for an invalid source.
 */
export async function remotePodSource(
  setup: PodSetup,
  clients: RemoteClients,
): Promise<PodSource | undefined> {
  const { namedSource, root, withFinishedPods } = setup;
  if (namedSource === undefined && root?.captured !== undefined) return undefined;
  const { source, clock } = clients.options;
  if (source.kind === 'api') {
    const { apiPods } = await import('../peers/api/pod-informer.ts');
    return apiPods({ client: () => clients.api(), nodeName: clients.nodeName, clock, withFinishedPods });
  }
  const isAuto = source.kind === 'auto' && namedSource === undefined && root?.kind === 'host' && !root.isFake;
  if (!isAuto && !isRemote(source)) return undefined;
  const { localPodSource } = await import('./local-pod-sources.ts');
  return await localPodSource(source, setup, clients);
}
