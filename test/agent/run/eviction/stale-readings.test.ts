import { describe, expect, it } from 'vitest';
import { container } from '#test/fakes/cluster/pods.ts';
import { BuiltNode, GI, runningPod } from '#test/fakes/node/built-node.ts';

const DAY_MS = 86_400_000;

interface Breach {
  readonly spec?: object;
  readonly memoryLeftBytes?: number;
  readonly pidsLeft?: number;
}

const limited = (name: string, limit: string) => container(name, {}, { 'ephemeral-storage': limit });
const BREACHES: Record<string, Breach> = {
  'memory.available': { memoryLeftBytes: 1000 },
  'pid.available': { pidsLeft: 10 },
  'emptydirfs.limit': { spec: { volumes: [{ name: 'work', emptyDir: { sizeLimit: '1Gi' } }] } },
  'ephemeralpodfs.limit': { spec: { containers: [limited('app', '1Gi')] } },
  'ephemeralcontainerfs.limit': { spec: { containers: [limited('app', '1Gi'), limited('other', '9Gi')] } },
};

/** The count of processes is taken for each request, so it is fresh even if the kubelet's statistics have stopped. */
async function evictedFor({ spec, memoryLeftBytes = 8 * GI, pidsLeft = 9000 }: Breach, ageMs: number) {
  const node = await BuiltNode.of({
    hasKubelet: true,
    pods: [runningPod('upload', '0', { spec: { ...spec } })],
    kubelet: { evictionHard: { 'memory.available': '100Mi', 'pid.available': '100' } },
  });
  const time = new Date(Date.now() - ageMs).toISOString();
  const used = { time, usedBytes: 2 * GI };
  const summary = node.json('summary.json', {
    node: {
      memory: { time, availableBytes: memoryLeftBytes, workingSetBytes: 8 * GI },
      rlimit: { time: new Date().toISOString(), maxpid: 10_000, curproc: 10_000 - pidsLeft },
    },
    pods: [
      {
        podRef: { uid: 'upload' },
        memory: { time, workingSetBytes: GI },
        process_stats: { process_count: 500 },
        containers: [{ name: 'app', logs: used }],
        volume: [{ name: 'work', ...used }],
        'ephemeral-storage': used,
      },
    ],
  });
  const record = await node.eviction('--stats', `summary:${summary}`, '--interval', '1m');
  return record && (record['limit'] ?? record['signal']);
}

describe('a kubelet stats summary', () => {
  it.each(Object.entries(BREACHES))(
    'triggers an eviction for %s only while it is fresh',
    async (name, breach) => {
      expect([await evictedFor(breach, 0), await evictedFor(breach, 2 * DAY_MS)]).toEqual([name, undefined]);
    },
  );
});
