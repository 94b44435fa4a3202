// Valid manifests in the namespace `shop`, as people write them.

/** Any Kubernetes object. */
export interface Manifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly [field: string]: unknown;
}

/** A chart gives these to all of its objects. */
const labels = { 'app.kubernetes.io/instance': 'store' };

export function podSpec(resources: object = {}, more: object = {}) {
  return { containers: [{ name: 'app', image: 'app', resources }], ...more };
}

export function podManifest(name: string, spec: object = podSpec(), metadata: object = {}): Manifest {
  return { apiVersion: 'v1', kind: 'Pod', metadata: { name, namespace: 'shop', labels, ...metadata }, spec };
}

export function workloadManifest(
  kind: string,
  name: string,
  spec: object = podSpec(),
  more: object = {},
): Manifest {
  const metadata = { name, namespace: 'shop' };
  if (!kind.endsWith('Job')) {
    const body = { selector: { matchLabels: labels }, template: { metadata: { labels }, spec }, ...more };
    return { apiVersion: 'apps/v1', kind, metadata, spec: body };
  }
  const job = { template: { metadata: { labels }, spec: { ...spec, restartPolicy: 'Never' } }, ...more };
  const body = kind === 'Job' ? job : { schedule: '@daily', jobTemplate: { spec: job } };
  return { apiVersion: 'batch/v1', kind, metadata, spec: body };
}

/** A node with 4Gi. */
export function nodeManifest(name: string, spec: object = {}): Manifest {
  const amounts = { cpu: '4', memory: '4Gi', pods: '20' };
  const metadata = { name, labels: { zone: 'one' } };
  return {
    apiVersion: 'v1',
    kind: 'Node',
    metadata,
    spec,
    status: { capacity: amounts, allocatable: amounts },
  };
}

/** The metadata of a pod that this controller created. */
export function ownedBy(kind: string, name: string) {
  return { ownerReferences: [{ apiVersion: 'apps/v1', kind, name, uid: 'u1', controller: true }] };
}

export function listOf(...items: readonly object[]): Manifest {
  return { apiVersion: 'v1', kind: 'List', items };
}

/** As the API server returns it: the item has no kind of its own. */
export function typedListOf({ apiVersion, kind, ...item }: Manifest): Manifest {
  return { apiVersion, kind: `${kind}List`, items: [item] };
}

export function documents(...objects: readonly object[]): string {
  return objects.map((object) => `---\n${JSON.stringify(object)}\n`).join('');
}
