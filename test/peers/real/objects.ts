import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Api } from '#test/cluster/api.ts';
import type { ControlPlane } from '#test/cluster/control-plane.ts';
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

/** Applies the objects as one file, with kubectl. */
export async function apply(plane: ControlPlane, items: readonly Manifest[]): Promise<void> {
  if (items.length === 0) return;
  const file = join(plane.folder, 'applied.json');
  writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  await plane.kubectl('apply', '--validate=false', '--filename', file);
}

/** Whether a workload's controller has seen its latest version. */
export async function isObserved(api: Api, workload: Manifest): Promise<boolean> {
  const { kind, metadata, status = {} } = await api.send<Manifest>('GET', pathOf(workload));
  if (kind === 'Job') return 'startTime' in status || 'conditions' in status;
  return status['observedGeneration'] === metadata['generation'];
}

const BULKY: ReadonlySet<string> = new Set([
  'managedFields',
  'conditions',
  'finalizers',
  'kubectl.kubernetes.io/last-applied-configuration',
]);

/** Without what only takes room in a recording. */
export function trimmed(object: Manifest): Manifest {
  return JSON.parse(
    JSON.stringify(object, (key, value: unknown) => (BULKY.has(key) ? undefined : value)),
  ) as Manifest;
}
