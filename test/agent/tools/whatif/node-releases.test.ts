/** How the kubelet and the API server of 1.38 differ from those of 1.37. */

import { describe, expect, it } from 'vitest';
import { commands, node, pod, spec, workload } from './applied-manifests.ts';

const { file, run, ask } = commands();

function nodeOf(minor: number | undefined, status = {}, taints: readonly object[] = []) {
  const allocatable = { ...node('a').status.allocatable, 'example.com/gpu': '2' };
  const nodeInfo = minor === undefined ? {} : { kubeletVersion: `v1.${minor}.2` };
  return { ...node('a'), spec: { taints }, status: { allocatable, nodeInfo, ...status } };
}

const sized = (name: string, resources: object, more = {}) => ({ name, image: 'app:1', resources, ...more });
const FILLER = pod('filler', spec('3Gi', { nodeName: 'a', priority: 0 }));

function admitting(target: object, subject: object, others: readonly object[], ...options: string[]) {
  return run('admit', '--node', file([target]), '--pod', file([subject]), '--pods', file(others), ...options);
}

/** The kubelet's reason, or `admitted`, followed by the victims. */
async function admit(target: object, podSpec: object, others = [FILLER], ...options: string[]) {
  const { stdout, stderr } = await admitting(target, pod('new', podSpec), others, '-o', 'json', ...options);
  expect(stdout, stderr).not.toBe('');
  const answer = JSON.parse(stdout) as { reason: string | null; preempts: { name: string }[] };
  return [answer.reason ?? 'admitted', ...answer.preempts.map(({ name }) => name)].join(' ');
}

describe('the reason for a rejection', () => {
  const elsewhere = { nodeSelector: { disk: 'ssd' } };

  it.each([
    ['a shortage and a selector', spec('2Gi', elsewhere), 'OutOfmemory', 'NodeAffinity'],
    ['a selector and a node name', spec('1Mi', { ...elsewhere, nodeName: 'b' }), 'NodeAffinity', 'NodeName'],
    ['a shortage alone', spec('2Gi'), 'OutOfmemory', 'OutOfmemory'],
  ])('is the most lasting one from 1.38 on: %s', async (_, podSpec, before, after) => {
    expect(await admit(nodeOf(undefined), podSpec)).toBe(before);
    expect(await admit(nodeOf(37), podSpec)).toBe(before);
    expect(await admit(nodeOf(38), podSpec)).toBe(after);
  });

  it('follows --kubelet-version rather than the Node', async () => {
    const podSpec = spec('2Gi', elsewhere);
    expect(await admit(nodeOf(37), podSpec, [FILLER], '--kubelet-version', '1.38')).toBe('NodeAffinity');
    expect(await admit(nodeOf(38), podSpec, [FILLER], '--kubelet-version', '1.37')).toBe('OutOfmemory');
  });
});

describe('a resource that pod-level resources omit', () => {
  it.each([
    [37, 'UnexpectedAdmissionError', 'no-candidate'],
    [38, 'admitted trainer', 'planned'],
  ])('on 1.%i gives a critical pod the answer: %s', async (minor, answer, outcome) => {
    const containers = [sized('main', { limits: { 'example.com/gpu': '2' } })];
    const resources = { requests: { memory: '1Gi' } };
    const trainer = pod('trainer', { nodeName: 'a', priority: 0, resources, containers });
    const critical = { priorityClassName: 'system-node-critical', containers };
    expect(await admit(nodeOf(minor), critical, [trainer])).toBe(answer);
    const cluster = [nodeOf(minor), trainer, pod('new', critical)];
    expect(await ask(cluster, '--pod', 'new', '--kubelet', 'a')).toMatchObject({ outcome });
  });
});

