// What advise reads of a node, such that no advice does harm when it is pasted.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { dayOf } from '#agent/decide/sizing/history.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container, podDocument } from '#test/fakes/cluster/pods.ts';
import { BuiltNode, GI, MI } from '#test/fakes/node/built-node.ts';
import { run } from '#test/fakes/program/run-command.ts';

const DAY_MS = 86_400_000;
const POD = 'sys/fs/cgroup/kubepods/burstable/poddb-0';
const CONTAINER = `${POD}/c`;

interface Parts {
  readonly request?: string;
  readonly limit?: string;
  readonly apiVersion?: string;
  readonly generation?: number;
  readonly startTime?: string;
  readonly status?: PlainRecord;
  readonly metadata?: PlainRecord;
}

/** The replica db-0 of a StatefulSet, on a node of 16Gi. */
function nodeOf(anon: string, parts: Parts = {}): Promise<BuiltNode> {
  const { request = '6Gi', limit = '8Gi', apiVersion = 'apps/v1', generation = 1, status } = parts;
  const ownerReferences = [{ apiVersion, kind: 'StatefulSet', name: 'db', uid: 'db', controller: true }];
  const pod = podDocument({
    name: 'db-0',
    metadata: { uid: 'db-0', generation, ownerReferences, ...parts.metadata },
    spec: { nodeName: 'n1', containers: [container('app', { memory: request }, { memory: limit })] },
    status: {
      phase: 'Running',
      startTime: parts.startTime ?? '2026-03-01T00:00:00Z',
      containerStatuses: [{ name: 'app', containerID: 'containerd://c', ...status }],
    },
  });
  return BuiltNode.of({ pods: [pod], usage: { 'db-0/app': anon } });
}

/** With a day in which it needed 40Mi, and no start. Only a pod without a controller is lowered on one node's history. */
async function watchedNode(isReplica = false): Promise<BuiltNode> {
  const node = await nodeOf('40Mi', isReplica ? {} : { metadata: { ownerReferences: [] } });
  const line = {
    ...(isReplica ? { kind: 'StatefulSet', workload: 'db' } : { kind: 'Pod', workload: 'db-0' }),
    ...{ namespace: 'default', container: 'app', pod: 'db-0' },
    ...{ isGuaranteed: false, firstSeenMs: 1, lastSeenMs: DAY_MS, watchedMs: DAY_MS, oomKills: 0 },
    ...{ heldBytes: 40 * MI, neededBytes: 40 * MI, mostBytes: 40 * MI },
  };
  for (const path of ['var/lib/nodeqos/history', 'sys/kernel/mm'])
    mkdirSync(`${node.root}/${path}`, { recursive: true });
  writeFileSync(`${node.root}/var/lib/nodeqos/history/${dayOf(Date.now())}.v1.jsonl`, JSON.stringify(line));
  return node;
}

function charge(
  node: BuiltNode,
  cgroup: string,
  currentBytes: number,
  stat: Readonly<Record<string, number>>,
): void {
  node.edit(`${cgroup}/memory.current`, () => `${currentBytes}\n`);
  for (const [key, bytes] of Object.entries(stat))
    node.edit(`${cgroup}/memory.stat`, (text) =>
      text.replace(new RegExp(`^${key} .*`, 'm'), `${key} ${bytes}`),
    );
}

/** The entry of the one container, on a line. */
async function entryOf(...argv: readonly string[]): Promise<string> {
  const { advice } = JSON.parse((await run(...argv, '-o', 'json')).stdout) as {
    advice: { code: string; pod?: string; sentence: string; suggested: { paste: string } | null }[];
  };
  const one = advice.find(({ pod }) => pod !== undefined);
  return one === undefined ? 'none' : `${one.code}: ${one.sentence} ${one.suggested?.paste ?? 'No number.'}`;
}

const advised = ({ root }: BuiltNode): Promise<string> => entryOf('advise', '--root', root);

