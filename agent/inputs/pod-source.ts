import { TimedOut } from '../exit.ts';
import { isRemote } from '../observe/pods/source-name.ts';
import type { ApiClient } from '../peers/api/api-client.ts';
import { hasKubeletCredentials } from '../peers/kubelet/credential-files.ts';
import type { PodSource } from '../ports.ts';
import type { PodSetup } from './pods.ts';
import type { RemoteClients } from './remote-clients.ts';

/**
 * The remote pod source; undefined if pods are read from files: a file source, a capture, or `auto` without a kubeconfig on a fake
 * node or under any root but this machine's. Throws Failure 64 for an invalid source.
 */
export async function remotePodSource(
  setup: PodSetup,
  clients: RemoteClients,
): Promise<PodSource | undefined> {
  const { namedSource, root, nodeqos } = setup;
  if (namedSource === undefined && root?.captured !== undefined) return undefined;
  const { source } = clients.options;
  if (source.kind === 'api') return await apiSource(setup, clients);
  if (isRemote(source))
    return await (await import('./local-pod-sources.ts')).localPodSource(source, setup, clients);
  if (source.kind !== 'auto' || namedSource !== undefined || root === undefined) return undefined;
  const api = nodeqos.api.kubeconfig === undefined ? undefined : await apiSource(setup, clients);
  const isHost = root.kind === 'host' && !root.isFake;
  if (!isHost && api === undefined) return undefined;
  const { autoSource } = await import('./local-pod-sources.ts');
  return await autoSource(setup, clients, { api, isHost });
}

async function apiSource(
  { withFinishedPods, nodeFailure }: PodSetup,
  clients: RemoteClients,
): Promise<PodSource> {
  const { apiPods } = await import('../peers/api/pod-informer.ts');
  const { clock } = clients.options;
  const client = (): Promise<ApiClient> =>
    nodeFailure instanceof TimedOut ? Promise.reject(nodeFailure) : clients.api();
  return apiPods({ client, nodeName: clients.nodeName, clock, withFinishedPods });
}

/** Whether `auto` runs on this machine, and has credentials for neither the API server nor the kubelet. */
export function lacksClusterAccess({
  root,
  kubelet,
  nodeqos,
}: Pick<PodSetup, 'root' | 'kubelet' | 'nodeqos'>): boolean {
  if (root?.kind !== 'host' || root.isFake || nodeqos.api.kubeconfig !== undefined) return false;
  return kubelet.readOnlyPort === undefined && !hasKubeletCredentials(nodeqos.kubelet);
}
