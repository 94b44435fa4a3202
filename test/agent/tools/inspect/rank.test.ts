import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { RankedPod } from '#agent/decide/eviction/ranking/entries.ts';
import { runProgram } from '#agent/program.ts';
import { NodeFolder } from '#test/fakes/node/node-folder.ts';
import { nodeUnderPressure } from '#test/fakes/node/node-under-pressure.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

const SUMMARY = {
  node: { nodeName: 'n1', fs: { availableBytes: 1, capacityBytes: 10 } },
  pods: [
    {
      podRef: { uid: 'uid-api' },
      memory: { workingSetBytes: 5 },
      containers: [{ rootfs: { usedBytes: 7 } }],
    },
    { podRef: { uid: 'uid-cache' }, containers: [{ rootfs: { usedBytes: 9 } }] },
  ],
};

let node: NodeFolder;

beforeAll(() => {
  node = nodeUnderPressure({
    'summary.json': JSON.stringify(SUMMARY),
    'not-a-summary.json': '[]',
    'pods-short.yaml':
      'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\neviction: {thresholds: {hard: {memory.available: 1Mi, allocatableMemory.available: 500Mi}}}\n',
    'protect.yaml':
      'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\neviction: {unmeasured: evict, protected: {namespaces: [shop]}}\n',
  });
  node.evictAsKubelet();
});

afterAll(() => {
  node.remove();
});

interface Ranking {
  readonly apiVersion: string;
  readonly kind: string;
  readonly signal: string;
  readonly order: readonly RankedPod[];
  readonly warnings: readonly { readonly code: string }[];
}

async function rank(...args: string[]) {
  const io = new RecordingIo();
  const status = await runProgram(
    ['rank', '--root', node.root, '--pods', node.path('pods.json'), ...args],
    io,
  );
  return { status, io, ranking: () => JSON.parse(io.stdout) as Ranking };
}

const placesOf = (ranking: Ranking): unknown =>
  ranking.order.map(({ name, usage, evictable }) => [name, usage, evictable]);

