// Each case does what explain says about rereads, and looks at the pod or the plan that results.
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import type { RereadCause } from '#agent/model/rereads.ts';
import { rereadLines } from '#agent/tools/inspect/explain/rules/rereads.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container, type PodParts, podDocument, podOf } from '#test/fakes/cluster/pods.ts';
import { THROTTLING_SETUP } from '#test/fakes/memory-qos/throttling-setup.ts';
import { BuiltNode, GI } from '#test/fakes/node/built-node.ts';

function pod(name: string, metadata: PlainRecord = {}, request?: string, limit?: string): PodParts {
  const amounts = (memory?: string): PlainRecord => (memory === undefined ? {} : { memory, cpu: '1' });
  const spec = { nodeName: 'n1', containers: [container('app', amounts(request), amounts(limit))] };
  return { name, metadata: { uid: name, ...metadata }, spec, status: { phase: 'Running' } };
}

/** The plan for the containers of these pods, on a node with these settings. */
async function planned(pods: readonly PodParts[], settings: PlainRecord) {
  const node = await BuiltNode.of({ pods: pods.map(podDocument) });
  node.write('etc/nodeqos/nodeqos.yaml.d/own.yaml', JSON.stringify(settings));
  const { entries } = JSON.parse((await node.run('plan', '-o', 'json')).stdout);
  return entries.filter((entry) => entry.container === 'app');
}

async function remedyFor(cause: RereadCause, parts: PodParts, settings: PlainRecord): Promise<string> {
  const cgroups = (await planned([parts], settings)).map((entry) => ({ ...entry, current: entry.desired }));
  const context = {
    pod: podOf(parts),
    cgroups,
    protectsRequests: 'memoryQos' in settings,
    agentMode: 'enforce',
  } as const;
  return rereadLines([{ container: 'app', totalBytes: 1n << 30n, cause }], context).join(' ');
}

const THROTTLING = { memoryQos: THROTTLING_SETUP };

describe('the override that ends throttling', () => {
  const owned = (kind: string, owner: string, name: string, labels: PlainRecord): PodParts =>
    pod(
      name,
      { labels, ownerReferences: [{ apiVersion: 'v1', kind, name: owner, uid: owner, controller: true }] },
      '1Gi',
      '2Gi',
    );
  const ofOperator = (cluster: string, index: number, role: string): PodParts =>
    owned('Cluster', cluster, `${cluster}-${index}`, {
      'db.example/cluster': cluster,
      'db.example/instanceName': `${cluster}-${index}`,
      'db.example/instanceRole': role,
    });
  const ofDeployment = (name: string, hash: string, version: string): PodParts =>
    owned('ReplicaSet', `${name}-${hash}`, `${name}-${hash}-x`, {
      service: name,
      version,
      'pod-template-hash': hash,
    });
  const ofStatefulSet = (name: string, index: number): PodParts =>
    owned('StatefulSet', name, `${name}-${index}`, {
      'app.kubernetes.io/name': name,
      'app.kubernetes.io/instance': `${name}-${index}`,
    });

  it.each([
    [
      'a failover',
      ofOperator('books', 1, 'primary'),
      ofOperator('books', 2, 'replica'),
      ofOperator('mail', 1, 'primary'),
    ],
    [
      'a rollout',
      ofDeployment('cart', 'b6', 'v1'),
      ofDeployment('cart', 'c7', 'v2'),
      ofDeployment('pay', 'b6', 'v1'),
    ],
    ['scaling up', ofStatefulSet('queue', 0), ofStatefulSet('queue', 1), ofStatefulSet('cache', 0)],
  ])('still matches the pod after %s, and matches no other workload', async (_, first, successor, other) => {
    const pasted = /overrides: .*/.exec(await remedyFor('throttled', first, THROTTLING))?.[0] ?? '';
    const entries = await planned([first, successor, other], { ...THROTTLING, ...parse(pasted) });
    const throttled = entries.filter(({ file, desired }) => file === 'memory.high' && desired !== 'max');
    expect(throttled.map((entry) => entry.pod)).toEqual([other.name]);
  });

  it("covers the namespace, and says so, if no label names the pod's workload", async () => {
    const job = owned('Job', 'load-4f', 'load-4f-x', { 'job-name': 'load-4f', role: 'primary' });
    expect(await remedyFor('throttled', job, THROTTLING)).toMatch(/its whole namespace.*labels: \{\}/);
  });
});

describe('a higher request or limit', () => {
  it.each<[RereadCause, string, string]>([
    ['limit', '1Gi', '1Gi'],
    ['limit', '1Gi', '2Gi'],
    ['beyond-request', '1Gi', '1Gi'],
    ['beyond-request', '1Gi', '2Gi'],
  ])(
    'for the cause %s keeps the QoS class of a pod with a request of %s and a limit of %s',
    async (cause, request, limit) => {
      const before = pod('db', {}, request, limit);
      const remedy = await remedyFor(cause, before, THROTTLING);
      const newRequest = /Raise its memory request/.test(remedy) ? '3Gi' : request;
      const raisedLimit = /Raise its memory (?:request and )?limit/.test(remedy) ? '3Gi' : limit;
      const after = podOf(
        pod('db', {}, newRequest, remedy.includes('keep that above the request') ? '4Gi' : raisedLimit),
      );
      expect(cause === 'limit' ? raisedLimit : newRequest).toBe('3Gi');
      expect(qosClassInForce(after)).toBe(qosClassInForce(podOf(before)));
    },
  );

  it('says that a BestEffort pod changes its class', async () => {
    expect(await remedyFor('beyond-request', pod('db'), THROTTLING)).toContain(
      'makes a BestEffort pod Burstable',
    );
  });
});

it.each(['within-request', 'beyond-request'] as const)(
  'on a node without protection, the settings in the remedy for %s protect the request',
  async (cause) => {
    const db = pod('db', {}, '1Gi', '2Gi');
    const settings = parse(/memoryQos: \{.*?\}/.exec(await remedyFor(cause, db, {}))?.[0] ?? '');
    expect(await planned([db], settings)).toContainEqual(
      expect.objectContaining({ file: 'memory.low', desired: `${GI}` }),
    );
    expect(await remedyFor(cause, db, settings)).not.toContain('Protection is off');
  },
);
