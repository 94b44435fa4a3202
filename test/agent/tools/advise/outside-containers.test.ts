// What advise, fleet and explain say of memory that no container shows.
import { describe, expect, it } from 'vitest';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container } from '#test/fakes/cluster/pods.ts';
import { BuiltNode, GI, MI, runningPod } from '#test/fakes/node/built-node.ts';
import { run } from '#test/fakes/program/run-command.ts';

const POD = 'kubepods/burstable/podcache';
const RESERVING = { systemReserved: { memory: '1Gi' } };

interface Entry {
  readonly code: string;
  readonly sentence: string;
  readonly evidence: PlainRecord;
  readonly suggested: object | null;
}

function nodeOf(spec: PlainRecord = {}, used = '300Mi'): Promise<BuiltNode> {
  const pods = [runningPod('cache', '512Mi', { spec })];
  return BuiltNode.of({ pods, usage: { 'cache/app': used }, kubelet: RESERVING });
}

function addTo(node: BuiltNode, file: string, key: string, amount: number): void {
  const line = new RegExp(`(?<=^${key}:? +)\\d+`, 'm');
  node.edit(file, (text) => text.replace(line, (old) => String(Number(old) + amount)));
}

/** Takes memory from the machine, and charges it to nobody. */
function take(node: BuiltNode, bytes: number): void {
  for (const key of ['MemFree', 'MemAvailable']) addTo(node, 'proc/meminfo', key, -bytes / 1024);
}

/** Charges a cgroup and all above it. */
function charge(node: BuiltNode, cgroup: string, bytes: number, keys = ['anon', 'inactive_anon']): void {
  for (const names = cgroup.split('/'); names.length > 0; names.pop()) {
    const path = `sys/fs/cgroup/${names.join('/')}`;
    node.edit(`${path}/memory.current`, (text) => `${Number(text) + bytes}\n`);
    for (const key of keys) addTo(node, `${path}/memory.stat`, key, bytes);
  }
  for (const key of keys) addTo(node, 'sys/fs/cgroup/memory.stat', key, bytes);
  take(node, bytes);
}

function chargeNew(node: BuiltNode, cgroup: string, bytes: number): void {
  node.writeCgroups({
    [`${cgroup}/memory.current`]: '0\n',
    [`${cgroup}/memory.stat`]: node.read('sys/fs/cgroup/memory.stat').replace(/ \d+/g, ' 0'),
  });
  charge(node, cgroup, bytes);
}

const leaveFiles = (node: BuiltNode, bytes: number) => {
  charge(node, POD, bytes, ['file', 'shmem', 'inactive_anon']);
};

async function adviceOf(answer: Promise<object>): Promise<readonly Entry[]> {
  return ((await answer) as { advice: readonly Entry[] }).advice;
}

const advise = (node: BuiltNode, ...argv: readonly string[]) =>
  adviceOf(node.ask('advise', '--profile', 'protect', ...argv));

async function said(node: BuiltNode, ...argv: readonly string[]): Promise<string> {
  return (await node.run(...argv)).stdout.replace(/\s+/g, ' ');
}

describe('memory of a pod that is in none of its containers', () => {
  it('is reported by advise, fleet and explain if an ended container left it behind', async () => {
    const node = await nodeOf();
    leaveFiles(node, 2 * GI);
    const entry = { code: 'request-too-low', pod: 'cache', suggested: null };
    expect(await advise(node)).toMatchObject([entry]);
    expect(await adviceOf(node.askCapture('advise', '--profile', 'protect'))).toMatchObject([entry]);
    expect(JSON.parse((await run('fleet', node.root, '-o', 'json')).stdout)).toMatchObject({
      advice: [entry],
    });
    const text = await said(node, 'advise');
    expect(text).toMatch(
      /requests 512Mi.* in shared memory.* add up to 2816Mi.*1 workload has a pod that is too small/,
    );
    expect(text).not.toContain('None of');
    const patch = await node.run('advise', '-o', 'patch');
    expect([patch.status, patch.stderr]).toEqual([1, expect.stringContaining('the advice has no value')]);
    expect(await advise(node, '--workload', 'other')).toEqual([]);
    expect(await said(node, 'explain', 'cache')).toMatch(
      /Memory outside containers .* memory-backed emptyDir/,
    );
  });

  it('is reported with its cgroup, also if the container has advice of its own', async () => {
    const node = await nodeOf({}, '600Mi');
    chargeNew(node, `${POD}/docker`, GI);
    expect(await advise(node)).toMatchObject([{ evidence: { cgroup: 'docker' } }, { container: 'app' }]);
    expect(await said(node, 'explain', 'cache')).toContain('in the cgroup docker beside them');
  });

  it('needs no advice while the request covers it', async () => {
    const node = await nodeOf();
    leaveFiles(node, 200 * MI);
    expect(await advise(node)).toEqual([]);
  });

  it("has high severity near the pod's limit", async () => {
    const node = await nodeOf({ containers: [container('app', { memory: '1Gi' }, { memory: '1Gi' })] });
    leaveFiles(node, 700 * MI);
    expect(await advise(node)).toMatchObject([{ code: 'limit-too-low', severity: 'high' }]);
  });

  it("is estimated from the working set in the kubelet's statistics", async () => {
    const node = await nodeOf();
    const memory = (workingSetBytes: number) => ({ rssBytes: 300 * MI, workingSetBytes });
    const codesAt = async (bytes: number) => {
      const pod = {
        podRef: { namespace: 'default', name: 'cache', uid: 'cache' },
        memory: memory(bytes),
        containers: [{ name: 'app', memory: memory(300 * MI) }],
      };
      const summary = node.json('summary.json', { node: { nodeName: 'n1' }, pods: [pod] });
      const argv = ['--offline', '--pods', node.path('pods.json'), '--stats', `summary:${summary}`];
      const { stdout } = await run('advise', ...argv, '--profile', 'protect', '-o', 'json');
      return (JSON.parse(stdout) as { advice: readonly Entry[] }).advice.map(({ code }) => code);
    };
    expect([await codesAt(301 * MI), await codesAt(2 * GI)]).toEqual([[], ['cache-not-covered']]);
  });
});

