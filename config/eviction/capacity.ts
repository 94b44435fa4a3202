// Checks the configured amounts against the node's capacity. No eviction can clear a threshold above the capacity, so such a
// threshold would empty the node.

import type { ConfigProblem } from '../diagnostic.ts';
import { KUBELET_THRESHOLD_PATHS } from '../kubelet/eviction.ts';
import type { KubeletSettings } from '../kubelet/settings.ts';
import { NODEQOS_THRESHOLD_PATHS } from '../nodeqos/read.ts';
import type { NodeQosSettings } from '../nodeqos/settings.ts';
import { preciseBytes } from '../numbers/bytes.ts';
import { amountIn } from '../numbers/percent.ts';
import { type Quantity, quantityToInteger } from '../numbers/quantity.ts';
import { derivesThresholds } from '../policy.ts';
import { type Amount, isCount, type Signal, type Threshold } from '../signal.ts';
import { formatPath, type KeyPath } from '../text/position.ts';
import { allocatableCopies, type ThresholdPaths } from './thresholds.ts';

/** The node's capacities. An amount whose capacity is unknown is accepted unchecked. */
export interface Capacities {
  /** The entry for allocatableMemory.available is ignored: that capacity is computed from the reservations. */
  readonly bySignal: ReadonlyMap<Signal, bigint>;
  /** The memory limit of a node that is a container. */
  readonly limitBytes?: bigint;
}

export interface BothSettings {
  readonly kubelet: KubeletSettings;
  readonly nodeqos: NodeQosSettings;
}

/** A problem in either configuration. */
export interface SettingProblem extends ConfigProblem {
  readonly configuration: keyof BothSettings;
}

export interface ImpossibleAmount extends SettingProblem {
  /** The setting and its value; unlike the message, it stays the same if the capacity changes. */
  readonly id: string;
}

/** One term of a sum that has to fit into a capacity. */
interface Term extends Omit<SettingProblem, 'message'> {
  readonly amount: Amount;
}

/** One configuration's thresholds, and what they are compared with. */
interface Scope extends Capacities {
  readonly configuration: keyof BothSettings;
  readonly thresholds: readonly Threshold[];
  readonly reservations: readonly Term[];
  readonly enforcesAllocatable: boolean;
}

const PATHS: Readonly<Record<keyof BothSettings, ThresholdPaths>> = {
  kubelet: KUBELET_THRESHOLD_PATHS,
  nodeqos: NODEQOS_THRESHOLD_PATHS,
};

/** The settings without the amounts that exceed the node's capacity, and a problem for each. */
export function withinCapacity(
  configured: BothSettings,
  capacities: Capacities,
): BothSettings & { readonly impossible: readonly ImpossibleAmount[] } {
  const reserved = withPossibleReservations(configured.kubelet, capacities.bySignal.get('memory.available'));
  const { nodeqos } = configured;
  const scopes = scopesOf({ kubelet: reserved.kubelet, nodeqos }, capacities);
  const [ofKubelet, own] = [possibleThresholds(scopes.kubelet), possibleThresholds(scopes.nodeqos)];
  return {
    kubelet: { ...reserved.kubelet, evictionThresholds: ofKubelet.thresholds },
    nodeqos:
      own.impossible.length === 0
        ? nodeqos
        : { ...nodeqos, eviction: { ...nodeqos.eviction, thresholds: own.thresholds } },
    impossible: [...reserved.impossible, ...ofKubelet.impossible, ...own.impossible].filter(
      (problem, index, all) => all.findIndex(({ id }) => id === problem.id) === index,
    ),
  };
}

/**
 * Drops the memory reservations and the hard memory threshold if their sum exceeds the capacity (kubelet:
 * validateNodeAllocatable).
 */
