// The log text of an eviction: the pod and the reason, then the state of the node. `explain` and the audit log have the details.

import { podName } from '#agent/decide/pods/pod.ts';
import { availableForThresholds } from '#agent/decide/signals/own-pages.ts';
import { amountText, valueText } from '#agent/decide/signals/usage.ts';
import type { EvictionCandidate, EvictionOrder, EvictionTrigger } from '#agent/model/eviction.ts';
import { humanBytes } from '#agent/text/human.ts';
import { withoutFullStop } from '#agent/text/sentences.ts';
import { greatest } from '#config/numbers/bytes.ts';
import { amountIn } from '#config/numbers/percent.ts';
import { isProtectThreshold } from '#config/signal.ts';

type Shortage = Extract<EvictionTrigger, { kind: 'threshold' }>;

export function orderText({ pod, trigger, candidates, gracePeriodSeconds, evidence }: EvictionOrder): string {
  const own = candidates.find((one) => podName(one) === podName(pod) && one.uid === (pod.uid ?? null));
  const sentences = [
    own && victimText(own),
    trigger.kind === 'threshold' ? shortageText(trigger) : trigger.message,
    evidence?.confirmedBy === 'stall' ? 'The node keeps stalling' : undefined,
    gracePeriodSeconds > 1 ? `The pod has ${gracePeriodSeconds} s to shut down` : undefined,
    pod.controllerKind === undefined ? 'No controller will recreate the pod' : undefined,
  ];
  return `${podName(pod)}: ${sentences.flatMap((one) => (one === undefined ? [] : withoutFullStop(one))).join('. ')}`;
}

function victimText({ firstBy, firstBecause, request, overRequest, why }: EvictionCandidate): string {
  if (firstBecause === undefined || (firstBy !== 'growth' && firstBy !== 'stand-in')) return `it ${why}`;
  if (firstBy === 'stand-in' || request === null || overRequest === null) return firstBecause;
  return request === 0n
    ? `${firstBecause}, and has no memory request`
    : `${firstBecause}, and is ${humanBytes(overRequest)} over its request of ${humanBytes(request)}`;
}

/**
 * Describes the shortage. Only a configured threshold is named, since the threshold of `profile: protect` does not itself make an
 * eviction due.
 */
function shortageText(shortage: Shortage): string {
  const { threshold, capacity, expectedGrowthBytes } = shortage;
  const { signal, type, value } = threshold;
  const left = availableForThresholds({ ...shortage, expectedGrowthBytes: 0n });
  const [leftText, limit] = [
    amountText(signal, left),
    `its ${type} threshold of ${valueText(signal, value)}`,
  ];
  const ownBytes = shortage.isHonest === true ? undefined : shortage.ownProtectedBytes;
  const own = ownBytes === undefined ? '' : ` without the ${humanBytes(ownBytes)} that nodeqos holds`;
  const subject = `The node's ${signal} is ${leftText}${own}`;
  if (expectedGrowthBytes !== undefined)
    return `${subject}, and expected growth of ${humanBytes(expectedGrowthBytes)} (eviction.lookahead) would take it below ${limit}`;
  if (isProtectThreshold(threshold))
    return `${signal === 'memory.available' ? 'The node has' : 'The pods together have'} only ${humanBytes(greatest(0n, left))} of memory to spare`;
  const amount = amountIn(value, capacity);
  if (left >= amount) return `${subject}, not yet above ${limit} by the minimum reclaim`;
  // Add the difference if rounding makes the signal and its threshold print the same.
  const margin = leftText === amountText(signal, amount) ? `${amountText(signal, amount - left)} ` : '';
  return `${subject}, ${margin}below ${limit}`;
}
