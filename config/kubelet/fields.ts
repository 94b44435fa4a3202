import type { PlainRecord } from '../text/plain-value.ts';

/** The Go type of a field. Pointers accept null; other types decode null to their zero value. */
export type FieldType =
  | { readonly kind: 'string' | 'boolean' | 'float' | 'time' | 'quantity' }
  | { readonly kind: 'integer'; readonly min: bigint; readonly max: bigint }
  | { readonly kind: 'duration'; readonly nullable: boolean; readonly numbers: boolean }
  | { readonly kind: 'list'; readonly item: FieldType }
  | { readonly kind: 'map'; readonly item: FieldType }
  | { readonly kind: 'struct'; readonly fields: KubeletFieldTypes };

export type KubeletFieldTypes = Readonly<Record<string, FieldType>>;

const STRING: FieldType = { kind: 'string' };
const BOOLEAN: FieldType = { kind: 'boolean' };
const FLOAT: FieldType = { kind: 'float' };
const TIME: FieldType = { kind: 'time' };
/** resource.Quantity: a string or a number. */
const QUANTITY: FieldType = { kind: 'quantity' };
const INT32: FieldType = { kind: 'integer', min: -2147483648n, max: 2147483647n };
const INT64: FieldType = { kind: 'integer', min: -9223372036854775808n, max: 9223372036854775807n };
const UINT32: FieldType = { kind: 'integer', min: 0n, max: 4294967295n };
/** metav1.Duration: strings only. Null decodes to the empty string, which is invalid. */
const DURATION: FieldType = { kind: 'duration', nullable: false, numbers: false };
/** *metav1.Duration. */
const OPTIONAL_DURATION: FieldType = { kind: 'duration', nullable: true, numbers: false };
/** logs.TimeOrMetaDuration: a string, or a number of nanoseconds. */
const DURATION_OR_NANOSECONDS: FieldType = { kind: 'duration', nullable: true, numbers: true };
const STRINGS: FieldType = listOf(STRING);
const STRING_MAP: FieldType = mapOf(STRING);

/** A list whose items have the given type. */
function listOf(item: FieldType): FieldType {
  return { kind: 'list', item };
}

/** A map with arbitrary string keys. */
function mapOf(item: FieldType): FieldType {
  return { kind: 'map', item };
}

/** A map of known keys. */
export function struct(fields: KubeletFieldTypes): FieldType {
  return { kind: 'struct', fields };
}

/** The field that a key names if letter case is ignored, as it is in drop-ins. */
export function fieldInAnyCase(
  fields: KubeletFieldTypes,
  key: string,
): { readonly name: string; readonly type: FieldType } | undefined {
  const lower = key.toLowerCase();
  const found = Object.entries(fields).find(([name]) => name.toLowerCase() === lower);
  return found && { name: found[0], type: found[1] };
}

const LOG_OPTIONS = struct({ splitStream: BOOLEAN, infoBufferSize: QUANTITY });

const AUTHENTICATION = struct({
  x509: struct({ clientCAFile: STRING }),
  webhook: struct({ enabled: BOOLEAN, cacheTTL: DURATION }),
  anonymous: struct({ enabled: BOOLEAN }),
});

const AUTHORIZATION = struct({
  mode: STRING,
  webhook: struct({ cacheAuthorizedTTL: DURATION, cacheUnauthorizedTTL: DURATION }),
});

const LOGGING = struct({
  format: STRING,
  flushFrequency: DURATION_OR_NANOSECONDS,
  verbosity: UINT32,
  vmodule: listOf(struct({ filePattern: STRING, verbosity: UINT32 })),
  options: struct({ text: LOG_OPTIONS, json: LOG_OPTIONS }),
});