export function withPossibleReservations(
  kubelet: KubeletSettings,
  capacityBytes: bigint | undefined,
): { readonly kubelet: KubeletSettings; readonly impossible: readonly ImpossibleAmount[] } {
  const signal = 'memory.available';
  // Leave out a threshold that exceeds the capacity by itself, so that the reservations are not dropped because of it.
  const hard = kubelet.evictionThresholds
    .filter((one) => isHardMemory(one) && !excess(signal, [valueTerm(one, 'kubelet')], capacityBytes))
    .slice(0, 1);
  const terms = [...reservationTerms(kubelet), ...hard.map((one) => valueTerm(one, 'kubelet'))];
  const problem = excess(signal, terms, capacityBytes);
  if (problem === undefined) return { kubelet, impossible: [] };
  return {
    kubelet: {
      ...kubelet,
      kubeReserved: withoutMemory(kubelet.kubeReserved),
      systemReserved: withoutMemory(kubelet.systemReserved),
      evictionThresholds: without(kubelet.evictionThresholds, hard),
    },
    impossible: [problem],
  };
}

function scopesOf(
  { kubelet, nodeqos }: BothSettings,
  { bySignal, limitBytes }: Capacities,
): Readonly<Record<keyof BothSettings, Scope>> {
  const { thresholds, availability } = nodeqos.eviction;
  const shared = {
    bySignal,
    reservations: reservationTerms(kubelet),
    enforcesAllocatable: kubelet.enforceNodeAllocatable.includes('pods'),
  };
  // The limit of a node that is a container caps only `availability: honest`, and derived thresholds already allow for it.
  const inForce = availability === 'honest' && !derivesThresholds(nodeqos) ? { limitBytes } : {};
  return {
    kubelet: {
      ...shared,
      ...(thresholds === undefined && inForce),
      configuration: 'kubelet',
      thresholds: kubelet.evictionThresholds,
    },
    nodeqos: { ...shared, ...inForce, configuration: 'nodeqos', thresholds: thresholds ?? [] },
  };
}

function possibleThresholds(scope: Scope): {
  readonly thresholds: readonly Threshold[];
  readonly impossible: readonly ImpossibleAmount[];
} {
  const problems = new Map(
    scope.thresholds.flatMap((threshold) => {
      const problem = threshold.derived ? undefined : thresholdExcess(threshold, scope);
      return problem === undefined ? [] : [[threshold, problem] as const];
    }),
  );
  return { thresholds: without(scope.thresholds, [...problems.keys()]), impossible: [...problems.values()] };
}

function thresholdExcess(threshold: Threshold, scope: Scope): ImpossibleAmount | undefined {
  const { signal, minReclaim } = threshold;
  const { configuration } = scope;
  const value = valueTerm(threshold, configuration);
  const path = [...PATHS[configuration].minimumReclaim, signal];
  const terms = minReclaim === null ? [value] : [value, { configuration, path, amount: minReclaim }];
  const capacity = capacityOf(signal, scope);
  const hasCopy = isHardMemory(threshold) && scope.enforcesAllocatable;
  const podsBytes = hasCopy ? capacityOf('allocatableMemory.available', scope) : undefined;
  return (
    excess(signal, [value], capacity) ??
    excess(signal, terms, capacity) ??
    excess('allocatableMemory.available', terms, podsBytes)
  );
}

function capacityOf(signal: Signal, { bySignal, limitBytes, reservations }: Scope): bigint | undefined {
  if (signal === 'memory.available') return limitBytes ?? bySignal.get(signal);
  if (signal !== 'allocatableMemory.available') return bySignal.get(signal);
  const memoryBytes = bySignal.get('memory.available');
  return memoryBytes && memoryBytes - sumOf(reservations, memoryBytes);
}

/** A problem if the terms add up to more than the capacity. It points at the largest, which is the likely mistake. */
function excess(
  signal: Signal,
  terms: readonly Term[],
  capacity: bigint | undefined,
): ImpossibleAmount | undefined {
  if (capacity === undefined || sumOf(terms, capacity) <= capacity) return undefined;
  const sizeOf = ({ amount }: Term): bigint => amountIn(amount, capacity);
  const largest = terms.reduce((a, b) => (sizeOf(b) > sizeOf(a) ? b : a));
  const others = terms
    .filter((term) => term !== largest)
    .map((term) => ` plus ${formatPath(term.path)} (${sizeText(signal, sizeOf(term))})`);
  const { amount, ...place } = largest;
  const has =
    signal === 'allocatableMemory.available'
      ? `the ${preciseBytes(capacity)} that the reservations leave for pods`
      : `the node's capacity of ${sizeText(signal, capacity)}`;
  return {
    ...place,
    id: `${formatPath(place.path)} ${'quantity' in amount ? amount.quantity : amount.percentage}`,
    message: `${sizeText(signal, sizeOf(largest))}${others.join('')} is more than ${has}; check the unit, or lower it`,
  };
}

