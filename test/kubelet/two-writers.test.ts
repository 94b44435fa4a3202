// The chart beside a kubelet that writes Memory QoS values itself, compared with a twin node without nodeqos.

import { readFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { describe, expect, it } from 'vitest';
import { Cluster } from '../cluster/cluster.ts';
import type { ControlPlane } from '../cluster/control-plane.ts';
import { CHART } from '../cluster/helm.ts';
import { ChartOnNode } from './chart.ts';
import { type KubeletNode, NODEQOS, type NodeOptions, PODS } from './kubelet-node.ts';
import { isReady, MIB, type Pod, type Resources } from './objects.ts';
import { readValues } from './read-values.ts';
import { HAS_SOFT, kubeletMemoryQos, MINOR, SOFT_KUBELET } from './release.ts';
import { bursting, guaranteed, resizePod } from './resizes.ts';
import { IS_LONG, NODE_TIMEOUT_MS } from './scope.ts';
import { useWholeCluster } from './whole-cluster.ts';

const ENFORCE = 'profile=protect,mode=enforce';
const CHURN_MS = 5 * 60_000;
const KUBELET_CONFIG = '/var/lib/kubelet/config.yaml';
/** It is not the kubelet's 0.9, so the agent writes and journals a memory.high that the kubelet writes too. */
const OWN_FACTOR = 'config.memoryQos.throttlingFactor=0.8';

/**
 * If the kubelet knows nothing of a tier's memory.low, systemd puts it back to 0 whenever the kubelet updates a slice. The agent
 * repairs that every time, and records it once an hour.
 */
const EXPECTED_DRIFT = {
  systemd: [
    ...(MINOR < 37 ? ['kubepods.slice memory.low 0'] : []),
    ...(MINOR < 36 ? ['kubepods.slice/kubepods-burstable.slice memory.low 0'] : []),
  ],
  cgroupfs: [],
};

/** Each pod's sizes in turn. The first one runs before the agent does. */
const SIZES: Readonly<Record<string, readonly [Resources, ...Resources[]]>> = {
  up: [bursting('20Mi', '40Mi'), bursting('40Mi', '120Mi')],
  down: [bursting('60Mi', '160Mi'), bursting('30Mi', '80Mi')],
  request: [bursting('20Mi', '100Mi'), bursting('60Mi', '100Mi')],
  database: [guaranteed('64Mi'), guaranteed('128Mi'), guaranteed('96Mi')],
  decimal: [guaranteed('100M')],
  late: [bursting('64Mi', '128Mi')],
};

type Values = Readonly<Record<string, string | undefined>>;

interface AuditRecord {
  readonly kind: string;
  readonly part?: string;
  readonly sentence?: string;
  readonly pod?: string;
  readonly cgroup?: string;
  readonly file?: string;
  readonly to?: string;
  readonly found?: string;
}

async function onNode<Result>(
  driver: NodeOptions['driver'],
  act: (node: KubeletNode, plane: ControlPlane) => Promise<Result>,
  configuration = kubeletMemoryQos(),
): Promise<Result> {
  const cluster = await Cluster.startWhole();
  try {
    return await useWholeCluster(cluster.plane, 2048, (node) => act(node, cluster.plane), {
      driver,
      configuration,
    });
  } finally {
    await cluster.stop();
  }
}

async function start(node: KubeletNode, name: string, resources: Resources): Promise<void> {
  await node.create({ name, spec: { containers: [{ name: 'main', resources }] } });
  await node.until(`${name} is ready`, async () =>
    isReady(await node.api.send<Pod>('GET', `${PODS}/${name}`)),
  );
}

async function createAndResize(node: KubeletNode, install?: () => Promise<void>): Promise<void> {
  for (const [index, [name, [first, ...later]]] of Object.entries(SIZES).entries()) {
    await start(node, name, first);
    if (index === 0) await install?.();
    for (const resources of later) await resizePod(node, name, resources);
  }
}

/** A new pod makes the kubelet write its sums. */
async function comeAndGo(node: KubeletNode, index: number): Promise<void> {
  const path = `${PODS}/passing-${index}`;
  await start(node, `passing-${index}`, index % 2 === 0 ? guaranteed('48Mi') : bursting('32Mi', '64Mi'));
  await node.api.send('DELETE', path);
  await node.until('the pod is gone', async () => (await node.api.status(path)) === 404, 5000);
}

/** By the names that `reset` prints, such as `default/up main memory.high`, and `kubepods` or `burstable` for a parent. */
async function valuesOf(node: KubeletNode): Promise<Values> {
  const { tiers, pods } = await readValues(node);
  const cgroups = [
    ...tiers.map(({ path, files }) => ({ name: /(\w+)(\.slice)?$/.exec(path)?.[1] ?? path, files })),
    ...pods.flatMap(({ pod, cgroup, containers }) => [
      { name: `default/${pod.metadata.name}`, files: cgroup.files },
      { name: `default/${pod.metadata.name} main`, files: containers['main']?.files },
    ]),
  ];
  return Object.fromEntries(
    cgroups.flatMap(({ name, files }) =>
      ['memory.min', 'memory.low', 'memory.high'].map((file) => [`${name} ${file}`, files?.[file]]),
    ),
  );
}

/** The values with fresh sums, which a BestEffort pod does not change. Its own memory.high depends on the machine's exact size. */
async function finalValues(node: KubeletNode): Promise<Values> {
  await start(node, 'last', {});
  return { ...(await valuesOf(node)), 'default/last main memory.high': undefined };
}

async function audit(node: KubeletNode): Promise<readonly AuditRecord[]> {
  const lines = await node.machine.succeed("grep '}$' /var/lib/nodeqos/audit.jsonl");
  return lines
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as AuditRecord);
}

