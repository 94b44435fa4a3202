import { readdirSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { container } from '#test/fakes/cluster/pods.ts';
import { BuiltNode, GI, MI, runningPod } from '#test/fakes/node/built-node.ts';

const KILLED = { terminated: { exitCode: 137, reason: 'OOMKilled' } };

function ownedBy(kind: string, name: string, pod: ReturnType<typeof runningPod>) {
  const ownerReferences = [{ apiVersion: 'apps/v1', kind, name, controller: true }];
  return { ...pod, metadata: { ...(pod['metadata'] as object), ownerReferences } };
}

function ofContainers({ advice }) {
  return advice.filter((one) => one.container !== undefined);
}

describe("an OOM kill that only the pod's status reports", () => {
  /** The container requests 400Mi, has a limit of 3Gi, and has restarted. */
  async function afterKill(events: string, peakMib: number, usage = '250Mi') {
    const containerStatuses = [{ name: 'app', restartCount: 1, state: { running: {} }, lastState: KILLED }];
    const containers = [container('app', { memory: '400Mi' }, { memory: '3Gi' })];
    const node = await BuiltNode.of({
      pods: [runningPod('indexer', '', { spec: { containers }, status: { containerStatuses } })],
      usage: { 'indexer/app': usage },
    });
    const pod = readdirSync(`${node.mount}/kubepods/burstable`).find((name) => name.startsWith('pod'));
    node.writeCgroup(`kubepods/burstable/${pod}/memory.events`, events);
    node.writeCgroup(`kubepods/burstable/${pod}/memory.peak`, `${peakMib * MI}\n`);
    return node;
  }

  it.each([
    ['no limit in the pod was reached', 'oom 0\noom_kill 2\n', 700],
    ['page cache filled the limit, but could be reclaimed', 'max 40\noom 0\noom_kill 1\n', 3072],
    ['a limit was reached, but the pod stayed far below this one', 'oom 1\noom_kill 2\n', 700],
  ])('is not blamed on the limit if %s', async (_, events, peakMib) => {
    const node = await afterKill(events, peakMib);
    expect(ofContainers(await node.ask('advise'))).toEqual([]);
    expect(ofContainers(await node.askCapture('advise'))).toEqual([]);
  });

  it('leads to a request for what the container uses, if the node killed it above its request', async () => {
    const node = await afterKill('oom 0\noom_kill 1\n', 700, '600Mi');
    const [entry] = ofContainers(await node.ask('advise'));
    expect(entry).toMatchObject({ code: 'request-too-low', severity: 'high' });
    expect(entry.suggested.paste).toBe('resources: {requests: {memory: 704Mi}}');
  });

  it.each([
    ['the pod reached it', 'oom 1\noom_kill 1\n', 3071],
    ["the pod's cgroup is newer than the kill", 'oom 0\noom_kill 0\n', 300],
    ['the counters cannot be read', '', 300],
  ])('is blamed on the limit if %s', async (_, events, peakMib) => {
    const node = await afterKill(events, peakMib);
    expect(ofContainers(await node.ask('advise'))).toMatchObject([{ code: 'oom-killed' }]);
  });
});

describe('a workload that has left a node of 16Gi', () => {
  function evicted(using: string, ...others: object[]) {
    const message = `The node was low on resource: memory. Container app was using ${using}, request is 2Gi, has larger consumption of memory. `;
    const containers = [container('app', { memory: '2Gi' }), ...others];
    const status = { phase: 'Failed', reason: 'Evicted', message };
    return ownedBy('StatefulSet', 'queue', runningPod('queue-0', '', { spec: { containers }, status }));
  }
  const killedJob = ownedBy(
    'Job',
    'reindex',
    runningPod('reindex-a', '', {
      spec: { containers: [container('app', { memory: '9Gi' }, { memory: '15Gi' })] },
      status: { phase: 'Failed', containerStatuses: [{ name: 'app', state: KILLED }] },
    }),
  );
  const logger = ownedBy('DaemonSet', 'logger', runningPod('logger-a', '3Gi'));

  it.each([
    ['exceeds the node', [evicted('15Gi')]],
    ['does not fit beside a DaemonSet', [evicted('12Gi'), logger]],
    ['does not fit beside the rest of its pod', [evicted('12Gi', container('proxy', { memory: '3Gi' }))]],
    ['follows from an OOM kill, and exceeds the node', [killedJob]],
  ])('is told to find a larger node if its new request %s', async (_, pods) => {
    const [entry] = ofContainers(await (await BuiltNode.of({ pods })).ask('advise'));
    expect(entry).toMatchObject({
      suggested: null,
      sentence: expect.stringContaining('needs a larger node'),
    });
  });

  it('gets a value if its new request fits', async () => {
    const [entry] = ofContainers(await (await BuiltNode.of({ pods: [evicted('12Gi')] })).ask('advise'));
    expect(entry.suggested.requestBytes).toBe(14 * GI);
  });
});
