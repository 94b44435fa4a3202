import { describe, expect, it } from 'vitest';
import type { VerdictEntry } from '#agent/model/verdict.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container } from '../fakes/cluster/pods.ts';
import { BuiltNode, GI, MI, runningPod } from '../fakes/node/built-node.ts';

const ONCE = ['run', '--once', '--listen', 'none'];
const IMAGES_FIRST = 'A kubelet deletes unused images first, and evicts only if that is not enough';
const unwrapped = (text: string): string => text.replace(/\s+/g, ' ');

/** A filesystem of 200Gi and a million inodes. The kubelet's thresholds are 20Gi for nodefs, and 30Gi for imagefs. */
const disk = (freeGi: number, inodesFree = 800_000) => ({
  time: new Date().toISOString(),
  capacityBytes: 200 * GI,
  availableBytes: freeGi * GI,
  inodes: 1_000_000,
  inodesFree,
});
const single = (...figures: Parameters<typeof disk>) => ({
  fs: disk(...figures),
  runtime: { imageFs: disk(...figures) },
});
const dedicated = (nodeGi: number, imageGi: number) => ({
  fs: disk(nodeGi),
  runtime: { imageFs: disk(imageGi) },
});
const split = (imageGi: number) => ({
  fs: disk(90),
  runtime: { imageFs: disk(imageGi), containerFs: disk(90) },
});

interface Held {
  readonly layer?: number;
  readonly logs?: number;
  readonly inodes?: number;
}

interface Scene {
  readonly disks: object;
  /** What the pod `cache` holds; null if it has no statistics. The pod `web` always holds 2Mi. */
  readonly cache: Held | null;
  readonly request?: string;
  readonly settings?: PlainRecord;
}

/** A node with the pods `cache` and `web`, and the options that name its statistics and settings. */
async function built({ disks, cache, request = '1Mi', settings = {} }: Scene) {
  const containers = [container('app', { 'ephemeral-storage': request })];
  const node = await BuiltNode.of({
    pods: [
      runningPod('cache', '1Gi', { spec: { containers } }),
      runningPod('web', '1Gi', { spec: { priority: 9 } }),
    ],
  });
  const statistics = (uid: string, { layer = 0, logs = 0, inodes = 0 }: Held) => ({
    podRef: { uid },
    memory: { workingSetBytes: 100 * MI },
    containers: [
      { name: 'app', rootfs: { usedBytes: layer, inodesUsed: inodes }, logs: { usedBytes: logs } },
    ],
  });
  const memory = { time: new Date().toISOString(), availableBytes: 12 * GI, workingSetBytes: 4 * GI };
  const summary = node.json('summary.json', {
    node: { nodeName: 'n1', memory, ...disks },
    pods: [
      statistics('web', { layer: MI, logs: MI, inodes: 7 }),
      ...(cache ? [statistics('cache', cache)] : []),
    ],
  });
  // With a long interval, the summary does not go stale on a slow machine.
  const config = node.json('nodeqos.json', {
    ...HEADER,
    listen: 'none',
    loop: { interval: '60s' },
    ...settings,
  });
  const options = ['--config', config, `--stats=summary:${summary}`];
  return {
    node,
    options,
    said: async (...argv: string[]) => {
      const { stdout, stderr } = await node.run(...argv, ...options);
      return unwrapped(stdout + stderr);
    },
    verdict: async (signal: string): Promise<VerdictEntry> => {
      const { stdout } = await node.run('rank', '--signal', signal, '-o', 'json', ...options);
      return (JSON.parse(stdout) as { verdict: VerdictEntry }).verdict;
    },
  };
}

