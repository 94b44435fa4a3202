// Notes that are added to advice on memory sizes, so that following it never changes a pod's QoS class without warning.

export const BECOMES_BURSTABLE = 'A request makes a BestEffort pod Burstable.';

/** The sentence for a memory request that changes from `beforeBytes` to `afterBytes`; empty if the class cannot change. */
export function qosChangeNotes(
  beforeBytes: bigint,
  afterBytes: bigint,
  limitBytes: bigint | undefined,
): readonly string[] {
  if (limitBytes === undefined) return beforeBytes === 0n ? [BECOMES_BURSTABLE] : [];
  return afterBytes === limitBytes && beforeBytes < afterBytes
    ? [
        'That request equals the limit, so the pod becomes Guaranteed if its other CPU and memory requests equal their limits too.',
      ]
    : [];
}
