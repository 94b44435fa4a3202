import { describe, expect, it } from 'vitest';
import { startFakeKubelet, stopFakeKubelet } from '#agent/tools/demo/fake-kubelet.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container } from '#test/fakes/cluster/pods.ts';
import { BuiltNode, MI, runningPod } from '#test/fakes/node/built-node.ts';

const SAFE = 'memoryQos: {reservationPolicy: Soft, protection: safe}';
const PROTECT = 'profile: protect';
const AS_KUBELET = 'memoryQos: {reservationPolicy: Soft}';
const gate = (MemoryQoS: boolean) => ({ featureGates: { MemoryQoS } });
const FACTOR = { memoryThrottlingFactor: 0.5 };
const CONFIGZ = { kubeletconfig: { memoryThrottlingFactor: 0.9 } };

/** A node whose one container requests 200Mi, uses 1150Mi and has a limit of 1200Mi. */
async function nodeWith(settings: string, kubelet: PlainRecord, release: string | undefined) {
  const containers = [container('app', { memory: '200Mi' }, { memory: '1200Mi' })];
  const isConfigz = 'kubeletconfig' in kubelet;
  const node = await BuiltNode.of({
    pods: [runningPod('shop', '200Mi', { spec: { containers } })],
    usage: { 'shop/app': '1150Mi' },
    kubelet: isConfigz ? {} : kubelet,
  });
  const head = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n';
  node.write('etc/nodeqos/nodeqos.yaml', `${head}${settings}\n`);
  const options = [
    ...(release === undefined ? [] : ['--kubelet-version', release]),
    ...(isConfigz ? ['--kubelet-config', node.json('configz.json', kubelet)] : []),
  ];
  const text = async (...argv: string[]): Promise<string> => {
    const { stdout, stderr } = await node.run(...argv, ...options);
    return `${stdout} ${stderr}`.replaceAll(/\s+/g, ' ');
  };
  const json = async (command: string) =>
    JSON.parse((await node.run(command, ...options, '-o', 'json')).stdout);
  const doctorSays = async (): Promise<PlainRecord> =>
    (await json('doctor')).works.find(({ id }: PlainRecord) => id === 'throttling');
  const warnings = async (): Promise<readonly string[]> =>
    (await node.ask('plan', ...options)).warnings
      .filter(({ code }) => code.startsWith('throttling'))
      .map(({ code, message }) => `${code}: ${message}`);
  return { node, options, text, json, doctorSays, warnings };
}

describe.each([SAFE, PROTECT])('the throttling factor under %s', (settings) => {
  it.each([
    ['a leftover line, with the gate off by default', FACTOR, '1.33', null],
    ['a leftover line, in the last release whose gate is off by default', FACTOR, '1.36', null],
    ['a leftover line, with the gate false', { ...FACTOR, ...gate(false) }, '1.35', null],
    ["an older kubelet's default, with the gate off", {}, '1.35', null],
    ['the 0.9 of /configz, with the gate off', CONFIGZ, '1.35', null],
    ['the 0.9 of /configz, from an unknown release', CONFIGZ, undefined, null],
    ['a line, with the gate turned on', { ...FACTOR, ...gate(true) }, '1.35', 0.5],
    ['a line, with the gate on by default', FACTOR, '1.37', 0.5],
    ['a line, for an unknown release', FACTOR, undefined, 0.5],
    ["an older kubelet's default, with the gate on", gate(true), '1.35', 0.9],
    ['the 0.9 of /configz, from a release without that default', CONFIGZ, '1.37', 0.9],
    [
      'the 0.9 of /configz, with the gate on',
      { kubeletconfig: { ...CONFIGZ.kubeletconfig, ...gate(true) } },
      undefined,
      0.9,
    ],
  ])('is the same for the agent, plan, check and doctor, given %s', async (_, kubelet, release, factor) => {
    const { node, options, json, doctorSays } = await nodeWith(settings, kubelet, release);
    const writes = (await node.tick(...options)).filter(({ file }) => file === 'memory.high');
    expect({
      agent: writes.length > 0,
      plan: (await json('plan')).policy.memoryThrottlingFactor,
      check: (await json('check')).effective.memoryThrottlingFactor,
      doctor: (await doctorSays())['works'] !== 'no',
    }).toEqual({ agent: factor !== null, plan: factor, check: factor, doctor: factor !== null });
  });

  it.each([
    ['does not count', FACTOR, null],
    ['counts with the gate turned on', { ...FACTOR, ...gate(true) }, 0.5],
  ])('%s while a stopped kubelet leaves its release unknown', async (_, kubelet, factor) => {
    const { node, json, doctorSays } = await nodeWith(settings, kubelet, undefined);
    startFakeKubelet(node.root);
    await node.tick();
    stopFakeKubelet(node.root);
    expect({
      agent: (await node.tick()).some(({ file }) => file === 'memory.high'),
      plan: (await json('plan')).policy.memoryThrottlingFactor,
      check: (await json('check')).effective.memoryThrottlingFactor,
      doctor: (await doctorSays())['works'] !== 'no',
    }).toEqual({ agent: factor !== null, plan: factor, check: factor, doctor: factor !== null });
  });

  it('is explained, without a warning, if a leftover line does not count', async () => {
    const { text, doctorSays, warnings } = await nodeWith(settings, FACTOR, '1.35');
    const why = 'does not count while its MemoryQoS gate is off';
    expect(await text('explain', 'shop')).toContain(why);
    expect((await doctorSays())['because']).toContain(why);
    expect(await warnings()).toEqual([]);
  });

  it('causes a warning about the 0.9 of /configz only if the release is unknown', async () => {
    expect(await (await nodeWith(settings, CONFIGZ, '1.35')).warnings()).toEqual([]);
    expect(await (await nodeWith(settings, CONFIGZ, undefined)).warnings()).toEqual([
      expect.stringMatching(/^throttling-not-known: no memory.high .* --kubelet-version$/),
    ]);
  });
});

