// An agent whose nodeqos.yaml states Soft: after TieredReservation, and beside a kubelet that protects requests itself.
import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { recommendedSettings } from '#config/nodeqos/recommended.ts';
import { type AgentOnNode, beside, ORDERS, onCalmNode } from '../support/agent-on-node.ts';

const KUBEPODS = 'kubepods.slice';
const BURSTABLE = `${KUBEPODS}/kubepods-burstable.slice`;
const GUARANTEED_POD = /^kubepods\.slice\/kubepods-pod[^/]+$/;
const GUARANTEED_CONTAINER = /^kubepods\.slice\/kubepods-pod[^/]+\/[^/]+$/;

/** The memory.min, memory.low and memory.high of every cgroup, by path. */
function limitsOf({ node }: AgentOnNode): Record<string, string> {
  const mount = node.path('sys/fs/cgroup');
  const paths = readdirSync(mount, { recursive: true, encoding: 'utf8' });
  return Object.fromEntries(
    paths
      .filter((path) => /\/memory\.(?:min|low|high)$/.test(path))
      .map((path) => [path, readFileSync(`${mount}/${path}`, 'utf8').trim()]),
  );
}

/** The cgroups in which this file is not 0. */
function protectedBy(on: AgentOnNode, file: 'memory.min' | 'memory.low'): readonly string[] {
  return Object.entries(limitsOf(on))
    .filter(([path, value]) => path.endsWith(file) && value !== '0')
    .map(([path]) => path.slice(0, -file.length - 1));
}

function configureKubelet({ node }: AgentOnNode, fields: string): void {
  const head = 'apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, cgroupDriver: systemd';
  node.write('var/lib/kubelet/config.yaml', `{${head}, ${fields}}`);
}

const GUARANTEED = [expect.stringMatching(GUARANTEED_POD), expect.stringMatching(GUARANTEED_CONTAINER)];

describe.concurrent('an agent that goes from TieredReservation to Soft', () => {
  for (const protection of ['safe', 'kubelet'])
    for (const way of ['a reload', 'a restart', 'a crash'] as const)
      it(
        `by ${way} leaves no memory.min of protection: ${protection}, and reset restores every file`,
        onCalmNode(async (on) => {
          configureKubelet(on, 'featureGates: {MemoryQoS: false}');
          const original = limitsOf(on);
          on.configure(`memoryQos: {reservationPolicy: TieredReservation, protection: ${protection}}`);
          let agent = await on.started(['--enforce']);
          await on.written(agent);
          expect(protectedBy(on, 'memory.min')).toEqual(expect.arrayContaining([KUBEPODS, ...GUARANTEED]));

          if (way === 'a restart') await agent.kill('SIGTERM');
          if (way === 'a crash') await agent.kill();
          on.configure(recommendedSettings());
          if (way === 'a reload') await on.recorded(agent, 'reload');
          else agent = await on.started(['--enforce']);
          await agent.until(() => protectedBy(on, 'memory.min').length === 0, 'no memory.min');
          await on.written(agent);
          await agent.kill('SIGTERM');
          expect(protectedBy(on, 'memory.min')).toEqual([]);
          expect(protectedBy(on, 'memory.low')).toEqual(
            expect.arrayContaining([KUBEPODS, BURSTABLE, ORDERS.leaf, ...GUARANTEED]),
          );

          expect(await beside(['reset', '--root', on.node.root])).toMatchObject({ status: 0 });
          expect(limitsOf(on)).toEqual(original);
        }),
      );
});