describe('limits.pids', () => {
  const limited = (memory: string, more = {}) =>
    spec(memory, { resources: { limits: { pids: '512' } }, ...more });
  const REJECTED = 'PerPodPIDLimitNotSupported';

  it('is rejected by a kubelet 1.38 without the gate', async () => {
    expect(await admit(nodeOf(38), limited('1Mi'))).toBe(REJECTED);
    expect(await admit(nodeOf(37), limited('1Mi'))).toBe('admitted');
    const cluster = [nodeOf(38), pod('new', limited('1Mi'))];
    expect(await ask(cluster, '--pod', 'new', '--kubelet', 'a')).toMatchObject({ outcome: 'not-eligible' });
  });

  it('is admitted if the Node declares the feature', async () => {
    expect(await admit(nodeOf(38, { declaredFeatures: ['PerPodPIDLimit'] }), limited('1Mi'))).toBe(
      'admitted',
    );
  });

  it.each([
    [true, 'admitted'],
    [false, REJECTED],
  ])('with the gate set to %s in --kubelet-config is %s', async (PerPodPIDLimit, answer) => {
    const configuration = file([
      {
        apiVersion: 'kubelet.config.k8s.io/v1beta1',
        kind: 'KubeletConfiguration',
        featureGates: { PerPodPIDLimit },
      },
    ]);
    expect(await admit(nodeOf(38), limited('1Mi'), [FILLER], '--kubelet-config', configuration)).toBe(answer);
  });

  it('is checked after resources, and after preemption', async () => {
    expect(await admit(nodeOf(38), limited('2Gi'))).toBe('OutOfmemory');
    expect(await admit(nodeOf(38), limited('2Gi', { priority: 2_000_000_000 }))).toBe(`${REJECTED} filler`);
  });
});

it('limits.swap implies no request', async () => {
  const containers = ['one', 'two'].map((name) => sized(name, { limits: { swap: '1Gi' } }));
  expect(await admit(nodeOf(38), { resources: { limits: { swap: '1Gi' } }, containers })).toBe('admitted');
});

describe('the API server', () => {
  const withInit = (cpu: string, more = {}) =>
    spec('1Mi', {
      resources: { limits: { cpu: '2' } },
      initContainers: [sized('proxy', { requests: { cpu: '1' }, limits: { cpu } }, more)],
    });
  const TOO_HIGH = 'is less than the limit of container proxy';

  it.each([
    ["an init container's limit above the pod's", withInit('3'), TOO_HIGH],
    ["a sidecar's limit above the pod's", withInit('3', { restartPolicy: 'Always' }), TOO_HIGH],
    ['too few PIDs', spec('1Mi', { resources: { limits: { pids: '64' } } }), 'from 128 to 16384'],
  ])('rejects %s from 1.38 on', async (_, podSpec, message) => {
    const manifest = workload('Deployment', podSpec);
    const stderr = expect.stringContaining(message);
    expect(await admitting(nodeOf(38), manifest, [FILLER])).toMatchObject({ status: 65, stderr });
    expect(await admitting(nodeOf(37), manifest, [FILLER])).toMatchObject({ status: 0 });
    const preempt = (minor: number) =>
      run('preempt', '--snapshot', file([nodeOf(minor)]), '--pod', file([manifest]));
    expect(await preempt(38)).toMatchObject({ status: 65, stderr });
    expect(await preempt(37)).toMatchObject({ status: 0 });
    const qos = (...options: string[]) => run('qos', '--pods', file([manifest]), ...options);
    expect(await qos('--kubelet-version', '1.38')).toMatchObject({ status: 0, stderr });
    expect((await qos()).stderr).not.toContain(message);
  });

  it("accepts an init container's limit that equals the pod's", async () => {
    expect(await admit(nodeOf(38), withInit('2'))).toBe('admitted');
  });

  it("rejects a container's limits.pids in 1.38", async () => {
    const subject = pod('new', { containers: [sized('main', { limits: { pids: '512' } })] });
    expect(await admitting(nodeOf(38), subject, [FILLER])).toMatchObject({
      status: 65,
      stderr: expect.stringContaining('only a pod takes this limit'),
    });
  });

  it.each([
    ['podNetwork', { podNetwork: 'Isolated' }],
    ['hostCgroupNamespace', { containers: [sized('main', {}, { hostCgroupNamespace: false })] }],
  ])('knows %s from 1.38 on, which needs a feature of the node', async (field, fields) => {
    const subject = pod('new', spec('1Mi', fields));
    expect(await admitting(nodeOf(37), subject, [FILLER])).toMatchObject({ status: 65 });
    expect(await admitting(nodeOf(38), subject, [FILLER])).toEqual({
      status: 0,
      stdout: expect.stringContaining(`not simulated: ${field}`),
      stderr: expect.not.stringContaining(field),
    });
    expect(await ask([nodeOf(38)], '--pod', file([subject]))).toMatchObject({ outcome: 'not-known' });
  });
});