/** Every field of KubeletConfiguration v1beta1 up to Kubernetes 1.38, in the order of its types file. */
export const KUBELET_FIELDS: KubeletFieldTypes = {
  kind: STRING,
  apiVersion: STRING,
  enableServer: BOOLEAN,
  staticPodPath: STRING,
  podLogsDir: STRING,
  syncFrequency: DURATION,
  fileCheckFrequency: DURATION,
  httpCheckFrequency: DURATION,
  staticPodURL: STRING,
  staticPodURLHeader: mapOf(STRINGS),
  address: STRING,
  port: INT32,
  readOnlyPort: INT32,
  tlsCertFile: STRING,
  tlsPrivateKeyFile: STRING,
  tlsCipherSuites: STRINGS,
  tlsCurvePreferences: listOf(INT32),
  tlsMinVersion: STRING,
  rotateCertificates: BOOLEAN,
  serverTLSBootstrap: BOOLEAN,
  clientCertificateKeyAlgorithm: STRING,
  serverCertificateKeyAlgorithm: STRING,
  authentication: AUTHENTICATION,
  authorization: AUTHORIZATION,
  registryPullQPS: INT32,
  registryBurst: INT32,
  imagePullCredentialsVerificationPolicy: STRING,
  preloadedImagesVerificationAllowlist: STRINGS,
  eventRecordQPS: INT32,
  eventBurst: INT32,
  enableDebuggingHandlers: BOOLEAN,
  enableContentionProfiling: BOOLEAN,
  healthzPort: INT32,
  healthzBindAddress: STRING,
  oomScoreAdj: INT32,
  clusterDomain: STRING,
  clusterDNS: STRINGS,
  streamingConnectionIdleTimeout: DURATION,
  nodeStatusUpdateFrequency: DURATION,
  nodeStatusReportFrequency: DURATION,
  nodeLeaseDurationSeconds: INT32,
  imageMinimumGCAge: DURATION,
  imageMaximumGCAge: DURATION,
  imageGCHighThresholdPercent: INT32,
  imageGCLowThresholdPercent: INT32,
  volumeStatsAggPeriod: DURATION,
  kubeletCgroups: STRING,
  systemCgroups: STRING,
  cgroupRoot: STRING,
  cgroupsPerQOS: BOOLEAN,
  cgroupDriver: STRING,
  cpuManagerPolicy: STRING,
  singleProcessOOMKill: BOOLEAN,
  cpuManagerPolicyOptions: STRING_MAP,
  cpuManagerReconcilePeriod: DURATION,
  memoryManagerPolicy: STRING,
  topologyManagerPolicy: STRING,
  topologyManagerScope: STRING,
  topologyManagerPolicyOptions: STRING_MAP,
  qosReserved: STRING_MAP,
  runtimeRequestTimeout: DURATION,
  hairpinMode: STRING,
  maxPods: INT32,
  podCIDR: STRING,
  podPidsLimit: INT64,
  resolvConf: STRING,
  runOnce: BOOLEAN,
  cpuCFSQuota: BOOLEAN,
  cpuCFSQuotaPeriod: OPTIONAL_DURATION,
  nodeStatusMaxImages: INT32,
  maxOpenFiles: INT64,
  contentType: STRING,
  kubeAPIQPS: INT32,
  kubeAPIBurst: INT32,
  serializeImagePulls: BOOLEAN,
  maxParallelImagePulls: INT32,
  evictionHard: STRING_MAP,
  evictionSoft: STRING_MAP,
  evictionSoftGracePeriod: STRING_MAP,
  evictionPressureTransitionPeriod: DURATION,
  evictionMaxPodGracePeriod: INT32,
  evictionMinimumReclaim: STRING_MAP,
  mergeDefaultEvictionSettings: BOOLEAN,
  podsPerCore: INT32,
  enableControllerAttachDetach: BOOLEAN,
  protectKernelDefaults: BOOLEAN,
  makeIPTablesUtilChains: BOOLEAN,
  iptablesMasqueradeBit: INT32,
  iptablesDropBit: INT32,
  featureGates: mapOf(BOOLEAN),
  failSwapOn: BOOLEAN,
  memorySwap: struct({ swapBehavior: STRING }),
  containerLogMaxSize: STRING,
  containerLogMaxFiles: INT32,
  containerLogMaxWorkers: INT32,
  containerLogMonitorInterval: OPTIONAL_DURATION,
  configMapAndSecretChangeDetectionStrategy: STRING,
  systemReserved: STRING_MAP,
  kubeReserved: STRING_MAP,
  reservedSystemCPUs: STRING,
  showHiddenMetricsForVersion: STRING,
  systemReservedCgroup: STRING,
  kubeReservedCgroup: STRING,
  enforceNodeAllocatable: STRINGS,
  allowedUnsafeSysctls: STRINGS,
  defaultPodSysctls: STRING_MAP,
  volumePluginDir: STRING,
  providerID: STRING,
  kernelMemcgNotification: BOOLEAN,
  logging: LOGGING,
  enableSystemLogHandler: BOOLEAN,
  enableSystemLogQuery: BOOLEAN,
  shutdownGracePeriod: DURATION,
  shutdownGracePeriodCriticalPods: DURATION,
  shutdownGracePeriodByPodPriority: listOf(struct({ priority: INT32, shutdownGracePeriodSeconds: INT64 })),
  crashLoopBackOff: struct({ maxContainerRestartPeriod: OPTIONAL_DURATION }),
  reservedMemory: listOf(struct({ numaNode: INT32, limits: mapOf(QUANTITY) })),
  enableProfilingHandler: BOOLEAN,
  enableDebugFlagsHandler: BOOLEAN,
  seccompDefault: BOOLEAN,
  memoryThrottlingFactor: FLOAT,
  memoryReservationPolicy: STRING,
  registerWithTaints: listOf(struct({ key: STRING, value: STRING, effect: STRING, timeAdded: TIME })),
  registerNode: BOOLEAN,
  tracing: struct({ endpoint: STRING, samplingRatePerMillion: INT32 }),
  localStorageCapacityIsolation: BOOLEAN,
  containerRuntimeEndpoint: STRING,
  imageServiceEndpoint: STRING,
  failCgroupV1: BOOLEAN,
  userNamespaces: struct({ idsPerPod: INT64 }),
};

const ADDED_IN_MINOR = new Map([
  ['memoryReservationPolicy', 36],
  ['tlsCurvePreferences', 36],
  ['defaultPodSysctls', 37],
  ['clientCertificateKeyAlgorithm', 38],
  ['serverCertificateKeyAlgorithm', 38],
]);

/** The release that adds a top-level field, if the kubelet of `minor` does not have it yet. */
export function addedAfter(field: string, minor: number): number | undefined {
  const added = ADDED_IN_MINOR.get(field) ?? minor;
  return added > minor ? added : undefined;
}

/** A configuration without the fields that the kubelet of `minor` does not have yet. */
export function withoutLaterFields(record: PlainRecord, minor: number): PlainRecord {
  return Object.fromEntries(
    Object.entries(record).filter(([field]) => addedAfter(field, minor) === undefined),
  );
}