describe('advise does not lower a request', () => {
  it('below the memory that the container needs', async () => {
    expect(await advised(await watchedNode())).toMatch(/^request-too-high: .*requests: \{memory: 4\dMi/);
  });

  it('while replicas on other nodes were not seen', async () => {
    expect(await advised(await watchedNode(true))).toMatch(/^request-unproven: .*other nodes.*No number/);
  });

  it('below the size of a file that is locked in memory', async () => {
    const node = await watchedNode();
    charge(node, CONTAINER, 5 * GI + 40 * MI, { file: 5 * GI, file_mapped: 5 * GI, unevictable: 5 * GI });
    expect(await advised(node)).toBe('none');
  });

  it("below the container's memory in zswap, which is counted once", async () => {
    const node = await watchedNode();
    node.edit(`${CONTAINER}/memory.swap.current`, () => `${2 * GI}\n`);
    charge(node, CONTAINER, GI + 40 * MI, { kernel: GI, zswap: GI, zswapped: 2 * GI, pgsteal: 1 });
    expect(await advised(node)).toMatch(/requests: \{memory: 2\d{3}Mi/);
  });

  it('below what an earlier run has left in a memory-backed emptyDir', async () => {
    const node = await watchedNode();
    charge(node, POD, 3 * GI + 40 * MI, { file: 3 * GI, shmem: 3 * GI });
    expect(await advised(node)).toMatch(/requests: \{memory: 3584Mi/);
  });

  it('below the usage of another cgroup in the pod', async () => {
    const node = await watchedNode();
    charge(node, POD, 3 * GI + 40 * MI, { anon: 3 * GI + 40 * MI });
    node.write({
      [`${POD}/docker/memory.current`]: '',
      [`${POD}/docker/memory.stat`]: node.read(`${POD}/memory.stat`),
    });
    charge(node, `${POD}/docker`, 3 * GI, { anon: 3 * GI });
    expect(await advised(node)).toMatch(/requests: \{memory: 3584Mi/);
  });

  it('below the inactive page cache under the multi-generational LRU, also in a capture', async () => {
    const node = await watchedNode();
    charge(node, CONTAINER, 5 * GI + 40 * MI, { file: 5 * GI, inactive_file: 5 * GI });
    expect(await advised(node)).toMatch(/^request-too-high/);
    mkdirSync(`${node.root}/sys/kernel/mm/lru_gen`);
    writeFileSync(`${node.root}/sys/kernel/mm/lru_gen/enabled`, '0x0007\n');
    await node.run('capture', node.scratch.path('node.tar.gz'));
    for (const root of [node.root, node.scratch.path('node.tar.gz')])
      expect(await entryOf('advise', '--root', root)).toMatch(
        /^request-unproven: .*5Gi more of page cache.*No number/,
      );
  });

  it('below the memory.peak of a startup that no agent watched, also in a capture', async () => {
    const node = await watchedNode();
    node.edit(`${CONTAINER}/memory.peak`, () => `${2600 * MI}\n`);
    await node.run('capture', node.scratch.path('node.tar.gz'));
    for (const root of [node.root, node.scratch.path('node.tar.gz')])
      expect(await entryOf('advise', '--root', root)).toMatch(/requests: \{memory: 3Gi/);
  });

  it('after an OOM kill that only memory.events counts', async () => {
    const node = await watchedNode();
    node.edit(`${CONTAINER}/memory.events`, (text) => text.replace('oom_kill 0', 'oom_kill 1'));
    expect(await advised(node)).toMatch(/^request-unproven: .*OOM kill.*No number/);
    expect((await node.run('explain', 'db-0')).stdout).toContain('the kernel has OOM-killed 1 process');
  });
});

it('does not count lazily freed memory as unreclaimable', async () => {
  const node = await nodeOf('7800Mi');
  expect(await advised(node)).toMatch(/^limit-too-low/);
  charge(node, CONTAINER, 7800 * MI, { inactive_anon: 5400 * MI, inactive_file: 2400 * MI });
  expect(await advised(node)).toBe('none');
});

describe("an OOM kill in a pod's status", () => {
  const killed = (daysAgo: number, exit: PlainRecord = {}) => {
    const finishedAt = new Date(Date.now() - daysAgo * DAY_MS).toISOString();
    return {
      restartCount: 1,
      lastState: { terminated: { exitCode: 137, reason: 'OOMKilled', finishedAt, ...exit } },
    };
  };
  const looping = { state: { waiting: { reason: 'CrashLoopBackOff' } } };
  const atStart = {
    exitCode: 128,
    reason: 'StartError',
    message: 'runc: container init was OOM-killed (hunter2)',
  };

  it.each([
    ['of this week', { status: killed(1) }, true],
    ['of months ago', { status: killed(90) }, false],
    ['that may be from before a resize', { status: killed(1), generation: 2 }, false],
    ['that keeps a resized container down', { status: { ...killed(0), ...looping }, generation: 2 }, true],
    ['of the runtime at the start', { status: { ...killed(0, atStart), ...looping } }, true],
  ])(
    '%s: raises the limit only if the kill is recent and at the current limit, also in a capture',
    async (name, parts, isRaised) => {
      const node = await nodeOf('400Mi', parts);
      const expected = isRaised ? /^oom-killed: .*--limits=memory=12Gi$/ : /^none$/;
      expect(await advised(node)).toMatch(expected);
      await node.run('capture', node.scratch.path('node.tar.gz'));
      expect(await entryOf('advise', '--root', node.scratch.path('node.tar.gz')), name).toMatch(expected);
    },
  );

  it.each([
    ['a day', 31, /^oom-killed/],
    ['two months', 90, /^none$/],
  ])(
    'is dated from when a month-old capture was taken: a kill %s before the capture',
    async (_, daysAgo, expected) => {
      const node = await nodeOf('400Mi', { status: killed(daysAgo) });
      const [archive, unpacked] = [node.scratch.path('node.tar.gz'), node.scratch.path('unpacked')];
      await node.run('capture', archive);
      mkdirSync(unpacked);
      execFileSync('tar', ['-xzf', archive, '-C', unpacked]);
      // Only the manifest of a real host has this field.
      const takenAt = new Date(Date.now() - 30 * DAY_MS).toISOString();
      const manifest = `${unpacked}/nodeqos-capture.json`;
      writeFileSync(manifest, JSON.stringify({ ...JSON.parse(readFileSync(manifest, 'utf8')), takenAt }));
      expect(await entryOf('advise', '--root', unpacked)).toMatch(expected);
    },
  );

  it.each([
    [
      { exitCode: 143 },
      'A process of container app was OOM-killed at some time before the container ended with exit code 143',
    ],
    [atStart, 'the runtime was OOM-killed while it set the container up'],
  ])('is described by explain for the exit %j', async (exit, sentence) => {
    const answer = JSON.stringify(
      await (await nodeOf('400Mi', { status: killed(1, exit) })).askCapture('explain', 'db-0'),
    );
    expect(answer).toContain(sentence);
    expect(answer).not.toContain('hunter2');
  });

  it('of an old replica does not lower a limit that a rollout has raised, whichever node is read first', async () => {
    const old = await nodeOf('300Mi', { request: '512Mi', limit: '512Mi', status: killed(1) });
    const rolled = await nodeOf('300Mi', { request: '4Gi', limit: '4Gi', startTime: '2026-03-09T00:00:00Z' });
    expect(await entryOf('fleet', old.root, rolled.root)).toBe('none');
    expect(await entryOf('fleet', rolled.root, old.root)).toBe('none');
  });

  it('gets no suggested request if that would not fit on the node', async () => {
    const node = await nodeOf('400Mi', { request: '14Gi', limit: '15Gi', status: killed(1) });
    expect(await advised(node)).toMatch(/^oom-killed: .*needs a larger node first. No number/);
  });
});

it('suggests YAML instead of a kubectl command for a StatefulSet of another API group', async () => {
  const node = await nodeOf('400Mi', { request: '100Mi', apiVersion: 'apps.kruise.io/v1beta1' });
  expect(await advised(node)).toMatch(/ resources: \{requests: \{memory: 464Mi\}\}$/);
});

it("tells Helm users to change the chart's values", async () => {
  const metadata = { labels: { 'app.kubernetes.io/managed-by': 'Helm' } };
  expect(await advised(await nodeOf('7Gi', { metadata }))).toMatch(/chart's values\. resources: /);
  expect((await (await nodeOf('7Gi')).run('advise')).stdout).toContain(
    'If Helm manages a workload, change its values',
  );
});

it('recognises an injected container by managedFields and leaves it out of the patch, also in a capture', async () => {
  const fieldsV1 = { 'f:spec': { 'f:containers': { 'k:{"name":"app"}': { 'f:name': {} } } } };
  const pod = podDocument({
    metadata: {
      uid: 'web',
      ownerReferences: [{ kind: 'StatefulSet', name: 'web', controller: true }],
      managedFields: [{ fieldsV1 }],
    },
    spec: {
      nodeName: 'n1',
      containers: ['tracer', 'app'].map((name) => container(name, { memory: '64Mi' })),
    },
    status: { phase: 'Running' },
  });
  const node = await BuiltNode.of({ pods: [pod], usage: { 'web/app': '200Mi', 'web/tracer': '200Mi' } });
  await node.run('capture', node.scratch.path('node.tar.gz'));
  for (const root of [node.root, node.scratch.path('node.tar.gz')]) {
    const { stdout } = await run('advise', '--root', root, '-o', 'patch');
    expect(stdout.match(/- name: .*/g)).toEqual(['- name: app']);
    expect(stdout).toMatch(/container tracer: .*is injected/);
  }
});

it('says why there is nothing to patch', async () => {
  const { root } = await nodeOf('400Mi', { request: '100Mi', apiVersion: 'apps.kruise.io/v1beta1' });
  const patch = (...args: string[]) => run('advise', '--root', root, '-o', 'patch', ...args);
  expect(await patch()).toMatchObject({ status: 1, stdout: '' });
  expect((await patch()).stderr).toContain('no Deployment or other built-in workload to patch');
  expect((await patch('-n', 'shop')).stderr).toContain('no container should be resized');
});

it('filters by -n and --workload, sums the added requests, and prints a patch', async () => {
  const { root } = await nodeOf('7Gi');
  const advise = (...args: string[]) => run('advise', '--root', root, ...args);
  const { stdout } = await advise('-n', 'default', '--workload', 'web,d*');
  expect(stdout).toContain('1 of 1 container should be resized, which adds 2Gi of requests.');
  expect(stdout).not.toContain('the node\n');
  expect((await advise('-o', 'patch')).stdout).toMatch(
    /^kind: StatefulSet\n.*name: app\n.*memory: "8Gi"\n$/ms,
  );
  expect((await advise('-n', 'shop')).warnings).toContain('no workload that was measured matches -n shop');
});
