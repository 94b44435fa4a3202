import { renameSync } from 'node:fs';
import { describe, expect, it, vi } from 'vitest';
import { runProgram } from '#agent/program.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container, sidecar } from '../fakes/cluster/pods.ts';
import { BuiltNode, GI, runningPod } from '../fakes/node/built-node.ts';
import { RecordingIo } from '../fakes/program/recording-io.ts';
import { PATIENCE_MS } from '../fakes/program/running-nodeqos.ts';

const BUILD = runningPod('build', '1Gi', {
  spec: {
    initContainers: [sidecar('log', {}, { 'ephemeral-storage': '1Gi' })],
    containers: [container('app', {}, { 'ephemeral-storage': '10Gi' })],
    volumes: [{ name: 'scratch', emptyDir: { sizeLimit: '1Gi' } }],
  },
});
const FULL_VOLUME = { volume: [{ name: 'scratch', usedBytes: 2 * GI }] };
const FULL_SIDECAR = { containers: [{ name: 'log', logs: { usedBytes: 2 * GI } }] };

/** Replaces the node's summary, and returns the option that names it. */
function stats(node: BuiltNode, ofPod: object | undefined, ofNode: object = {}): string {
  const memory = { time: new Date().toISOString(), availableBytes: 8 * GI, workingSetBytes: 8 * GI };
  const pods = ofPod === undefined ? [] : [{ podRef: { uid: 'build' }, ...ofPod }];
  renameSync(
    node.json('new.json', { node: { nodeName: 'n1', memory, ...ofNode }, pods }),
    node.scratch.path('summary.json'),
  );
  return `--stats=summary:${node.scratch.path('summary.json')}`;
}

const built = (kubelet: PlainRecord = {}) => BuiltNode.of({ hasKubelet: true, pods: [BUILD], kubelet });

describe('a limit on local storage', () => {
  it('is enforced by a single tick', async () => {
    const node = await built();
    expect(await node.eviction(stats(node, FULL_VOLUME))).toMatchObject({ name: 'build' });
  });

  it('is not enforced without localStorageCapacityIsolation', async () => {
    const node = await built({ localStorageCapacityIsolation: false });
    const all = { ...FULL_VOLUME, ...FULL_SIDECAR, 'ephemeral-storage': { usedBytes: 20 * GI } };
    expect(await node.eviction(stats(node, all), '--kubelet-version', '1.37')).toBeUndefined();
  });

  it.each([
    [['--kubelet-version', '1.37'], 'Container log exceeded its local ephemeral storage limit "1Gi". '],
    [['--kubelet-version', '1.36'], undefined],
    [[], undefined],
  ])('of a sidecar is enforced or ignored as expected, with %j', async (argv, message) => {
    const node = await built();
    expect((await node.eviction(stats(node, FULL_SIDECAR), ...argv))?.['message']).toBe(message);
  });

  it('is still enforced after summaries that lacked the pod', async () => {
    const node = await built();
    const io = new RecordingIo();
    const argv = ['--root', node.root, '--listen', 'none', '--interval', '100ms', stats(node, undefined)];
    const agent = runProgram(['run', ...argv], io);
    const untilLogged = (text: string, meanwhile = () => stats(node, undefined)) =>
      vi.waitFor(() => {
        // A summary is stale after 300 ms, so a late tick would miss one that is written only once.
        meanwhile();
        expect(io.stdout + io.stderr).toContain(text);
      }, PATIENCE_MS);
    try {
      await untilLogged('statistics of no pod');
      await untilLogged('is older than', () => '');
      await untilLogged('would evict default/build', () => stats(node, FULL_VOLUME));
    } finally {
      io.stop.abort();
      await agent;
    }
  });
});

describe.each(['kubelet', 'protect'])('with profile %s, status, rank and explain', (profile) => {
  const COMMANDS = [['status', '--listen', 'none'], ['rank'], ['explain', 'build']];
  const FULL_APP = { containers: [{ name: 'app', logs: { usedBytes: 10 * GI + 1 } }] };

  async function answers(node: BuiltNode, ofPod: object) {
    const options = ['--profile', profile, stats(node, { memory: { workingSetBytes: GI }, ...ofPod })];
    const said = [];
    for (const command of COMMANDS) {
      const { stdout } = await node.run(...command, ...options);
      const { overStorageLimit } = (await node.ask(...command, ...options)) as { overStorageLimit?: unknown };
      said.push({ text: stdout.replace(/\s+/g, ' '), overStorageLimit });
    }
    return { said, eviction: await node.eviction(...options, '--interval', '60s') };
  }

  it.each([
    ['emptydirfs.limit', FULL_VOLUME],
    ['ephemeralpodfs.limit', { 'ephemeral-storage': { usedBytes: 12 * GI } }],
    ['ephemeralcontainerfs.limit', FULL_APP],
  ])('name the pod that the agent evicts for %s', async (limit, ofPod) => {
    const { said, eviction } = await answers(await built(), ofPod);
    expect(eviction).toMatchObject({ name: 'build', signal: limit });
    const message = eviction?.['message'] as string;
    for (const { text, overStorageLimit } of said) {
      expect(overStorageLimit).toEqual([{ pod: 'default/build', limit, message, reason: null, why: null }]);
      expect(text).toContain(
        `default/build is over its own storage limit, so it ${profile === 'protect' ? 'would be' : 'is'} evicted now, before any pod for a threshold. ${message.trim()}`,
      );
    }
  });

  it('say why a pod over its storage limit is not evicted', async () => {
    const node = await built();
    node.write('var/lib/nodeqos/stop-evictions', '');
    const { said, eviction } = await answers(node, FULL_VOLUME);
    expect(eviction).toBeUndefined();
    for (const { text, overStorageLimit } of said) {
      expect(overStorageLimit).toMatchObject([{ pod: 'default/build', reason: 'stop-file' }]);
      expect(text).toMatch(/over its own storage limit, but is not evicted: \S+stop-evictions exists/);
    }
  });

  it('name no pod whose limit is not enforced', async () => {
    const { said } = await answers(await built({ localStorageCapacityIsolation: false }), FULL_VOLUME);
    for (const { text, overStorageLimit } of said)
      expect([overStorageLimit, text.includes('storage limit')]).toEqual([undefined, false]);
  });
});

describe('a filesystem', () => {
  const MEASURED = { 'ephemeral-storage': { usedBytes: 900, inodesUsed: 900 } };

  it.each([
    ['nodefs.available', 'availableBytes', 'capacityBytes'],
    ['nodefs.inodesFree', 'inodesFree', 'inodes'],
  ])('gives no %s with a capacity of 0', async (signal, free, capacity) => {
    const node = await built({ evictionHard: { [signal]: '1000' } });
    const withCapacity = (amount: number) => stats(node, MEASURED, { fs: { [free]: 0, [capacity]: amount } });
    expect(await node.eviction(withCapacity(5000))).toMatchObject({ signal });
    expect(await node.eviction(withCapacity(0))).toBeUndefined();
    const { signals } = await node.ask('status', withCapacity(0));
    expect(signals.find((one) => one.signal === signal)?.available ?? null).toBeNull();
  });
});