describe.concurrent('an agent with Soft protects the pods, leaves the sums alone and names the hand-over', () => {
  const GATE = 'featureGates: {NodeMemoryReservationPolicy: true}';
  const [ROOT_MIN, ROOT_LOW] = [`${KUBEPODS}/memory.min`, `${KUBEPODS}/memory.low`];
  const [TIER_MIN, TIER_LOW] = [`${BURSTABLE}/memory.min`, `${BURSTABLE}/memory.low`];
  const KUBELETS = [
    ['1.34', 'featureGates: {MemoryQoS: true}', [ROOT_MIN, TIER_MIN]],
    [
      '1.36',
      'featureGates: {MemoryQoS: true}, memoryReservationPolicy: TieredReservation',
      [ROOT_MIN, TIER_LOW],
    ],
    ['1.37', 'memoryReservationPolicy: TieredReservation', [ROOT_MIN, ROOT_LOW, TIER_LOW]],
    ['1.38', `${GATE}, memoryReservationPolicy: Hard`, [ROOT_MIN, TIER_MIN]],
  ] as const;
  const SUM = String(777 * 2 ** 20);

  for (const [version, fields, sums] of KUBELETS)
    it(
      `beside kubelet ${version} with ${fields}`,
      onCalmNode(async (on) => {
        configureKubelet(on, fields);
        on.node.write('proc/4321/comm', 'kubelet\n');
        on.node.write('proc/4321/status', 'Uid:\t0\t0\t0\t0\n');
        for (const sum of sums) on.node.write(`sys/fs/cgroup/${sum}`, `${SUM}\n`);
        on.configure(recommendedSettings());
        const agent = await on.started(['--enforce', '--kubelet-version', version]);
        await on.written(agent);
        await agent.says(/the kubelet's own Memory QoS is on.*to hand over to nodeqos/);
        await agent.kill('SIGTERM');

        expect(limitsOf(on)).toMatchObject(Object.fromEntries(sums.map((sum) => [sum, SUM])));
        expect(
          protectedBy(on, 'memory.min').filter(
            (cgroup) => !sums.some((sum) => sum === `${cgroup}/memory.min`),
          ),
        ).toEqual([]);
        expect(protectedBy(on, 'memory.low')).toEqual(
          expect.arrayContaining([KUBEPODS, BURSTABLE, ORDERS.leaf, ...GUARANTEED]),
        );
      }),
    );
});

describe.concurrent('beside kubelet 1.38 with Soft', () => {
  const SUMS = [`${KUBEPODS}/memory.low`, `${BURSTABLE}/memory.low`];
  const SUM = String(555 * 2 ** 20);
  const V38 = ['--kubelet-version', '1.38'];

  function runSoftKubelet(on: AgentOnNode): void {
    configureKubelet(on, `featureGates: {NodeMemoryReservationPolicy: true}, memoryReservationPolicy: Soft`);
    on.node.write('proc/4321/comm', 'kubelet\n');
    on.node.write('proc/4321/status', 'Uid:\t0\t0\t0\t0\n');
    for (const sum of SUMS) on.node.write(`sys/fs/cgroup/${sum}`, `${SUM}\n`);
  }

  async function logOf(on: AgentOnNode): Promise<string> {
    const agent = await on.started(['--enforce', ...V38]);
    await on.written(agent);
    await agent.kill('SIGTERM');
    return agent.stdout + agent.stderr;
  }

  it(
    'the recommended setup protects the running pods, leaves the sums alone and gives no warning',
    onCalmNode(async (on) => {
      runSoftKubelet(on);
      on.configure(recommendedSettings());
      expect(await logOf(on)).not.toMatch(/hand over|memory\.min/);
      expect(limitsOf(on)).toMatchObject(Object.fromEntries(SUMS.map((sum) => [sum, SUM])));
      expect(protectedBy(on, 'memory.low')).toEqual(expect.arrayContaining([ORDERS.leaf, ...GUARANTEED]));
      expect(protectedBy(on, 'memory.min')).toEqual([]);
    }),
  );

  it(
    'an agent with another policy still names the hand-over',
    onCalmNode(async (on) => {
      runSoftKubelet(on);
      on.configure('memoryQos: {reservationPolicy: TieredReservation, protection: safe}');
      expect(await logOf(on)).toMatch(/the kubelet's own Memory QoS is on.*to hand over to nodeqos/);
    }),
  );

  it.each([
    [
      '{reservationPolicy: Soft, protection: safe}',
      /earlier, protects system services and keeps memory free where/,
    ],
    [
      '{protection: safe, protectServices: false, keepFree: 0}',
      /nodeqos protects the pods that started earlier\.?$/m,
    ],
    ['{}', /earlier; with protection: safe, it also/],
  ])('plan and doctor say what nodeqos adds with memoryQos: %s', (settings, added) =>
    onCalmNode(async (on) => {
      runSoftKubelet(on);
      on.configure(`memoryQos: ${settings}`);
      const plan = await beside(['plan', '--root', on.node.root, ...V38]);
      expect(plan.stdout).toContain('reservation policy Soft, sums set by the kubelet');
      expect(plan.stdout).toMatch(added);
      const status = await beside(['status', '--root', on.node.root, ...V38]);
      expect(status.stdout).toContain('sums set by the kubelet');

      const doctor = await beside(['doctor', '--root', on.node.root, ...V38, '-o', 'json']);
      const { checks } = JSON.parse(doctor.stdout) as { checks: { id: string }[] };
      expect(
        checks.filter(({ id }) => ['kubelet-memory-qos', 'values-of-others'].includes(id)),
      ).toMatchObject([
        { state: 'ok', found: expect.stringMatching(added) },
        { state: 'ok', found: "none but the kubelet's memory.low" },
      ]);
    })(),
  );
});