const HEADER = { apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration' };
const COMMANDS = [['status'], ['rank'], ['explain', 'web'], ONCE];

describe.each(['kubelet', 'protect'])('with profile %s, under disk pressure', (profile) => {
  it('if the pods use little of the disk, every command says how much, and names no victim', async () => {
    const { said, node, options } = await built({
      disks: single(25),
      cache: { logs: GI },
      settings: { profile },
    });
    for (const command of COMMANDS)
      expect(await said(...command)).toContain(
        'the evictable pods hold only 1Gi on this filesystem, less than half of the threshold (15Gi); images or other files fill it, and unlike a kubelet, nodeqos cannot delete unused images first',
      );
    expect(await said('status')).toContain('Conditions: DiskPressure');
    expect(await node.eviction(...options)).toBeUndefined();
  });

  it('if the pods use much of the disk, every command says that a kubelet deletes images first', async () => {
    const { said, node, options } = await built({
      disks: single(25),
      cache: { logs: 16 * GI },
      settings: { profile },
    });
    for (const command of COMMANDS) expect((await said(...command)).split(IMAGES_FIRST)).toHaveLength(2);
    expect(await node.eviction(...options)).toMatchObject({ name: 'cache', signal: 'imagefs.available' });
  });
});

describe('the verdict for a met disk threshold', () => {
  const NEVER = { eviction: { withinRequests: 'never' } };

  it.each<[string, string, Scene]>([
    ['half of the threshold', 'nodefs.available', { disks: single(8), cache: { logs: 10 * GI } }],
    [
      'layers on a dedicated image disk',
      'imagefs.available',
      { disks: dedicated(90, 25), cache: { layer: 20 * GI } },
    ],
    ['half of the inodes', 'nodefs.inodesFree', { disks: single(90, 1000), cache: { inodes: 25_000 } }],
  ])('names a victim if the pods use %s', async (_, signal, scene) => {
    const { pod, state } = await (await built(scene)).verdict(signal);
    expect([state, typeof pod]).toEqual(['due', 'string']);
  });

  it.each<[string, string, Scene, RegExp]>([
    [
      'a little less than half',
      'nodefs.available',
      { disks: single(8), cache: { logs: 10 * GI - 3 * MI } },
      /half of the threshold \(10Gi\); images/,
    ],
    [
      'few inodes',
      'nodefs.inodesFree',
      { disks: single(90, 1000), cache: { inodes: 100 } },
      /only 107 inodes on this filesystem, less than half of the threshold \(25000\); images/,
    ],
    [
      'layers beside a split image disk',
      'imagefs.available',
      { disks: split(25), cache: { layer: 40 * GI } },
      /hold nothing on this filesystem.*; images/,
    ],
    [
      'logs beside a dedicated image disk',
      'imagefs.available',
      { disks: dedicated(90, 25), cache: { logs: 40 * GI } },
      /only 1Mi on.*; images/,
    ],
    [
      'little of a disk without images',
      'nodefs.available',
      { disks: dedicated(8, 90), cache: { layer: 40 * GI } },
      /\(10Gi\); files outside the pods fill it$/,
    ],
    [
      'little, and one has no statistics',
      'nodefs.available',
      { disks: single(8), cache: null },
      /\(10Gi\); 1 pod is not measured, and may hold more$/,
    ],
    [
      'little, although pods without statistics may be evicted',
      'nodefs.available',
      { disks: single(8), cache: null, settings: { eviction: { unmeasured: 'evict' } } },
      /\(10Gi\); 1 pod is not measured, and may hold more$/,
    ],
    [
      'little, apart from one that may not be evicted',
      'nodefs.available',
      { disks: single(8), cache: { logs: 40 * GI }, request: '50Gi', settings: NEVER },
      /\(10Gi\); default\/cache holds the most of the other pods, but is skipped: eviction.withinRequests is never$/,
    ],
  ])('names no victim if the pods use %s', async (_, signal, scene, why) => {
    const verdict = await (await built(scene)).verdict(signal);
    expect(verdict).toMatchObject({ state: 'due', pod: null, reason: 'pods-hold-little' });
    expect(verdict.why).toMatch(why);
  });

  it('does not mention images for a disk that has none', async () => {
    const { said } = await built({ disks: dedicated(8, 90), cache: { logs: 40 * GI } });
    for (const command of [['rank', '--signal', 'nodefs.available'], ['status'], ONCE]) {
      const text = await said(...command);
      expect(text).toMatch(/default\/cache is evicted first|would evict default\/cache/);
      expect(text).not.toContain('images');
    }
  });
});

it('a disk threshold that is not met still names the first pod in line, however little disk the pods use', async () => {
  const { verdict } = await built({ disks: single(90), cache: { logs: GI } });
  expect(await verdict('nodefs.available')).toMatchObject({
    state: 'ahead',
    pod: 'default/cache',
    reason: null,
  });
});

it('replay evicts no pod that uses little disk, except with --compat kubelet', async () => {
  const { node, options, said } = await built({ disks: single(25), cache: { logs: GI } });
  expect(await node.replayed(...options)).toMatchObject({
    evict: null,
    withheld: [{ reason: 'pods-hold-little' }],
  });
  const { stdout } = await node.replay(node.scratch.path('trace.jsonl'), '--compat', 'kubelet');
  expect(JSON.stringify((JSON.parse(stdout) as PlainRecord)['evict'])).toContain('cache');
  const ranking = await said('rank', '--signal', 'imagefs.available', '--compat', 'kubelet');
  expect(ranking).toMatch(new RegExp(`runs short: default/cache: .*${IMAGES_FIRST}`));
});

describe('a disk threshold in nodeqos.yaml on a node with a kubelet', () => {
  async function warnings(hard: PlainRecord, alongsideKubelet = 'act'): Promise<string> {
    const node = await BuiltNode.of({ pods: [] });
    const eviction = { alongsideKubelet, thresholds: { hard: { 'memory.available': '1Gi', ...hard } } };
    const { stdout, stderr } = await node.run(
      'check',
      '--config',
      node.json('own.json', { ...HEADER, eviction }),
    );
    return unwrapped(stdout + stderr);
  }

  it.each([
    [
      { 'imagefs.available': '25%' },
      "imagefs.available of 25% is above the kubelet's own 15%, so nodeqos can evict",
    ],
    [{ 'nodefs.inodesFree': '6%' }, "nodefs.inodesFree of 6% is above the kubelet's own 5%"],
    [{ 'nodefs.available': '30Gi' }, "nodefs.available of 30Gi may be above the kubelet's own 10%"],
    [{ 'nodefs.available': '10%' }, 'is met no later; leave this signal to the kubelet'],
  ])('gets a warning from check: %j', async (hard, warning) => {
    expect(await warnings(hard)).toContain(warning);
  });

  it('gets no warning while nodeqos only observes', async () => {
    expect(await warnings({ 'imagefs.available': '25%' }, 'observe')).not.toContain('unused images');
  });
});

describe('the startup log lines of an enforcing agent', () => {
  it('list disk thresholds only if the statistics have disk usage', async () => {
    const { node, said } = await built({ disks: single(90), cache: {} });
    const enforce = [...ONCE, '--enforce'];
    expect(await said(...enforce)).toMatch(/thresholds: [^;]*nodefs.available < 10%[^;]*; evictor/);
    const { stdout, stderr } = await node.run(...enforce);
    expect(stdout + stderr).toMatch(
      /thresholds: memory.available < 100Mi; no pod is evicted for [^;]*nodefs.available[^;]*, since the pods' disk usage is not measured/,
    );
  });
});
