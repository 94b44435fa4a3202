// Plans the memory.low of kubepods and of the Burstable tier with `protection: safe`. A pod's protected usage, min(usage, request),
// has to be covered by its parent. If the parent has less than the sum, the kernel cuts every pod's protection. If it has more,
// memory_recursiveprot gives the surplus to pods that are over their requests.
import { greatest, humanLimit, least, MIB, sumOf } from '#config/numbers/bytes.ts';
import { floorToPage, type Limit, toKernelLimit } from '../tree/memory-files.ts';
import type { QosInputs, QosPod } from './model.ts';
import { plannedProtection } from './protection.ts';
import { withSlack } from './slack.ts';
import type { ExplainedLimit } from './throttling.ts';

/**
 * Each pod adds up to this much of its unused request to its parent's memory.low, as a margin for growth. These additions are
 * capped at MAX_SLACK_BYTES per QoS class, since memory_recursiveprot gives unused protection to pods that exceed their requests.
 */
const SLACK_PER_POD_BYTES = 16n * MIB;
const MAX_SLACK_BYTES = 64n * MIB;
/**
 * A pod that loads its page cache outgrows that margin between two readings. So a QoS class's margin can grow to a third of what
 * pods use beyond their requests. A surplus that is smaller than their excess cannot shield those pods from reclaim.
 */
const EXCESS_DIVISOR = 3n;

export type Parents<T> = Readonly<Record<'rootLow' | 'burstableLow', T>>;

/**
 * The memory.low of kubepods and of the Burstable tier: the part of their requests that their pods use, plus a margin for growth.
 * `usageOf` gives a pod's memory.current; if that is unknown, the pod's whole request counts.
 */
export function parentLows(
  pods: readonly QosPod[],
  usageOf: (pod: QosPod) => bigint | undefined,
  current: Parents<Limit | undefined>,
  inputs: QosInputs,
): Parents<ExplainedLimit> {
  const { pageSizeBytes } = inputs.node;
  const claims = pods.map((pod) => {
    const { minBytes, lowBytes } = plannedProtection(pod, inputs);
    const usageBytes = usageOf(pod) ?? lowBytes;
    const excessBytes = greatest(usageBytes - greatest(minBytes, lowBytes), 0n);
    return { pod, lowBytes, excessBytes, usedBytes: least(usageBytes, lowBytes) };
  });
  const excessBytes = sumOf(claims, (claim) => claim.excessBytes);
  const share = (qosClass: QosPod['qosClass'], currentBytes: bigint) => {
    let [neededBytes, slackBytes, maxBytes] = [0n, 0n, 0n];
    for (const { lowBytes, usedBytes } of claims.filter(({ pod }) => pod.qosClass === qosClass)) {
      neededBytes += usedBytes;
      slackBytes += least(lowBytes - usedBytes, SLACK_PER_POD_BYTES);
      maxBytes += lowBytes;
    }
    slackBytes = greatest(least(slackBytes, MAX_SLACK_BYTES), excessBytes / EXCESS_DIVISOR);
    const demand = { neededBytes, slackBytes, maxBytes };
    return { neededBytes, bytes: floorToPage(withSlack(demand, currentBytes), pageSizeBytes) };
  };
  const explained = (who: string, neededBytes: bigint, bytes: bigint): ExplainedLimit => ({
    limit: toKernelLimit(bytes, pageSizeBytes),
    reason: `${who} pods use ${humanLimit(neededBytes)} of their memory.low`,
  });
  const tierBytes = finite(current.burstableLow);
  const burstable = share('Burstable', tierBytes);
  // The Burstable tier can take its whole memory.low from kubepods, so only the rest of kubepods' value covers Guaranteed pods.
  const guaranteed = share('Guaranteed', greatest(finite(current.rootLow) - tierBytes, 0n));
  return {
    rootLow: explained(
      inputs.policy.scheme.low === 'both' ? 'Guaranteed and Burstable' : 'Burstable',
      guaranteed.neededBytes + burstable.neededBytes,
      guaranteed.bytes + burstable.bytes,
    ),
    burstableLow: explained('Burstable', burstable.neededBytes, burstable.bytes),
  };
}

function finite(limit: Limit | undefined): bigint {
  return typeof limit === 'bigint' ? limit : 0n;
}
