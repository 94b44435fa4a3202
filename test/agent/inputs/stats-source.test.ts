import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Failure } from '#agent/exit.ts';
import { type StatsOrigin, statsSource } from '#agent/inputs/stats-source.ts';
import { runProgram } from '#agent/program.ts';
import { nodeParams } from '#agent/tools/shared/options.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import type { NodeFolder } from '#test/fakes/node/node-folder.ts';
import { nodeUnderPressure } from '#test/fakes/node/node-under-pressure.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

const HEAD = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n';
const OTHER = { node: { rlimit: { maxpid: 9, curproc: 1 } }, pods: [] };
const SUMMARY = {
  node: { rlimit: { maxpid: 100, curproc: 30 } },
  pods: [{ podRef: { uid: 'uid-api' }, memory: { workingSetBytes: 5 } }],
};

let node: NodeFolder;
beforeAll(() => {
  node = nodeUnderPressure({
    'var/summary.json': JSON.stringify(SUMMARY),
    'other.json': JSON.stringify(OTHER),
    'etc/nodeqos/nodeqos.yaml': `${HEAD}stats: {source: "summary:/var/summary.json"}\n`,
    'missing.yaml': `${HEAD}stats: {source: "summary:/nowhere.json"}\n`,
  });
});
afterAll(() => {
  node.remove();
});

async function run(...args: readonly string[]) {
  const io = new RecordingIo();
  const pods = ['--root', node.root, '--pods', node.path('pods.json')];
  const status = await runProgram([...args, ...pods], io);
  return { status, io, answer: () => JSON.parse(io.stdout) as Record<string, unknown> };
}

/** The signal that only a summary of this file has, and the usage of the one pod in it. */
const PIDS = { signal: 'pid.available', available: 70, capacity: 100, source: 'node.rlimit of the summary' };

describe('stats.source of nodeqos.yaml', () => {
  it('is the source of the signals in status and top', async () => {
    expect((await run('status', '-o', 'json')).answer()['signals']).toEqual([PIDS]);
    expect((await run('top', '-o', 'jsonl', '--count', '1')).answer()['signals']).toEqual([PIDS]);
  });

  it('is the source of the usage in rank and explain', async () => {
    const own = { name: 'api', usage: 5 };
    expect((await run('rank', '-o', 'json')).answer()['order']).toContainEqual(expect.objectContaining(own));
    expect((await run('explain', 'shop/api', '-o', 'json')).answer()['rankings']).toMatchObject({
      'memory.available': own,
    });
  });

  it('is overridden by --stats', async () => {
    const other = await run('status', '-o', 'json', '--stats', `summary:${node.path('other.json')}`);
    expect(other.answer()['signals']).toEqual([{ ...PIDS, available: 8, capacity: 9 }]);
    const tree = await run('rank', '-o', 'json', '--stats', 'cgroup');
    expect(tree.answer()['order']).toContainEqual(
      expect.objectContaining({ name: 'api', usage: 500 * 1024 * 1024 }),
    );
  });

  it('is included in a capture, and read from there', async () => {
    const archive = node.path('captured.tar.gz');
    expect((await run('capture', archive)).status).toBe(0);
    const io = new RecordingIo();
    expect(await runProgram(['status', '--root', archive, '-o', 'json'], io)).toBe(0);
    expect(JSON.parse(io.stdout)).toMatchObject({ signals: [PIDS] });
  });

  it('is left out of a capture if it cannot be read, whereas an unreadable --stats is an error', async () => {
    const config = ['--config', node.path('missing.yaml'), '--force'];
    const { status, io } = await run('capture', node.path('without.tar.gz'), ...config);
    expect(status).toBe(0);
    expect(io.warnings).toContain(
      `${node.path('nowhere.json')}: there is no such file; check the path; its statistics are left out`,
    );
    const named = await run('capture', node.path('without.tar.gz'), ...config, '--stats', 'summary:/nowhere');
    expect([named.status, named.io.stderr]).toEqual([
      66,
      'nodeqos: /nowhere: there is no such file; check the path\n',
    ]);
  });
});

describe('the source of statistics', () => {
  const named = (stats: string) => nodeParams({ stats }).stats;
  const origin = (source: string): StatsOrigin => ({ root: undefined, nodeqos: { stats: { source } } });

  it('is the one of nodeqos.yaml unless the command line names another', () => {
    expect(statsSource(undefined, origin('cgroup'))).toEqual({ kind: 'cgroup' });
    expect(statsSource(undefined, origin('summary:/a'))).toEqual({ kind: 'summary', path: '/a' });
    expect(statsSource(named('cgroup'), origin('summary:/a'))).toEqual({ kind: 'cgroup' });
    expect(statsSource(named('summary:b'), origin('kubelet:x'))).toEqual({ kind: 'summary', path: 'b' });
  });

  it('can be a kubelet, whose URL is not resolved below the root', () => {
    const root = { files: diskTree(node.root) };
    const kubelet = { kind: 'kubelet', url: 'https://node-1:10250' };
    expect(statsSource(named('kubelet:https://node-1:10250'), origin('cgroup'))).toEqual(kubelet);
    const { nodeqos } = origin('kubelet:https://node-1:10250');
    expect(statsSource(undefined, { root, nodeqos })).toEqual(kubelet);
  });

  it.each(['', 'summary:', 'kubelet:', 'tree'])(
    'gives exit status 64 for the invalid value "%s"',
    (source) => {
      const message = `--stats ${source}: give cgroup, summary:PATH (a saved kubelet /stats/summary) or kubelet:URL`;
      expect(() => named(source)).toThrow(new Failure(64, message));
    },
  );
});

describe("the agent's settings that depend on the source", () => {
  const LOOKAHEAD = 'eviction: {availability: honest, lookahead: 5s}';
  const withSettings = (settings: string, ...args: readonly string[]) =>
    run(...args, '--config', node.scratch.write('own.yaml', `${HEAD}listen: none\n${settings}\n`));
  const summary = () => `--stats=summary:${node.path('var/summary.json')}`;

  it('are checked against --stats', async () => {
    const { status, io } = await withSettings(LOOKAHEAD, 'run', '--once', summary());
    expect([status, io.stderr]).toEqual([78, expect.stringContaining('eviction.lookahead: needs')]);
    const polling = await withSettings('loop: {pollMemory: true}', 'run', '--once', summary());
    expect(polling.io.warnings.join() + polling.io.stderr).toContain('loop.pollMemory: has no effect');
  });

  it('are not checked against a source that --stats overrides', async () => {
    const settings = `${LOOKAHEAD}\nstats: {source: "summary:/var/summary.json"}`;
    expect((await withSettings(settings, 'run', '--once', '--stats=cgroup')).status).toBe(0);
  });

  it('do not make `rank` fail on a summary, even if they need another source', async () => {
    expect((await withSettings(LOOKAHEAD, 'rank', summary())).status).toBe(0);
  });
});
