import { z } from 'zod';

/**
 * The documents of the commands as they are promised to those who read them: names, types, which fields may be null (known to
 * be none) and which may be absent (not known). Fields that are not promised fail here, so that each is a decision.
 */
const bytes = z.int();
const text = z.string();
const fields = z.strictObject;

const envelope = (kind: string) => ({ apiVersion: z.literal('nodeqos.dev/v1alpha1'), kind: z.literal(kind) });
const warnings = z.array(
  fields({
    code: text.regex(/^[a-z0-9-]+$/),
    message: text,
    cgroup: text.nullable(),
    pod: text.nullable(),
    path: text.optional(),
  }),
);
const signal = z.enum([
  'allocatableMemory.available',
  'containerfs.available',
  'containerfs.inodesFree',
  'imagefs.available',
  'imagefs.inodesFree',
  'memory.available',
  'nodefs.available',
  'nodefs.inodesFree',
  'pid.available',
]);
const qosClass = z.enum(['Guaranteed', 'Burstable', 'BestEffort']);
const amount = z.union([fields({ quantity: bytes }), fields({ percentage: z.number() })]);
const basis = fields({
  capacityBytes: bytes.optional(),
  kubeletBytes: bytes,
  kernelBytes: bytes.optional(),
  marginBytes: bytes,
  restingBytes: bytes,
});
const diagnostic = fields({
  file: text,
  line: z.int().positive().optional(),
  column: z.int().positive().optional(),
  path: text,
  message: text,
});

const qosClasses = z.enum(['none', 'Guaranteed', 'Burstable', 'both']);
const configurationSummary = fields({
  mode: z.enum(['dry-run', 'enforce']),
  protection: fields({ min: qosClasses, low: qosClasses, services: z.boolean() }),
  keepFree: text.nullable(),
  throttlingFactor: z.number().positive().max(1).nullable(),
  overrides: fields({ protection: z.boolean(), throttling: z.boolean() }),
  lacksRequests: z.literal(true).optional(),
  evictions: fields({
    action: z.enum(['evict', 'log', 'leave-to-kubelet', 'none']),
    because: text.optional(),
    hasKubelet: z.boolean(),
  }),
});

const CONFIG_REPORT = fields({
  ...envelope('ConfigReport'),
  summary: configurationSummary.optional(),
  valid: z.boolean(),
  errors: z.array(diagnostic),
  warnings: z.array(diagnostic),
  notes: z.array(text).optional(),
  kubeletVersion: fields({
    rules: text,
    source: z.enum(['option', 'node', 'process']),
    memoryQosGate: z.boolean().optional(),
  }).optional(),
  effective: fields({
    evictionThresholds: z.array(
      fields({
        signal,
        type: z.enum(['hard', 'soft']),
        value: amount,
        gracePeriodMs: z.number().nonnegative(),
        minReclaim: amount.nullable(),
        derived: z.boolean(),
        basis: basis.optional(),
      }),
    ),
    evictionPressureTransitionPeriodMs: z.number().nonnegative(),
    evictionMaxPodGracePeriodSeconds: z.int(),
    memoryThrottlingFactor: z.number().positive().max(1).nullable(),
    relief: z.enum(['none', 'planned', 'all']),
    memoryReservationPolicy: z.enum(['None', 'TieredReservation', 'Soft', 'Hard']),
    memoryQosGate: z.boolean(),
    cgroupDriver: z.enum(['systemd', 'cgroupfs']),
    cgroupRoot: text,
    kubeReserved: z.record(text, text),
    systemReserved: z.record(text, text),
    enforceNodeAllocatable: z.array(text),
    staticPodPath: text.nullable(),
  }).optional(),
  profile: fields({
    name: z.enum(['kubelet', 'protect']),
    settings: z.array(
      fields({
        key: text,
        value: z.union([text, z.number(), z.boolean()]).nullable(),
        profileValue: z.union([text, z.number(), z.boolean()]),
        source: z.enum(['profile', 'stated', 'kubelet', 'withheld']),
        file: text.optional(),
        line: z.int().optional(),
        needs: text.optional(),
      }),
    ),
  }).optional(),
  memoryRoom: fields({
    thresholdBytes: z.number(),
    floorBytes: z.number().optional(),
    kernelBytes: z.number().optional(),
    ownProtectedBytes: z.number().optional(),
    roomBytes: z.number(),
    isHonest: z.literal(true).optional(),
    growsForMs: z.number().optional(),
  }).nullish(),
  assumes: z.array(z.enum(['kubelet-runs', 'kubelet-defaults'])).optional(),
});

