// The rollout of the install guide, typed in as it stands, beside a real kubelet.
import { expect, it, onTestFinished } from 'vitest';
import { screenRows } from '#test/fakes/program/screen-rows.ts';
import { ControlPlane } from '../cluster/control-plane.ts';
import { runScript } from '../cluster/helm.ts';
import { readmeCommand } from '../docs/readme.ts';
import { rolloutScripts, type Step } from '../docs/rollout.ts';
import { VERSION } from '../package/support/built.ts';
import { allowForSlowMachine, packageFiles, serviceLog, typeIn, unpack } from './installed-service.ts';
import { KubeletNode } from './kubelet-node.ts';
import { MIB } from './objects.ts';
import { IS_LONG, NODE_TIMEOUT_MS } from './scope.ts';
import {
  expectedValues,
  NODE,
  PODS,
  untilValues,
  valuesOf,
  workloadOf,
  writeKubeletConf,
} from './stock-node.ts';
import { useWholeCluster } from './whole-cluster.ts';

const KUBEPODS = '/sys/fs/cgroup/kubepods.slice';
/** Below the guide's threshold of 300Mi, and far above the kubelet's. */
const LEFT_MIB = 270;
const PATIENTLY = { timeout: 240_000, interval: 3000 };
/** What doctor rightly finds on this node, whose kernel has no PSI, and whose kubelet has no disk thresholds. */
const PROBLEMS_OF_TEST_NODE = /^(?:missing: Pressure|warning: KubeletConfiguration).*?\n\n/gms;

interface Operator {
  /** Runs a step's commands, and returns their output. */
  readonly take: (step: Step) => Promise<string>;
  /** The log of the node's agent. */
  readonly log: () => Promise<string>;
  /** The output of a command of nodeqos on the node. */
  readonly ask: (command: string) => Promise<string>;
}

/** Lowers the limit of kubepods until `act` is done. */
async function duringShortage({ machine }: KubeletNode, act: () => Promise<unknown>): Promise<void> {
  const setLimit = (bytes: string) =>
    machine.succeed(`systemctl set-property --runtime kubepods.slice MemoryMax=${bytes}`);
  const limit = (await machine.succeed(`cat ${KUBEPODS}/memory.max`)).trim();
  const cache = `$(awk '/^(in)?active_file / { sum += $2 } END { print sum }' ${KUBEPODS}/memory.stat)`;
  await setLimit(`$(($(<${KUBEPODS}/memory.current) - ${cache} + ${LEFT_MIB * MIB}))`);
  await act();
  await setLimit(limit);
}

async function livePods(node: KubeletNode): Promise<readonly string[]> {
  return (await node.pods())
    .filter(({ metadata, status }) => metadata.deletionTimestamp === undefined && status.phase === 'Running')
    .map(({ metadata }) => metadata.name);
}

async function expectUntouched(node: KubeletNode): Promise<void> {
  expect(new Set(Object.values(await valuesOf(node)))).toEqual(new Set(['0 0 max']));
  expect(await node.machine.succeed('cat /sys/fs/cgroup/system.slice/memory.low')).toBe('0\n');
}