/** Follows the guide's removal, and gives the output of `reset`. */
async function remove(node: KubeletNode, plane: ControlPlane, chart: ChartOnNode): Promise<string> {
  const agent = await node.rollOut(() =>
    chart.helm('upgrade', 'nodeqos', CHART, '--reuse-values', '--set', 'reset=true'),
  );
  const { stdout } = await plane.kubectl('logs', '-n', 'nodeqos', agent.metadata.name, '-c', 'reset');
  await chart.helm('uninstall', 'nodeqos');
  await node.until(
    'the agent is gone',
    async () => (await node.api.list('/api/v1/namespaces/nodeqos/pods')).length === 0,
  );
  return stdout;
}

async function expectResetLikeTwin(node: KubeletNode, plane: ControlPlane, twin: Values): Promise<void> {
  const chart = new ChartOnNode(plane, node);
  const highOfUp = (mib: number) =>
    node.until(
      `up has a memory.high of ${mib}Mi`,
      async () => (await valuesOf(node))['default/up main memory.high'] === `${mib * MIB}`,
    );
  await createAndResize(node, async () => {
    await chart.install(ENFORCE, '--set-json', OWN_FACTOR);
    await highOfUp(36);
  });
  await highOfUp(104);
  const written = (await audit(node)).filter(
    ({ kind, pod, file }) => kind === 'write' && pod === 'default/up' && file === 'memory.high',
  );
  expect.soft(written.slice(1).filter(({ to }) => Number(to) <= 40 * MIB)).toEqual([]);

  const output = await remove(node, plane, chart);
  const values = await finalValues(node);
  const differing = Object.keys(twin).filter((key) => values[key] !== twin[key]);
  console.info(
    `${output}\n${differing.length} of ${Object.keys(twin).length} files differ from the twin's: ${differing.join(', ')}`,
  );
  // Before 1.37, the kubelet leaves the protection of a resized pod as it was, whereas `reset` writes that of the present size.
  if (MINOR >= 37) expect.soft(differing).toEqual([]);
  for (const key of differing) {
    expect.soft(key).toMatch(/^default\/(up|down|request|database) memory\.min$/);
    expect.soft(values[key], key).toBe(twin[key.replace(' ', ' main ')]);
    expect
      .soft(output)
      .toMatch(new RegExp(`${key.replace(' ', ' +')} .*-> ${Number(values[key]) / MIB}Mi$`, 'm'));
  }

  const grow = 'dd if=/dev/zero of=/dev/null bs=90M count=1; cat /sys/fs/cgroup/memory.events';
  expect((await plane.kubectl('exec', 'up', '--', '/bin/busybox', 'sh', '-ec', grow)).stdout).toMatch(
    /^high 0$/m,
  );
}