const podEntry = fields({
  namespace: text,
  name: text,
  uid: text.nullable(),
  qosClass,
  reportedQosClass: qosClass.nullable(),
  memoryRequestBytes: bytes,
  memoryLimitBytes: bytes.nullable(),
  cpuRequestMilli: bytes,
  priority: z.int(),
  critical: z.boolean(),
  containers: z.array(
    fields({
      name: text,
      type: z.enum(['regular', 'init', 'sidecar', 'ephemeral']),
      memoryRequestBytes: bytes,
      memoryLimitBytes: bytes.nullable(),
      memoryLimitFromPodBytes: bytes.optional(),
      oomScoreAdj: z.int().min(-999).max(1000).nullable(),
    }),
  ),
});

const QOS_REPORT = fields({
  ...envelope('QosReport'),
  pods: z.array(podEntry),
  warnings: warnings.optional(),
});

const limit = text.regex(/^(max|[0-9]+)$/);
const planEntry = {
  level: z.enum(['node', 'qos', 'pod', 'container']),
  namespace: text.nullable(),
  pod: text.nullable(),
  uid: text.nullable(),
  container: text.nullable(),
  qosClass: qosClass.nullable(),
  cgroup: text.regex(/^[^/]/).nullable(),
  file: z.enum(['memory.min', 'memory.low', 'memory.high']),
  current: limit.nullable(),
  desired: limit,
  action: z.enum(['write', 'keep', 'missing']),
  reason: text.min(1),
  needsCapacity: z.literal(true).optional(),
  followsUsage: z.literal(true).optional(),
  isService: z.literal(true).optional(),
};
const protection = { min: bytes, low: bytes };

const throttling = fields({
  relief: z.boolean(),
  cgroups: z.array(
    fields({
      namespace: text,
      pod: text,
      uid: text.nullable(),
      container: text.nullable(),
      cgroup: text.nullable(),
      highBytes: bytes,
      usedBytes: bytes.optional(),
      neededBytes: bytes.optional(),
      neededAtMostBytes: bytes.optional(),
      inactiveFileBytes: bytes.optional(),
      outcome: z.enum(['stalls', 'may-stall', 'loses-cache', 'near', 'clear', 'unknown']),
    }),
  ),
});

const MEMORY_QOS_PLAN = fields({
  ...envelope('MemoryQosPlan'),
  node: fields({
    memoryCapacityBytes: bytes.optional(),
    memoryAllocatableBytes: bytes.optional(),
    statusAllocatableBytes: bytes.optional(),
    pageSizeBytes: bytes,
    cgroupDriver: z.enum(['systemd', 'cgroupfs']),
    kernelRelease: text.optional(),
    memoryRecursiveProt: z.boolean().optional(),
  }),
  policy: fields({
    memoryThrottlingFactor: z.number().nullable(),
    memoryReservationPolicy: z.enum(['None', 'TieredReservation', 'Soft', 'Hard']),
    protection: z.enum(['kubelet', 'safe']),
    kubeletVersion: text.optional(),
    protectsByDefault: z.literal(true).optional(),
    kubeletSetsSums: z.literal(true).optional(),
  }),
  entries: z.array(fields(planEntry)),
  summary: fields({ write: z.int(), keep: z.int(), missing: z.int() }),
  warnings,
  effective: z.array(fields({ cgroup: text, ...protection })).optional(),
  throttling,
});

const APPLY_RESULT = z.looseObject({
  ...envelope('ApplyResult'),
  entries: z.array(
    z.looseObject({
      cgroup: text,
      file: planEntry.file,
      desired: limit,
      outcome: z.enum(['written', 'failed', 'vanished']),
      error: text.nullable(),
    }),
  ),
  warnings,
});

