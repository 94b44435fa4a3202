import { describe, expect, it } from 'vitest';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container } from '../fakes/cluster/pods.ts';
import { answerOf, BuiltNode, codesOf, GI, MI, runningPod } from '../fakes/node/built-node.ts';

const FACTOR = ['--throttling-factor', '0.5'];
const CONTAINER = 'burstable/podcache/c';
const REQUESTS = { memory: '256Mi' };
const IN_PROGRESS = { conditions: [{ type: 'PodResizeInProgress', reason: 'Error' }] };
const highUnder = (limitBytes: number) => (256 * MI + limitBytes) / 2;

/** A pod that asks for a limit of 512Mi, with these resources in its container's status. */
function pod(resources?: PlainRecord, status: PlainRecord = {}) {
  const reported = resources === undefined ? {} : { allocatedResources: REQUESTS, resources };
  return runningPod('cache', '', {
    spec: { containers: [container('app', REQUESTS, { memory: '512Mi' })] },
    status: { ...status, containerStatuses: [{ name: 'app', containerID: 'containerd://c', ...reported }] },
  });
}

const limited = (memory: string) => ({ requests: REQUESTS, limits: { memory } });

async function nodeWith(listed: PlainRecord, memoryMax: number | 'max') {
  const node = await BuiltNode.of({ pods: [listed], usage: { 'cache/app': '100Mi' } });
  node.edit(`sys/fs/cgroup/kubepods/${CONTAINER}/memory.max`, () => `${memoryMax}\n`);
  return node;
}

describe('memory.high follows the limit in force', () => {
  const RESIZE = 'resize-in-progress';
  const CGROUP = 'limit-not-in-force';
  it.each<[string, PlainRecord, number | 'max', number, string[]]>([
    ['a lowering that is refused', pod(limited('2Gi'), IN_PROGRESS), 2 * GI, 2 * GI, [RESIZE]],
    ['one that the kubelet has not seen yet', pod(limited('2Gi')), 2 * GI, 2 * GI, [RESIZE]],
    ['a raise that is not carried out', pod(limited('300Mi'), IN_PROGRESS), 300 * MI, 300 * MI, [RESIZE]],
    ['a first limit', pod({ requests: REQUESTS }, IN_PROGRESS), 'max', 16 * GI, [RESIZE]],
    ['a first limit in a status without resources', pod({}, IN_PROGRESS), 'max', 16 * GI, [RESIZE]],
    [
      'a first limit that is reported too early',
      pod(limited('512Mi'), IN_PROGRESS),
      'max',
      16 * GI,
      [CGROUP],
    ],
    ['a memory.max that the pod does not explain', pod(), 5 * GI, 5 * GI, [CGROUP]],
    ['not one that is slightly above', pod(), 560 * MI, 512 * MI, []],
    ['not an unlimited one outside a resize', pod(), 'max', 512 * MI, []],
    [
      'not a limit that is reported in whole pages',
      pod(limited(`${512 * MI - 4096}`)),
      512 * MI,
      512 * MI,
      [],
    ],
  ])('%s', async (...[, listed, memoryMax, limitBytes, codes]) => {
    const node = await nodeWith(listed, memoryMax);
    const to = `${highUnder(limitBytes)}`;
    const records = await node.tick(...FACTOR);
    // The agent waits for a raise, so that it cannot overwrite the kubelet's value for the new size.
    expect(records.filter(({ file }) => file === 'memory.high')).toMatchObject(
      limitBytes < 512 * MI ? [] : [{ to }],
    );
    expect(JSON.stringify(records).includes('well above its limit')).toBe(memoryMax === 5 * GI);
    expect(await node.askCapture('plan', ...FACTOR)).toMatchObject({
      throttling: { cgroups: [{ highBytes: Number(to) }] },
    });
    const applied = await node.ask('apply', ...FACTOR);
    expect(codesOf(applied).filter((code) => code === RESIZE || code === CGROUP)).toEqual(codes);
    expect(node.cgroupValue(`${CONTAINER}/memory.high`)).toBe(Number(to));
  });

  it('gives no warning about memory.max if nothing is throttled', async () => {
    expect(codesOf(await (await nodeWith(pod(), 5 * GI)).ask('plan'))).not.toContain(CGROUP);
  });

  it('uses the pod-level limit in force if a container reports the limit that it inherits', async () => {
    const listed = runningPod('cache', '', {
      spec: { resources: limited('512Mi'), containers: [container('app', {}, { cpu: 1 })] },
      status: {
        ...{ allocatedResources: REQUESTS, resources: limited('2Gi') },
        containerStatuses: [{ name: 'app', resources: { limits: { cpu: 1, memory: '2Gi' } } }],
      },
    });
    const pods = (await BuiltNode.of({ pods: [] })).list([listed]);
    expect(
      await answerOf('plan', '--offline', '--memory-capacity', '16Gi', '--pods', pods, ...FACTOR),
    ).toMatchObject({ throttling: { cgroups: [{ container: null, highBytes: highUnder(2 * GI) }] } });
  });
});

describe('the risk of an OOM kill is judged by the limit in force', () => {
  const sized = (memory: string) => ({ memory, cpu: '2' });
  const guaranteed = (asked: string, inForce: string) =>
    runningPod('cache', '', {
      spec: { containers: [container('app', sized(asked), sized(asked))] },
      status: {
        ...IN_PROGRESS,
        containerStatuses: [
          {
            name: 'app',
            containerID: 'containerd://c',
            allocatedResources: sized(asked),
            resources: { requests: sized(inForce), limits: sized(inForce) },
          },
        ],
      },
    });

  it.each([
    ['a shrink that is held back is no risk', '600Mi', 'kubelet', []],
    ['nor is it under safe', '600Mi', 'safe', []],
    ['a raise that is held back is one', '5Gi', 'kubelet', ['min-equals-limit', 'protected-pod-nearly-full']],
  ])('%s', async (...[, asked, protection, codes]) => {
    const node = await BuiltNode.of({ pods: [guaranteed('3Gi', '3Gi')], usage: { 'cache/app': '2900Mi' } });
    const options = ['--reservation-policy', 'TieredReservation', '--protection', protection];
    const plan = await node.ask('plan', ...options, '--pods', node.list([guaranteed(asked, '3Gi')]));
    expect(codesOf(plan)).toEqual(['resize-in-progress', ...codes]);
  });
});
