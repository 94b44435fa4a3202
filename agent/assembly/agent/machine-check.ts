import { cgroupLayout } from '../../../cgroup/tree/layout.ts';
import { driverOf, machineOf, withKubeletsCapacity } from '../../inputs/machine.ts';
import type { MachineChange } from '../../model/agent-event.ts';
import { type Machine, memoryCapacityOf, readMeminfo } from '../../observe/node/machine.ts';
import type { Assembly } from './assembly.ts';
import { type AgentEnvironment, type AgentInputs, activeConfiguration, memoryQosRules } from './setup.ts';

/** A balloon changes MemTotal all the time. The signals follow it at every tick; all else may wait this long. */
const PAUSE_MS = 30_000;

/**
 * Returns the step before each tick that notices what has changed since the configuration was read: memory or swap that was added
 * or taken, and a kubelet that came up with another cgroup driver. What depends on it is then computed anew.
 */
export function machineCheck(assembly: Assembly): () => Promise<void> {
  const { env, current, agent, access, memoryQos, reporter, reload } = assembly;
  let pausedUntilMs = Number.NEGATIVE_INFINITY;
  return async () => {
    const nowMs = env.clock.nowMs();
    if (nowMs < pausedUntilMs) return;
    const { node } = current.inputs;
    const ofMemory = memoryChanges(node.machine, env);
    const ofDriver = driverChanges(node, env);
    if (ofMemory.length + ofDriver.length === 0) return;
    pausedUntilMs = nowMs + PAUSE_MS;
    // The pod source depends on the driver too.
    if (ofDriver.length > 0) reload.request();
    if (ofMemory.length > 0) {
      const observed = machineOf(env.params.machine, env.root, node.nodeObject, env.root.captured);
      const machine = withKubeletsCapacity({ ...node.machine, ...observed }, node);
      current.inputs = { ...current.inputs, node: { ...node, machine } };
      memoryQos.use(memoryQosRules(current.inputs, env));
      agent.use(activeConfiguration(current.inputs, env, access, memoryQos));
    }
    await reporter.event({ kind: 'machine', changes: [...ofMemory, ...ofDriver] });
  };
}

function memoryChanges(machine: Machine, { root }: AgentEnvironment): readonly MachineChange[] {
  const meminfo = readMeminfo(root.files);
  const now = {
    memoryCapacityBytes: memoryCapacityOf(meminfo, machine),
    swapTotalBytes: meminfo.get('SwapTotal'),
  };
  return (['memoryCapacityBytes', 'swapTotalBytes'] as const).flatMap((fact) => {
    const [from = null, to] = [machine[fact], now[fact]];
    return to === undefined || to === from ? [] : [{ fact, from, to }];
  });
}

/** An agent that starts before the kubelet finds no kubepods to tell the driver by, or only that of the former one. */
function driverChanges(
  { layout, kubelet }: AgentInputs['node'],
  { params, root }: AgentEnvironment,
): readonly MachineChange[] {
  const other = cgroupLayout(layout.driver === 'systemd' ? 'cgroupfs' : 'systemd', kubelet.cgroupRoot);
  if (root.cgroups.inodeOf(other.kubepods) === undefined) return [];
  const { driver, found } = driverOf(params.machine, root, kubelet);
  return driver === layout.driver || driver !== found
    ? []
    : [{ fact: 'cgroupDriver', from: layout.driver, to: driver }];
}
