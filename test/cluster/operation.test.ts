import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { beside } from '../e2e/support/agent-on-node.ts';
import { evictedPod } from '../fakes/cluster/evicted-pod.ts';
import { CertificateAuthority } from '../fakes/peers/certificates.ts';
import { sized } from '../tools/sizes.ts';
import { Cluster } from './cluster.ts';
import { AUDIT_LOG } from './cluster-node.ts';
import { play, type Story } from './story.ts';

/** strace may be missing, or not be allowed to trace its parent. */
const canTrace = spawnSync('strace', ['-Df', '-o', '/dev/null', 'true']).status === 0;
if (!canTrace) console.log('skipped: the agent on a stalled disk; apt-get install strace to run it');

const rootCa = new CertificateAuthority('root');
const clusterCa = new CertificateAuthority('kubernetes', rootCa);
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start([], clusterCa);
  await cluster.install('enforce', ['evict']);
});
afterAll(() => cluster.stop());

function onNode(test: (story: Story) => Promise<void>): () => Promise<void> {
  return () => play(cluster, [1], (each) => each(test));
}

/** Waits for it, since a starved agent rightly fails its probes. */
async function answers(story: Story, path: string, status: number): Promise<void> {
  await story.until(`${path} answers ${status}`, async () => (await story.node.ask(path))?.status === status);
}

describe('an agent beside a real API server', () => {
  it(
    'keeps its pod list current and answers probes when pods are deleted and every tick overruns its interval',
    onNode(async (story) => {
      const { node } = story;
      await story.prepare({ loop: { interval: '10ms', minInterval: '10ms' } });
      await node.scale('cache', 100);
      await story.until('the pods run', () => node.running('cache').length === 100);
      await node.startAgent();
      const left = node.podCount - 100;
      await node.scale('cache', 0);
      await story.until('the agent has seen them go', async () => {
        return (await node.state())?.pods.count === left;
      });
      await answers(story, '/healthz', 200);
    }),
  );

  it.skipIf(!canTrace)(
    'evicts, logs and writes Events while the disk of its audit log is stalled',
    onNode(async (story) => {
      const { node } = story;
      const stall = [
        '-P',
        join(node.tree.root, AUDIT_LOG),
        '-e',
        'trace=openat',
        '-e',
        'inject=openat:delay_enter=900s',
      ];
      await story.prepare({ eviction: { evictor: 'api' } });
      try {
        await node.startAgent(['strace', '-Df', '--seccomp-bpf', '-o', '/dev/null', ...stall]);
        await story.beginShortage();
        await story.until('the eviction is logged', () =>
          node.log.includes(`evicted ${node.name}/${story.hog}`),
        );
        await story.until('it is an Event', () => node.requests('create events').length > 0);
        expect(node.records('evicting')).toEqual([]);
      } finally {
        // strace would hold even a killed agent until the delay is over.
        const [, tracer] =
          /^TracerPid:\s+([1-9]\d*)/m.exec(readFileSync(`/proc/${node.pid}/status`, 'utf8')) ?? [];
        if (tracer !== undefined) process.kill(Number(tracer), 'SIGKILL');
      }
    }),
  );

  it(
    'is found by status at the address of its --listen',
    onNode(async (story) => {
      const { node } = story;
      await story.start();
      // status waits only a moment for an agent.
      await story.until('status shows the agent', async () => {
        const run = await beside([
          'status',
          '--root',
          node.tree.root,
          '--node-name',
          node.name,
          '-o',
          'json',
        ]);
        return run.stdout.includes(`"pid": ${node.pid},`);
      });
    }),
  );

  it(
    'suggests components/conditions if api.conditions is set without its role',
    onNode(async (story) => {
      await story.start({ api: { conditions: true } });
      await story.until('the refusal is logged', () => story.node.log.includes('patch nodes/status'));
      expect(story.node.log).toContain('components/conditions');
    }),
  );

  it(
    'does not repeat the log line about waiting for evicted pods each time a pod exits',
    onNode(async (story) => {
      const { node } = story;
      await story.prepare({ eviction: { evictor: 'api' } });
      const apps = ['a', 'b', 'c', 'd'];
      await node.deploy(
        apps.map((app, index) => ({
          app,
          replicas: 1,
          resources: {},
          usageMib: 1,
          endsInMs: 6000 + 1500 * index,
        })),
      );
      await node.startAgent();
      const pods = apps.flatMap((app) => node.running(app));
      for (const pod of pods) {
        story.mayGo.add(pod);
        node.tree.grow(pod, 60);
      }
      // It takes all four to be above 300Mi again.
      node.tree.growSystem(node.tree.availableMib - 90);
      await story.until('all four are gone', () => node.records('eviction').length >= pods.length);
      await story.shortageOver();
      const sinceLast = node.log.slice(node.log.lastIndexOf(': evicting '));
      const waits = sinceLast.split('\n').filter((line) => line.includes('being evicted, and enough'));
      expect(waits.length).toBeLessThanOrEqual(1);
    }),
  );

  it(
    'accepts the kubeconfigs that doctor accepts, and rejects the others with doctor’s message',
    onNode(async (story) => {
      const { node } = story;
      const run = (...command: readonly string[]) =>
        beside([...command, '--root', node.tree.root, '--node-name', node.name]);
      await story.prepare({ api: { deadline: '60s' } });
      expect(await run('doctor')).toMatchObject({ status: 0 });
      expect(await run('run', '--once')).toMatchObject({ status: 0 });
      node.tree.write('etc/nodeqos/kubeconfig', cluster.plane.kubeconfig({ exec: { command: 'aws' } }));
      const [doctor, agent] = [await run('doctor'), await run('run', '--once')];
      expect([doctor.status, agent.status]).toEqual([69, 77]);
      expect(doctor.stderr).toContain(
        /\S+ users\[0\]\.user\.exec: .*/.exec(agent.stderr)?.[0] ?? agent.stderr,
      );
    }),
  );

  it(
    'stays healthy while the server is down, and ready until its list is older than pods.maxAge',
    onNode(async (story) => {
      const { node } = story;
      await story.start();
      await cluster.plane.whileDown(async () => {
        await story.until('the outage is noticed', async () =>
          /API server/.test((await node.state())?.troubles.join() ?? ''),
        );
        await answers(story, '/readyz', 200);
        node.configure({ pods: { maxAge: '3s' } });
        await answers(story, '/readyz', 503);
        await answers(story, '/healthz', 200);
      });
      await answers(story, '/readyz', 200);
    }),
  );
});

