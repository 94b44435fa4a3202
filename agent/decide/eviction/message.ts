import type { PressureOrder } from '#agent/model/eviction.ts';
import type { SignalAmounts } from '#agent/model/node.ts';
import type { Container, Pod, PodUsage } from '#agent/model/pod.ts';
import { amountIn } from '#config/numbers/percent.ts';
import {
  compareQuantities,
  formatQuantity,
  type Quantity,
  quantityOf,
  ZERO,
} from '#config/numbers/quantity.ts';
import type { Signal, Threshold } from '#config/signal.ts';
import { type Compatibility, rankingRequest } from '../pods/resources.ts';
import { availableInForce } from '../signals/own-pages.ts';
import { type StarvedResource, starvedResource } from '../signals/usage.ts';

export interface EvictedPod {
  readonly pod: Pod;
  /** Undefined if the pod has no statistics. */
  readonly usage: PodUsage | undefined;
}

/**
 * The eviction message, worded as by the kubelet (evictionMessage): the resource, the threshold and the available
 * amount, and the containers that exceeded their requests.
 */
export function evictionMessage(
  threshold: Threshold,
  reading: SignalAmounts,
  victim: EvictedPod,
  compat: Compatibility,
): string {
  const resource = starvedResource(threshold.signal);
  const quantity = printed(amountIn(threshold.value, reading.capacity), threshold.signal);
  const available = printed(availableInForce(reading), threshold.signal);
  return [
    `The node was low on resource: ${RESOURCE_NAMES[resource]}. `,
    `Threshold quantity: ${quantity}, available: ${available}. `,
    ...(reading.ownProtectedBytes === undefined || reading.isHonest === true
      ? []
      : [`Of that, nodeqos itself holds ${printed(reading.ownProtectedBytes, threshold.signal)}. `]),
    ...(reading.cacheInUseBytes === undefined
      ? []
      : [
          `Other pods and system services are using ${printed(reading.cacheInUseBytes, threshold.signal)} of page cache. `,
        ]),
    ...(reading.expectedGrowthBytes === undefined
      ? []
      : [
          `Pods above their requests were about to take another ${printed(reading.expectedGrowthBytes, threshold.signal)}. `,
        ]),
    ...(resource === 'memory' ? podConsumption(victim, compat) : []),
    ...containerConsumption(victim, resource),
  ].join('');
}

/** Adds the containers' usage to an eviction that was decided from pod totals, so that its message can name them. */
export function withContainerUsage(
  order: PressureOrder,
  full: PodUsage | undefined,
  compat: Compatibility,
): PressureOrder {
  const { pod, trigger } = order;
  if (trigger.kind !== 'threshold' || order.usage === undefined || full === undefined) return order;
  const usage = { ...full, ...order.usage };
  return { ...order, usage, message: evictionMessage(trigger.threshold, trigger, { pod, usage }, compat) };
}

/** The name of a signal's resource in the kubelet's messages and Events. */
export function resourceName(signal: Signal): string {
  return RESOURCE_NAMES[starvedResource(signal)];
}

const RESOURCE_NAMES: Readonly<Record<StarvedResource, string>> = {
  memory: 'memory',
  disk: 'ephemeral-storage',
  inodes: 'inodes',
  pids: 'pids',
};

/** Formats bytes with binary suffixes (Ki, Mi), and counts with decimal ones (k, M). */
function printed(amount: bigint, signal: Signal): string {
  const resource = starvedResource(signal);
  const isCount = resource === 'pids' || resource === 'inodes';
  return formatQuantity(quantityOf(amount, isCount ? 'DecimalSI' : 'BinarySI'));
}

/** The sentence of the eviction message about a pod-level memory request. The printed request excludes the pod overhead. */
function podConsumption({ pod, usage }: EvictedPod, compat: Compatibility): readonly string[] {
  const used = usage?.memoryWorkingSetBytes;
  const request = pod.podLevel?.requests.get('memory');
  if (used === undefined || request === undefined) return [];
  // The kubelet adds this sentence even for a pod within its request.
  return compat === 'kubelet' || isOver(used, rankingRequest(pod, 'memory', compat))
    ? [consumption(`Pod ${pod.name}`, used, request, 'memory')]
    : [];
}

/** One sentence for each regular or init container that exceeds its request, in the order of the usage statistics. */
function containerConsumption({ pod, usage }: EvictedPod, resource: StarvedResource): readonly string[] {
  const name = RESOURCE_NAMES[resource];
  const containers = new Map(
    pod.containers.filter(({ type }) => type !== 'ephemeral').map((container) => [container.name, container]),
  );
  return containerUsage(usage, resource).flatMap(([containerName, used]) => {
    const container = containers.get(containerName);
    const request = requestOf(container, name);
    return container !== undefined && isOver(used, request)
      ? [consumption(`Container ${containerName}`, used, request, name)]
      : [];
  });
}

function requestOf(container: Container | undefined, resource: string): Quantity {
  return container?.requests.get(resource) ?? ZERO;
}

/** Each container's usage of the resource. For disk, a container is left out unless both its rootfs and logs were measured. */
function containerUsage(
  usage: PodUsage | undefined,
  resource: StarvedResource,
): readonly (readonly [string, bigint])[] {
  switch (resource) {
    case 'memory':
      return [...(usage?.containerMemoryBytes ?? [])];
    case 'disk':
      return [...(usage?.containerStorage ?? [])].flatMap(([name, { rootfsBytes, logsBytes }]) =>
        rootfsBytes === undefined || logsBytes === undefined
          ? []
          : [[name, rootfsBytes + logsBytes] as const],
      );
    case 'inodes':
    case 'pids':
      return [];
  }
}

function isOver(used: bigint, request: Quantity): boolean {
  return compareQuantities(quantityOf(used), request) > 0;
}

function consumption(who: string, used: bigint, request: Quantity, resource: string): string {
  const usage = formatQuantity(quantityOf(used, 'BinarySI'));
  return `${who} was using ${usage}, request is ${formatQuantity(request)}, has larger consumption of ${resource}. `;
}

export function budgetOverriddenText(isConfirmed: boolean): string {
  const verb = isConfirmed ? 'overrode' : 'tried to override';
  return `nodeqos ${verb} the pod's PodDisruptionBudget (eviction.budgetRefused: delete)`;
}
