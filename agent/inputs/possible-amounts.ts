// Removes configured amounts that exceed the node's capacity, so that they cause no eviction and affect no derived value.

import { about, type Warning, warning } from '#cgroup/warning.ts';
import { type Diagnostic, formatDiagnostic } from '#config/diagnostic.ts';
import { type Capacities, type SettingProblem, withinCapacity } from '#config/eviction/capacity.ts';
import { kubeletDiagnostic } from '#config/kubelet/read.ts';
import { nodeqosDiagnostic } from '#config/nodeqos/read.ts';
import type { Signal } from '#config/signal.ts';
import { formatPath } from '#config/text/position.ts';
import { signalReadings } from '../decide/signals/signals.ts';
import type { Readings } from '../model/node.ts';
import { readNodeCounters } from '../observe/node/node-counters.ts';
import type { Configuration } from './configuration.ts';
import type { NodeSetup } from './node-setup.ts';
import { subjectOf } from './setting-subjects.ts';

/** Reads the machine's capacity for each signal. Never throws. */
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

/** Updates the known capacities from these readings. A missing reading changes nothing, and 0 means unknown. */
export function withReadings(known: Capacities, readings: Readings): Capacities {
  const bySignal = new Map(known.bySignal);
  for (const [signal, { capacity }] of readings) if (capacity > 0n) bySignal.set(signal, capacity);
  return { bySignal, limitBytes: readings.get('memory.available')?.limitBytes ?? known.limitBytes };
}

/**
 * Removes the amounts that exceed the capacities. It always starts from the configured settings, so an amount returns once the
 * node is large enough for it.
 */
export function withoutImpossibleAmounts<Setup extends NodeSetup>(
  setup: Setup,
  capacities: Capacities,
): Setup {
  const configured = setup.amounts?.configured ?? { kubelet: setup.kubelet, nodeqos: setup.nodeqos };
  const { impossible, ...settings } = withinCapacity(configured, capacities);
  return { ...setup, ...settings, amounts: { configured, impossible } };
}

/** The file names to show for a setting that is not set in any file. */
const UNNAMED = { kubelet: 'KubeletConfiguration', nodeqos: 'nodeqos.yaml' } as const;

/** Locates a problem at the file, drop-in or flag that configures its setting. */
export function locatedProblem(
  problem: SettingProblem,
  { kubelet, nodeqos }: Configuration['texts'],
): Diagnostic {
  const diagnostic =
    problem.configuration === 'kubelet'
      ? kubeletDiagnostic(problem, kubelet.main, kubelet.dropIns, kubelet)
      : nodeqosDiagnostic(problem, nodeqos.main, nodeqos.dropIns);
  return diagnostic.file === '' ? { ...diagnostic, file: UNNAMED[problem.configuration] } : diagnostic;
}

export function impossibleAmountWarnings(node: NodeSetup): readonly Warning[] {
  const { amounts, texts, kubelet } = node;
  // A threshold can be dropped together with the reservations, which affect every answer.
  const keepsReservations = kubelet.kubeReserved === amounts?.configured.kubelet.kubeReserved;
  return (amounts?.impossible ?? []).map((problem) =>
    about(
      keepsReservations ? subjectOf(formatPath(problem.path), node) : undefined,
      warning('impossible-amount', impossibleAmountText(problem, texts)),
    ),
  );
}

export function impossibleAmountText(problem: SettingProblem, texts: Configuration['texts']): string {
  return `${formatDiagnostic(locatedProblem(problem, texts))}. Until then, nodeqos ignores every amount named here, and evicts no pod for it`;
}