const code = text.regex(/^[a-z-]+$/);
const ranked = fields({
  rank: z.int().positive(),
  namespace: text,
  name: text,
  uid: text.nullable(),
  qosClass,
  priority: z.int(),
  usage: bytes.nullable(),
  request: bytes.nullable(),
  exceedsRequest: z.boolean().nullable(),
  overRequest: bytes.nullable(),
  firstBecause: text.optional(),
  firstBy: z.enum(['annotation', 'rule', 'stuck', 'growth', 'stand-in']).optional(),
  roomFor: z.strictObject({ pod: text, reason: z.enum(['lower-priority', 'spared-before']) }).optional(),
  isPriorityUnknown: z.literal(true).optional(),
  pageCacheBytes: bytes.optional(),
  critical: z.boolean(),
  evictable: z.boolean(),
  reason: code.nullable(),
  why: text.min(1),
});

const verdict = fields({
  signal,
  threshold: z.enum(['hard', 'soft']).nullable(),
  noThreshold: z.enum(['node', 'nodeqos']).optional(),
  state: z.enum(['due', 'grace', 'ahead']),
  pod: text.nullable(),
  reason: code.nullable(),
  why: text.min(1),
  imagesFirst: z.literal(true).optional(),
});
const assumes = z.array(code);
const overStorageLimit = z
  .array(fields({ pod: text, limit: text, message: text, reason: code.nullable(), why: text.nullable() }))
  .min(1)
  .optional();

const EVICTION_RANKING = fields({
  ...envelope('EvictionRanking'),
  signal,
  order: z.array(ranked),
  verdict: verdict.optional(),
  next: verdict.optional(),
  overStorageLimit,
  assumes: assumes.optional(),
  warnings: warnings.optional(),
});

const taint = fields({ key: text, value: text, effect: text });
const pressure = fields({ avg10: z.number(), avg60: z.number(), avg300: z.number(), totalUs: bytes });

const rankedContainers = z.array(
  fields({ pod: text, container: text, total: bytes, perMinute: bytes.optional(), cause: text.optional() }),
);

const lossCircumstances = {
  lostAt: text.optional(),
  cause: fields({ code: text, message: text, remedy: text, workload: text.optional() }).optional(),
};
const protectionFailure = fields({ pod: text, container: text, at: text, ...lossCircumstances });

const NODE_STATUS = z.looseObject({
  ...envelope('NodeStatus'),
  signals: z.array(
    fields({
      signal,
      available: bytes,
      capacity: bytes,
      honestBytes: bytes.optional(),
      isHonest: z.literal(true).optional(),
      activeCacheBytes: bytes.optional(),
      servicesCacheBytes: bytes.optional(),
      lowProtectedBytes: bytes.optional(),
      swappableBytes: bytes.optional(),
      stallUs: bytes.optional(),
      newlyProtectedBytes: bytes.optional(),
      source: text,
    }),
  ),
  thresholds: z.array(
    fields({
      signal,
      type: z.enum(['hard', 'soft']),
      value: amount,
      basis: basis.optional(),
      met: z.boolean(),
      metSinceMs: z.number().nullable().optional(),
      inGrace: z.boolean(),
    }),
  ),
  conditions: z.array(z.enum(['MemoryPressure', 'DiskPressure', 'PIDPressure'])),
  taints: z.array(taint),
  psi: fields({ some: pressure, full: pressure }).nullable().optional(),
  memAvailableBytes: bytes.optional(),
  agent: z.null(),
  verdict: verdict.optional(),
  assumes: assumes.optional(),
  memoryQos: fields({
    setup: fields({
      enabled: z.boolean(),
      reservationPolicy: text,
      throttlingFactor: z.number().nullable(),
      protection: text,
      kubeletSetsSums: z.literal(true).optional(),
    }),
    values: fields({ asPlanned: z.int(), toWrite: z.int() }).optional(),
    protected: fields({ podsBytes: bytes, servicesBytes: bytes }).optional(),
    leftover: z.union([fields({ count: z.int().nonnegative() }), fields({ error: text })]).optional(),
    protection: fields({
      state: text,
      containers: z.array(
        fields({
          pod: text,
          container: text,
          rereadBytes: bytes,
          lostBytes: bytes.optional(),
          ...lossCircumstances,
        }),
      ),
      pendingLosses: z
        .array(fields({ pod: text, container: text, lostBytes: bytes, ...lossCircumstances }))
        .optional(),
      hasUnknownRequests: z.boolean().optional(),
      reason: fields({ code: text, message: text }).optional(),
      watchingSince: text.optional(),
      lastFailure: protectionFailure.optional(),
      recentFailures: z.array(protectionFailure).optional(),
    }).optional(),
    keepFree: fields({
      keptBytes: bytes,
      freeBytes: bytes.optional(),
      limitedBy: text.optional(),
      boundPods: z.array(text).optional(),
      reclaimedFrom: z.array(z.object({ cgroup: text, bytes, reason: text })).optional(),
      limitedPods: z.array(z.object({ pod: text, cgroup: text, highBytes: bytes })).optional(),
    }).optional(),
    keptFreeBytes: bytes.optional(),
    throttledMost: rankedContainers.optional(),
    rereadMost: rankedContainers.optional(),
  }),
  hasKubelet: z.boolean(),
});

