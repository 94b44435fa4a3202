import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { dayOf } from '#agent/decide/sizing/history.ts';
import { container } from '#test/fakes/cluster/pods.ts';
import { BuiltNode, MI, runningPod } from '#test/fakes/node/built-node.ts';
import { CONTROL_CHARACTER, HOSTILE_NAMES } from '#test/fakes/program/hostile-names.ts';
import { run } from '#test/fakes/program/run-command.ts';

const STORED = 'test/fixtures/state/history/2026-03-01.v1.jsonl';

interface Report {
  readonly advice: readonly {
    readonly code: string;
    readonly pod?: string;
    readonly suggested: { readonly paste: string } | null;
  }[];
  readonly warnings: readonly { readonly code: string }[];
}

async function report(...argv: readonly string[]): Promise<Report> {
  return JSON.parse((await run(...argv, '-o', 'json')).stdout) as Report;
}

function ofPods({ advice }: Report): readonly string[] {
  return advice.flatMap(({ code, pod }) => (pod === undefined ? [] : `${pod} ${code}`));
}

function smallNode(hungry = '900Mi'): Promise<BuiltNode> {
  return BuiltNode.of({
    pods: [runningPod('idle', '2Gi'), runningPod('hungry', '256Mi'), runningPod('fits', '512Mi')],
    usage: { 'idle/app': '100Mi', 'hungry/app': hungry, 'fits/app': '440Mi' },
  });
}

function dayFile({ root }: BuiltNode, daysAgo: number, version = 1): string {
  mkdirSync(`${root}/var/lib/nodeqos/history`, { recursive: true });
  return `${root}/var/lib/nodeqos/history/${dayOf(Date.now(), daysAgo)}.v${version}.jsonl`;
}