it('compares a pod-level request with the pod as a whole', async () => {
  const spec = { containers: [container('app')], resources: { requests: { memory: '1Gi' } } };
  expect(await advise(await nodeOf(spec, '900Mi'))).toEqual([]);
  const [entry] = await advise(await nodeOf(spec, '2Gi'));
  expect(entry?.sentence).toContain('Raise the pod-level request in spec.resources to 2432Mi');
});

describe('a cgroup outside the pods', () => {
  it.each([
    { cgroup: 'docker', gibibytes: 4, hasValue: false },
    { cgroup: `docker-${'c'.repeat(64)}.scope`, gibibytes: 4, hasValue: false },
    { cgroup: 'scanner.slice', gibibytes: 6, hasValue: true },
    { cgroup: 'scanner.slice', gibibytes: 11, hasValue: false },
  ])(
    'is reported by advise and explain: $cgroup with $gibibytes Gi',
    async ({ cgroup, gibibytes, hasValue }) => {
      const node = await nodeOf();
      chargeNew(node, cgroup, gibibytes * GI);
      const [entry, ...others] = await advise(node);
      expect(entry).toMatchObject({ code: 'reservation-too-low', evidence: { cgroup } });
      expect([entry?.suggested !== null, others]).toEqual([hasValue, []]);
      expect(await said(node, 'explain', 'cache')).toContain(`The cgroup /${cgroup} holds ${gibibytes}Gi`);
    },
  );

  it('is reported by explain for a pod that was evicted', async () => {
    const pods = [runningPod('lost', '1Gi', { status: { phase: 'Failed', reason: 'Evicted' } })];
    const node = await BuiltNode.of({ pods });
    chargeNew(node, 'docker', 9 * GI);
    expect(await said(node, 'explain', 'lost')).toContain('The cgroup /docker holds 9Gi');
  });
});

describe('memory that no cgroup accounts for', () => {
  it('is reported with its amount by advise and explain', async () => {
    const node = await nodeOf();
    take(node, 6 * GI);
    const [entry] = await advise(node);
    expect(entry).toMatchObject({ code: 'reservation-too-low', suggested: null });
    expect(Number(entry?.evidence['unaccountedBytes']) / GI).toBeCloseTo(6, 1);
    expect(await said(node, 'explain', 'cache')).toContain('no cgroup accounts for it');
  });

  const KIB = (6 * GI) / 1024;
  it.each([
    ['huge pages', 'proc/meminfo', `Hugetlb: ${KIB} kB\n`],
    ["a driver's idle pool", 'proc/meminfo', `GPUReclaim: ${KIB} kB\n`],
    ['page tables', 'proc/meminfo', `PageTables: ${KIB} kB\n`],
    ['the free lists of CPUs', 'proc/zoneinfo', `    count: ${KIB / 4}\n`],
    ['the cache of ZFS', 'proc/spl/kstat/zfs/arcstats', `size 4 ${6 * GI}\nc_min 4 0\n`],
    ['the host of a node that is a container', 'sys/fs/cgroup/memory.current', `${GI}\n`],
  ])('does not include %s', async (_, file, text) => {
    const node = await nodeOf();
    take(node, 6 * GI);
    node.write(file, file === 'proc/meminfo' ? node.read(file) + text : text);
    expect(await said(node, 'advise')).toMatch(/^(?!.*no cgroup accounts).*None of 1 container/);
  });
});

it('is not mentioned on a node that has none', async () => {
  const node = await nodeOf();
  expect(await advise(node)).toEqual([]);
  expect(await node.ask('explain', 'cache')).not.toHaveProperty('outsideContainers');
});