/** Gives the warnings about the kubelet in the agent's log. */
async function expectNoFight(
  node: KubeletNode,
  expectedDrift: readonly string[],
): Promise<readonly string[]> {
  const endMs = performance.now() + CHURN_MS;
  let count = 0;
  for (; performance.now() < endMs; count += 1) await comeAndGo(node, count);
  await node.until('both tiers have their memory.low', async () => {
    const values = await valuesOf(node);
    return ['kubepods', 'burstable'].every((tier) => Number(values[`${tier} memory.low`]) > 0);
  });
  const records = await audit(node);
  const drifts = records.filter(({ kind }) => kind === 'drift');
  expect
    .soft(drifts.map(({ cgroup, file, found }) => `${cgroup} ${file} ${found}`).sort())
    .toEqual(expectedDrift);
  expect.soft(records.filter(({ part }) => part === 'drift')).toEqual([]);
  const log = await node.machine.succeed('cat /var/log/pods/nodeqos_*/nodeqos/*.log');
  console.info(
    `${count} pods came and went\n${log
      .split('\n')
      .filter((line) => /warn|err|crit/.test(line))
      .join('\n')}`,
  );
  // A line that begins with a component comes from the running agent, and not from reading the configuration.
  return log.match(/Z warning: [a-z-]+: .*kubelet.*/g) ?? [];
}

async function inAgentPod(plane: ControlPlane, ...args: readonly string[]): Promise<string> {
  return (await plane.kubectl('exec', '-n', 'nodeqos', 'daemonset/nodeqos', '--', 'nodeqos', ...args)).stdout;
}

/** Replaces fields of the kubelet's file, which a running kubelet does not notice. */
async function editKubeletConfig(node: KubeletNode, fields: object): Promise<void> {
  const config = JSON.parse(await node.machine.succeed(`cat ${KUBELET_CONFIG}`)) as object;
  await node.machine.succeed(`echo '${JSON.stringify({ ...config, ...fields })}' >${KUBELET_CONFIG}`);
}

async function restartAgent(node: KubeletNode, plane: ControlPlane): Promise<Pod> {
  return await node.rollOut(() => plane.kubectl('rollout', 'restart', '-n', 'nodeqos', 'daemonset/nodeqos'));
}

const HAND_OVER = /follow "Other writers"/;

async function expectDiagnosis(plane: ControlPlane, command: string): Promise<void> {
  expect.soft(await inAgentPod(plane, 'check')).toContain(`checked as kubelet 1.${MINOR} (from the Node)`);
  const checks = checksIn(await inAgentPod(plane, 'doctor', '-o', 'json'));
  expect.soft(checks.get('kubelet-version')?.['found']).toBe(`v1.${MINOR}`);
  expect
    .soft(checks.get('kubelet-memory-qos')?.['remedy'])
    .toMatch(command === '' ? /restart the kubelet|Other writers/ : HAND_OVER);
  expect.soft(checks.get('unit-drop-ins')?.['state']).toBe(command === '' ? 'ok' : 'not-known');
}

function checksIn(report: string): ReadonlyMap<string | undefined, Values> {
  const { checks } = JSON.parse(report) as { readonly checks: readonly Values[] };
  return new Map(checks.map((check) => [check['id'], check]));
}

async function expectHandOver(node: KubeletNode, plane: ControlPlane, command: string): Promise<void> {
  await editKubeletConfig(node, {
    memoryReservationPolicy: undefined,
    memoryThrottlingFactor: undefined,
    featureGates: { MemoryQoS: MINOR >= 37 },
  });
  await node.machine.succeed(`systemctl restart kubelet\n${command}`);
  await restartAgent(node, plane);
  for (let index = 0; index < 5; index += 1) await comeAndGo(node, index);
  const expected = {
    'kubepods memory.low': 'follows usage',
    'burstable memory.low': 'follows usage',
    'default/web memory.low': 40,
    'default/web main memory.low': 40,
    'default/database memory.low': 96,
    'default/database main memory.low': 96,
  };
  await node.until('only the values of protect are set', async () => {
    const set = Object.entries(await valuesOf(node)).filter(([, value]) => Number(value) > 0);
    const shown = set.map(([key, value]) => [key, key.includes('/') ? Number(value) / MIB : 'follows usage']);
    return isDeepStrictEqual(Object.fromEntries(shown), expected);
  });
  const records = await audit(node);
  const sinceRestart = records.slice(records.findLastIndex(({ kind }) => kind === 'start'));
  expect(
    sinceRestart.filter(
      ({ kind, part, found }) => part === 'drift' || part === 'plan' || (kind === 'drift' && found !== '0'),
    ),
  ).toEqual([]);
}

async function expectSumsUntouched(node: KubeletNode): Promise<void> {
  const written = (await audit(node)).flatMap(({ kind, cgroup = '' }) => (kind === 'write' ? cgroup : []));
  expect.soft(written).toContain('system.slice');
  expect.soft(written.filter((cgroup) => /(kubepods|burstable)(\.slice)?$/.test(cgroup))).toEqual([]);
}

