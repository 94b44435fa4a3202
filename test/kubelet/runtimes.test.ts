import { beforeAll, expect, it } from 'vitest';
import { ControlPlane } from '../cluster/control-plane.ts';
import { KubeletNode, NODEQOS, type NodeOptions } from './kubelet-node.ts';
import { MIB } from './objects.ts';
import { RunningContainer } from './running-container.ts';
import { IS_FULL, NODE_TIMEOUT_MS } from './scope.ts';

type Setup = Pick<NodeOptions, 'runtime' | 'driver' | 'runtimeDriver'>;

const SETUPS: readonly Setup[] = [
  { runtime: 'crun', driver: 'systemd' },
  { runtime: 'crun', driver: 'cgroupfs' },
  { runtime: 'runc', driver: 'systemd' },
  { runtime: 'runc', driver: 'cgroupfs' },
];

const PODS = {
  bursting: { requests: { memory: '24Mi' }, limits: { memory: '64Mi' } },
  steady: { limits: { cpu: '5m', memory: '32Mi' } },
};
const SETTINGS = {
  apiVersion: 'nodeqos.dev/v1alpha1',
  kind: 'NodeQosConfiguration',
  // On a busy host, the kubelet can take longer than the default allows.
  kubelet: { deadline: '60s' },
  overrides: { rules: [{ namespaces: ['default'], set: { 'oom-group': false, 'swap-max': '12Mi' } }] },
};
const OPTIONS =
  '--pods kubelet:http://127.0.0.1:10255 --config /run/nodeqos.json --reservation-policy TieredReservation --throttling-factor 0.5';
const FILES = ['memory.min', 'memory.low', 'memory.high', 'memory.swap.max', 'memory.oom.group'];
const HIGH_BYTES = 44 * MIB;
const OF_RUNTIME = ['0', '0', 'max', '0', '1'];
const OF_BURSTING = [0, 24 * MIB, HIGH_BYTES, 12 * MIB, 0].map(String);
const OF_STEADY = [32 * MIB, 0, 'max', 12 * MIB, 0].map(String);

let plane: ControlPlane;
beforeAll(async () => {
  plane = await ControlPlane.start();
  return () => plane.stop();
});

async function withPods(setup: Setup, act: (node: KubeletNode) => Promise<void>): Promise<void> {
  const options = {
    ...setup,
    name: Object.values(setup).join('-'),
    memoryMib: 1024,
    configuration: { evictionHard: { 'memory.available': '0%' }, localStorageCapacityIsolation: false },
    flags: ['--housekeeping-interval=10m'],
  };
  await KubeletNode.use(plane, options, async (node) => {
    // Without memory_recursiveprot, protection holds only if every level down to the processes has it.
    await node.machine.succeed(`
      mount --options-mode=ignore -o remount,nsdelegate /sys/fs/cgroup
      dd if=/dev/zero of=/swap bs=1M count=32; chmod 600 /swap; mkswap /swap; swapon /swap
      echo '${JSON.stringify(SETTINGS)}' >/run/nodeqos.json`);
    await node.startPods(
      Object.entries(PODS).map(([name, resources]) => ({
        name,
        spec: { containers: [{ name, resources }] },
      })),
    );
    await act(node);
  });
}

const fillCache = (mib: number) => `dd if=/dev/zero of=/cache bs=1M count=${mib} conv=fsync`;
const allocate = (mib: number) => `dd if=/dev/zero of=/dev/null bs=${mib}M count=1`;

async function expectProtection(bursting: RunningContainer, steady: RunningContainer, node: KubeletNode) {
  for (const container of [bursting, steady]) await container.exec(fillCache(12));
  // It fails, since there is not that much to take.
  await node.machine.run('echo 200M | tee /sys/fs/cgroup/kubepods*/memory.reclaim');
  expect(await steady.counter('memory.stat', 'file')).toBeGreaterThan(10 * MIB);
  // The kernel counts this only where memory.low was in effect and had to give way.
  expect(await bursting.counter('memory.events.local', 'low')).toBeGreaterThan(0);
  expect(await bursting.counter('memory.stat', 'file')).toBeLessThan(6 * MIB);
}

