// The series by workload: what the agent exports, and what `advise` and `trial` read back from Prometheus.

export const WORKLOAD_SERIES = {
  peak: 'nodeqos_workload_memory_peak_bytes',
  size: 'nodeqos_workload_memory_size_bytes',
  seen: 'nodeqos_workload_seen',
  replicas: 'nodeqos_workload_replicas',
  watched: 'nodeqos_workload_watched_seconds',
  podStart: 'nodeqos_workload_pod_start_timestamp_seconds',
  omitted: 'nodeqos_workloads_omitted',
  trial: 'nodeqos_workload_last_dry_run_eviction_timestamp_seconds',
} as const;

/** These avoid the names `namespace` and `container`, which most scrape configurations set to the agent's own pod. */
export const WORKLOAD_LABELS = ['workload_namespace', 'workload_kind', 'workload_name'] as const;
export const CONTAINER_LABELS = [...WORKLOAD_LABELS, 'workload_container'] as const;

/** The labels of `podStart`, which describe the newest pod. */
export const TRAIT_LABELS = [
  'guaranteed',
  'critical',
  'init',
  'standalone',
  'owner_group',
  'template',
  'helm',
] as const;

/** The label `of` of a peak, with its field of a ContainerHistory. */
export const PEAKS = {
  held: 'heldBytes',
  needed: 'neededBytes',
  most: 'mostBytes',
  kernel: 'peakBytes',
  'unjudged-cache': 'unjudgedCacheBytes',
  hugetlb: 'hugetlbBytes',
  settled: 'settledBytes',
  thrashing: 'thrashedAtBytes',
  'oom-limit': 'oomLimitBytes',
} as const;

export type SizeName = 'request' | 'limit' | 'highest-limit' | 'room';

/**
 * The values of the label `what`. They share one metric, so a server that has dropped the evidence against lowering a limit has
 * also dropped `start`, without which no limit is lowered.
 */
export type WorkloadObservation =
  | 'start'
  | 'growing'
  | 'cut-short'
  | 'oom-kill'
  | 'oom-kill-by-status'
  | 'other-oom-kill'
  | 'uncounted-memory'
  | 'no-kernel-peak';

/** The values of the label `reason` of an eviction in dry-run, each with its explanation. */
export const TRIAL_REASONS = {
  growth: 'it grew beyond its request',
  'stand-in': "it exceeded its request, and had to make room for another pod's growth",
  'lower-priority':
    'it exceeded its request, and made room for a pod of higher priority whose request is too small',
  'spared-before':
    'it stayed far over its request through a second shortage, so it has leaked or its request is too small',
  stuck: 'it exceeded its request, and was stuck at memory.high',
  'marked-first': 'it exceeded its request, and is marked to go first',
  'over-request': 'it ranked first among the pods that exceeded their requests',
  ranking: 'it ranked first',
  'storage-limit': 'it exceeded its own storage limit',
  taint: 'it did not tolerate a taint of the node',
} as const;
export type TrialReason = keyof typeof TRIAL_REASONS;
