import { parseDuration } from '../numbers/duration.ts';
import { isRecord, type PlainRecord, type PlainValue } from '../text/plain-value.ts';
import { fieldAt, numberAt } from './values.ts';

/** The kubelet's hard thresholds on Linux where evictionHard is not given (eviction: DefaultEvictionHard). */
export const DEFAULT_EVICTION_HARD: Readonly<Record<string, string>> = {
  'memory.available': '100Mi',
  'nodefs.available': '10%',
  'nodefs.inodesFree': '5%',
  'imagefs.available': '15%',
  'imagefs.inodesFree': '5%',
};

/** The default memoryThrottlingFactor until 1.36. */
export const FORMER_THROTTLING_FACTOR = 0.9;

const WHERE_ABSENT: PlainRecord = {
  cgroupsPerQOS: true,
  containerLogMaxFiles: 5,
  containerLogMaxWorkers: 1,
  containerLogMonitorInterval: '10s',
  cpuCFSQuotaPeriod: '100ms',
  enableSystemLogHandler: true,
  enforceNodeAllocatable: ['pods'],
  eventRecordQPS: 50,
  healthzPort: 10248,
  imageGCHighThresholdPercent: 85,
  imageGCLowThresholdPercent: 80,
  iptablesDropBit: 15,
  iptablesMasqueradeBit: 14,
  kubeAPIQPS: 50,
  nodeStatusMaxImages: 50,
  oomScoreAdj: -999,
  registryPullQPS: 5,
};
/** Non-pointer fields, whose zero value means unset. */
const WHERE_ZERO: PlainRecord = {
  cgroupDriver: 'cgroupfs',
  configMapAndSecretChangeDetectionStrategy: 'Watch',
  containerLogMaxSize: '10Mi',
  cpuManagerPolicy: 'none',
  eventBurst: 100,
  evictionPressureTransitionPeriod: '5m0s',
  hairpinMode: 'promiscuous-bridge',
  imageMaximumGCAge: '0s',
  imageMinimumGCAge: '2m0s',
  kubeAPIBurst: 100,
  maxOpenFiles: 1_000_000,
  maxPods: 110,
  memoryManagerPolicy: 'None',
  memoryReservationPolicy: 'None',
  nodeLeaseDurationSeconds: 40,
  podLogsDir: '/var/log/pods',
  registryBurst: 10,
  shutdownGracePeriod: '0s',
  shutdownGracePeriodCriticalPods: '0s',
  syncFrequency: '1m0s',
  topologyManagerPolicy: 'none',
  topologyManagerScope: 'container',
};

/** Fills in the defaults that nodeqos or a rule needs, except evictionHard (SetDefaults_KubeletConfiguration). */
export function withDefaults(configuration: PlainRecord, isOn: (gate: string) => boolean): PlainRecord {
  const record: Record<string, PlainValue> = { ...configuration };
  for (const [key, value] of Object.entries(WHERE_ABSENT)) record[key] ??= value;
  for (const [key, value] of Object.entries(WHERE_ZERO)) {
    if (isZero(record[key])) record[key] = value;
  }
  record['serializeImagePulls'] ??= (numberAt(record, 'maxParallelImagePulls') ?? 1) < 2;
  if (
    isOn('KubeletCrashLoopBackOffMax') &&
    fieldAt(record, 'crashLoopBackOff.maxContainerRestartPeriod') === undefined
  )
    record['crashLoopBackOff'] = { maxContainerRestartPeriod: '5m0s' };
  if (isOn('KubeletEnsureSecretPulledImages') && isZero(record['imagePullCredentialsVerificationPolicy']))
    record['imagePullCredentialsVerificationPolicy'] = 'NeverVerifyPreloadedImages';
  return record;
}

/** Adds the default hard thresholds. The kubelet does so only while loading the main file, so without that file there are none. */
export function withDefaultThresholds(main: PlainRecord): PlainRecord {
  const hard = main['evictionHard'] ?? DEFAULT_EVICTION_HARD;
  const merges = isRecord(hard) && main['mergeDefaultEvictionSettings'] === true;
  return { ...main, evictionHard: merges ? { ...DEFAULT_EVICTION_HARD, ...hard } : hard };
}

/** Whether a value is the zero value of its type, and so unset: 0, the empty string, a duration of 0. */
function isZero(value: PlainValue | undefined): boolean {
  if (typeof value === 'string') {
    const duration = parseDuration(value);
    return value === '' || (duration.ok && duration.value === 0);
  }
  return value === 0 || value === undefined || value === null;
}
