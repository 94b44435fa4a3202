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
    `${isDryRun ? 'Would protect' : 'Protects'}: ${protectionText(summary.protection)}${exception('protection')}`,
    `${isDryRun ? 'Would keep' : 'Keeps'} memory free: ${keepFreeText(summary.keepFree)}`,
    `${isDryRun ? 'Would throttle' : 'Throttles'}: ${throttlingText(summary.throttlingFactor)}${exception('throttling')}`,
    `Evictions: ${evictionsText(summary.evictions, isDryRun)}`,
  ];
}

function protectionText({ min, low, services }: ConfigurationSummary['protection']): string {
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

function throttlingText(factor: number | null): string {
  return factor === null
    ? 'nothing'
    : `Burstable and BestEffort containers (memory.high), with a factor of ${factor}`;
}

function evictionsText(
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