describe('rank', () => {
  it('ranks by memory from the tree by default', async () => {
    const { status, ranking } = await rank('-o', 'json');
    expect(status).toBe(0);
    const { apiVersion, kind, signal, order, warnings } = ranking();
    expect([apiVersion, kind, signal]).toEqual([
      'nodeqos.dev/v1alpha1',
      'EvictionRanking',
      'memory.available',
    ]);
    expect(order).toEqual([
      {
        rank: 1,
        namespace: 'shop',
        name: 'new',
        uid: 'uid-new',
        qosClass: 'BestEffort',
        priority: 0,
        usage: null,
        request: 0,
        exceedsRequest: null,
        overRequest: null,
        critical: false,
        evictable: false,
        reason: 'unmeasured',
        why: 'skipped: it has no usage statistics (set eviction.unmeasured: evict to allow evicting it); priority 0',
      },
      expect.objectContaining({
        rank: 2,
        name: 'cache',
        why: 'uses 60Mi and has no request; priority -5; first to be evicted',
      }),
      expect.objectContaining({
        rank: 3,
        name: 'api',
        why: 'uses 500Mi, 400Mi over its request of 100Mi; priority 0; second to be evicted',
      }),
      expect.objectContaining({
        rank: 4,
        name: 'vital',
        critical: true,
        evictable: false,
        why: 'skipped: it is critical (priority 2000000000 is at least 2000000000); uses 350Mi, 300Mi over its request of 50Mi; priority 2000000000',
      }),
    ]);
    expect(warnings.map(({ code }) => code)).toContain('no-cgroup');
  });
  it('ranks by processes', async () => {
    const { ranking } = await rank('-o', 'json', '--signal', 'pid.available');
    expect(placesOf(ranking())).toEqual([
      ['cache', 2, true],
      ['new', null, false],
      ['api', 7, true],
      ['vital', null, false],
    ]);
  });
  it('warns once that the cgroup tree has no disk usage', async () => {
    const { ranking, io } = await rank('-o', 'json', '--signal', 'nodefs.available');
    expect(new Set(ranking().order.map(({ usage }) => usage))).toEqual(new Set([null]));
    const sentence =
      'the cgroup tree has no disk or inode usage, so no pod is measured; give --stats summary:PATH';
    expect(io.warnings.filter((warning) => warning === sentence)).toHaveLength(1);
  });
  it('takes usage from a saved summary', async () => {
    const stats = ['-o', 'json', '--stats', `summary:${node.path('summary.json')}`];
    expect(placesOf((await rank(...stats, '--signal', 'nodefs.available')).ranking())).toEqual([
      ['new', null, false],
      ['vital', null, false],
      ['cache', 9, true],
      ['api', 7, true],
    ]);
    expect(placesOf((await rank(...stats)).ranking())).toEqual([
      ['cache', null, false],
      ['new', null, false],
      ['vital', null, false],
      ['api', 5, true],
    ]);
    expect(placesOf((await rank(...stats, '--compat', 'kubelet')).ranking())).toEqual([
      ['new', null, true],
      ['vital', null, false],
      ['cache', 0, true],
      ['api', 5, true],
    ]);
  });
  it('works offline with a summary, and reports usage as unknown without one', async () => {
    const offline = await rank('-o', 'json', '--offline', '--stats', `summary:${node.path('summary.json')}`);
    expect(offline.ranking().order).toHaveLength(4);
    const blind = await rank('-o', 'json', '--offline', '--signal', 'nodefs.available');
    expect(blind.ranking().warnings.map(({ code }) => code)).toEqual(['no-usage']);
  });
  it('obeys eviction.unmeasured and eviction.protected', async () => {
    const { ranking } = await rank('-o', 'json', '--config', node.path('protect.yaml'));
    expect(ranking().order[0]).toMatchObject({
      name: 'new',
      evictable: false,
      why: 'skipped: the configuration protects the namespace shop; unmeasured; priority 0',
    });
  });
  it('prints a table, and names the first victim in a sentence', async () => {
    const { io } = await rank();
    expect(io.stdout).toBe(
      [
        'EVICT  POD         CLASS         PRIORITY  USAGE  REQUEST   OVER  WHY NOT',
        '   no  shop/new    BestEffort           0      -        0      -  unmeasured',
        '   1.  shop/cache  BestEffort          -5   60Mi        0   60Mi',
        '   2.  shop/api    Burstable            0  500Mi    100Mi  400Mi',
        '   no  shop/vital  Burstable   2000000000  350Mi     50Mi  300Mi  critical',
        '',
        'Order: pods over their request first, then low PRIORITY, then high OVER. CLASS does not count.',
        'Now that memory.available meets its hard threshold, shop/cache would be evicted first: it uses 60Mi',
        '  without a request, and has the lowest priority (-5) of the 2 evictable pods over their requests.',
        'Skipped before it:',
        '  shop/new: skipped: it has no usage statistics (set eviction.unmeasured: evict to allow evicting',
        '    it); priority 0',
        'Assumed: no eviction under way, none refused, no rate limit reached.',
        '',
      ].join('\n'),
    );
  });
  it('gives the verdict once if another signal is short and has the same victim', async () => {
    const { io } = await rank('--config', node.path('pods-short.yaml'));
    expect(io.stdout.match(/^.* would be evicted first/gm)).toEqual([
      'Now that allocatableMemory.available meets its hard threshold, shop/cache would be evicted first',
    ]);
  });
  it('says so if no pod can be evicted, or if the node has no pods', async () => {
    const protecting = await rank('--signal', 'pid.available', '--config', node.path('protect.yaml'));
    expect(protecting.io.stdout).toContain(
      'With a threshold, no pod may be\n  evicted (1 critical, 3 protected).\n  shop/cache: skipped',
    );
    expect(protecting.io.stdout).toContain('no  shop/new    BestEffort           0     -');
    const io = new RecordingIo();
    node.write({ 'none.json': '{"apiVersion":"v1","kind":"PodList","items":[]}' });
    expect(await runProgram(['rank', '--root', node.root, '--pods', node.path('none.json')], io)).toBe(0);
    expect(io.stdout).toMatch(
      /^Now that memory.available .*, the pod list contains none of the pods\s+that\s+run\s+on this node\.\n/,
    );
  });
  it('continues if cgroup files are empty, incomplete or unlimited, and warns once about each', async () => {
    const broken = nodeUnderPressure();
    broken.writeCgroups({
      'kubepods/burstable/poduid-api/memory.stat': 'anon 5\n',
      'kubepods/burstable/poduid-vital/memory.current': '',
      'kubepods/besteffort/poduid-cache/memory.stat': '',
      'kubepods/memory.max': 'max\n',
      'memory.stat': '',
    });
    const io = new RecordingIo();
    const args = ['--root', broken.root, '--pods', broken.path('pods.json'), '-o', 'json'];
    expect(await runProgram(['rank', ...args], io)).toBe(0);
    const ranking = JSON.parse(io.stdout) as Ranking;
    expect(new Set(ranking.order.map(({ usage, evictable }) => `${usage} ${evictable}`))).toEqual(
      new Set(['null false']),
    );
    expect(ranking.warnings.map(({ code }) => code).toSorted()).toEqual([
      'memory-stat-incomplete',
      'memory-stat-incomplete',
      'no-cgroup',
      'unreadable-file',
    ]);
    const seen = new RecordingIo();
    expect(await runProgram(['status', ...args], seen)).toBe(0);
    expect((JSON.parse(seen.stdout) as { signals: readonly { signal: string }[] }).signals).toEqual([
      expect.objectContaining({ signal: 'pid.available' }),
    ]);
    expect(
      seen.warnings.filter((warning) => warning.includes('memory.available is not observed')),
    ).toHaveLength(1);
    broken.remove();
  });
  it.each<[string, readonly string[], number, RegExp]>([
    ['an unknown source', ['--stats', 'foo'], 64, /--stats foo: give cgroup, summary:PATH/],
    ['a summary without a path', ['--stats', 'summary:'], 64, /--stats summary:: give cgroup, summary:PATH/],
    ['an invalid kubelet URL', ['--stats', 'kubelet:ftp://x'], 64, /the kubelet URL is not valid/],
    ['a summary that is not there', ['--stats', 'summary:/nowhere.json'], 66, /\/nowhere\.json/],
    ['an unknown signal', ['--signal', 'swap.available'], 64, /swap\.available/],
  ])('fails with an exit status and a message for %s', async (_what, args, status, sentence) => {
    const ended = await rank(...args);
    expect(ended.status).toBe(status);
    expect(ended.io.stderr).toMatch(sentence);
    expect(ended.io.stdout).toBe('');
  });
  it('exits 65 for a file that is not a summary', async () => {
    const { status, io } = await rank('--stats', `summary:${node.path('not-a-summary.json')}`);
    expect(status).toBe(65);
    expect(io.stderr).toBe(
      `nodeqos: ${node.path('not-a-summary.json')}: this is not a kubelet /stats/summary: it has no map "node"; save one with kubectl get --raw /api/v1/nodes/NAME/proxy/stats/summary\n`,
    );
  });
});

