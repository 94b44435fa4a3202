/**
 * The gate changes that the changelog and documentation of 1.38 announce. The list is incomplete, so the entry of any other gate
 * is uncertain for 1.38. This file can be deleted once the tables have been generated for 1.38.
 */
export const ANNOUNCED_STAGES: Readonly<Record<string, string>> = {
  AggregatedDiscoveryRemoveBetaType: 'removed',
  AuthorizePodWebsocketUpgradeCreatePermission: 'ga on locked',
  CRDValidationRatcheting: 'removed',
  CustomResourceFieldSelectors: 'removed',
  DRADeviceTaintRules: 'ga on locked',
  DRADeviceTaints: 'ga on locked',
  DRANodeAllocatableResources: 'beta off',
  DynamicResourceAllocation: 'removed',
  EnvFiles: 'ga on locked',
  ExtendWebSocketsToKubelet: 'ga on locked',
  HPAGeneration: 'ga on locked',
  KubeProxyNFTablesLocalhostNodePorts: 'beta on',
  KubeletTracing: 'removed',
  MatchLabelKeysInPodAffinity: 'removed',
  MemoryQoS: 'beta on',
  NodeMemoryReservationPolicy: 'alpha off',
  PortForwardWebsockets: 'ga on locked',
  SeparateTaintEvictionController: 'removed',
  ServiceAccountTokenPodNodeInfo: 'removed',
  TopologyAwareWorkloadScheduling: 'beta off',
  TranslateStreamCloseWebsocketRequests: 'ga on locked',
  WindowsCPUAndMemoryAffinity: 'beta on',
  WindowsHostNetwork: 'removed',
  WorkloadControlledSwap: 'alpha off',
};

export const ANNOUNCED_DEPENDENCIES: Readonly<Record<string, string>> = {
  NodeMemoryReservationPolicy: 'MemoryQoS',
};

/** Gates that the source code has gained during the cycle of 1.38. Their stages and defaults are not known. */
export const EXPECTED_GATES: readonly string[] = [
  'AllocatorPoolBufferCap',
  'CSIGlobalMountReconstruction',
  'CertificateSigningRequestMLDSA',
  'CloudNodeAdditionalLabelsReconciliation',
  'ConditionalAuthorization',
  'ConsistentGetFromCache',
  'DynamicNodeLocalEphemeralVolumes',
  'KubeAPIServerWorkloadsTrust',
  'ManagedFieldsOptOut',
  'OpenAPIV2LazyBuild',
  'PodCertificateMLDSA',
  'PodFailurePolicyName',
  'RequestCostAggregation',
  'SecurityProfileOCI',
  'ServiceAccountTokenMLDSA',
  'WatchCacheStallResume',
  'WatchFromStorageWithoutPrevKV',
];