describe('advise', () => {
  it('from a single reading, reports low requests but not high ones, and says that it has only one reading', async () => {
    const node = await smallNode();
    expect(ofPods(await report('advise', '--root', node.root, '--min-watched', '1ms'))).toEqual([
      'hungry request-too-low',
    ]);
    expect((await node.run('advise')).stdout.replaceAll('\n', ' ')).toContain(
      '1 of 3 containers should be resized, which adds 832Mi of requests. This is based on one reading',
    );
  });

  it('reads version 1 of the history on the node and in a capture, including a Job that has ended', async () => {
    const node = await smallNode();
    copyFileSync(STORED, dayFile(node, 2));
    await node.run('capture', node.scratch.path('node.tar.gz'));
    for (const root of [node.root, node.scratch.path('node.tar.gz')])
      expect(ofPods(await report('advise', '--root', root))).toEqual([
        'backup-29538720-k2j4x oom-killed',
        'hungry request-too-low',
        'idle request-unproven',
      ]);
  });

  it('reports an OOM kill from the status of a container in CrashLoopBackOff', async () => {
    const node = await smallNode();
    const containerStatuses = [
      {
        name: 'app',
        restartCount: 4,
        state: { waiting: { reason: 'CrashLoopBackOff' } },
        lastState: { terminated: { exitCode: 137, reason: 'OOMKilled' } },
      },
    ];
    const containers = [container('app', { memory: '64Mi' }, { memory: '128Mi' })];
    const pods = node.list([
      runningPod('looping', '', { spec: { containers }, status: { containerStatuses } }),
    ]);
    const { stdout } = await run('advise', '--offline', '--pods', pods);
    expect(stdout).toContain('It was OOM-killed, probably at its limit of 128Mi');
    expect(stdout).toContain('resources: {requests: {memory: 152Mi}, limits: {memory: 192Mi}}');
  });

  it("reports an OOM kill in a Job's last run, but not in an earlier run", async () => {
    const node = await smallNode();
    const runOf = (name: string, startTime: string, reason: string) => ({
      ...runningPod(name, '', {
        spec: { containers: [container('app', { memory: '64Mi' }, { memory: '128Mi' })] },
        status: {
          startTime,
          phase: reason === 'Completed' ? 'Succeeded' : 'Failed',
          containerStatuses: [{ name: 'app', state: { terminated: { exitCode: 137, reason } } }],
        },
      }),
      metadata: { name, ownerReferences: [{ kind: 'Job', name: 'import', controller: true }] },
    });
    const killed = runOf('import-a', '2026-03-01T02:00:00Z', 'OOMKilled');
    const advised = async (...pods: object[]) =>
      (await run('advise', '--offline', '--pods', node.list(pods))).stdout;
    expect(await advised(killed)).toMatch(/Job default\/import.*OOM-killed.*limits: \{memory: 192Mi/s);
    expect(await advised(runOf('import-b', '2026-03-02T02:00:00Z', 'Completed'), killed)).not.toContain(
      'OOM',
    );
  });

  it('ignores history older than a week, and warns about history files of a newer release', async () => {
    const node = await smallNode();
    copyFileSync(STORED, dayFile(node, 9));
    copyFileSync(STORED, dayFile(node, 1, 2));
    const answer = await report('advise', '--root', node.root);
    expect(ofPods(answer)).toEqual(['hungry request-too-low']);
    expect(answer.warnings).toContainEqual(expect.objectContaining({ code: 'history-unreadable' }));
  });

  it("advises from the kubelet's statistics, and points to the agent's pod", async () => {
    const node = await smallNode();
    const agent = {
      ...runningPod('nodeqos-x', '128Mi'),
      metadata: {
        name: 'nodeqos-x',
        namespace: 'nodeqos',
        labels: { 'app.kubernetes.io/name': 'nodeqos-databases' },
        ownerReferences: [{ kind: 'DaemonSet', name: 'nodeqos-databases', controller: true }],
      },
    };
    const memory = (rss: number, workingSet = rss) => ({
      rssBytes: rss * MI,
      workingSetBytes: workingSet * MI,
      usageBytes: 9000 * MI,
    });
    const pod = (name: string, used: object) => ({
      podRef: { namespace: 'default', name, uid: name },
      memory: used,
      containers: [{ name: 'app', memory: used }],
    });
    const summary = node.json('summary.json', {
      node: {
        nodeName: 'n1',
        memory: { ...memory(2000), availableBytes: 14_000 * MI },
        systemContainers: [{ name: 'pods', memory: memory(1200) }],
      },
      pods: [pod('hungry', memory(900)), pod('cached', memory(100, 700))],
    });
    const pods = node.list([runningPod('hungry', '256Mi'), runningPod('cached', '256Mi'), agent]);
    const argv = ['advise', '--offline', '--pods', pods, '--stats', `summary:${summary}`];
    const answer = await report(...argv, '--kubelet-config', node.scratch.path('kubelet.json'));
    expect(ofPods(answer)).toEqual(['hungry request-too-low', 'cached cache-not-covered']);
    expect(answer.advice.find(({ code }) => code === 'reservation-too-low')?.suggested?.paste).toBe(
      'systemReserved: {memory: 1Gi}',
    );
    const { stdout } = await run(...argv);
    expect(stdout).toContain('kubectl -n nodeqos exec nodeqos-x -- nodeqos advise\n');
    expect(stdout).toContain('It had a working set of 700Mi');
    // Without the kubelet's configuration, only the Node tells what is reserved.
    expect(stdout).not.toContain('outside pods');
    const reservation = async (memory: string) => {
      const status = { capacity: { memory: '16Gi' }, allocatable: { memory } };
      const file = node.json('node.json', {
        apiVersion: 'v1',
        kind: 'Node',
        metadata: { name: 'n1' },
        status,
      });
      return (await report(...argv, '--node', file)).advice.filter(
        ({ code }) => code === 'reservation-too-low',
      );
    };
    expect(await reservation('14Gi')).toEqual([]);
    expect(await reservation('16000Mi')).toMatchObject([{ suggested: null }]);
  });

  it('reports node-level risks, and under protect omits those that the profile fixes', async () => {
    const node = await BuiltNode.of({
      pods: [runningPod('big', '1Gi')],
      usage: { 'big/app': '9Gi' },
      kubelet: { evictionHard: { 'nodefs.available': '10%' }, kubeReserved: { memory: '8Gi' } },
    });
    const ofNode = async (...argv: readonly string[]) =>
      (await report('advise', '--root', node.root, ...argv)).advice.flatMap(({ code, pod }) =>
        pod === undefined ? code : [],
      );
    expect(await ofNode()).toEqual(['overcommitted', 'threshold-too-low']);
    expect(await ofNode('--profile', 'protect')).toEqual(['overcommitted']);
  });

  it('escapes hostile names, and puts none into a kubectl command', async () => {
    const node = await smallNode();
    const line = JSON.parse(readFileSync(STORED, 'utf8').split('\n')[1] ?? '') as object;
    const lines = Object.values(HOSTILE_NAMES).map((name) =>
      JSON.stringify({ ...line, namespace: name, workload: name, container: name }),
    );
    writeFileSync(dayFile(node, 1), lines.join('\n'));
    for (const { stdout } of [await node.run('advise', '--all'), await run('fleet', node.root)]) {
      expect(stdout).toContain('OOM-killed');
      expect(stdout.replaceAll('\n', '')).not.toMatch(CONTROL_CHARACTER);
      expect(stdout).not.toMatch(/^forged|kubectl.*[<"]/m);
    }
  });

  it('in fleet, counts a capture without a history as one reading', async () => {
    const [captured, live] = [await smallNode(), await BuiltNode.of({ pods: [runningPod('other', '1Gi')] })];
    await captured.run('capture', captured.scratch.path('node.tar.gz'));
    expect((await run('fleet', captured.scratch.path('node.tar.gz'), live.root)).stdout).toContain(
      '(one reading)',
    );
  });

  it('in fleet, gives one entry per workload, sized for its largest replica', async () => {
    const nodes = [await smallNode('900Mi'), await smallNode('1700Mi')];
    const { advice } = await report('fleet', ...nodes.map(({ root }) => root));
    expect(advice).toMatchObject([
      { pod: 'hungry', suggested: { paste: 'resources: {requests: {memory: 1984Mi}}' } },
    ]);
  });
});