async function expectThrottlingAndSwap(bursting: RunningContainer) {
  expect(await bursting.exec(allocate(48))).toBe(0);
  expect(await bursting.counter('memory.events.local', 'high')).toBeGreaterThan(0);
  const [peak, swapPeak] = (await bursting.read(['memory.peak', 'memory.swap.peak'])).map(Number);
  expect(peak).toBeLessThan(48 * MIB);
  expect(swapPeak).toBeGreaterThan(0);
}

async function expectSingleKill(steady: RunningContainer) {
  expect(await steady.exec(allocate(64))).not.toBe(0);
  expect(await steady.counter('memory.events.local', 'oom_kill')).toBeGreaterThan(0);
  expect(await steady.isRunning()).toBe(true);
}

/** Repairs, relief and the report of a kill all have to look at the cgroup with the processes. */
async function expectAgent(node: KubeletNode, bursting: RunningContainer, steady: RunningContainer) {
  const says = (text: string) =>
    node.until(
      `the agent says ${text}`,
      async () => (await node.machine.run(`grep -E '${text}' /run/agent.log`)).status === 0,
    );
  const hasValues = (container: RunningContainer) =>
    node.until(
      'the values are in force',
      async () => (await container.read(FILES)).join() === OF_BURSTING.join(),
    );
  await node.machine.succeed(
    `systemd-run --unit=agent --property=StandardOutput=append:/run/agent.log ${NODEQOS} run --enforce --listen none ${OPTIONS}`,
  );
  await hasValues(bursting);
  await node.machine.succeed(`echo max >${bursting.cgroup}/memory.high`);
  await hasValues(bursting);
  await node.machine.succeed('systemctl daemon-reload');
  await hasValues(bursting);
  // More than memory.high and the swap together: it ends only if it is relieved.
  expect(await bursting.exec(allocate(60))).toBe(0);
  await says('bursting.*relieved');
  await steady.exec(allocate(64));
  await says('OOM.*steady|steady.*OOM');
  await node.machine.succeed(`kill -KILL ${bursting.pid}`);
  const restarted = await node.until('it has restarted', async () => {
    const now = await RunningContainer.find(node, 'bursting');
    return now?.id !== bursting.id && now;
  });
  await hasValues(restarted);
  await node.machine.succeed('systemctl stop agent');
}

it.each(IS_FULL ? SETUPS : SETUPS.slice(0, 1))(
  'with $runtime under $driver, each value is written to the cgroup that has the processes, and takes effect',
  async (setup) => {
    await withPods(setup, async (node) => {
      const find = (name: string) => node.until(`${name} runs`, () => RunningContainer.find(node, name));
      const [bursting, steady] = [await find('bursting'), await find('steady')];
      const values = async () => [await bursting.read(FILES), await steady.read(FILES)];
      expect(bursting.cgroup.endsWith('.scope/container')).toBe(setup === SETUPS[0]);
      expect(await values()).toEqual([OF_RUNTIME, OF_RUNTIME]);
      // The kubelet's own list can be a moment behind the API server's.
      await node.until('the values are written', async () => {
        const { summary } = await node.nodeqos<{ readonly summary: { readonly missing: number } }>(
          `apply ${OPTIONS}`,
        );
        return summary.missing === 0;
      });
      expect(await values()).toEqual([OF_BURSTING, OF_STEADY]);
      await expectProtection(bursting, steady, node);
      await expectThrottlingAndSwap(bursting);
      await expectSingleKill(steady);
      if (!IS_FULL) return;
      await node.nodeqos('reset');
      expect(await values()).toEqual([OF_RUNTIME, OF_RUNTIME]);
      await expectAgent(node, bursting, steady);
      await node.nodeqos('reset');
      await steady.exec(allocate(64));
      await node.until('the kill has ended the whole container', async () => !(await steady.isRunning()));
    });
  },
  NODE_TIMEOUT_MS,
);

it.runIf(IS_FULL)(
  'a runtime on cgroupfs beside a kubelet on systemd is named as the reason why no value takes effect',
  async () => {
    await withPods({ runtime: 'runc', driver: 'systemd', runtimeDriver: 'cgroupfs' }, async (node) => {
      for (const command of [`apply ${OPTIONS}`, `explain default/steady ${OPTIONS}`, 'doctor']) {
        const { stdout } = await node.machine.run(`${NODEQOS} ${command} -o json`);
        expect(stdout).toContain('the runtime uses the cgroupfs driver');
      }
    });
  },
  NODE_TIMEOUT_MS,
);
