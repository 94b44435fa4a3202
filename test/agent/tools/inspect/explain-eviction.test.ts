import { readFileSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { BuiltNode, runningPod } from '#test/fakes/node/built-node.ts';
import { run } from '#test/fakes/program/run-command.ts';

const RELEASED = 'test/fixtures/audit/eviction-0.1.0.jsonl';
const [BEGAN = {}, ENDED = {}] = readFileSync(RELEASED, 'utf8')
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line) as object);
const POD = 'bakery/flour-report-28841760-kk8dp';
const place = new TempFolder();
afterAll(() => {
  place.remove();
});

function log(name: string, ...records: readonly object[]): string {
  return place.write(name, records.map((record) => `${JSON.stringify(record)}\n`).join(''));
}

describe('explain --evicted', () => {
  it.each([
    [
      'Remove the annotation, unless the pod is meant to be evicted first',
      { annotations: { allow: ['evict-first'] } },
    ],
    [
      "Ask the node's operator about their rule",
      { rules: [{ labels: { app: 'eager' }, set: { evict: 'first' } }] },
    ],
  ])(
    "finds the agent's log, and advises no priority for a pod that rank marks as first: %s",
    async (title, overrides) => {
      const metadata = {
        name: 'eager',
        uid: 'eager',
        labels: { app: 'eager' },
        annotations: { 'nodeqos.dev/evict': 'first' },
      };
      const node = await BuiltNode.of({
        hasKubelet: true,
        pods: [runningPod('hog', '1Gi'), { ...runningPod('eager', '1Gi'), metadata }],
        usage: { 'hog/app': '8Gi', 'eager/app': '2Gi' },
        kubelet: { evictionHard: { 'memory.available': '8Gi' } },
      });
      const config = node.json('nodeqos.yaml', {
        apiVersion: 'nodeqos.dev/v1alpha1',
        kind: 'NodeQosConfiguration',
        stateDir: '/state',
        overrides,
      });
      expect((await node.run('rank', '--config', config)).stdout).toMatch(
        / \*1\. +default\/eager.* 2\. +default\/hog.*those with \* ahead/s,
      );
      await node.run('run', '--once', '--listen', 'none', '--config', config);
      expect(await node.ask('explain', 'eager', '--evicted', '--config', config)).toMatchObject({
        kind: 'EvictionReport',
        title: 'default/eager would have been evicted',
        advice: [
          { change: 'request', value: '2458Mi', firstInstead: 'default/hog' },
          { change: 'promotion', title, firstInstead: 'default/hog' },
        ],
      });
    },
  );

  it.each([
    ['this pod', {}, true, true],
    [
      'another pod',
      { growing: [{ namespace: 'a', name: 'b', uid: 'b', growthPerSecond: 1024 }] },
      true,
      false,
    ],
    ['another signal', { signal: 'nodefs.available' }, false, false],
    ['a shortage that receded', { over: true }, false, false],
    ['a shortage long ago', { time: '2020-01-01T00:00:00Z' }, false, false],
  ])('suspects a leak only on evidence: a forecast about %s', async (name, fields, isShown, isAdvised) => {
    const growing = [{ ...BEGAN, kind: undefined, growthPerSecond: 1024 }];
    const file = log(name, { ...BEGAN, kind: 'forecast', growing, over: false, ...fields }, BEGAN, ENDED);
    const { stdout } = await run('explain', POD, '--audit-log', file);
    expect([stdout.includes('by 60Ki/min'), stdout.includes('A leak')]).toEqual([isShown, isAdvised]);
  });

  it('reads the records of release 0.1.0', async () => {
    const { stdout, warnings } = await run('explain', POD, '--audit-log', RELEASED, '--node-name', 'n1');
    expect(stdout).toMatch(/was evicted\n.*- Request \d+Mi of memory.*Node +n1\n.*\(this pod\)/s);
    expect(warnings).toEqual([]);
    expect((await run('explain', POD, '--audit-log', RELEASED, '-o', 'html')).stdout).toContain(
      `<h1>${POD} was evicted</h1>`,
    );
  });

  it('joins an eviction across rotated files and a restart of the agent', async () => {
    log('rotated.2', BEGAN);
    log('rotated.1', { ...ENDED, outcome: 'still-there', handedOver: true });
    const rotated = log('rotated', { ...ENDED, rank: [], message: 'resumed' });
    expect(await run('explain', POD, '--audit-log', rotated)).toEqual(
      await run('explain', POD, '--audit-log', RELEASED),
    );
  });

  it('bases its size advice on the first eviction if the pod was evicted again while terminating', async () => {
    const began = { ...BEGAN, evictor: 'api' };
    const ended = { ...ENDED, evictor: 'api' };
    const again = { time: '2099-01-01T00:00:00.000Z', rank: [], message: 'for its sandbox' };
    const twice = log('twice', began, { ...began, ...again }, { ...ended, ...again });
    const { stdout } = await run('explain', POD, '--audit-log', twice);
    const once = await run('explain', POD, '--audit-log', log('once', began, ended));
    expect(stdout).toContain(/- Request \d+Mi of memory/.exec(once.stdout)?.[0] ?? 'a size');
    expect(stdout).not.toContain('2099');
  });

  it('reports the last eviction, or the one that --at selects, and warns about the others and about damaged records', async () => {
    const time = '2020-01-01T00:00:00.500Z';
    const file = log('several', { ...ENDED, time, outcome: 'dry-run' }, BEGAN, { kind: 'eviction' });
    const { stdout, warnings } = await run('explain', POD, '--audit-log', file);
    expect(stdout).toContain('no outcome is recorded');
    expect(warnings).toEqual([expect.stringContaining(`${file}:3`), expect.stringContaining(time)]);
    const chosen = await run('explain', POD, '--audit-log', file, '--at', '2020-01-01T00:00:00Z');
    expect(chosen.stdout).toContain('would have been evicted');
    expect(chosen.warnings).toEqual([expect.stringContaining(`${file}:3`)]);
  });

  it.each([
    [[`${POD}x`, '--audit-log', RELEASED], 65, `did you mean ${POD}?`],
    [[POD, '--audit-log', RELEASED, '--at', '2020-01-01T00:00:00Z'], 65, 'by that time, only at'],
    [[POD, '--audit-log', 'package.json'], 65, 'it has none at all'],
    [[POD, '--audit-log', '/dev/zero'], 65, 'the line is too long'],
    [[POD, '--audit-log', 'none.jsonl'], 66, 'there is no such file'],
    [[POD, '--audit-log', 'test'], 66, 'this is a directory'],
    [[POD, '--audit-log', RELEASED, '--at', 'noon'], 64, 'give a time such as'],
    [[POD, '--evicted', '--offline'], 64, 'recorded only on their node'],
  ])('rejects %j', async (args, status, message) => {
    const answer = await run('explain', ...args);
    expect([answer.status, answer.stderr]).toEqual([status, expect.stringContaining(message)]);
  });
});
