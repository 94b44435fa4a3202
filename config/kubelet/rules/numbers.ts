import { type Fault, faultIf } from '#config/finding.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { durationMsAt, numberAt } from '../values.ts';

/** Field, lowest and highest value (ValidateKubeletConfiguration). */
const RANGES: readonly (readonly [string, number, number])[] = [
  ['eventBurst', 0, Number.POSITIVE_INFINITY],
  ['eventRecordQPS', 0, Number.POSITIVE_INFINITY],
  ['healthzPort', 0, 65535],
  ['imageGCHighThresholdPercent', 0, 100],
  ['imageGCLowThresholdPercent', 0, 100],
  ['iptablesDropBit', 0, 31],
  ['iptablesMasqueradeBit', 0, 31],
  ['kubeAPIBurst', 0, Number.POSITIVE_INFINITY],
  ['kubeAPIQPS', 0, Number.POSITIVE_INFINITY],
  ['maxOpenFiles', 0, Number.POSITIVE_INFINITY],
  ['maxParallelImagePulls', 1, Number.POSITIVE_INFINITY],
  ['maxPods', 0, Number.POSITIVE_INFINITY],
  ['nodeLeaseDurationSeconds', 1, Number.POSITIVE_INFINITY],
  ['oomScoreAdj', -1000, 1000],
  ['podsPerCore', 0, Number.POSITIVE_INFINITY],
  ['port', 0, 65535],
  ['readOnlyPort', 0, 65535],
  ['registryBurst', 0, Number.POSITIVE_INFINITY],
  ['registryPullQPS', 0, Number.POSITIVE_INFINITY],
];

/** The range and cross-field rules for numbers (ValidateKubeletConfiguration). */
export function numberFaults(configuration: PlainRecord): readonly Fault[] {
  return [
    ...rangeFaults(configuration),
    ...imageFaults(configuration),
    ...pullFaults(configuration),
    ...shutdownFaults(configuration),
    ...quotaFaults(configuration),
    ...factorFaults(configuration),
  ];
}

function rangeFaults(configuration: PlainRecord): readonly Fault[] {
  return RANGES.flatMap(([field, lowest, highest]): Fault[] => {
    const value = numberAt(configuration, field);
    if (value === undefined || (value >= lowest && value <= highest)) return [];
    const range = Number.isFinite(highest) ? `from ${lowest} to ${highest}` : `of ${lowest} or more`;
    return [{ path: [field], message: `${value} is out of range; use a number ${range}` }];
  });
}

function imageFaults(configuration: PlainRecord): readonly Fault[] {
  const faults: Fault[] = [];
  const low = numberAt(configuration, 'imageGCLowThresholdPercent');
  const high = numberAt(configuration, 'imageGCHighThresholdPercent');
  if (low !== undefined && high !== undefined && low >= high) {
    const message = `${low} must be below imageGCHighThresholdPercent, which is ${high}; adjust one of them`;
    faults.push({
      path: ['imageGCLowThresholdPercent'],
      message,
      cause: ['imageGCHighThresholdPercent'],
      needs: ['imageGCLowThresholdPercent', 'imageGCHighThresholdPercent'],
    });
  }
  const oldest = durationMsAt(configuration, 'imageMaximumGCAge') ?? 0;
  const youngest = durationMsAt(configuration, 'imageMinimumGCAge') ?? 0;
  if (oldest !== 0 && oldest <= Math.max(0, youngest)) {
    const message = 'must be longer than imageMinimumGCAge; raise it, or write 0s for no limit';
    faults.push({
      path: ['imageMaximumGCAge'],
      message,
      needs: oldest > 0 ? ['imageMinimumGCAge'] : undefined,
    });
  }
  return faults;
}

function pullFaults(configuration: PlainRecord): readonly Fault[] {
  const parallel = numberAt(configuration, 'maxParallelImagePulls') ?? 1;
  return faultIf(
    parallel > 1 && configuration['serializeImagePulls'] === true,
    'maxParallelImagePulls',
    'cannot be above 1 while serializeImagePulls is true; set that to false',
    ['serializeImagePulls'],
  );
}

function shutdownFaults(configuration: PlainRecord): readonly Fault[] {
  const all = durationMsAt(configuration, 'shutdownGracePeriod') ?? 0;
  const critical = durationMsAt(configuration, 'shutdownGracePeriodCriticalPods') ?? 0;
  const faults = [...periodFaults('shutdownGracePeriod', all)];
  if (critical > all) {
    const message = 'must not be longer than shutdownGracePeriod; adjust one of them';
    return [
      ...faults,
      { path: ['shutdownGracePeriodCriticalPods'], message, needs: ['shutdownGracePeriod'] },
    ];
  }
  return [...faults, ...periodFaults('shutdownGracePeriodCriticalPods', critical)];
}

function periodFaults(field: string, ms: number): readonly Fault[] {
  return faultIf(ms < 0 || (ms > 0 && ms < 1000), field, 'must be 0s, or 1s or more; correct it');
}

function quotaFaults(configuration: PlainRecord): readonly Fault[] {
  const period = durationMsAt(configuration, 'cpuCFSQuotaPeriod');
  return period !== undefined && (period < 1 || period > 1000)
    ? [{ path: ['cpuCFSQuotaPeriod'], message: 'must be from 1ms to 1s; correct it' }]
    : [];
}

function factorFaults(configuration: PlainRecord): readonly Fault[] {
  const factor = numberAt(configuration, 'memoryThrottlingFactor') ?? 1;
  const message = `${factor} must be above 0 and at most 1; write one such as 0.9, or remove it`;
  return faultIf(factor <= 0 || factor > 1, 'memoryThrottlingFactor', message);
}
