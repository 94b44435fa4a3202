// Each case provokes an entry of advise, does what it says, and asks again. Container sizes also have a property in advice.test.ts.
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container } from '#test/fakes/cluster/pods.ts';
import { BuiltNode, GI, MI, runningPod } from '#test/fakes/node/built-node.ts';

interface Entry {
  readonly code: string;
  readonly sentence: string;
  readonly suggested: {
    readonly paste: string;
    readonly requestBytes?: number;
    readonly limitBytes?: number;
  } | null;
}

const KUBELET = { systemReserved: { memory: '1Gi' }, evictionHard: { 'memory.available': '1Gi' } };

async function adviceOn(node: BuiltNode): Promise<readonly Entry[]> {
  return JSON.parse((await node.run('advise', '-o', 'json')).stdout).advice;
}

function nodeWith(spec: PlainRecord, used: string, kubelet: PlainRecord = KUBELET): Promise<BuiltNode> {
  return BuiltNode.of({ pods: [runningPod('cart', '', { spec })], usage: { 'cart/app': used }, kubelet });
}

const amountIn = ({ sentence }: Entry, before: string): string | undefined =>
  new RegExp(`${before}[^.]*(?:\\.resources)? to (\\d+[MG]i)`).exec(sentence)?.[1];

function setKeys(node: BuiltNode, file: string, values: Readonly<Record<string, number>>): void {
  for (const [key, value] of Object.entries(values))
    node.edit(`sys/fs/cgroup/${file}`, (text) =>
      text.replace(new RegExp(`^${key} .*`, 'm'), `${key} ${value}`),
    );
}

describe('the advice for a pod as a whole', () => {
  const podLevel = (request: string | undefined, limit: string | undefined): PlainRecord => ({
    containers: [container('app')],
    resources: { requests: { cpu: '1', memory: request }, limits: { cpu: '1', memory: limit } },
  });
  const classOf = async (node: BuiltNode): Promise<string> =>
    JSON.parse((await node.run('explain', 'cart', '-o', 'json')).stdout).pod.qosClass;

  it.each([
    ['Guaranteed and near its limit', '1Gi', '1Gi', '980Mi', 'limit-too-low'],
    ['Burstable and near its limit', '200Mi', '1Gi', '980Mi', 'limit-too-low'],
    ['over its request, with little headroom below its limit', '200Mi', '1Gi', '910Mi', 'request-too-low'],
    ['over its request, without a limit', '200Mi', undefined, '910Mi', 'request-too-low'],
  ])(
    'that is %s is valid, keeps the QoS class, and is not repeated once applied',
    async (_, request, limit, used, code) => {
      const before = await nodeWith(podLevel(request, limit), used);
      const [entry] = await adviceOn(before);
      expect(entry?.code).toBe(code);
      const newLimit = amountIn(entry, 'pod-level limit') ?? limit;
      const newRequest = entry.sentence.includes('Keep the requests equal')
        ? newLimit
        : (amountIn(entry, 'pod-level request') ?? request);

      const after = await nodeWith(podLevel(newRequest, newLimit), used);
      expect([await adviceOn(after), await classOf(after)]).toEqual([[], await classOf(before)]);
    },
  );
});

