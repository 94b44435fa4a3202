import {
  type Holder,
  holderText,
  isOfContainers,
  type OutsideContainers,
  type OutsidePods,
  outsideContainersText,
  unaccountedText,
} from '#agent/tools/shared/outside-containers.rules.ts';
import { greatest, MIB } from '#config/numbers/bytes.ts';

/** The memory that no container shows, as it is now. What is absent is too little to explain anything. */
export interface HiddenUse {
  readonly inPod?: OutsideContainers;
  readonly outsidePods?: Holder;
  readonly unaccountedBytes?: bigint;
}

/** The node's own programs often hold much of a small node, so they are named only above a larger share than containers. */
const NOTABLE = { leastBytes: 256n * MIB, programsDivisor: 3n, containersDivisor: 16n } as const;

/** undefined if there is nothing to tell. */
export function hiddenUse(
  inPod: OutsideContainers | undefined,
  { holder, unaccountedBytes }: OutsidePods,
  capacityBytes = 0n,
): HiddenUse | undefined {
  const divisor =
    holder !== undefined && isOfContainers(holder) ? NOTABLE.containersDivisor : NOTABLE.programsDivisor;
  const isNotable = (holder?.heldBytes ?? 0n) >= greatest(NOTABLE.leastBytes, capacityBytes / divisor);
  const outsidePods = isNotable ? holder : undefined;
  return (inPod ?? outsidePods ?? unaccountedBytes) === undefined
    ? undefined
    : { inPod, outsidePods, unaccountedBytes };
}

export function hiddenUseLines({ inPod, outsidePods, unaccountedBytes }: HiddenUse = {}): readonly string[] {
  return [
    inPod && outsideContainersText(inPod),
    outsidePods && holderText(outsidePods),
    unaccountedBytes === undefined ? undefined : unaccountedText(unaccountedBytes),
  ].filter((line) => line !== undefined);
}
