/**
 * What the changelog and the documentation of 1.38 say of its gates. It is not all that changed, so any other gate's entry is
 * in doubt there. Generating the tables for 1.38 makes this file needless.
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
