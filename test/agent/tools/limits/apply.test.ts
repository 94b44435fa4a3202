import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import { acquireLock } from '#cgroup/disk/lock-file.ts';
import { BuiltNode, runningPod } from '#test/fakes/node/built-node.ts';
import type { NodeFolder } from '#test/fakes/node/node-folder.ts';
import {
  argumentsFor,
  BURSTABLE_CONTAINER,
  BURSTABLE_POD,
  GUARANTEED_POD,
  nodeWithPods,
  PLANNED,
} from '#test/fakes/node/node-with-pods.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

interface Entry {
  readonly cgroup: string;
  readonly file: string;
  readonly current: string | null;
  readonly desired: string;
  readonly outcome?: string;
  readonly error?: string | null;
}

interface Result {
  readonly kind: string;
  readonly dryRun: boolean;
  readonly entries: readonly Entry[];
  readonly summary: Readonly<Record<string, number>>;
  readonly warnings: readonly { readonly code: string }[];
}

let node: NodeFolder;

beforeEach(() => {
  node = nodeWithPods();
});

afterEach(() => {
  node.remove();
});

async function run(...args: string[]) {
  const io = new RecordingIo();
  const [command = '', ...rest] = args;
  const status = await runProgram([command, ...argumentsFor(node), ...rest], io);
  return { status, stdout: io.stdout, stderr: io.stderr, result: () => JSON.parse(io.stdout) as Result };
}