describe('without an agent, a container that keeps rereading its files', () => {
  const POD = 'kubepods/burstable/podcart';

  /** It holds 40Mi, and has 58Mi of its 90Mi of files in memory. */
  async function rereading(
    sizes: { request: string; limit: string },
    rereadMib: number,
    events = `${POD}/app/memory.events.local`,
  ) {
    const containers = [container('app', { memory: sizes.request }, { memory: sizes.limit })];
    const containerStatuses = [{ name: 'app', containerID: 'containerd://app' }];
    const pods = [runningPod('cart', '', { spec: { containers }, status: { containerStatuses } })];
    const node = await BuiltNode.of({ pods, usage: { 'cart/app': '40Mi' }, kubelet: KUBELET });
    const counts = { workingset_refault_file: rereadMib * 256, pgsteal: (rereadMib + 32) * 256 };
    for (const cgroup of [POD, `${POD}/app`]) {
      node.writeCgroup(`${cgroup}/memory.current`, `${98 * MI}\n`);
      setKeys(node, `${cgroup}/memory.stat`, {
        file: 58 * MI,
        active_file: 20 * MI,
        inactive_file: 38 * MI,
        ...counts,
      });
    }
    for (const file of [events, events.replace('.local', '')]) setKeys(node, file, { max: 900 });
    return await adviceOn(node);
  }
  const SMALL = { request: '80Mi', limit: '100Mi' };

  it.each([`${POD}/app`, POD])('at the limit of %s is given a limit that fits them', async (cgroup) => {
    const events = `${cgroup}/memory.events.local`;
    const [entry] = await rereading(SMALL, 2000, events);
    expect(entry).toMatchObject({ code: 'thrashing', suggested: { limitBytes: 176 * MI } });
    const followed = { request: `${entry.suggested?.requestBytes}`, limit: `${entry.suggested?.limitBytes}` };
    expect(await rereading(followed, 2000, events)).toEqual([]);
  });

  it.each([
    ['has reread them only twice', 120, undefined],
    ['has never met its limit', 2000, 'kubepods/memory.events.local'],
  ])('is not said to thrash if it %s', async (_, rereadMib, events) => {
    expect(await rereading(SMALL, rereadMib, events)).toEqual([]);
  });
});

describe('the advice for the node', () => {
  const quiet = (kubelet: PlainRecord): Promise<BuiltNode> =>
    nodeWith({ containers: [container('app', { memory: '512Mi' })] }, '400Mi', { ...KUBELET, ...kubelet });
  const evictingAt = async (amount: string): Promise<BuiltNode> => {
    const node = await quiet({});
    await node.run('fake-tree', '--dir', node.root, '--kubelet-state', 'running');
    const eviction = `{alongsideKubelet: act, thresholds: {hard: {memory.available: ${amount}}}}`;
    node.write('etc/nodeqos/nodeqos.yaml.d/own.yaml', `eviction: ${eviction}`);
    return node;
  };

  it('is empty on a healthy node in the default profile', async () => {
    expect(await adviceOn(await quiet({}))).toEqual([]);
  });

  it.each([
    ['no memory threshold', { 'nodefs.available': '10%' }],
    ['a tiny one', { 'memory.available': '10Mi' }],
  ])("with %s is to change the kubelet's evictionHard", async (_, evictionHard) => {
    const advice = await adviceOn(await quiet({ evictionHard }));
    expect(advice).toMatchObject([
      { code: 'threshold-too-low', sentence: expect.stringMatching(/memory.available .*evictionHard/) },
    ]);
    const amount = amountIn(advice[0], 'raise memory.available') ?? '500Mi';
    expect(await adviceOn(await quiet({ evictionHard: { 'memory.available': amount } }))).toEqual([]);
  });

  it("with a threshold that the kubelet's would trigger before is to raise it", async () => {
    expect(await adviceOn(await evictingAt('800Mi'))).toMatchObject([
      {
        code: 'threshold-useless',
        sentence: expect.stringMatching(/; raise it, or leave this signal to the kubelet\.$/),
      },
    ]);
    expect(await adviceOn(await evictingAt('1500Mi'))).toEqual([]);
  });

  it('with services that use more than is reserved is a reservation that covers them', async () => {
    const busy = async (kubelet: PlainRecord): Promise<readonly Entry[]> => {
      const node = await quiet(kubelet);
      for (const cgroup of ['', 'system.slice/'])
        setKeys(node, `${cgroup}memory.stat`, { anon: 3 * GI, inactive_anon: 3 * GI });
      node.writeCgroup('system.slice/memory.current', `${3 * GI}\n`);
      return await adviceOn(node);
    };
    const advice = await busy({});
    expect(advice).toMatchObject([{ code: 'reservation-too-low' }]);
    expect(await busy(parse(advice[0].suggested?.paste ?? ''))).toEqual([]);
  });
});