/** Every check and command has to take the kubelet's values for what they are, in the agent's pod and on the node. */
async function expectPairingExplained(node: KubeletNode, plane: ControlPlane): Promise<void> {
  const plan = await inAgentPod(plane, 'plan');
  expect.soft(plan).toContain('sums set by the kubelet');
  const onHost = checksIn((await node.machine.run(`${NODEQOS} doctor -o json`)).stdout);
  const inPod = checksIn(await inAgentPod(plane, 'doctor', '-o', 'json'));
  expect.soft(inPod.get('kubelet-memory-qos')?.['found']).toContain('protects system services');
  expect.soft(inPod.get('values-of-others')?.['state']).toBe('ok');
  expect.soft(onHost.get('unit-drop-ins')?.['state']).toBe('ok');
  const ofServices = await node.machine.succeed('cat /sys/fs/cgroup/system.slice/memory.low');
  expect.soft(Number(ofServices)).toBeGreaterThan(0);
}

async function expectStartDespiteRejectedFile(node: KubeletNode, plane: ControlPlane): Promise<void> {
  await editKubeletConfig(node, { clientCertificateKeyAlgorithm: 'RSA-512' });
  const { metadata } = await restartAgent(node, plane);
  const { stdout } = await plane.kubectl('logs', '-n', 'nodeqos', metadata.name);
  expect.soft(stdout).toMatch(/warning: .*clientCertificateKeyAlgorithm/);
  expect.soft(await node.machine.run(`${NODEQOS} check`)).toMatchObject({ status: 1 });
}

describe.runIf(IS_LONG).each(['systemd', 'cgroupfs'] as const)('under the %s driver', (driver) => {
  it(
    'reset leaves created and resized pods as on a twin node',
    async () => {
      const twin = await onNode(driver, async (node) => {
        await createAndResize(node);
        return await finalValues(node);
      });
      expect(twin['default/up main memory.high']).toBe(`${112 * MIB}`);
      await onNode(driver, (node, plane) => expectResetLikeTwin(node, plane, twin));
    },
    NODE_TIMEOUT_MS,
  );

  it(
    'the agent does not fight the kubelet over the files, and the steps that it suggests hand them over',
    async () => {
      await onNode(driver, async (node, plane) => {
        await start(node, 'web', bursting('40Mi', '120Mi'));
        await start(node, 'database', guaranteed('96Mi'));
        await new ChartOnNode(plane, node).install(ENFORCE);
        expect.soft(await expectNoFight(node, EXPECTED_DRIFT[driver])).toHaveLength(1);
        const warning = (await audit(node)).find(({ part }) => part === 'plan')?.sentence ?? '';
        expect(warning).toMatch(HAND_OVER);
        const guide = readFileSync('docs/guide/memory-qos.md', 'utf8');
        const [, clearSlices = ''] = /## Other writers.*?\n {7}(systemctl [^\n]*)/s.exec(guide) ?? [];
        expect(clearSlices).toContain('MemoryLow=0');
        const command = driver === 'systemd' ? clearSlices : '';
        await expectDiagnosis(plane, command);
        const dropIns = async () =>
          checksIn((await node.machine.run(`${NODEQOS} doctor -o json`)).stdout).get('unit-drop-ins');
        expect.soft((await dropIns())?.['remedy'] ?? '').toContain(command);
        await expectHandOver(node, plane, command);
        expect((await dropIns())?.['remedy'] ?? '').not.toContain('set-property');
      });
    },
    NODE_TIMEOUT_MS,
  );

  it.runIf(HAS_SOFT)(
    "the recommended setup shares the files with a kubelet that has Soft, and starts even if that kubelet's file is invalid",
    async () => {
      const act = async (node: KubeletNode, plane: ControlPlane): Promise<void> => {
        await start(node, 'web', bursting('40Mi', '120Mi'));
        await start(node, 'decimal', guaranteed('100M'));
        await new ChartOnNode(plane, node).install('mode=enforce', '-f', 'examples/helm-values.yaml');
        await resizePod(node, 'web', bursting('60Mi', '120Mi'));
        expect.soft(await expectNoFight(node, [])).toEqual([]);
        await expectSumsUntouched(node);
        await expectPairingExplained(node, plane);
        await expectStartDespiteRejectedFile(node, plane);
      };
      await onNode(driver, act, SOFT_KUBELET);
    },
    NODE_TIMEOUT_MS,
  );
});