describe('apply', () => {
  it('writes the plan, in write order, with an outcome for each', async () => {
    const { status, result } = await run('apply', '-o', 'json');
    expect(status).toBe(0);
    const { kind, dryRun, entries, summary } = result();
    expect({ kind, dryRun, summary }).toEqual({
      kind: 'ApplyResult',
      dryRun: false,
      summary: { written: PLANNED.length, failed: 0, vanished: 0, keep: summary['keep'], missing: 0 },
    });
    expect(entries.map(({ cgroup, file, desired }) => [`${cgroup}/${file}`, desired])).toEqual(PLANNED);
    expect(entries.map(({ outcome, error }) => [outcome, error])).toEqual(
      PLANNED.map(() => ['written', null]),
    );
    expect(Object.keys(entries[0] ?? {})).toEqual([
      'level',
      'namespace',
      'pod',
      'uid',
      'container',
      'qosClass',
      'cgroup',
      'file',
      'current',
      'desired',
      'action',
      'reason',
      'outcome',
      'error',
    ]);
  });

  it('leaves every other file of the tree as it was', async () => {
    const before = node.cgroups();
    await run('apply');
    expect(node.cgroups()).toEqual({
      ...before,
      ...Object.fromEntries(PLANNED.map(([path, value]) => [path, `${value}\n`])),
    });
  });

  it('finds nothing more to write the second time, and neither does plan', async () => {
    await run('apply');
    const { status, result } = await run('apply', '-o', 'json');
    expect([status, result().entries]).toEqual([0, []]);
    expect((await run('plan', '--check')).status).toBe(0);
  });

  it('records the old values in a journal in the state directory', async () => {
    await run('apply');
    const lines = readFileSync(join(node.state, 'journal.jsonl'), 'utf8').trimEnd().split('\n');
    expect(lines).toHaveLength(1 + PLANNED.length);
    expect(JSON.parse(lines[0] ?? '')).toEqual({ kind: 'NodeQosJournal', version: 1, bootId: null });
    expect(JSON.parse(lines.at(-1) ?? '')).toMatchObject({
      cgroup: BURSTABLE_CONTAINER,
      file: 'memory.high',
      before: 'max\n',
      written: '993210368',
    });
    expect(readdirSync(node.state)).toEqual(['journal.jsonl']);
  });

  it('writes max and 0 where a limit no longer applies', async () => {
    const before = node.cgroups();
    await run('apply');
    const kubelet = node.read('var/lib/kubelet/config.yaml');
    node.write({ 'var/lib/kubelet/config.yaml': kubelet.replace(/^memory.*\n/gm, '') });
    const { status, result } = await run('apply', '-o', 'json');
    expect([status, result().summary['written']]).toEqual([0, PLANNED.length]);
    expect(node.cgroups()).toEqual(before);
  });

  it('uses the stateDir of nodeqos.yaml, below the root', async () => {
    node.write({
      'etc/nodeqos/nodeqos.yaml':
        'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\nstateDir: /srv/state\n',
    });
    expect((await run('apply')).status).toBe(0);
    expect(readdirSync(node.path('srv/state'))).toEqual(['journal.jsonl']);
    expect(() => readdirSync(node.state)).toThrow('ENOENT');
  });

  it('prints a table of the writes', async () => {
    const { stdout } = await run('apply');
    expect(stdout).toBe(
      [
        'OUTCOME  WHAT                      FILE         CHANGE',
        'written  kubepods.slice            memory.min   0 -> 768Mi',
        'written  kubepods.slice            memory.low   0 -> 256Mi',
        'written  kubepods-burstable.slice  memory.low   0 -> 256Mi',
        'written  shop/till                 memory.min   0 -> 512Mi',
        'written  shop/cart                 memory.low   0 -> 256Mi',
        'written  shop/till main            memory.min   0 -> 512Mi',
        'written  shop/cart main            memory.low   0 -> 256Mi',
        'written  shop/cart main            memory.high  max -> 947Mi',
        '8 values written, 7 already as planned',
        '',
      ].join('\n'),
    );
  });

  it('writes nothing at all with --dry-run, and prints the plan', async () => {
    const before = node.cgroups();
    const { status, result } = await run('apply', '--dry-run', '-o', 'json');
    expect([status, result().kind]).toEqual([0, 'MemoryQosPlan']);
    expect(node.cgroups()).toEqual(before);
    expect(() => readdirSync(node.state)).toThrow('ENOENT');
  });

  it('skips a missing cgroup, and exits 0', async () => {
    rmSync(join(node.mount, BURSTABLE_CONTAINER), { recursive: true });
    const { status, result } = await run('apply', '-o', 'json');
    expect(status).toBe(0);
    expect(result().summary).toMatchObject({ written: 6, failed: 0, missing: 3 });
  });

  it('writes to an empty file, and journals its old content as empty', async () => {
    node.writeCgroups({ [`${BURSTABLE_POD}/memory.low`]: '' });
    const { status, result } = await run('apply', '-o', 'json');
    const entry = result().entries.find(
      ({ cgroup, file }) => cgroup === BURSTABLE_POD && file === 'memory.low',
    );
    expect([status, entry?.current, entry?.outcome]).toEqual([0, null, 'written']);
    expect(readFileSync(join(node.state, 'journal.jsonl'), 'utf8')).toContain(
      '"before":"","written":"268435456"',
    );
  });

  it('reports a limit file that is a directory once, writes the rest, and exits 74', async () => {
    const path = join(node.mount, GUARANTEED_POD, 'memory.min');
    rmSync(path);
    mkdirSync(path);
    const { status, result } = await run('apply', '-o', 'json');
    const failed = result().entries.filter(({ outcome }) => outcome === 'failed');
    expect(status).toBe(74);
    expect(failed.map(({ error }) => error)).toEqual([
      `${path}: this is not a plain file of the mount; it is left alone`,
    ]);
    expect(result().summary).toMatchObject({ written: PLANNED.length - 1, failed: 1 });
  });
});

