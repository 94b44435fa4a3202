import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { DaemonSetObject } from '../package/support/daemonset.ts';
import { Cluster } from './cluster.ts';
import { play } from './story.ts';
import { until } from './until.ts';

/** As on a managed cluster: critical priority classes need a quota, and Pod Security is strict by default. */
const STRICT_ADMISSION = [
  {
    name: 'ResourceQuota',
    configuration: {
      apiVersion: 'apiserver.config.k8s.io/v1',
      kind: 'ResourceQuotaConfiguration',
      limitedResources: [
        {
          resource: 'pods',
          matchScopes: [
            {
              scopeName: 'PriorityClass',
              operator: 'In',
              values: ['system-node-critical', 'system-cluster-critical'],
            },
          ],
        },
      ],
    },
  },
  {
    name: 'PodSecurity',
    configuration: {
      apiVersion: 'pod-security.admission.config.k8s.io/v1',
      kind: 'PodSecurityConfiguration',
      defaults: { enforce: 'baseline', warn: 'restricted', audit: 'restricted' },
    },
  },
];

const COMPONENTS = ['evict', 'conditions', 'override-budgets', 'network-policy', 'kubelet'];
const OWN_VOLUME = {
  name: 'kubelet-configuration',
  hostPath: { path: '/etc/kubernetes/kubelet.json', type: 'File' },
};
const OWN_PATCH = {
  apiVersion: 'apps/v1',
  kind: 'DaemonSet',
  metadata: { name: 'nodeqos', namespace: 'nodeqos' },
  spec: { template: { spec: { volumes: [OWN_VOLUME] } } },
};
const OWN = {
  images: [{ name: 'localhost/nodeqos', newName: 'registry.example/nodeqos', newTag: 'own' }],
  patches: [{ patch: JSON.stringify(OWN_PATCH) }],
};

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start(STRICT_ADMISSION);
});
afterAll(() => cluster.stop());

/** The permissions that agents have needed since the audit log had so many requests, granted or not. */
function neededSince(count: number): readonly string[] {
  const requests = cluster.plane.audit.requests().slice(count);
  return [...new Set(requests.map(({ permission }) => permission))].toSorted();
}

describe('the shipped manifests on a strict cluster', () => {
  it.each([
    ['dry-run', []],
    ['reset', []],
    ['enforce', COMPONENTS],
  ])('are applied without a warning: %s %j', async (overlay, components) => {
    expect((await cluster.install(overlay, components)).warnings).toBe('');
  });

  it('get their pod created although critical priority classes need a quota', async () => {
    const { api } = cluster.plane;
    await cluster.install('dry-run');
    await api.send('POST', '/api/v1/nodes', {
      metadata: { name: 'linux', labels: { 'kubernetes.io/os': 'linux' } },
    });
    await until(
      'the DaemonSet has a pod',
      async () => (await api.list('/api/v1/namespaces/nodeqos/pods')).length > 0,
    );
    const spec = { priorityClassName: 'system-node-critical', containers: [{ name: 'main', image: 'none' }] };
    const withoutQuota = api.send('POST', '/api/v1/namespaces/default/pods', {
      metadata: { name: 'other' },
      spec,
    });
    await expect(withoutQuota).rejects.toThrow('insufficient quota');
  });

  it('grant in dry-run exactly what the agent asks for', async () => {
    const { permissions } = await cluster.install('dry-run', ['evict']);
    const before = cluster.plane.audit.requests().length;
    await play(cluster, [1], (each) =>
      each(async (story) => {
        await story.start();
        await story.beginShortage();
        await story.until('it says who would go', () => story.node.records('eviction').length > 0);
      }),
    );
    expect(neededSince(before)).toEqual(permissions);
  });

  // By itself, components/evict grants no taint, since that right would cover every Node. The agent evicts without it.
  it.each([
    [['evict'], ['patch nodes']],
    [['evict', 'conditions', 'override-budgets'], []],
  ])('grant in enforce with %j exactly what the agent asks for, except %j', async (components, denied) => {
    const { permissions } = await cluster.install('enforce', components);
    const before = cluster.plane.audit.requests().length;
    await play(cluster, [1], (each) =>
      each(async (story) => {
        await story.start({ eviction: { evictor: 'api' } });
        if (components.includes('override-budgets')) await story.protectHog('one');
        // The second shortage is counted in the Event of the first, by a patch.
        for (let round = 0; round < 2; round += 1) {
          await story.beginShortage();
          await story.hogReplaced();
        }
        await expect.poll(() => neededSince(before)).toEqual([...permissions, ...denied].toSorted());
      }),
    );
  });

  it('are reset with the image and volumes of the user’s own kustomization, and then deleted completely', async () => {
    const { plane } = cluster;
    await cluster.install('enforce', COMPONENTS, OWN);
    const { folder } = await cluster.install('enforce', [...COMPONENTS, 'reset'], OWN);
    const daemonSet = await plane.api.send<DaemonSetObject>(
      'GET',
      '/apis/apps/v1/namespaces/nodeqos/daemonsets/nodeqos',
    );
    const { spec } = daemonSet.spec.template;
    const image = 'registry.example/nodeqos:own';
    expect(spec).toMatchObject({ initContainers: [{ name: 'reset', image }], containers: [{ image }] });
    expect(spec.volumes).toContainEqual(OWN_VOLUME);
    await play(cluster, [1], (each) =>
      each(async (story) => {
        await story.start();
        await expect.poll(() => story.node.state()).toMatchObject({ agent: { mode: 'dry-run' } });
      }),
    );
    await plane.kubectl('delete', '-k', folder);
    const { stdout } = await plane.kubectl(
      'get',
      'namespaces,clusterroles,clusterrolebindings',
      '-o',
      'name',
    );
    expect(stdout).not.toContain('nodeqos');
  });
});
