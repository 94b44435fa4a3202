import type { HostPort, Resources } from '#agent/model/pod.ts';
import { MIB } from '#config/numbers/bytes.ts';
import { formatQuantity, type Quantity, quantityOf } from '#config/numbers/quantity.ts';
import { amountsOf, type Load, type ResourceNames } from './load.ts';

/** A resource, pod slot or host port that a node cannot provide. Amounts are in the units of `Load`. */
export type NodeFitShortage =
  | { readonly kind: 'resource'; readonly resource: string; readonly wanted: bigint; readonly free: bigint }
  | { readonly kind: 'pods'; readonly allowed: bigint }
  | { readonly kind: 'port'; readonly port: HostPort };

/**
 * The free resources of a node (scheduler: NodeResourcesFit, NodePorts). Loads are added and removed incrementally, so
 * reprieving a pod does not recompute the node.
 */
export class NodeResources {
  readonly #declared: Resources;
  readonly #names: ResourceNames;
  readonly #allocatable: readonly bigint[];
  readonly #free: bigint[];
  /** Undefined if the node reports no pod limit; the pod count is then not checked. */
  readonly #podsAllowed: bigint | undefined;
  #pods = 0;
  readonly #hostPorts: HostPort[] = [];

  /** Starts as an empty node with this status.allocatable. */
  constructor(allocatable: Resources, names: ResourceNames) {
    this.#declared = allocatable;
    this.#names = names;
    this.#allocatable = amountsOf(allocatable, names);
    this.#free = [...this.#allocatable];
    this.#podsAllowed = allocatable.has('pods') ? amountsOf(allocatable, ['pods'])[0] : undefined;
  }

  clone(): NodeResources {
    const copy = new NodeResources(this.#declared, this.#names);
    copy.#free.splice(0, this.#free.length, ...this.#free);
    copy.#pods = this.#pods;
    copy.#hostPorts.push(...this.#hostPorts);
    return copy;
  }

  totals(resource: string): { readonly allocatable: bigint; readonly requested: bigint } {
    const at = this.#names.indexOf(resource);
    const allocatable = this.#allocatable[at] ?? 0n;
    return { allocatable, requested: allocatable - (this.#free[at] ?? 0n) };
  }

  add(load: Load): void {
    this.#change(load, -1n);
    this.#pods += 1;
    this.#hostPorts.push(...load.hostPorts);
  }

  /** Removes a load that was added before. */
  remove(load: Load): void {
    this.#change(load, 1n);
    this.#pods -= 1;
    for (const port of load.hostPorts) this.#hostPorts.splice(this.#hostPorts.indexOf(port), 1);
  }

  fits(load: Load): boolean {
    return (
      this.#hasPodSlot() &&
      load.amounts.every((wanted, at) => wanted <= 0n || wanted <= (this.#free[at] ?? 0n)) &&
      !load.hostPorts.some((port) => this.#isTaken(port))
    );
  }

  /** Everything that is insufficient for a load, in a fixed order; empty if it fits. */
  shortages(load: Load): readonly NodeFitShortage[] {
    const slots: readonly NodeFitShortage[] = this.#hasPodSlot()
      ? []
      : [{ kind: 'pods', allowed: this.#podsAllowed ?? 0n }];
    const resources = this.#insufficient(load, this.#free);
    const ports = load.hostPorts
      .filter((port) => this.#isTaken(port))
      .map((port): NodeFitShortage => ({ kind: 'port', port }));
    return [...slots, ...resources, ...ports];
  }

  /** The resources that would be insufficient even on the empty node. */
  shortagesWhenEmpty(load: Load): readonly NodeFitShortage[] {
    return this.#insufficient(load, this.#allocatable);
  }

  #insufficient(load: Load, free: readonly bigint[]): readonly NodeFitShortage[] {
    const shortages: NodeFitShortage[] = [];
    this.#names.forEach((resource, at) => {
      const wanted = load.amounts[at] ?? 0n;
      const left = free[at] ?? 0n;
      if (wanted > 0n && wanted > left) shortages.push({ kind: 'resource', resource, wanted, free: left });
    });
    return shortages;
  }

  #hasPodSlot(): boolean {
    return this.#podsAllowed === undefined || this.#pods < this.#podsAllowed;
  }

  #isTaken(port: HostPort): boolean {
    return isPortTaken(port, this.#hostPorts);
  }

  #change(load: Load, sign: bigint): void {
    for (let at = 0; at < load.amounts.length; at += 1) {
      this.#free[at] = (this.#free[at] ?? 0n) + sign * (load.amounts[at] ?? 0n);
    }
  }
}

const EVERY_ADDRESS = '0.0.0.0';

/** Whether a host port conflicts with one in use, on the same or the wildcard address (scheduler: NodePorts). */
export function isPortTaken(port: HostPort, taken: readonly HostPort[]): boolean {
  return taken.some(
    (other) =>
      other.port === port.port &&
      other.protocol === port.protocol &&
      (other.hostIp === port.hostIp || other.hostIp === EVERY_ADDRESS || port.hostIp === EVERY_ADDRESS),
  );
}

/** For example `cpu: 300m wanted, 100m free`. */
export function insufficiencyText(shortage: NodeFitShortage): string {
  switch (shortage.kind) {
    case 'resource':
      return `${shortage.resource}: ${amountText(shortage.resource, shortage.wanted)} requested, ${amountText(shortage.resource, roundedDown(shortage.resource, shortage.free))} free`;
    case 'pods':
      return `too many pods: the limit is ${shortage.allowed}`;
    case 'port':
      return `host port ${shortage.port.port}/${shortage.port.protocol} is in use`;
  }
}

/** Formats an amount (millicores for cpu, otherwise whole units) as a quantity. */
export function amountText(resource: string, amount: bigint): string {
  // Use decimal units where they are exact, so that a request of 2G is not shown as 1953125Ki.
  const isDecimal = isInBytes(resource) && amount % MIB !== 0n && amount % 1_000_000n === 0n;
  return formatQuantity(isDecimal ? quantityOf(amount, 'DecimalSI') : fromAmount(resource, amount));
}

/** Rounds a free amount of bytes down to whole Mi. */
export function roundedDown(resource: string, amount: bigint): bigint {
  return isInBytes(resource) && amount > MIB ? amount - (amount % MIB) : amount;
}

export function fromAmount(resource: string, amount: bigint): Quantity {
  if (resource === 'cpu') return { unscaled: amount, exponent: -3, format: 'DecimalSI' };
  return quantityOf(amount, isInBytes(resource) ? 'BinarySI' : 'DecimalSI');
}

function isInBytes(resource: string): boolean {
  return resource === 'memory' || resource === 'ephemeral-storage' || resource.startsWith('hugepages-');
}
