// One description of the node, as data that can be compared. The agent reads it again from time to time, exactly as at its start,
// so whatever a new agent would find different is a difference here too.

import { isDeepStrictEqual } from 'node:util';
import { Failure } from '#agent/exit.ts';
import type { NodeSetup } from '#agent/inputs/node-setup.ts';
import type { MachineChange } from '#agent/model/agent-event.ts';
import type { Machine } from '#agent/observe/node/machine.ts';
import type { AgentSettings } from './inputs.ts';

/** What a reload depends on, or the message of the Failure that kept it from being read. */
export type NodeDescription = DescribedSetup | { readonly error: string };

interface DescribedSetup
  extends Omit<NodeSetup, 'root' | 'texts' | 'machine' | 'machineWarnings' | 'layout'> {
  /** All of the layout follows from it. */
  readonly kubepods: string;
  /** `nodeName` is only the stated name. */
  readonly nameInCluster: string;
  /** Why a running agent rejects these settings, or the kubelet's files. */
  readonly rejection: string | undefined;
}

/**
 * It leaves out only how the settings were found, such as the kubelet's PID, and the machine: a balloon changes that all the time,
 * so it is replaced without a reload.
 */
export function describeNode(read: AgentSettings | Failure, rejection?: string): NodeDescription {
  if (read instanceof Failure) return { error: read.message };
  const { root, texts, machine, machineWarnings, layout, ...described } = read.node;
  return { ...described, kubepods: layout.kubepods, nameInCluster: read.nodeName, rejection };
}

/** The Node corrects the kubelet's thresholds and reservations at most starts, and no source of pods or statistics depends on those. */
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

/** The changes that get a record of their own. */
export function machineChanges(before: NodeSetup, now: NodeSetup): readonly MachineChange[] {
  const ofMemory = (['memoryCapacityBytes', 'swapTotalBytes'] as const).flatMap((fact) => {
    const [from = null, to] = [before.machine[fact], now.machine[fact]];
    return to === undefined || to === from ? [] : [{ fact, from, to }];
  });
  const [from, to] = [before.layout.driver, now.layout.driver];
  return from === to ? ofMemory : [...ofMemory, { fact: 'cgroupDriver', from, to }];
}