describe('an ordinary cluster', () => {
  it(
    'is trusted by its intermediate CA, but not by a sibling of that or an unrelated one',
    onNode(async (story) => {
      const { tree, name } = story.node;
      await story.prepare();
      const rankTrusting = (authority: CertificateAuthority) => {
        tree.write('etc/nodeqos/kubeconfig', cluster.plane.kubeconfig({ tokenFile: 'token' }, authority));
        return beside(['rank', '--root', tree.root, '--node-name', name]);
      };
      expect((await rankTrusting(clusterCa)).stdout).toContain(`${name}/hog-`);
      for (const parent of [rootCa, new CertificateAuthority('root')]) {
        const { status, stderr } = await rankTrusting(new CertificateAuthority('kubernetes', parent));
        expect([status, stderr]).toEqual([77, expect.stringContaining('is not signed by the CA in')]);
      }
    }),
  );

  const finishedCount = sized(200, 12_500);
  it(
    `has ${finishedCount} finished pods on a node, whose agent stays within its memory limit and completes an eviction`,
    onNode(async (story) => {
      const { node } = story;
      const { plane } = cluster;
      const pods = `/api/v1/namespaces/${node.name}/pods`;
      const last = `evicted-${finishedCount - 1}`;
      await story.prepare({ eviction: { evictor: 'api' }, api: { deadline: '1m' } });
      await plane.storePods(
        Array.from({ length: finishedCount }, (_, index) => evictedPod(node.name, index)),
      );
      await story.until('the server has cached them', async () => {
        return (await plane.api.status(`${pods}/${last}?resourceVersion=0`)) === 200;
      });
      // The hog's object outlives it, as that of a Job's pod does.
      const hog = `${pods}/${node.running('hog').join()}`;
      await plane.api.send('PATCH', hog, { metadata: { finalizers: ['example.com/keep'] } });
      await node.startAgent(['env', 'NODE_OPTIONS=--max-old-space-size=128']);
      await story.beginShortage();
      await story.hogAnswered(201);
      await plane.api.send('PATCH', `${hog}/status`, { status: { phase: 'Failed' } });
      node.tree.endPod(story.hog);
      await story.hogReplaced();
      await story.until('the eviction has ended', () =>
        node.log.includes(`evicted ${node.name}/${story.hog}`),
      );

      const peakKib = /^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${node.pid}/status`, 'utf8'))?.[1];
      console.log(`the agent peaked at ${Math.round(Number(peakKib) / 1024)}Mi`);
      expect(Number(peakKib)).toBeLessThan(256 * 1024);
      for (const { uri } of node.requests('list pods', 'watch pods'))
        expect(uri).toContain('status.phase!=Failed');
      const explained = await beside([
        'explain',
        `${node.name}/${last}`,
        '--root',
        node.tree.root,
        '--node-name',
        node.name,
      ]);
      expect(explained.stdout, explained.stderr).toMatch(/kubelet evicted/i);
    }),
  );
});
