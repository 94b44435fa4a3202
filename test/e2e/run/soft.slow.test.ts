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
    ['1.38', `${GATE}, memoryReservationPolicy: Soft`, [ROOT_LOW, TIER_LOW]],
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
        await agent.says(/the kubelet protects requests itself.*to hand over to nodeqos/);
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
