import { readdirSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container } from '#test/fakes/cluster/pods.ts';
import { BuiltNode, MI, type NodeRecipe, runningPod } from '#test/fakes/node/built-node.ts';

const CRITICAL = { priority: 2_000_000_000 };
const BARE = container('main');
const SIZED = container('main', { memory: '90Mi' });

const pod = (name: string, spec: PlainRecord): PlainRecord => runningPod(name, '', { spec });

async function finding(pods: readonly PlainRecord[], memoryReservationPolicy = 'TieredReservation') {
  return await findingOn(await BuiltNode.of({ pods, kubelet: { memoryReservationPolicy } }));
}

async function findingOn(node: BuiltNode) {
  const { checks } = JSON.parse((await node.run('doctor', '-o', 'json')).stdout);
  expect(checks.filter(({ id }) => id.startsWith('plan'))).not.toEqual([]);
  return checks.find(({ id }) => id === 'critical-pods');
}

it('doctor names each critical pod, or container of one, that has no memory request', async () => {
  const pods = [
    pod('proxy', { ...CRITICAL, containers: [BARE] }),
    pod('storage', { ...CRITICAL, containers: [SIZED, container('registrar')] }),
    pod('network', {
      ...CRITICAL,
      containers: [BARE],
      initContainers: [container('setup', { memory: '10Mi' })],
    }),
    pod('dns', { ...CRITICAL, containers: [SIZED], initContainers: [container('setup')] }),
    pod('shared', { ...CRITICAL, containers: [BARE], resources: { requests: { memory: '1Gi' } } }),
    pod('ordinary', { containers: [BARE] }),
  ];
  expect(await finding(pods)).toMatchObject({
    state: 'warning',
    found: 'default/network, default/proxy and default/storage (registrar) have no memory request',
    remedy: expect.stringContaining('set resources.requests.memory in the DaemonSet'),
  });
});

it('the warning goes away once the pod has a request, and does not appear while protection is off', async () => {
  expect(await finding([pod('proxy', { ...CRITICAL, containers: [SIZED] })])).toBeUndefined();
  expect(await finding([pod('proxy', { ...CRITICAL, containers: [BARE] })], 'None')).toBeUndefined();
});

/** For every pod and container, since `fake-tree` counts a part of all page cache as mapped. */
function setMappedBytes(node: BuiltNode, bytes: number): void {
  const paths = readdirSync(node.root, { recursive: true, encoding: 'utf8' });
  for (const path of paths.filter((one) => /\/pod.*memory\.stat$/.test(one)))
    node.edit(path, (text) => text.replace(/^file_mapped .*/m, `file_mapped ${bytes}`));
}

describe('page cache beyond a request', () => {
  const nodeOf = (pods: NodeRecipe['pods'], usage: NodeRecipe['usage']): Promise<BuiltNode> =>
    BuiltNode.of({ pods, usage, kubelet: { memoryReservationPolicy: 'TieredReservation' } });
  const inUse = (anon: string, file: string): PlainRecord => ({ anon, file, inactiveFile: 0 });

  it.each([
    ['active under the classic LRU', '0x0000', 0, 0],
    ['mapped but inactive under the multi-generational LRU', '0x0007', 720 * MI, 720 * MI],
  ])(
    'is reported for an etcd whose cache is %s, until it has the suggested request',
    async (_, lru, inactiveFile, mappedBytes) => {
      const findingWith = async (request: string) => {
        const etcd = runningPod('etcd', request, { spec: CRITICAL });
        const node = await nodeOf([etcd], { 'etcd/app': { anon: '80Mi', file: '720Mi', inactiveFile } });
        node.write('sys/kernel/mm/lru_gen/enabled', `${lru}\n`);
        setMappedBytes(node, mappedBytes);
        return await findingOn(node);
      };
      expect(await findingWith('100Mi')).toMatchObject({
        state: 'warning',
        found: 'default/etcd (app) requests 100Mi, but needs 800Mi with the page cache that it uses',
        remedy: expect.stringContaining(': 928Mi for default/etcd (app);'),
      });
      expect(await findingWith('928Mi')).toBeUndefined();
    },
  );

  it.each([
    ['cache that was read only once', '200Mi', { anon: '50Mi', file: '6Gi', inactiveFile: '6Gi' }],
    ['cache within the request', '2Gi', inUse('300Mi', '1500Mi')],
    ['less than 64Mi beyond the request', '100Mi', inUse('90Mi', '60Mi')],
    ['less than a tenth beyond a large request', '8Gi', inUse('1Gi', '7500Mi')],
    ['anonymous memory beyond the request', '100Mi', inUse('3Gi', '20Mi')],
  ])('causes no warning for %s', async (_, request, use) => {
    const node = await nodeOf([runningPod('job', request)], { 'job/app': use });
    setMappedBytes(node, 10 * MI);
    expect(await findingOn(node)).toBeUndefined();
  });

  it('is judged for the whole pod if its containers share a pod-level request', async () => {
    const shared = pod('search', {
      containers: [BARE, container('index')],
      resources: { requests: { memory: '1Gi' } },
    });
    const usage = { 'search/main': inUse('100Mi', '700Mi'), 'search/index': inUse('100Mi', '700Mi') };
    expect(await findingOn(await nodeOf([shared], usage))).toMatchObject({
      found: expect.stringContaining('default/search (the pod as a whole) requests 1Gi, but needs 1.6Gi'),
      remedy: expect.stringContaining('1856Mi for default/search'),
    });
  });

  it('never leads to a suggested request above the limit', async () => {
    const limited = pod('db', { containers: [container('main', { memory: '64Mi' }, { memory: '1Gi' })] });
    const { remedy } = await findingOn(await nodeOf([limited], { 'db/main': inUse('100Mi', '900Mi') }));
    expect(remedy).toContain(': 1Gi for default/db (main);');
  });

  it('is listed for critical pods first, then by amount, and only counted after the tenth entry', async () => {
    const names = Array.from({ length: 11 }, (_, index) => `db${index}`);
    const pods = [
      ...names.map((name) => runningPod(name, '50Mi')),
      runningPod('dns', '50Mi', { spec: CRITICAL }),
    ];
    const usage = Object.fromEntries(
      names.map((name, index) => [`${name}/app`, inUse('10Mi', `${300 + index}Mi`)]),
    );
    const { found } = await findingOn(await nodeOf(pods, { ...usage, 'dns/app': inUse('10Mi', '150Mi') }));
    expect(found).toMatch(/^default\/dns [^;]*; default\/db10 .*; default\/db2 [^;]*; and 2 more$/);
  });
});
