import { EXIT, Failure } from '#agent/exit.ts';
import type { PublishedKubelet } from '#agent/model/node.ts';
import { readNodeObject } from '#agent/observe/manifests/node-object.ts';
import { K3S_ARGUMENTS } from '#config/kubelet/platforms.ts';
import { parseMinor } from '#config/kubelet/version.ts';
import { asRecord, asString, type PlainValue } from '#config/text/plain-value.ts';
import type { ApiClient } from './api-port.ts';
import { answerFailure, isDone } from './failures.ts';

/** Reads what the kubelet of a Node has published, from the API server's cache. Throws Failure. */
export async function getPublishedKubelet(
  client: ApiClient,
  nodeName: string,
  signal: AbortSignal,
): Promise<PublishedKubelet> {
  const path = `/api/v1/nodes/${encodeURIComponent(nodeName)}`;
  const answer = await client.request('GET', path, { query: { resourceVersion: '0' } }, signal);
  if (!isDone(answer)) throw answerFailure(answer, { client, verb: 'get', resource: 'nodes' });
  const node = readNodeObject(answer.body ?? null);
  if (!node.ok) throw new Failure(EXIT.badData, `${client.name} returned an invalid Node: ${node.message}`);
  const { memoryCapacityBytes: capacityBytes, memoryAllocatableBytes: allocatableBytes = 0n } = node.value;
  return {
    minor: parseMinor(node.value.kubeletVersion ?? ''),
    // An allocatable of 0 may have been cut off there.
    memory:
      capacityBytes === undefined || allocatableBytes === 0n
        ? undefined
        : { capacityBytes, allocatableBytes, hugepagesBytes: node.value.hugepagesCapacityBytes },
    k3sArguments: k3sArgumentsOf(answer.body),
  };
}

function k3sArgumentsOf(node: PlainValue | undefined): readonly string[] | undefined {
  const annotations = asRecord(asRecord(asRecord(node)?.['metadata'])?.['annotations']);
  try {
    const list: unknown = JSON.parse(asString(annotations?.[K3S_ARGUMENTS]) ?? 'null');
    return Array.isArray(list) ? list.filter((item) => typeof item === 'string') : undefined;
  } catch {
    // The Node's allocatable still shows whether something is missing.
    return undefined;
  }
}
