// Fetches this node's Node object from the API server, because it shows some of the kubelet's settings.
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { EXIT, Failure } from '../exit.ts';
import type { PublishedKubelet } from '../model/node.ts';
import type { PodOrigin } from './pods.ts';
import type { RemoteClients } from './remote-clients.ts';

/** Whether the Node can be fetched: a kubeconfig is configured, or the pods come from the API server. */
export function canFetchNode({
  root,
  namedSource,
  nodeqos,
}: Pick<PodOrigin, 'root' | 'namedSource'> & { readonly nodeqos: NodeQosSettings }): boolean {
  if (root === undefined || root.capture !== undefined) return false;
  return (namedSource ?? nodeqos.pods.source) === 'api' || nodeqos.api.kubeconfig !== undefined;
}

/**
 * Fetches the values that the kubelet has published on its Node. Returns a Failure instead of throwing it, since nodeqos works
 * without the Node.
 */
export async function fetchPublishedKubelet(
  clients: Pick<RemoteClients, 'api' | 'nodeName'>,
  signal: AbortSignal,
): Promise<PublishedKubelet | Failure> {
  try {
    const { getPublishedKubelet } = await import('../peers/api/own-node.ts');
    return await getPublishedKubelet(await clients.api(), clients.nodeName, signal);
  } catch (error) {
    if (error instanceof Failure) return error;
    if (signal.aborted) return new Failure(EXIT.unavailable, 'the request for the Node was cancelled');
    throw error;
  }
}

/** The message that the kubelet's configuration is unchecked because the Node could not be fetched. */
export function nodeUncheckedMessage(failure: Failure): string {
  return `the kubelet's configuration is not checked against its Node: ${failure.message}`;
}