const POD_EXPLANATION = fields({
  ...envelope('PodExplanation'),
  pod: podEntry,
  cgroups: z.array(
    fields({
      ...planEntry,
      effective: fields(protection).optional(),
      effectiveNow: fields(protection).optional(),
    }),
  ),
  throttling,
  rankings: z.partialRecord(signal, ranked),
  verdicts: z.partialRecord(signal, verdict),
  next: verdict,
  overStorageLimit,
  assumes,
  taints: fields({
    namespace: text,
    name: text,
    schedulable: z.boolean(),
    firstUntolerated: taint.nullable(),
    preferNoScheduleCount: z.int(),
    noExecute: z.enum(['stay', 'evict-now', 'evict-after']),
    evictAfterSeconds: z.number().nullable(),
    decidedBy: fields({ taint, toleration: z.record(text, z.unknown()).nullable() }).nullable(),
  }).nullable(),
  happened: fields({
    disruption: z.object({ reason: text }).nullable(),
    containers: z.array(z.object({ name: text, restarts: z.int() })),
    evictions: z.array(z.object({ time: text })),
    oomKills: z.array(z.object({ time: text })),
    stalls: z.array(z.object({ time: text })),
    strain: z.array(z.object({ container: text })),
    events: z.array(z.object({ time: text, reason: text, message: text })),
  }),
  rereads: z.array(z.object({ container: text, totalBytes: bytes })).optional(),
  sentences: z.array(text.min(1)),
  warnings: warnings.optional(),
});

const feature = fields({
  id: text.regex(/^[a-z0-9-]+$/),
  title: text.min(1),
  works: z.enum(['yes', 'partly', 'no']),
  because: text.min(1),
});

const DOCTOR_REPORT = fields({
  ...envelope('DoctorReport'),
  conclusion: fields({
    memoryQos: text.min(1),
    kernel: text.optional(),
    agent: text.optional(),
    protection: text.optional(),
    evictions: text.optional(),
  }),
  checks: z.array(
    fields({
      id: text.regex(/^[a-z0-9-]+$/),
      group: z.enum(['kernel', 'cgroup', 'pressure', 'systemd', 'kubelet', 'runtime', 'writers', 'nodeqos']),
      title: text.min(1),
      state: z.enum(['ok', 'warning', 'missing', 'not-known']),
      found: text.min(1),
      consequence: text.min(1).nullable(),
      remedy: text.min(1).nullable(),
      details: z.array(text).optional(),
      isSkipped: z.literal(true).optional(),
    }),
  ),
  works: z.array(feature),
  evictions: feature.optional(),
  summary: fields({ ok: bytes, warning: bytes, missing: bytes, notKnown: bytes }),
});

/** The promised shape of every document, by the command that prints it. */
export const DOCUMENTS = {
  doctor: DOCTOR_REPORT,
  check: CONFIG_REPORT,
  qos: QOS_REPORT,
  plan: MEMORY_QOS_PLAN,
  apply: APPLY_RESULT,
  reset: APPLY_RESULT,
  rank: EVICTION_RANKING,
  status: NODE_STATUS,
  explain: POD_EXPLANATION,
} as const;

/** What of a document is not as promised, a line each; none where all is well. */
export function brokenPromises(command: keyof typeof DOCUMENTS, document: unknown): readonly string[] {
  const { success, error } = DOCUMENTS[command].safeParse(document);
  return success ? [] : error.issues.map(({ path, message }) => `${path.join('.')}: ${message}`);
}

/** The names of a document's top-level fields up to the last promised one, in the promised order. */
export function promisedOrder(command: keyof typeof DOCUMENTS, document: object): readonly string[] {
  return Object.keys(DOCUMENTS[command].shape).filter((name) => name in document);
}
