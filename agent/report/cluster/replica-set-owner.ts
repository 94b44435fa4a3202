import type { ApiClient } from '#agent/peers/api/api-client.ts';
import { asked, isDone } from '#agent/peers/api/failures.ts';
import { asBoolean, asList, asRecord, asString, valueAt } from '#config/text/plain-value.ts';
import type { Involved } from './event-content.ts';

/**
 * The Deployment, or other controller, of a ReplicaSet. `kubectl describe` finds Events by the UID of their object, and a pod
 * knows only that of its ReplicaSet. undefined for any other object, and if the API server does not tell.
 */
export async function ownerOfReplicaSet(
  { apiVersion, kind, namespace = '', name }: Involved,
  client: ApiClient,
  signal: AbortSignal,
): Promise<Involved | undefined> {
  if (apiVersion !== 'apps/v1' || kind !== 'ReplicaSet') return undefined;
  const path = `/apis/apps/v1/namespaces/${encodeURIComponent(namespace)}/replicasets/${encodeURIComponent(name)}`;
  const answer = await asked(client.request('GET', path, {}, signal));
  if (typeof answer === 'string' || !isDone(answer)) return undefined;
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
