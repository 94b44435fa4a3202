import {
  type CgroupConsumer,
  consumerText,
  isContainerEngineCgroup,
  type OutsideContainers,
  type OutsidePods,
  outsideContainersText,
  unaccountedText,
} from '#agent/tools/shared/outside-containers.rules.ts';
import { greatest, MIB } from '#config/numbers/bytes.ts';

/** Current memory usage outside any container. A field is absent if the amount is too small to explain anything. */
export interface UsageOutsideContainers {
  readonly inPod?: OutsideContainers;
  readonly outsidePods?: CgroupConsumer;
  readonly unaccountedBytes?: bigint;
}

/** System services often use much of a small node, so they need a larger share to be reported than containers outside pods do. */
const NOTABLE = { leastBytes: 256n * MIB, programsDivisor: 3n, containersDivisor: 16n } as const;

/** undefined if no amount is worth reporting. */
export function usageOutsideContainers(
  inPod: OutsideContainers | undefined,
  { holder, unaccountedBytes }: OutsidePods,
  capacityBytes = 0n,
): UsageOutsideContainers | undefined {
  const divisor =
    holder !== undefined && isContainerEngineCgroup(holder)
      ? NOTABLE.containersDivisor
      : NOTABLE.programsDivisor;
  const isNotable = (holder?.heldBytes ?? 0n) >= greatest(NOTABLE.leastBytes, capacityBytes / divisor);
  const outsidePods = isNotable ? holder : undefined;
  return (inPod ?? outsidePods ?? unaccountedBytes) === undefined
    ? undefined
    : { inPod, outsidePods, unaccountedBytes };
}

export function usageOutsideContainersLines({
  inPod,
  outsidePods,
  unaccountedBytes,
}: UsageOutsideContainers = {}): readonly string[] {
  return [
    inPod && outsideContainersText(inPod),
    outsidePods && consumerText(outsidePods),
    unaccountedBytes === undefined ? undefined : unaccountedText(unaccountedBytes),
  ].filter((line) => line !== undefined);
}
