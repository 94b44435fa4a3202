import type { EvictionAdvice } from '#agent/decide/explain/eviction-advice.ts';
import type { EvictionReport } from '#agent/decide/explain/eviction-report.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { podMemoryLimitBytes, podMemoryRequestBytes } from '#agent/decide/pods/resources.ts';
import type { Pod } from '#agent/model/pod.ts';
import { humanBytes } from '#agent/text/human.ts';

/** The owner's report of a pod that the kubelet evicted, from its status alone; undefined for any other pod. */
export function kubeletEvictionReport(pod: Pod, happened: readonly string[]): EvictionReport | undefined {
  if (pod.disruption?.reason !== 'Evicted') return undefined;
  const [requestBytes, limitBytes] = [podMemoryRequestBytes(pod), podMemoryLimitBytes(pod)];
  const numbers = {
    Time: pod.disruption.time,
    Node: pod.nodeName,
    'Pod UID': pod.uid,
    'Memory request': requestBytes === 0n ? 'none' : humanBytes(requestBytes),
    'Memory limit': limitBytes === null ? 'none' : humanBytes(limitBytes),
    Priority: String(pod.priority ?? 0),
  };
  return {
    title: `${podName(pod)} was evicted by the kubelet`,
    happened,
    advice: [ADVICE],
    numbers: Object.entries(numbers).flatMap(([label, value]) =>
      value === undefined ? [] : { label, value },
    ),
    rankingRule:
      'The kubelet does not record its ranking. It evicts pods over their requests first, ordered by lowest priority and then by largest excess.',
    considered: [],
  };
}

const ADVICE: EvictionAdvice = {
  change: 'usage',
  title: 'Compare what the message says it used with what it should need',
  detail:
    "If that much is normal, request it, or raise the limit that the message names. If not, find out why it grew: a leak will eventually exceed any request. If the pod was within its request, tell the node's operator.",
};
