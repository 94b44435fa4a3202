import { thresholdsBehindKubelet } from '#agent/decide/node/behind-kubelet.ts';
import { memoryHeadroom } from '#agent/decide/node/memory-headroom.ts';
import { podMemoryRequestBytes } from '#agent/decide/pods/resources.ts';
import { allocatableBytesOf } from '#agent/decide/sizing/allocatable.ts';
import type { LoadContext } from '#agent/inputs/params.ts';
import { readNodeFacts, thresholdsOf } from '#agent/inputs/thresholds.ts';
import { readHiddenMemory } from '#agent/observe/node/own-memory.ts';
import { absoluteAllocatableBytes } from '#cgroup/memory-qos/allocatable.ts';
import { sumOf } from '#config/numbers/bytes.ts';
import { quantityToInteger, ZERO } from '#config/numbers/quantity.ts';
import type { LoadedNode } from '../shared/load-node.ts';
import { loadOutsidePods } from '../shared/outside-containers.ts';
import { loadReadings, warnIfStale } from '../shared/usage.ts';
import type { NodeSizes } from './rules/node-advice.ts';

/** Loads the data for advice about the node itself. Throws Failure. */
export function loadNodeSizes(node: LoadedNode, context: LoadContext): Omit<NodeSizes, 'peaksBytes'> {
  const { root, kubelet, nodeqos, machine, pods } = node;
  const { readings } = loadReadings(node);
  warnIfStale(node, readings, context);
  const capacityBytes = machine.memoryCapacityBytes ?? readings.get('memory.available')?.capacity;
  const facts = { ...readNodeFacts(node), capacityBytes };
  const hidden = root && readHiddenMemory(root);
  return {
    kubelet,
    requestedBytes: sumOf(pods, podMemoryRequestBytes),
    allocatableBytes:
      allocatableBytesOf(node) ?? (capacityBytes && absoluteAllocatableBytes(capacityBytes, kubelet)),
    ...loadOutsidePods(node),
    reserved: reservedOf(node),
    headroom:
      capacityBytes === undefined
        ? undefined
        : memoryHeadroom(thresholdsOf(node, readings), { ...hidden, capacityBytes }, nodeqos.eviction),
    uselessThresholds: thresholdsBehindKubelet(kubelet, nodeqos, facts),
  };
}

/** The kubelet's reservations. If its configuration is unknown, falls back to the Node's capacity minus allocatable. */
function reservedOf({ root, files, kubelet, nodeObject }: LoadedNode): NodeSizes['reserved'] {
  const bytesIn = (amounts: typeof kubelet.kubeReserved): bigint =>
    quantityToInteger(amounts.get('memory') ?? ZERO);
  const [kubeReservedBytes, systemReservedBytes] = [
    bytesIn(kubelet.kubeReserved),
    bytesIn(kubelet.systemReserved),
  ];
  const isKnown =
    root !== undefined || files.kubelet !== undefined || kubeReservedBytes + systemReservedBytes > 0n;
  if (isKnown && kubelet.isReservationImplied === undefined)
    return { kubeReservedBytes, systemReservedBytes };
  const { memoryCapacityBytes, memoryAllocatableBytes, hugepagesCapacityBytes = 0n } = nodeObject ?? {};
  return memoryCapacityBytes === undefined || memoryAllocatableBytes === undefined
    ? undefined
    : { withheldBytes: memoryCapacityBytes - memoryAllocatableBytes - hugepagesCapacityBytes };
}