/**
 * Warns of thresholds above 50%. A threshold says how much must stay available, and such a value was usually meant as a usage
 * level.
 */
export function invertedThresholds(
  settings: BothSettings,
  capacities: Capacities,
): readonly SettingProblem[] {
  return Object.values(scopesOf(settings, capacities)).flatMap(({ configuration, thresholds }) =>
    thresholds.flatMap(({ type, signal, value, derived }): readonly SettingProblem[] => {
      const percent = 'percentage' in value ? Math.round(value.percentage * 100) : 0;
      if (percent <= 50 || derived) return [];
      const message = `${percent}% has to stay available, so pods are evicted once ${100 - percent}% is used; to evict at a usage of ${percent}%, write ${100 - percent}%`;
      return [{ configuration, path: [...PATHS[configuration][type], signal], message }];
    }),
  );
}

/**
 * Finds soft thresholds that never trigger on this node, because the hard one is met first. This compares a percentage with a
 * quantity; two amounts of the same kind are compared when the file is read.
 */
export function unreachableSoftThresholds(
  settings: BothSettings,
  capacities: Capacities,
): readonly SettingProblem[] {
  return Object.values(scopesOf(settings, capacities)).flatMap((scope) =>
    scope.thresholds.flatMap(({ type, signal, value }): readonly SettingProblem[] => {
      const capacity = capacityOf(signal, scope);
      const hard = scope.thresholds.find(
        (one) => one.signal === signal && one.type === 'hard' && !one.derived,
      );
      if (type !== 'soft' || capacity === undefined || hard === undefined) return [];
      const [softSize, hardSize] = [amountIn(value, capacity), amountIn(hard.value, capacity)];
      if ('quantity' in value === 'quantity' in hard.value || softSize > hardSize) return [];
      const { configuration } = scope;
      const message = `never triggers on this node, where it is ${sizeText(signal, softSize)} and the hard threshold is ${sizeText(signal, hardSize)}; raise the soft threshold or lower the hard one`;
      return [{ configuration, path: [...PATHS[configuration].soft, signal], message }];
    }),
  );
}

function valueTerm(threshold: Threshold, configuration: keyof BothSettings): Term {
  return { ...thresholdPlace(threshold, configuration), amount: threshold.value };
}

/** The path of the setting that configures a threshold. */
export function thresholdPlace(
  { type, signal }: Threshold,
  configuration: keyof BothSettings,
): Omit<SettingProblem, 'message'> {
  const at = (map: Threshold['type']): KeyPath => [...PATHS[configuration][map], signal];
  // Fall back to the soft map, since a soft threshold with a grace period of 0s is read as a hard one.
  return { configuration, path: at(type), cause: at('soft') };
}

function reservationTerms(kubelet: KubeletSettings): readonly Term[] {
  return (['kubeReserved', 'systemReserved'] as const).flatMap((field): readonly Term[] => {
    const memory = kubelet[field].get('memory');
    if (memory === undefined) return [];
    return [
      { configuration: 'kubelet', path: [field, 'memory'], amount: { quantity: quantityToInteger(memory) } },
    ];
  });
}

/** Removes the `dropped` thresholds, and their copies on allocatableMemory.available. */
function without(thresholds: readonly Threshold[], dropped: readonly Threshold[]): readonly Threshold[] {
  const copyIds = allocatableCopies(dropped).map(({ id }) => id);
  return thresholds.filter((one) => (one.derived ? !copyIds.includes(one.id) : !dropped.includes(one)));
}

function withoutMemory(reserved: ReadonlyMap<string, Quantity>): ReadonlyMap<string, Quantity> {
  return new Map([...reserved].filter(([resource]) => resource !== 'memory'));
}

function isHardMemory({ signal, type }: Threshold): boolean {
  return signal === 'memory.available' && type === 'hard';
}

function sumOf(terms: readonly Term[], capacity: bigint): bigint {
  return terms.reduce((sum, { amount }) => sum + amountIn(amount, capacity), 0n);
}

function sizeText(signal: Signal, size: bigint): string {
  return isCount(signal) ? String(size) : preciseBytes(size);
}
