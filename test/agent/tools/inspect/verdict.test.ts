import { mkdirSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { BuiltNode, runningPod } from '#test/fakes/node/built-node.ts';
import { run } from '#test/fakes/program/run-command.ts';

const WITHIN = [runningPod('db', '2Gi'), runningPod('web', '1Gi')];
const OVER = ['a', 'b', 'c'].map((name) => runningPod(name, '256Mi'));
const ASSUMED = 'Assumed: no eviction under way, none refused, no rate limit reached.';

async function shortNode(hasKubelet = false): Promise<BuiltNode> {
  const node = await BuiltNode.of({
    hasKubelet,
    pods: [...WITHIN, ...OVER],
    usage: { 'db/app': '1Gi', 'web/app': '500Mi', 'a/app': '5Gi', 'b/app': '4Gi', 'c/app': '4Gi' },
    kubelet: { evictionHard: { 'memory.available': '2Gi' }, enforceNodeAllocatable: [] },
  });
  node.evictAsKubelet();
  return node;
}

const unwrapped = (text: string): string => text.replace(/\n +(?=\S)/g, ' ');

describe('on a node whose listed pods are all within their requests', () => {
  const why =
    'the pod list is incomplete, and the cause may be a pod that is missing from it; check pods.source.';

  it.each([['rank'], ['explain', 'default/web'], ['status']])('%s names no victim', async (...command) => {
    const node = await shortNode();
    const text = unwrapped((await node.run(...command, '--pods', node.list(WITHIN))).stdout);
    expect(text).toContain(
      `Now that memory.available meets its hard threshold, no pod would be evicted: ${why}`,
    );
    expect(text).toContain(ASSUMED);
    expect(text).not.toMatch(/evicted first|first to be evicted/);
  });

  it('rank --compat kubelet still names a victim', async () => {
    const node = await shortNode();
    const { stdout } = await node.run('rank', '--compat', 'kubelet', '--pods', node.list(WITHIN));
    expect(stdout).toContain('runs short:\n  default/web:');
    expect(stdout).not.toContain('Assumed');
  });

  it('replay says why no pod is evicted', async () => {
    const node = await shortNode(true);
    expect(await node.replayed('--pods', node.list(WITHIN))).toMatchObject({
      evict: null,
      withheld: [{ signal: 'memory.available', reason: 'unlisted-pods' }],
      assumes: ['no-earlier-eviction', 'no-eviction-refused', 'no-stop-file'],
    });
    const table = await run(
      'replay',
      node.scratch.path('trace.jsonl'),
      '--kubelet-config',
      node.scratch.path('kubelet.json'),
    );
    expect(unwrapped(table.stdout).replace(/at 20\S+Z:/, 'at TIME:')).toContain(
      `No eviction for memory.available, first at TIME: ${why}\n`,
    );
  });
});

it('fleet gives the reason for no victim, such as the stop file of a captured node', async () => {
  const node = await shortNode();
  mkdirSync(`${node.root}/var/lib/nodeqos`, { recursive: true });
  writeFileSync(`${node.root}/var/lib/nodeqos/stop-evictions`, '');
  await node.run('capture', node.scratch.path('node.tar.gz'));
  const text = unwrapped((await run('fleet', node.scratch.path('node.tar.gz'))).stdout);
  expect(text).toContain('none (stop-file)\n');
  expect(text).toMatch(/n1: Now that memory.available .*, no pod is evicted: \S+stop-evictions exists/);
  expect(text).toContain(ASSUMED);
});

it('without a memory threshold, no command promises an eviction', async () => {
  const node = await BuiltNode.of({
    pods: [runningPod('web', '1Gi')],
    usage: { 'web/app': '3Gi' },
    kubelet: { evictionHard: { 'nodefs.available': '5%' } },
  });
  const said = async (...command: string[]) => unwrapped((await node.run(...command)).stdout);
  for (const command of [['rank'], ['rank', '--compat', 'kubelet'], ['status'], ['explain', 'web']]) {
    const text = await said(...command);
    expect(text).toMatch(/No threshold is set for memory.available, so the OOM killer acts.*default\/web/);
    expect(text).not.toMatch(/is evicted first|When memory/);
  }
  expect(await said('rank', '--signal', 'pid.available')).toContain('No threshold is set for pid.available');
  expect(await said('rank', '--signal', 'containerfs.available')).toContain('leaves it to the kubelet');
  // This one has a threshold, and lacks only a reading.
  expect(await said('rank', '--signal', 'nodefs.available')).toContain('When nodefs.available runs short');
});

describe.each([['rank'], ['explain', 'default/a'], ['status']])(
  '%s on a node that is short of memory',
  (...command) => {
    async function besideKubelet(eviction?: object): Promise<string> {
      const node = await shortNode();
      await run('fake-tree', '--dir', node.root, '--kubelet-state', 'running');
      const own = { apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration' };
      const config = eviction === undefined ? [] : ['--config', node.json('own.json', { ...own, eviction })];
      return unwrapped((await node.run(...command, ...config)).stdout);
    }

    it('says that a pod is evicted if a kubelet has these thresholds', async () => {
      expect(await besideKubelet()).toContain('default/a is evicted first');
    });

    it("says that a pod would be evicted if the thresholds are nodeqos' own and no agent runs", async () => {
      expect(await besideKubelet({ thresholds: { hard: { 'memory.available': '3Gi' } } })).toContain(
        'default/a would be evicted first',
      );
    });
  },
);