describe('rank with eviction.groups: count', () => {
  const CONFIG = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\neviction: {groups: count}\n';
  const pod = (name: string, priority: number, podGroupName?: string): object => ({
    kind: 'Pod',
    metadata: { name, namespace: 'ml', uid: name },
    spec: {
      priority,
      ...(podGroupName === undefined ? {} : { schedulingGroup: { podGroupName } }),
      containers: [{ name: 'c' }],
    },
  });
  const ranked = async (config: string, ...args: string[]) => {
    const folder = new NodeFolder(
      {},
      {
        'pods.json': JSON.stringify({
          kind: 'List',
          items: [
            pod('worker', 1, 'w'),
            pod('web', 50),
            pod('stray', 2, 'nobody'),
            { kind: 'PodGroup', metadata: { name: 'w', namespace: 'ml' }, spec: { priority: 100 } },
          ],
        }),
        'summary.json': JSON.stringify({
          node: { nodeName: 'n' },
          pods: ['worker', 'web', 'stray'].map((uid) => ({
            podRef: { uid },
            memory: { workingSetBytes: 5 },
          })),
        }),
        'nodeqos.yaml': config,
      },
    );
    const io = new RecordingIo();
    const stats = `summary:${folder.path('summary.json')}`;
    const files = ['--pods', folder.path('pods.json'), '--config', folder.path('nodeqos.yaml')];
    const offline = ['--offline', '--memory-capacity', '1Gi', '--stats', stats];
    await runProgram(['rank', ...offline, ...files, '-o', 'json', ...args], io);
    folder.remove();
    const { order, warnings } = JSON.parse(io.stdout) as Ranking;
    return { order, codes: warnings.map(({ code }) => code) };
  };

  it("uses and names the priority of a pod's group, and warns about a missing group", async () => {
    const { order, codes } = await ranked(CONFIG);
    expect(
      order.map(({ name, priority, group, ownPriority }) => [name, priority, group, ownPriority]),
    ).toEqual([
      ['stray', 2, undefined, undefined],
      ['web', 50, undefined, undefined],
      ['worker', 100, 'ml/w', 1],
    ]);
    expect(codes).toEqual(['group-not-known']);
  });

  it.each<[string, string, readonly string[]]>([
    ['by default', CONFIG.replace('count', 'ignore'), []],
    ['for the kubelet', CONFIG, ['--compat', 'kubelet']],
    ['for the kubelet with --groups ignore', CONFIG, ['--compat', 'kubelet', '--groups', 'ignore']],
    ['with --groups ignore, whatever the configuration says', CONFIG, ['--groups', 'ignore']],
  ])("uses the pod's own priority %s", async (_when, config, args) => {
    const { order, codes } = await ranked(config, ...args);
    expect(order.map(({ name, priority }) => [name, priority])).toEqual([
      ['worker', 1],
      ['stray', 2],
      ['web', 50],
    ]);
    expect(order.some((entry) => 'group' in entry)).toBe(false);
    expect(codes).toEqual([]);
  });

  it("uses the group's priority with --groups count, whatever the configuration says", async () => {
    const { order, codes } = await ranked(CONFIG.replace('count', 'ignore'), '--groups', 'count');
    expect(order.map(({ name, priority }) => [name, priority])).toEqual([
      ['stray', 2],
      ['web', 50],
      ['worker', 100],
    ]);
    expect(codes).toEqual(['group-not-known']);
  });

  it('rejects --groups count with --compat kubelet, and an unknown value of --groups', async () => {
    const refused = async (...args: readonly string[]) => {
      const io = new RecordingIo();
      return [await runProgram(['rank', '--pods', 'none.json', ...args], io), io.stderr];
    };
    expect(await refused('--groups', 'count', '--compat', 'kubelet')).toEqual([
      64,
      expect.stringContaining(
        '--groups count cannot be combined with --compat kubelet, which does not support pod groups',
      ),
    ]);
    expect((await refused('--groups', 'some'))[0]).toBe(64);
  });
});
