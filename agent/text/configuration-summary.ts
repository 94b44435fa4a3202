// The summary of a configuration as text. `check`, the agent's start-up log and `status` all print these lines.

import type { QosClassSet } from '#config/scheme.ts';
import type { ConfigurationSummary } from '#config/summary.ts';

const PODS: Readonly<Record<Exclude<QosClassSet, 'none'>, string>> = {
  Guaranteed: 'Guaranteed pods',
  Burstable: 'Burstable pods',
  both: 'Guaranteed and Burstable pods',
};

export function summaryLines(summary: ConfigurationSummary): readonly string[] {
  const isDryRun = summary.mode === 'dry-run';
  const exception = (name: keyof ConfigurationSummary['overrides']): string =>
    summary.overrides[name] ? ', unless an override applies' : '';
  return [
    `Mode: ${isDryRun ? 'dry-run, so nodeqos only logs what it would do' : 'enforce'}`,
    `${isDryRun ? 'Would protect' : 'Protects'}: ${protectionText(summary)}${exception('protection')}`,
    ...(isBurstableLeftOut(summary) ? [burstableText(summary.evictions.hasKubelet)] : []),
    `${isDryRun ? 'Would keep' : 'Keeps'} memory free: ${keepFreeText(summary.keepFree)}`,
    `${isDryRun ? 'Would throttle' : 'Throttles'}: ${throttlingText(summary)}${exception('throttling')}`,
    `Evictions: ${evictionsText(summary.evictions, isDryRun)}`,
  ];
}

/** Why Burstable pods get no protection from an agent that reads its pods from the container runtime, and the remedy. */
export function burstableText(hasKubelet: boolean): string {
  // Do not suggest a kubeconfig on a host without a kubelet, since that would turn evictions off.
  const remedy = hasKubelet
    ? 'set api.kubeconfig (install.js --kubeconfig does that), and leave pods.source at auto'
    : 'set pods.source to a file that states them';
  return `Burstable pods are not protected, because the container runtime does not report their requests; ${remedy}`;
}

function isBurstableLeftOut({ protection: { min, low }, lacksRequests }: ConfigurationSummary): boolean {
  return lacksRequests === true && [min, low].some((classes) => classes !== withoutBurstable(classes));
}

function withoutBurstable(classes: QosClassSet): QosClassSet {
  return classes === 'both' || classes === 'Guaranteed' ? 'Guaranteed' : 'none';
}

function protectionText({ protection, lacksRequests }: ConfigurationSummary): string {
  const inEffect = (classes: QosClassSet): QosClassSet =>
    lacksRequests === true ? withoutBurstable(classes) : classes;
  const [min, low, services] = [inEffect(protection.min), inEffect(protection.low), protection.services];
  const requests = [
    ...(min === 'none' ? [] : [`${PODS[min]} (memory.min)`]),
    ...(low === 'none' ? [] : [`${PODS[low]} (memory.low)`]),
  ];
  if (requests.length === 0) return 'nothing';
  return `the requests of ${requests.join(' and of ')}, ${services ? 'and' : 'but not'} system services`;
}

function keepFreeText(keepFree: ConfigurationSummary['keepFree']): string {
  if (keepFree === null) return 'no';
  return `${keepFree === 'default' ? 'yes' : `up to ${keepFree}`}, if the kernel needs and supports it`;
}

function throttlingText({
  throttlingFactor: factor,
  lacksRequests,
  evictions,
}: ConfigurationSummary): string {
  if (factor === null) return 'nothing';
  // Without a kubelet, a request that is not reported counts as 0, so memory.high can still be computed.
  const classes = lacksRequests === true && evictions.hasKubelet ? 'BestEffort' : 'Burstable and BestEffort';
  return `${classes} containers (memory.high), with a factor of ${factor}`;
}

/** Says who evicts pods. It follows "Evictions:". */
export function evictionsText(
  { action, because, hasKubelet }: ConfigurationSummary['evictions'],
  isDryRun: boolean,
): string {
  switch (action) {
    case 'evict': {
      const enforced = hasKubelet ? 'nodeqos evicts pods' : 'nodeqos kills pods, since there is no kubelet';
      return isDryRun ? `only logged for now; in enforce mode, ${enforced}` : enforced;
    }
    case 'log':
      return `only logged, because ${because ?? 'evictions are not enabled'}`;
    case 'leave-to-kubelet':
      return 'left to the kubelet';
    case 'none':
      return hasKubelet ? 'left to the kubelet, and not logged' : 'none, and there is no kubelet';
  }
}
