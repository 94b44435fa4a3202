// Describes the node as data that can be compared. The agent periodically builds the description again, exactly as at startup, so it
// notices every change that a restarted agent would see.

import { isDeepStrictEqual } from 'node:util';
import { Failure } from '#agent/exit.ts';
import type { NodeSetup } from '#agent/inputs/node-setup.ts';
import type { MachineChange } from '#agent/model/agent-event.ts';
import type { Machine } from '#agent/observe/node/machine.ts';
import type { AgentSettings } from './inputs.ts';

/** The facts whose change triggers a reload, or the error message if they could not be read. */
export type NodeDescription = DescribedSetup | { readonly error: string };

interface DescribedSetup
  extends Omit<NodeSetup, 'root' | 'texts' | 'machine' | 'machineWarnings' | 'layout'> {
  /** The path of kubepods, which determines the rest of the layout. */
  readonly kubepods: string;
  /** The Node's resolved name. `nodeName` only has a name that was configured explicitly. */
  readonly nameInCluster: string;
  /** Why a running agent rejects these settings, or the kubelet's files. */
  readonly rejection: string | undefined;
}

/**
 * The description omits only how the settings were found (such as the kubelet's PID) and the machine. A memory balloon changes the
 * machine all the time, so its facts are replaced without a reload.
 */
export function describeNode(read: AgentSettings | Failure, rejection?: string): NodeDescription {
  if (read instanceof Failure) return { error: read.message };
  const { root, texts, machine, machineWarnings, layout, ...described } = read.node;
  return { ...described, kubepods: layout.kubepods, nameInCluster: read.nodeName, rejection };
}

/**
 * Whether the settings differ in more than the kubelet's thresholds and reservations. The Node corrects those at most startups, and no
 * source of pods or statistics depends on them.
 */
export function differsBeyondAmounts(before: AgentSettings, now: AgentSettings): boolean {
  const { evictionThresholds, kubeReserved, kubeReservedCgroup, systemReserved, isReservationImplied } =
    now.node.kubelet;
  const amounts = {
    evictionThresholds,
    kubeReserved,
    kubeReservedCgroup,
    systemReserved,
    isReservationImplied,
  };
  const withAmounts = (read: AgentSettings): NodeDescription =>
    describeNode({
      ...read,
      node: { ...read.node, kubelet: { ...read.node.kubelet, ...amounts }, nodeCheck: {} },
    });
  return !isDeepStrictEqual(withAmounts(before), withAmounts(now));
}

export function isSameMachine(before: Machine, now: Machine): boolean {
  const lasting = (machine: Machine): Machine => ({ ...machine, memAvailableBytes: undefined });
  return isDeepStrictEqual(lasting(before), lasting(now));
}

/** The changes that are reported in a `machine` event. */
export function machineChanges(before: NodeSetup, now: NodeSetup): readonly MachineChange[] {
  const ofMemory = (['memoryCapacityBytes', 'swapTotalBytes'] as const).flatMap((fact) => {
    const [from = null, to] = [before.machine[fact], now.machine[fact]];
    return to === undefined || to === from ? [] : [{ fact, from, to }];
  });
  const [from, to] = [before.layout.driver, now.layout.driver];
  return from === to ? ofMemory : [...ofMemory, { fact: 'cgroupDriver', from, to }];
}
