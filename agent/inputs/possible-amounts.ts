// Takes the amounts that exceed a node's capacity out of its setup, so that they evict nobody and enter no derived value.

import { type Warning, warning } from '#cgroup/warning.ts';
import { type Capacities, type SettingFault, withinCapacity } from '#config/eviction/capacity.ts';
import { type Finding, formatFinding } from '#config/finding.ts';
import { kubeletFinding } from '#config/kubelet/read.ts';
import { nodeqosFinding } from '#config/nodeqos/read.ts';
import type { Signal } from '#config/signal.ts';
import { signalReadings } from '../decide/signals/signals.ts';
import type { Readings } from '../model/node.ts';
import { readNodeCounters } from '../observe/node/node-counters.ts';
import type { Configuration } from './configuration.ts';
import type { NodeSetup } from './node-setup.ts';

/** The capacities of the machine. Throws nothing. */
export function readCapacities({
  root,
  layout,
  machine,
}: Pick<NodeSetup, 'root' | 'layout' | 'machine'>): Capacities {
  const bySignal = new Map<Signal, bigint>();
  if (machine.memoryCapacityBytes !== undefined)
    bySignal.set('memory.available', machine.memoryCapacityBytes);
  if (root === undefined) return { bySignal };
  return withReadings({ bySignal }, signalReadings(readNodeCounters(root, layout, machine).counters));
}

/** The capacities with those that these readings show. A missing reading changes nothing, and 0 means unknown. */
export function withReadings(known: Capacities, readings: Readings): Capacities {
  const bySignal = new Map(known.bySignal);
  for (const [signal, { capacity }] of readings) if (capacity > 0n) bySignal.set(signal, capacity);
  return { bySignal, limitBytes: readings.get('memory.available')?.limitBytes ?? known.limitBytes };
}

/** Starts from the settings as they are stated, so an amount returns once the node is large enough for it. */
export function withPossibleAmounts<Setup extends NodeSetup>(setup: Setup, capacities: Capacities): Setup {
  const stated = setup.amounts?.stated ?? { kubelet: setup.kubelet, nodeqos: setup.nodeqos };
  const { impossible, ...settings } = withinCapacity(stated, capacities);
  return { ...setup, ...settings, amounts: { stated, impossible } };
}

/** For a setting that no file states. */
const UNNAMED = { kubelet: 'KubeletConfiguration', nodeqos: 'nodeqos.yaml' } as const;

/** The fault at the file, drop-in or flag that states its setting. */
export function locatedFault(fault: SettingFault, { kubelet, nodeqos }: Configuration['texts']): Finding {
  const finding =
    fault.configuration === 'kubelet'
      ? kubeletFinding(fault, kubelet.main, kubelet.dropIns, kubelet)
      : nodeqosFinding(fault, nodeqos.main, nodeqos.dropIns);
  return finding.file === '' ? { ...finding, file: UNNAMED[fault.configuration] } : finding;
}

export function impossibleAmountWarnings({ amounts, texts }: NodeSetup): readonly Warning[] {
  return (amounts?.impossible ?? []).map((fault) =>
    warning('impossible-amount', impossibleAmountText(fault, texts)),
  );
}

export function impossibleAmountText(fault: SettingFault, texts: Configuration['texts']): string {
  return `${formatFinding(locatedFault(fault, texts))}. Until then, nodeqos ignores every amount named here, and evicts no pod for it`;
}
