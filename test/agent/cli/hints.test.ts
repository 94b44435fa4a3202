// Each case provokes a hint and follows it. The hint must be gone, and the configuration must be valid.
import { mkdirSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { run } from '#test/fakes/program/run-command.ts';

/** The two configurations, and further options. */
interface Inputs {
  readonly kubelet?: string;
  readonly nodeqos?: string;
  readonly options?: string;
}

const GATE_ON = 'featureGates: {MemoryQoS: true}\n';
const GATE_OFF = 'featureGates: {MemoryQoS: false}\n';
const FACTOR = 'memoryThrottlingFactor: 0.8\n';
const TIERED = 'memoryReservationPolicy: TieredReservation\n';
const MOVED = 'memoryQos: {throttlingFactor: 0.8, reservationPolicy: Soft, protection: safe}';
const SAFE = 'memoryQos: {reservationPolicy: Soft, protection: safe}';
const FOLLOW = 'follow "Other writers" in docs/guide/memory-qos.md';
const PROTECT = 'profile: protect\n';
const HARD = 'evictionHard: {memory.available: 1Gi}\n';
const SOFT = 'evictionSoft: {memory.available: 1Gi}\n';
const ACT = 'eviction: {alongsideKubelet: act}\n';
const LONG_MINIMUM = 'loop: {pollMemory: true, minInterval: 1s}';

/** The command, its hint, the inputs that provoke it, and the changes of each way to follow it. */
const HINTS: readonly (readonly [string, string, Inputs, ...Inputs[]])[] = [
  [
    'plan',
    `to leave them to nodeqos, ${FOLLOW}`,
    { kubelet: GATE_ON + FACTOR + TIERED },
    { kubelet: GATE_OFF, nodeqos: MOVED },
  ],
  [
    'plan',
    `to leave them to nodeqos, ${FOLLOW}`,
    { kubelet: FACTOR + TIERED },
    { kubelet: '', nodeqos: MOVED },
  ],
  [
    'plan',
    'to leave them to nodeqos',
    { kubelet: GATE_ON, options: '--kubelet-version 1.34' },
    { kubelet: GATE_OFF },
  ],
  [
    'plan',
    `omit --kubelet-version, and ${FOLLOW}`,
    { kubelet: GATE_ON + FACTOR + TIERED, options: '--kubelet-version 1.36' },
    { kubelet: GATE_OFF, nodeqos: MOVED, options: '' },
  ],
  [
    'doctor',
    `${FOLLOW}, or leave`,
    { kubelet: FACTOR + TIERED },
    { kubelet: '', nodeqos: MOVED },
    { nodeqos: 'memoryQos: {enabled: false}' },
  ],
  [
    'plan',
    'add --protection safe, or set memoryQos.protection: safe, preferably with the reservation policy Soft',
    { kubelet: TIERED },
    { nodeqos: SAFE },
    { options: '--protection safe' },
    { nodeqos: 'memoryQos: {protection: safe}' },
  ],
  [
    'plan',
    'raise memoryQos.headroom',
    { kubelet: TIERED, nodeqos: 'memoryQos: {protection: safe, headroom: 0%}' },
    { nodeqos: 'memoryQos: {protection: safe, headroom: 10%}' },
  ],
  [
    'plan',
    'is off in this configuration',
    {},
    { options: '--profile protect' },
    { options: '--throttling-factor 0.9 --reservation-policy TieredReservation' },
    { kubelet: FACTOR + TIERED },
  ],
  ['plan', 'leave the option out', { nodeqos: PROTECT, options: '--protection kubelet' }, { options: '' }],
  [
    'check',
    'turn it on or remove the factor',
    { kubelet: GATE_OFF + FACTOR },
    { kubelet: GATE_ON + FACTOR },
    { kubelet: GATE_OFF },
  ],
  [
    'check',
    'turn it on or write None',
    { kubelet: GATE_OFF + TIERED },
    { kubelet: GATE_ON + TIERED },
    { kubelet: `${GATE_OFF}memoryReservationPolicy: None` },
  ],
  [
    'check',
    'set mergeDefaultEvictionSettings: true',
    { kubelet: HARD },
    { kubelet: `${HARD}mergeDefaultEvictionSettings: true` },
  ],
  [
    'check',
    'add memory.available to evictionSoftGracePeriod',
    { kubelet: SOFT },
    { kubelet: `${SOFT}evictionSoftGracePeriod: {memory.available: 1m}` },
  ],
  [
    'check',
    'set reservedSystemCPUs, or cpu in kubeReserved',
    { kubelet: 'cpuManagerPolicy: static' },
    { kubelet: 'cpuManagerPolicy: static\nreservedSystemCPUs: "0"' },
    { kubelet: 'cpuManagerPolicy: static\nkubeReserved: {cpu: 500m}' },
  ],
  [
    'plan',
    FOLLOW,
    {
      kubelet: 'featureGates: {NodeMemoryReservationPolicy: true}\nmemoryReservationPolicy: Hard',
      options: '--kubelet-version 1.38',
    },
    { kubelet: '', nodeqos: SAFE },
  ],
  ['check', 'give --kubelet-version', { options: '--all' }, { options: '--all --kubelet-version 1.34' }],
  [
    'check',
    'set profile: protect or eviction.thresholds, or use observe',
    { nodeqos: ACT },
    { nodeqos: PROTECT + ACT },
    { nodeqos: 'eviction: {alongsideKubelet: act, thresholds: {hard: {memory.available: 1Gi}}}' },
    { nodeqos: 'eviction: {alongsideKubelet: observe}' },
  ],
  [
    'check',
    'set eviction.evictor: api',
    { nodeqos: `${PROTECT}eviction: {alongsideKubelet: act, evictor: cgroup}` },
    { nodeqos: `${PROTECT}eviction: {alongsideKubelet: act, evictor: api}` },
  ],
  [
    'check',
    'delete this line, or set eviction.evictor: dry',
    { nodeqos: `${PROTECT}eviction: {enabled: false}` },
    { nodeqos: PROTECT },
    { nodeqos: `${PROTECT}eviction: {enabled: false, evictor: dry}` },
  ],
  [
    'check',
    'add one for memory.available',
    { nodeqos: `${PROTECT}eviction: {thresholds: {hard: {pid.available: 5%}}}` },
    { nodeqos: `${PROTECT}eviction: {thresholds: {hard: {pid.available: 5%, memory.available: 1Gi}}}` },
  ],
  [
    'check',
    'lower loop.minInterval or remove it',
    { nodeqos: LONG_MINIMUM },
    { nodeqos: LONG_MINIMUM.replace('1s', '100ms') },
    { nodeqos: 'loop: {minInterval: 1s}' },
  ],
  [
    'check',
    'set stats.source: cgroup or remove it',
    { nodeqos: 'loop: {pollMemory: true}\nstats: {source: "summary:/s"}' },
    { nodeqos: 'loop: {pollMemory: true}\nstats: {source: cgroup}' },
  ],
  [
    'check',
    'set taints.node or taints.extra',
    { nodeqos: 'taints: {evict: true}' },
    { nodeqos: 'taints: {evict: true, node: /node.yaml}' },
    { nodeqos: 'taints: {evict: true, extra: ["a=b:NoExecute"]}' },
  ],
];

describe('following a hint', () => {
  const place = new TempFolder();
  const root = place.path('node');
  beforeAll(async () => {
    await run('fake-tree', '--dir', root, '--pods', 'examples/pods');
    // Some hints need a node that is not marked as fake, and has a kubelet.
    for (const folder of ['.', 'sys/fs/cgroup']) rmSync(`${root}/${folder}/.nodeqos-fake`);
    mkdirSync(`${root}/proc/77`);
    place.write('node/proc/77/comm', 'kubelet\n');
    place.write('node/proc/77/cmdline', '/usr/bin/kubelet\0');
    place.write('node/node.yaml', 'kind: Node\nmetadata: {name: n1}\n');
  });
  afterAll(() => {
    place.remove();
  });

  async function ask(command: string, { kubelet = '', nodeqos = '', options = '' }: Inputs) {
    const { status, stdout, stderr, warnings } = await run(
      ...[command, '--root', root, ...options.split(' ').filter((word) => word !== '')],
      '--kubelet-config',
      place.write(
        'kubelet.yaml',
        `apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n${kubelet}`,
      ),
      '--config',
      place.write(
        'nodeqos.yaml',
        `apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\npods: {source: /pods.json}\n${nodeqos}`,
      ),
    );
    return { status, text: [stdout, stderr, ...warnings].join(' ').replaceAll(/\s+/g, ' ') };
  }

  it.for(HINTS)('%s: %s', async ([command, hint, before, ...ways]) => {
    expect((await ask(command, before)).text).toContain(hint);
    for (const way of ways) {
      const after = await ask(command, { ...before, ...way });
      expect(after.text).not.toContain(hint);
      // doctor's status also depends on the machine.
      if (command !== 'doctor') expect(after.status, after.text).toBe(0);
      const check = await ask('check', { ...before, ...way, options: '' });
      expect(check.status, check.text).toBe(0);
    }
  });
});
