import { describe, expect, it } from 'vitest';
import { BuiltNode, GI, runningPod } from '#test/fakes/node/built-node.ts';

const low = (resource: string) =>
  `The node was low on resource: ${resource}. Threshold quantity: 100, available: 12. `;
const OVER = `${low('memory')}Container app was using 4194304Ki, request is 1Gi, has larger consumption of memory. `;

/** The kubelet has evicted ledger-old. Its successor is well within its request. */
function afterEviction(message: string, request = '1Gi', status = {}) {
  const owned = (pod: ReturnType<typeof runningPod>) => ({
    ...pod,
    metadata: {
      ...(pod['metadata'] as object),
      ownerReferences: [{ apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'ledger', controller: true }],
    },
  });
  const old = runningPod('ledger-old', '1Gi', {
    status: { phase: 'Failed', reason: 'Evicted', message, ...status },
  });
  return BuiltNode.of({
    pods: [old, runningPod('ledger-new', request)].map(owned),
    usage: { 'ledger-new/app': '500Mi' },
  });
}

it.each([
  [
    'Pod was rejected: The node had condition: [DiskPressure]. ',
    'never ran: its node refused it for DiskPressure',
    'operator',
  ],
  [OVER, 'ran low on memory', 'request it'],
  [low('ephemeral-storage'), 'ran low on disk space', 'emptyDir'],
  [low('inodes'), 'ran low on inodes', 'small files'],
  [low('pids'), 'ran low on process IDs', 'podPidsLimit'],
  [
    'Usage of EmptyDir volume "tmp" exceeds the limit "1Gi". ',
    'the sizeLimit of an emptyDir volume',
    'Raise emptyDir.sizeLimit',
  ],
  [
    'Container app exceeded its local ephemeral storage limit "1Gi". ',
    'its own limit on disk space',
    'Raise the limit',
  ],
])(
  'explain gives the verdict and advice for the kubelet\'s eviction message "%s"',
  async (message, title, advice) => {
    const { stdout } = await (await afterEviction(message)).run('explain', 'ledger-old');
    expect(stdout.split('\n')[0]).toContain(title);
    expect(stdout).toContain(advice);
    for (const ofMemory of ['leak', 'Memory request'])
      expect(stdout.includes(ofMemory)).toBe(message === OVER);
  },
);

it.each([
  ['memory', '536870912, available: 409600Ki', '512Mi, available: 400Mi'],
  ['memory', '3G, available: 2147483648', '2.8Gi, available: 2Gi'],
  ['ephemeral-storage', '16106127960, available: 12582912Ki', '15Gi, available: 12Gi'],
  ['inodes', '6400Ki, available: 65536', '6400Ki, available: 65536'],
  ['pids', '419430, available: 20k', '419430, available: 20k'],
])(
  'explain restates a %s threshold that the kubelet gave as "%s" as "%s"',
  async (resource, amounts, quoted) => {
    const message = `The node was low on resource: ${resource}. Threshold quantity: ${amounts}. `;
    const { stdout } = await (await afterEviction(message)).run('explain', 'ledger-old');
    expect(stdout.replace(/\s+/g, ' ')).toContain(`Threshold quantity: ${quoted}.`);
  },
);

it('explain does not mention a disk after an eviction for an emptyDir volume, which may be in memory', async () => {
  const node = await afterEviction('Usage of EmptyDir volume "shm" exceeds the limit "64Mi". ');
  expect((await node.run('explain', 'ledger-old')).stdout).not.toContain('disk');
});

describe('advise', () => {
  const adviceAfter = async (...args: Parameters<typeof afterEviction>) =>
    (await (await afterEviction(...args)).ask('advise')).advice.filter(
      ({ container }) => container !== undefined,
    );

  it('suggests a higher request, with high severity, after an eviction for memory', async () => {
    const [entry] = await adviceAfter(OVER);
    expect(entry).toMatchObject({
      code: 'evicted',
      severity: 'high',
      workload: { name: 'ledger' },
      evidence: { evictedAtBytes: 4 * GI },
    });
    expect(entry.suggested.requestBytes).toBeGreaterThan(4 * GI);
  });

  it('ignores an eviction once the request covers the usage, or after a week', async () => {
    const conditions = [
      { type: 'DisruptionTarget', status: 'True', lastTransitionTime: '2020-01-01T00:00:00Z' },
    ];
    expect(await adviceAfter(OVER, '5Gi')).toEqual([]);
    expect(await adviceAfter(OVER, '1Gi', { conditions })).toEqual([]);
  });

  it('ignores an eviction for ephemeral storage', async () => {
    expect(await adviceAfter(OVER.replaceAll('memory', 'ephemeral-storage'))).toEqual([]);
  });
});

describe('a pod that has only the condition DisruptionTarget', () => {
  const afterTermination = (phase: string, message: string) => {
    const conditions = [
      { type: 'DisruptionTarget', status: 'True', reason: 'TerminationByKubelet', message },
    ];
    return afterEviction('', '1Gi', { phase, reason: undefined, message: undefined, conditions });
  };

  it.each(['Succeeded', 'Failed'])('counts as evicted in the phase %s, also in a capture', async (phase) => {
    const node = await afterTermination(phase, OVER);
    for (const { advice } of [await node.ask('advise'), await node.askCapture('advise')])
      expect(advice).toContainEqual(
        expect.objectContaining({ code: 'evicted', workload: { kind: 'ReplicaSet', name: 'ledger' } }),
      );
    const { stdout } = await node.run('explain', 'ledger-old');
    expect(stdout).toMatch(/ran low on memory.*The kubelet evicted it.*request it/s);
  });

  it('gets the remedy for the resource that ran low', async () => {
    const node = await afterTermination('Succeeded', low('pids'));
    expect((await node.run('explain', 'ledger-old')).stdout).toContain('podPidsLimit');
  });

  it.each([
    'Pod was terminated in response to imminent node shutdown.',
    'Pod was preempted by Kubelet to accommodate a critical pod.',
  ])('does not count as evicted if the message is "%s"', async (message) => {
    const { stdout } = await (await afterTermination('Succeeded', message)).run('explain', 'ledger-old');
    expect(stdout).toContain('The kubelet ended it');
    expect(stdout).not.toContain('evicted');
  });
});
