import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { container } from '#test/fakes/cluster/pods.ts';
import { BuiltNode, GI, MI, runningPod } from '#test/fakes/node/built-node.ts';
import { CONTROL_CHARACTER, HOSTILE_NAMES } from '#test/fakes/program/hostile-names.ts';
import { run } from '#test/fakes/program/run-command.ts';

const OOM = {
  exitCode: 137,
  reason: 'OOMKilled',
  startedAt: '2026-03-01T00:00:00Z',
  finishedAt: '2026-03-01T03:00:00Z',
  message: 'hunter2',
};
const withStatus = (name: string, status: Record<string, never> | object, limits = {}) =>
  runningPod(name, '1Gi', {
    spec: { containers: [container('app', { memory: '1Gi' }, limits)] },
    status: { containerStatuses: [{ name: 'app', containerID: 'containerd://c', ...status }] },
  });
const PODS = [
  withStatus('api', { restartCount: 3, lastState: { terminated: OOM } }, { memory: '2Gi' }),
  withStatus('free', { lastState: { terminated: OOM } }),
  withStatus('loop', {
    restartCount: 1,
    state: { waiting: { reason: 'CrashLoopBackOff' } },
    lastState: { terminated: { exitCode: 2, reason: 'Error' } },
  }),
  withStatus('odd', { restartCount: 'many', lastState: 7 }),
  runningPod('report', '1Gi', {
    status: {
      phase: 'Failed',
      reason: 'Evicted',
      message: `Low on memory; using 3145728Ki. ${Object.values(HOSTILE_NAMES).join()}`,
    },
  }),
  runningPod('done', '1Gi', { status: { phase: 'Succeeded' } }),
];
const KILL = {
  time: '2026-03-01T03:00:01.000Z',
  kind: 'oom-kill',
  namespace: 'default',
  name: 'api',
  uid: 'api',
  container: 'app',
};
const EVICTION = JSON.parse(
  readFileSync('test/fixtures/audit/eviction-0.1.0.jsonl', 'utf8').trim().split('\n')[1] ?? '',
) as Record<'namespace' | 'name' | 'uid', string>;
const EVICTED = `${EVICTION.namespace}/${EVICTION.name}`;

async function nodeWith(...records: readonly object[]): Promise<BuiltNode> {
  const node = await BuiltNode.of({ pods: PODS });
  mkdirSync(`${node.root}/var/lib/nodeqos`, { recursive: true });
  if (records.length > 0)
    writeFileSync(
      `${node.root}/var/lib/nodeqos/audit.jsonl`,
      records.map((one) => JSON.stringify(one)).join('\n'),
    );
  return node;
}

async function sentences(answer: Promise<object>): Promise<readonly string[]> {
  return ((await answer) as { sentences: readonly string[] }).sentences;
}

