import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Api } from '#test/cluster/api.ts';
import type { ControlPlane } from '#test/cluster/control-plane.ts';
import { helm } from '#test/cluster/helm.ts';
import { type Manifest, manifestText } from '../case.ts';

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

export function isGroup({ kind }: Manifest): boolean {
  return kind.endsWith('PodGroup');
}

export async function remove(api: Api, objects: readonly Manifest[]): Promise<void> {
  // Groups and allocated claims get a finalizer, and no controller is here to remove it.
  const kept = objects.filter((object) => object.kind === 'ResourceClaim' || isGroup(object));
  await Promise.all(
    kept.map((object) => api.send('PATCH', pathOf(object), { metadata: { finalizers: null } })),
  );
  await Promise.all(objects.map((object) => api.send('DELETE', `${pathOf(object)}?gracePeriodSeconds=0`)));
}

/** Applies the objects as one file, with kubectl. */
export async function apply(plane: ControlPlane, items: readonly Manifest[]): Promise<void> {
  if (items.length === 0) return;
  const file = join(plane.folder, 'applied.json');
  writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  await plane.kubectl('apply', '--validate=false', '--filename', file);
}

/** Installs the objects as a chart. Helm returns once its hooks have ended and the other objects exist. */
export async function install(
  { folder }: ControlPlane,
  release: string,
  items: readonly Manifest[],
): Promise<void> {
  const chart = join(folder, release);
  mkdirSync(join(chart, 'templates'), { recursive: true });
  writeFileSync(join(chart, 'Chart.yaml'), `apiVersion: v2\nname: ${release}\nversion: 1.0.0\n`);
  writeFileSync(join(chart, 'objects.json'), manifestText(items));
  writeFileSync(join(chart, 'templates/objects.yaml'), '{{ .Files.Get "objects.json" }}\n');
  await helm(
    folder,
    'upgrade',
    '--install',
    release,
    chart,
    '--namespace',
    items[0]?.metadata.namespace ?? 'default',
  );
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