/** Takes all steps. The first one has to print `checked`. */
async function followRollout(
  node: KubeletNode,
  { take, log, ask }: Operator,
  checked: RegExp,
): Promise<void> {
  const untilLogged = (line: RegExp) => expect.poll(log, PATIENTLY).toMatch(line);
  await node.startPods(PODS.map(workloadOf));
  const recommended = expectedValues(Number.parseInt((await node.facts()).capacity, 10) * 1024).all;

  expect(await take('check')).toMatch(checked);
  await take('dry-run');
  await untilLogged(/would write memory.low of default\/web/);
  expect(await take('read')).toMatch(
    /would write .*\nMemory QoS: can work on this node\n.*\nProtection: not enforced in dry-run.*\n[1-9]\d* values to write/s,
  );
  await expectUntouched(node);

  for (const step of ['enforce on a few', 'enforce everywhere'] as const) {
    await take(step);
    await untilValues(node, recommended);
    await expect
      .poll(() => ask('status'), PATIENTLY)
      .toMatch(/^Protection: holds.*^Values: (\d+) of \1 match the plan$/ms);
  }
  for (const command of ['doctor', 'status', 'check']) {
    const text = (await ask(command)).replaceAll(PROBLEMS_OF_TEST_NODE, '');
    expect.soft(screenRows(text), text).toBeLessThanOrEqual(24);
  }

  await take('trial of evictions');
  await duringShortage(node, () => untilLogged(/would evict default\/batch/));
  expect(await livePods(node)).toEqual(['batch', 'cache', 'db', 'web']);
  await untilValues(node, recommended);

  await take('evictions on');
  await untilLogged(/evictions: enabled; thresholds: memory.available < 300Mi/);
  await duringShortage(node, () => untilLogged(/evicted default\/batch/));
  await expect.poll(async () => (await node.pods()).length, PATIENTLY).toBe(3);

  await take('evictions off');
  await expect
    .poll(async () => (await log()).match(/evictions: .*/g)?.at(-1), PATIENTLY)
    .toMatch(/^evictions: dry-run/);
  expect(await node.taints()).toEqual([]);
  await take('restore a pool');
  await expectUntouched(node);
  await take('restore');
  await expectUntouched(node);
  await take('uninstall');
  await expect
    .poll(async () => (await node.machine.run("pgrep -f '[n]odeqos.* run'")).status, PATIENTLY)
    .toBe(1);
  await expectUntouched(node);
  expect(await livePods(node)).toEqual(['cache', 'db', 'web']);
}

async function startPlane(): Promise<ControlPlane> {
  const plane = await ControlPlane.startWhole();
  onTestFinished(() => plane.stop());
  await plane.kubectl('create', 'priorityclass', 'important', '--value=1000');
  return plane;
}

it.runIf(IS_LONG)(
  'the rollout with systemd writes the recommended values, evicts only after its last step, and is undone',
  async () => {
    const plane = await startPlane();
    const scripts = rolloutScripts('systemd');
    await KubeletNode.use(plane, { ...NODE, files: packageFiles(plane) }, async (node) => {
      await unpack(node);
      await writeKubeletConf(plane, node);
      await allowForSlowMachine(node);
      const operator = {
        take: (step: Step) => typeIn(node, scripts[step]),
        log: () => serviceLog(node),
        ask: (command: string) => typeIn(node, `nodeqos ${command}`),
      };
      try {
        await followRollout(node, operator, /^Memory QoS: can work on this node\nKernel: /m);
      } finally {
        console.log(await serviceLog(node));
      }
    });
  },
  NODE_TIMEOUT_MS,
);

it.runIf(IS_LONG)(
  'the rollout with Helm writes the recommended values, evicts only after its last step, and is undone',
  async () => {
    const plane = await startPlane();
    const scripts = rolloutScripts('Helm');
    const kubectl = async (...args: readonly string[]) =>
      (await plane.kubectl('-n', 'nodeqos', ...args)).stdout;
    const agent = async () =>
      (
        await kubectl('get', 'pods', '-l', 'app.kubernetes.io/name in (nodeqos,nodeqos-first)', '-o', 'name')
      ).trim();
    const operator = {
      // platforms.test.ts pushes the image. This node has it already.
      take: (step: Step) =>
        runScript(plane.folder, scripts[step].replace(readmeCommand('npm run image'), '')),
      log: async () => await kubectl('logs', await agent()),
      ask: async (command: string) => await kubectl('exec', await agent(), '--', 'nodeqos', command),
    };
    const follow = async (node: KubeletNode) => {
      await node.machine.succeed(`ctr -n k8s.io images tag {localhost,registry.example}/nodeqos:${VERSION}`);
      await followRollout(node, operator, /^default\/web +Burstable/m);
    };
    await useWholeCluster(plane, NODE.memoryMib, follow, NODE);
  },
  NODE_TIMEOUT_MS,
);
