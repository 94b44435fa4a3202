// A node as kubeadm leaves it, with four pods, and the values that the recommended setup gives them.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { type ControlPlane, WHOLE_CLUSTER_NODE } from '../cluster/control-plane.ts';
import type { KubeletNode } from './kubelet-node.ts';
import { MIB, type Workload } from './objects.ts';
import { readValues } from './read-values.ts';

const RESERVED_MIB = 300;
export const THRESHOLD_MIB = 150;
export const KUBELET_CONF = '/etc/kubernetes/kubelet.conf';

export const NODE = {
  name: WHOLE_CLUSTER_NODE,
  hostname: 'rack-4-slot-2',
  linux: '6.1',
  memoryMib: 2048,
  driver: 'systemd',
  runtime: 'runc',
  flags: [`--hostname-override=${WHOLE_CLUSTER_NODE}`, `--system-reserved=memory=${RESERVED_MIB}Mi`],
  configuration: {
    readOnlyPort: 0,
    authentication: {
      anonymous: { enabled: false },
      x509: { clientCAFile: '/host/ca.crt' },
      webhook: { enabled: false },
    },
    evictionHard: { 'memory.available': `${THRESHOLD_MIB}Mi` },
  },
} as const;

export const PODS = [
  { name: 'db', requestMib: 128, limitMib: 128, priority: 1000 },
  { name: 'web', requestMib: 90, limitMib: 100, priority: 0 },
  { name: 'cache', requestMib: 32, priority: 1000 },
  { name: 'batch', requestMib: 0, priority: 0 },
] as const;

export function workloadOf({ name, requestMib, limitMib, priority }: (typeof PODS)[number]): Workload {
  const amounts = (mib?: number) => (mib ? { cpu: '100m', memory: `${mib}Mi` } : undefined);
  const containers = [
    { name: 'main', resources: { requests: amounts(requestMib), limits: amounts(limitMib) } },
  ];
  return { name, spec: { containers, priorityClassName: priority === 0 ? undefined : 'important' } };
}

/** memory.min, memory.low and memory.high of kubepods, its tiers, and each pod and container. */
export async function valuesOf(node: KubeletNode): Promise<Record<string, string>> {
  const { tiers, pods } = await readValues(node);
  const cgroups = [
    ...tiers.map((tier) => [/(\w+)\.slice$/.exec(tier.path)?.[1], tier] as const),
    ...pods.flatMap(({ pod: { metadata }, cgroup, containers }) => [
      [metadata.name, cgroup] as const,
      [`${metadata.name}/main`, containers['main']] as const,
    ]),
  ];
  return Object.fromEntries(
    cgroups.map(([name, cgroup]) => [
      name,
      ['min', 'low', 'high'].map((file) => cgroup?.files[`memory.${file}`]).join(' '),
    ]),
  );
}

/** Requests are protected by memory.low alone, and the protection of parents follows usage. Without a factor there is no memory.high. */
export function expectedValues(capacityBytes: number, factor?: number) {
  const allocatableMib = capacityBytes / MIB - RESERVED_MIB;
  const inPages = (mib: number) => Math.floor((mib * MIB) / 4096) * 4096;
  const high = (requestMib: number, limitMib: number) =>
    factor === undefined ? undefined : inPages(requestMib + factor * (limitMib - requestMib));
  const values = (lowMib: number, highBytes?: number) => `0 ${inPages(lowMib)} ${highBytes ?? 'max'}`;
  const followsUsage = expect.stringMatching(/^0 [1-9]\d* max$/);
  const known = {
    besteffort: values(0),
    kubepods: followsUsage,
    db: values(128),
    'db/main': values(128),
    batch: values(0),
    'batch/main': values(0, high(0, allocatableMib)),
  };
  const untouched = ['burstable', 'web', 'web/main', 'cache', 'cache/main'].map((name) => [name, values(0)]);
  return {
    fromRuntime: { ...known, ...Object.fromEntries(untouched) },
    all: {
      ...known,
      burstable: followsUsage,
      web: values(90),
      'web/main': values(90, high(90, 100)),
      cache: values(32),
      'cache/main': values(32, high(32, allocatableMib)),
    },
  };
}

export async function untilValues(node: KubeletNode, expected: object): Promise<void> {
  await expect.poll(() => valuesOf(node), { timeout: 240_000, interval: 3000 }).toEqual(expected);
}

/** Gives the kubelet's kubeconfig a client certificate, which is where its Node's name is. */
export async function writeKubeletConf(plane: ControlPlane, { machine }: KubeletNode): Promise<void> {
  const reachable = JSON.parse(readFileSync(join(machine.shared, 'kubeconfig'), 'utf8'));
  const { users } = JSON.parse(plane.kubeletKubeconfig(NODE.name));
  writeFileSync(join(machine.shared, 'kubelet.conf'), JSON.stringify({ ...reachable, users }));
  await machine.succeed(`install -m 600 /host/kubelet.conf ${KUBELET_CONF}`);
}
