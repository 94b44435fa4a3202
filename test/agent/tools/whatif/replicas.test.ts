import { afterAll, describe, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import type { PreemptionPlan } from '#agent/tools/whatif/rules/preempt/preemption-plan.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

const place = new TempFolder();
afterAll(() => {
  place.remove();
});

const NODE = {
  apiVersion: 'v1',
  kind: 'Node',
  metadata: { name: 'n1' },
  status: { allocatable: { memory: '2Gi', cpu: '4', pods: '2000' } },
};
const labels = { app: 'api' };
const containers = (memory: string) => [{ name: 'app', image: 'app', resources: { requests: { memory } } }];

function running(name: string, memory: string, parts: { labels?: object; priority?: number } = {}) {
  const spec = { nodeName: 'n1', priority: parts.priority, containers: containers(memory) };
  return { apiVersion: 'v1', kind: 'Pod', metadata: { name, labels: parts.labels }, spec };
}

function deployment(replicas: number | string, memory: string) {
  const template = { metadata: { labels }, spec: { containers: containers(memory) } };
  const spec = { replicas, selector: { matchLabels: labels }, template };
  return { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'api' }, spec };
}

async function ask(workload: object, pods: readonly object[] = [], output = 'json', file = 'api.json') {
  const snapshot = place.write('cluster.json', JSON.stringify({ kind: 'List', items: [NODE, ...pods] }));
  const manifest = place.write(file, JSON.stringify(workload));
  const io = new RecordingIo();
  const status = await runProgram(['preempt', '--snapshot', snapshot, '--pod', manifest, '-o', output], io);
  return { status, stdout: io.stdout, plan: () => JSON.parse(io.stdout) as PreemptionPlan };
}

describe('preempt --pod FILE', () => {
  it('says that all replicas fit, without a warning', async () => {
    const { status, plan } = await ask(deployment(2, '700Mi'));
    expect([status, plan()]).toMatchObject([0, { replica: { number: 2, of: 2 }, warnings: [] }]);
  });

  it.each(['2', 'two', 2.5])('refuses %j replicas', async (replicas) => {
    expect(await ask(deployment(replicas, '1500Mi'))).toMatchObject({ status: 65, stdout: '' });
  });

  it('reads a file whose name is in capitals', async () => {
    expect((await ask(deployment(2, '700Mi'), [], 'json', 'API.JSON')).status).toBe(0);
  });

  it('names the first replica that gets no node, and does not advise it to preempt its siblings', async () => {
    const { status, plan } = await ask(deployment(12, '700Mi'));
    expect([status, plan().replica]).toEqual([1, { number: 3, of: 12 }]);
    expect(plan().advice?.map(({ kind }) => kind)).toEqual(['request']);
    expect((await ask(deployment(12, '700Mi'), [], 'table')).stdout).toMatch(
      /^New replica 3 of 12 of default\/api cannot be scheduled/,
    );
  });

  it('simulates only the first 1,000 replicas of a larger workload', async () => {
    const tooLarge = await ask(deployment(1001, '700Mi'));
    expect([tooLarge.status, tooLarge.plan()]).toMatchObject([
      1,
      { replica: { number: 3, of: 1001 }, warnings: [] },
    ]);
    expect((await ask(deployment(2 ** 31 - 1, '1Mi'))).plan()).toMatchObject({
      replica: { number: 1000 },
      warnings: [{ code: 'replicas-not-simulated' }],
    });
  });

  it('reports a preemption that only the last replica needs', async () => {
    const { plan } = await ask(deployment(3, '500Mi'), [running('batch', '1000Mi', { priority: -1 })]);
    expect(plan()).toMatchObject({
      outcome: 'planned',
      replica: { number: 3 },
      victims: [{ name: 'batch' }],
    });
  });

  it('counts the running replicas, and treats the manifest as an update if all are running', async () => {
    const pods = [running('api-5d-a', '700Mi', { labels: { ...labels, 'pod-template-hash': '5d' } })];
    expect((await ask(deployment(2, '700Mi'), pods)).plan().replica).toEqual({ number: 1, of: 1 });
    const { assumptions } = (await ask(deployment(1, '700Mi'), pods)).plan();
    expect(assumptions).toContainEqual(expect.stringContaining('its pod template has changed'));
  });

  it('does not count a pod as a replica by its labels alone', async () => {
    const pods = [running('api-test', '1Mi', { labels })];
    expect((await ask(deployment(2, '700Mi'), pods)).plan().replica).toEqual({ number: 2, of: 2 });
  });

  it("uses a Job's parallelism as its replica count, capped at its completions", async () => {
    const template = { spec: { restartPolicy: 'Never', containers: containers('100Mi') } };
    const spec = { parallelism: 5, completions: 3, template };
    const { plan } = await ask({ apiVersion: 'batch/v1', kind: 'Job', metadata: { name: 'import' }, spec });
    expect(plan().replica).toEqual({ number: 3, of: 3 });
  });
});
