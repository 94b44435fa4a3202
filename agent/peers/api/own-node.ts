import { publishedKubeletOf } from '#agent/decide/node/implied-kubelet.ts';
import { NODE_NAME_REMEDY } from '#agent/decide/node/node-name.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { PublishedKubelet } from '#agent/model/node.ts';
import { readNodeObject } from '#agent/observe/manifests/node-object.ts';
import type { ApiClient } from './api-port.ts';
import { answerFailure, isSuccessStatus, missingKind } from './failures.ts';

/** Reads what the kubelet of a Node has published, from the API server's cache. Throws Failure. */
export async function getPublishedKubelet(
  client: ApiClient,
  nodeName: string,
  signal: AbortSignal,
): Promise<PublishedKubelet> {
  const path = `/api/v1/nodes/${encodeURIComponent(nodeName)}`;
  const answer = await client.request('GET', path, { query: { resourceVersion: '0' } }, signal);
  if (missingKind(answer) === 'nodes')
    throw new Failure(EXIT.unavailable, `${client.name} has no Node ${nodeName}; ${NODE_NAME_REMEDY}`);
  if (!isSuccessStatus(answer)) throw answerFailure(answer, { client, verb: 'get', resource: 'nodes' });
  const node = readNodeObject(answer.body ?? null);
  if (!node.ok) throw new Failure(EXIT.badData, `${client.name} returned an invalid Node: ${node.message}`);
  return publishedKubeletOf(node.value);
}
