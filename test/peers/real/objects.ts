import type { Api } from '#test/cluster/api.ts';
import type { Manifest } from '../case.ts';

function collectionOf({ apiVersion, kind, metadata: { namespace } }: Manifest): string {
  const group = apiVersion === 'v1' ? '/api/v1' : `/apis/${apiVersion}`;
  const plural = `${kind.toLowerCase()}${kind.endsWith('s') ? 'es' : 's'}`;
  return `${group}${namespace === undefined ? '' : `/namespaces/${namespace}`}/${plural}`;
}

export function pathOf(object: Manifest): string {
  return `${collectionOf(object)}/${object.metadata.name}`;
}

/** Creates an object with its status, terminating if it has a deletionTimestamp. Returns it as it was first stored. */
export async function create(api: Api, object: Manifest): Promise<Manifest> {
  const { kind, status, metadata } = object;
  const stored = await api.send<Manifest>('POST', collectionOf(object), object);
  const isInitial = JSON.stringify(status) === '{"phase":"Pending"}';
  if (status !== undefined && kind !== 'Node' && !isInitial) {
    await api.send('PATCH', `${pathOf(object)}/status`, { status });
  }
  // Without a kubelet the pod stays.
  if ('deletionTimestamp' in metadata) await api.send('DELETE', pathOf(object));
  return stored;
}

export async function remove(api: Api, objects: readonly Manifest[]): Promise<void> {
  // The scheduler adds a finalizer to a claim that it allocates, and no controller is here to remove it.
  for (const claim of objects.filter(({ kind }) => kind === 'ResourceClaim')) {
    await api.send('PATCH', pathOf(claim), { metadata: { finalizers: null } });
  }
  await Promise.all(objects.map((object) => api.send('DELETE', `${pathOf(object)}?gracePeriodSeconds=0`)));
}
