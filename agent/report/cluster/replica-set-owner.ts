import type { ApiClient } from '#agent/peers/api/api-client.ts';
import { isSuccessStatus, responseOrMessage } from '#agent/peers/api/failures.ts';
import { asBoolean, asList, asRecord, asString, valueAt } from '#config/text/plain-value.ts';
import type { InvolvedObject } from './event-content.ts';

/**
 * Fetches the Deployment, or other controller, of a ReplicaSet. `kubectl describe` finds Events by their object's UID, and a pod
 * has only its ReplicaSet's UID. Returns undefined for any other kind of object, and if the request fails.
 */
export async function ownerOfReplicaSet(
  { apiVersion, kind, namespace = '', name }: InvolvedObject,
  client: ApiClient,
  signal: AbortSignal,
): Promise<InvolvedObject | undefined> {
  if (apiVersion !== 'apps/v1' || kind !== 'ReplicaSet') return undefined;
  const path = `/apis/apps/v1/namespaces/${encodeURIComponent(namespace)}/replicasets/${encodeURIComponent(name)}`;
  const answer = await responseOrMessage(client.request('GET', path, {}, signal));
  if (typeof answer === 'string' || !isSuccessStatus(answer)) return undefined;
  const metadata = asRecord(valueAt(asRecord(answer.body), 'metadata'));
  const owner = asList(valueAt(metadata, 'ownerReferences'))
    ?.map(asRecord)
    .find((reference) => asBoolean(valueAt(reference, 'controller')) === true);
  const text = (key: string): string => asString(valueAt(owner, key)) ?? '';
  return (
    owner && {
      apiVersion: text('apiVersion'),
      kind: text('kind'),
      namespace,
      name: text('name'),
      uid: text('uid'),
    }
  );
}