describe('explain begins with what happened', () => {
  it('from the status alone, also in a capture, which omits the termination message', async () => {
    const node = await nodeWith();
    const told = await sentences(node.ask('explain', 'api', '-n', 'default'));
    expect(told.slice(0, 2)).toEqual([
      'Container app was OOM-killed at 2026-03-01 03:00:00 UTC, after running for 3 h. Its limit is 2Gi; the status does not say whether that was reached or the node ran out of memory.',
      'Container app has restarted 3 times.',
    ]);
    expect(await sentences(node.askCapture('explain', 'api'))).toEqual(told);
    expect(JSON.stringify(await node.askCapture('explain', 'api'))).not.toContain('hunter2');
    expect((await sentences(node.ask('explain', 'free')))[0]).toContain(
      'It has no memory limit, so the node',
    );
    expect((await sentences(node.ask('explain', 'loop')))[0]).toBe(
      'Container app has restarted once, is waiting in CrashLoopBackOff and last ended with exit code 2.',
    );
    expect((await sentences(node.ask('explain', 'odd')))[0]).toContain('No OOM kill');
  });

  it('without mixing up two pods of the same name', async () => {
    const ofEarlier = {
      ...KILL,
      ...{ namespace: EVICTION.namespace, name: EVICTION.name },
      time: '2020-01-01T00:00:00.000Z',
      uid: 'earlier',
    };
    const node = await nodeWith(
      ofEarlier,
      EVICTION,
      { ...ofEarlier, namespace: 'default', name: 'api' },
      KILL,
    );
    const gone = (await node.ask('explain', EVICTED)) as { report: object; sentences: string[] };
    expect(JSON.stringify(gone.report)).not.toContain('OOM-killed');
    expect(gone.sentences).toContainEqual(
      expect.stringContaining('OOM-killed in an earlier pod of this name'),
    );
    expect((await sentences(node.ask('explain', 'api')))[0]).toMatch(
      /UTC.* In earlier pods of this name, it had been OOM-killed once/,
    );
  });

  it("with the audit log's figures only if they are for the same OOM kill", async () => {
    const earlier = { ...KILL, time: '2026-03-01T00:00:00.000Z' };
    const node = await nodeWith(earlier, { ...KILL, limit: { of: 'pod', bytes: 2 * GI } }, KILL, {
      ...earlier,
      name: 'free',
      uid: 'free',
      limit: { of: 'node' },
    });
    expect((await sentences(node.ask('explain', 'api')))[0]).toBe(
      'Container app was OOM-killed at 2026-03-01 03:00:01 UTC, after running for 3 h. The pod as a whole reached its limit of 2Gi. It had been OOM-killed once before, last at 2026-03-01 00:00:00 UTC.',
    );
    expect((await sentences(node.ask('explain', 'free')))[0]).toMatch(
      /03:00:00 UTC.*no memory limit.*once before/,
    );
  });

  it('with throttling at memory.high and the last stall', async () => {
    const node = await nodeWith({
      time: KILL.time,
      kind: 'stuck',
      pod: 'default/odd',
      container: 'app',
      highBytes: GI,
      action: 'no-room',
    });
    const cgroup = 'sys/fs/cgroup/kubepods/burstable/pododd/c';
    for (const file of ['memory.events', 'memory.events.local'])
      node.edit(`${cgroup}/${file}`, (text) => text.replace('high 0', 'high 7000'));
    for (const file of ['memory.high', 'memory.current']) node.edit(`${cgroup}/${file}`, () => `${GI}\n`);
    expect((await sentences(node.ask('explain', 'odd'))).slice(0, 2)).toEqual([
      'Since it started, container app was throttled at memory.high 7000 times. It is at its memory.high of 1Gi now.',
      'nodeqos last found container app stuck under a memory.high of 1Gi at 2026-03-01 03:00:01 UTC, when the node had no room to raise it.',
    ]);
  });

  it.each([[[]], [['--evicted']], [['-o', 'html']]])(
    "for the kubelet's eviction, with %j",
    async (options) => {
      const { status, stdout } = await (await nodeWith()).run('explain', 'report', ...options);
      expect([status, stdout]).toEqual([
        0,
        expect.stringMatching(/report was evicted by the kubelet.*Low on memory; using 3Gi/s),
      ]);
      expect(stdout.replaceAll('\n', '')).not.toMatch(CONTROL_CHARACTER);
      expect(stdout.includes('<img')).toBe(!options.includes('html'));
    },
  );

  it('for a pod that has finished or is gone', async () => {
    const node = await nodeWith(EVICTION, { ...KILL, name: 'gone' });
    expect((await node.run('explain', 'done')).stdout).toContain('default/done has ended: Succeeded');
    expect(await node.askCapture('explain', 'report')).toMatchObject({
      kind: 'PodHistory',
      phase: 'Failed',
      happened: { disruption: { reason: 'Evicted' } },
    });
    expect((await node.run('explain', EVICTED)).stdout).toBe(
      (await node.run('explain', EVICTED, '--evicted')).stdout,
    );
    expect((await node.run('explain', 'gone')).stdout).toContain('Container app was OOM-killed at');
    const copy = await run(
      'explain',
      'gone',
      '--offline',
      '--audit-log',
      `${node.root}/var/lib/nodeqos/audit.jsonl`,
    );
    expect(copy.stdout).toContain('Container app was OOM-killed at');
  });

  it('--evicted exits 65 for a pod that still runs', async () => {
    const { status, stderr } = await (await nodeWith(KILL)).run('explain', 'api', '--evicted');
    expect([status, stderr]).toEqual([65, expect.stringContaining('has no eviction of default/api')]);
  });

  it("explain exits 64 if the pod's name and -n give different namespaces", async () => {
    expect((await run('explain', 'a/b', '-n', 'c')).status).toBe(64);
  });
});

describe("the eviction report for a pod's owner", () => {
  const reportOf = async (grown: object) => {
    const node = await nodeWith({
      ...EVICTION,
      growing: [{ ...grown, grownBytes: 360 * MI, overMs: 60_000 }],
    });
    return (await node.run('explain', EVICTED)).stdout;
  };

  it('names the pod that grew', async () => {
    expect(await reportOf({ namespace: 'a', name: 'leak', uid: 'l' })).toMatch(
      /a\/leak grew by 360Mi within 60 s.*What to change\n {2}- Tell the owner of a\/leak/s,
    );
  });

  it('names the growing pod that the eviction made room for', async () => {
    const [own] = (EVICTION as unknown as { rank: object[] }).rank;
    const rank = [{ ...own, firstBy: 'stand-in', roomFor: { pod: 'a/db', reason: 'lower-priority' } }];
    const { stdout } = await (await nodeWith({ ...EVICTION, rank })).run('explain', EVICTED);
    expect(stdout).toMatch(/What to change\n {2}- Tell the owner of a\/db.*made\s+room/s);
  });

  it('suggests neither a request nor a priority to a pod that was growing', async () => {
    const report = await reportOf(EVICTION);
    expect(report).toContain('What to change\n  - Find out why its memory grew');
    expect(report).not.toMatch(/- Request \d|- Raise the priority/);
  });
});

it('suggests the profile of the last agent that ran, until one runs with the configured profile', async () => {
  const node = await BuiltNode.of({ pods: [runningPod('web', '1Gi')] });
  const hints = async (...argv: readonly string[]) =>
    (await node.ask('explain', 'web', ...argv)).warnings.flatMap(({ code, message }) =>
      code === 'agent-profile-differs' ? message : [],
    );
  await node.run('run', '--once', '--enforce', '--listen', 'none', '--profile', 'protect');
  expect(await hints()).toEqual([expect.stringContaining('add --profile protect to match it')]);
  expect([...(await hints('--profile', 'protect')), ...(await hints('--profile', 'kubelet'))]).toEqual([]);
  await node.run('run', '--once', '--listen', 'none');
  expect(await hints()).toEqual([]);
});