it('memoryQos.throttlingFactor counts under safe although the gate is off', async () => {
  const settings = 'memoryQos: {reservationPolicy: Soft, protection: safe, throttlingFactor: 0.25}';
  const { json, warnings } = await nodeWith(settings, FACTOR, '1.35');
  expect((await json('plan')).throttling.cgroups).toMatchObject([{ highBytes: 450 * MI }]);
  expect(await warnings()).toEqual([]);
});

describe("the kubelet's factor under protection: kubelet", () => {
  it.each([
    [AS_KUBELET, FACTOR, 'off by default in 1.35'],
    [AS_KUBELET, { ...FACTOR, ...gate(false) }, 'false'],
    [`${PROTECT}\nmemoryQos: {protection: kubelet}`, FACTOR, 'off by default in 1.35'],
  ])('counts with one warning, given %j and %j', async (settings, kubelet, state) => {
    const { json, text, warnings } = await nodeWith(settings, kubelet, '1.35');
    const message = `nodeqos throttles containers with this factor although the MemoryQoS gate is ${state},`;
    expect((await json('plan')).policy.memoryThrottlingFactor).toBe(0.5);
    expect(await warnings()).toEqual([expect.stringMatching(`^throttling-from-kubelet: .*${message}`)]);
    expect(await text('check')).toContain(message);
  });

  it('causes no warning if the gate is on by default', async () => {
    expect(await (await nodeWith(AS_KUBELET, FACTOR, '1.37')).warnings()).toEqual([]);
  });
});

describe("relief at the kubelet's memory.high", () => {
  it.each([
    ['mode: enforce', 'planned', 'yes'],
    ['stuckContainers: {mode: enforce}', 'all', 'yes'],
    ['stuckContainers: {mode: dry-run}', 'none', 'partly'],
    ['stuckContainers: {mode: disabled}', 'none', 'partly'],
    ['memoryQos: {enabled: false}', 'none', 'no'],
  ])('is described alike by plan, explain, check and doctor, given %s', async (settings, scope, works) => {
    const { json, text, doctorSays } = await nodeWith(settings, { ...FACTOR, ...gate(true) }, '1.35');
    const sentence = scope === 'none' ? 'Nothing would relieve' : 'it gives a container that stalls a higher';
    expect(await text('plan')).toContain(sentence);
    expect(await text('explain', 'shop')).toContain(sentence);
    expect([(await json('check')).effective.relief, (await doctorSays())['works']]).toEqual([scope, works]);
  });
});