describe('apply writes nothing', () => {
  it('while another process holds the lock: exits 75 and names it', async () => {
    const before = node.cgroups();
    const lock = acquireLock(node.state, 'run', 0);
    const { status, stderr, stdout } = await run('apply');
    expect([status, stdout]).toEqual([75, '']);
    expect(stderr).toBe(
      `nodeqos: ${join(node.state, 'lock')}: nodeqos run (PID ${process.pid}) has held the lock since 1970-01-01T00:00:00.000Z; only one may write, so stop that agent first\n`,
    );
    expect(node.cgroups()).toEqual(before);
    if (lock.kind === 'taken') lock.release();
    expect((await run('apply')).status).toBe(0);
  });

  it.each([
    ['junk', 'junk\n', 'this is not a nodeqos journal'],
    ['of a newer version', '{"kind":"NodeQosJournal","version":9,"bootId":null}\n', 'it has version 9'],
  ])('if the journal is %s: exits 65 and leaves it unchanged', async (_, text, why) => {
    const before = node.cgroups();
    mkdirSync(node.state, { recursive: true });
    writeFileSync(join(node.state, 'journal.jsonl'), text);
    const { status, stderr } = await run('apply');
    expect(status).toBe(65);
    expect(stderr).toContain(
      `${join(node.state, 'journal.jsonl')}:1: the journal of old values cannot be used: ${why}`,
    );
    expect(node.cgroups()).toEqual(before);
    expect(readdirSync(node.state)).toEqual(['journal.jsonl']);
    expect(readFileSync(join(node.state, 'journal.jsonl'), 'utf8')).toBe(text);
  });

  it('if the state directory cannot be created: exits 74', async () => {
    const before = node.cgroups();
    node.write({ 'var/lib/nodeqos': 'a file\n' });
    const { status, stderr } = await run('apply');
    expect(status).toBe(74);
    expect(stderr).toContain(node.state);
    expect(node.cgroups()).toEqual(before);
  });

  it('with --offline: exits 64', async () => {
    const { status, stderr } = await run('apply', '--offline', '--memory-capacity', '16Gi');
    expect(status).toBe(64);
    expect(stderr).toBe('nodeqos: apply writes to a node, so it takes no --offline; use plan --offline\n');
  });

  it('to a capture, packed or unpacked: exits 64', async () => {
    const archive = node.path('node.tar.gz');
    const io = new RecordingIo();
    expect(await runProgram(['capture', archive, ...argumentsFor(node)], io)).toBe(0);
    const unpacked = node.path('unpacked');
    mkdirSync(unpacked);
    spawnSync('tar', ['-xzf', archive, '-C', unpacked]);
    for (const root of [archive, unpacked]) {
      for (const command of [['apply'], ['reset'], ['reset', '--neutral']]) {
        const writing = new RecordingIo();
        expect(await runProgram([...command, '--root', root], writing)).toBe(64);
        expect(writing.stderr).toBe(
          `nodeqos: ${root} is a captured node, which cannot be written to; use plan on it\n`,
        );
      }
    }
  });

  it('after a signal before the first write: exits 74 and lists the unwritten values', async () => {
    const before = node.cgroups();
    const io = new RecordingIo();
    io.stop.abort('SIGTERM');
    const status = await runProgram(['apply', ...argumentsFor(node), '-o', 'json'], io);
    const { entries } = JSON.parse(io.stdout) as Result;
    expect(status).toBe(74);
    expect(new Set(entries.map(({ error }) => error))).toEqual(new Set(['not written: nodeqos is stopping']));
    expect(node.cgroups()).toEqual(before);
    expect(readdirSync(node.state)).toEqual(['journal.jsonl']);
  });
});

it('apply says why it writes nothing if Memory QoS is off', async () => {
  const built = await BuiltNode.of({ pods: [runningPod('web', '1Gi')] });
  expect((await built.run('apply')).warnings.join()).toContain('Memory QoS is off in this configuration');
  expect((await built.run('apply', '--profile', 'protect')).warnings.join()).not.toContain('is off');
});

it('apply does not say that Memory QoS is off if the values of an override are in place', async () => {
  const built = await BuiltNode.of({ pods: [runningPod('web', '1Gi')] });
  const config = built.json('nodeqos.json', {
    apiVersion: 'nodeqos.dev/v1alpha1',
    kind: 'NodeQosConfiguration',
    overrides: { rules: [{ namespaces: ['default'], set: { 'memory-high': '2Gi' } }] },
  });
  expect((await built.run('apply', '--config', config)).stdout).toContain('1 value written');
  expect((await built.run('apply', '--config', config)).warnings.join()).not.toContain('is off');
});
