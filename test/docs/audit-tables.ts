/**
 * The tables of audit records. Their fields are what the program writes for events that have every optional field set. A new
 * kind, event field or outcome fails audit-tables.test.ts until it is here.
 */
import type { AgentEvent, WriteOutcome } from '#agent/model/agent-event.ts';
import type { EvictionOrder, EvictionOutcome } from '#agent/model/eviction.ts';
import { auditRecord, lostRecord } from '#agent/report/audit/audit-record.ts';
import { podOf } from '../fakes/cluster/pods.ts';
import { evictionOrder, MEMORY_HARD } from '../fakes/program/tick-records.ts';
import { codeList, table } from './markdown.ts';

type Kinds = {
  readonly [K in AgentEvent['kind']]: {
    readonly when: string;
    readonly events: readonly Required<Extract<AgentEvent, { kind: K }>>[];
  };
};

const COMMON_FIELDS = ['time', 'kind', 'mode'];
const STAMP = { wallMs: 0, mode: 'enforce' } as const;
const MODE = { evictions: 'dry', because: '', taints: { evictions: 'dry' } } as const;
const LIMIT = { pod: null, container: null, cgroup: '', file: 'memory.min' } as const;
const TAINT = { key: 'maintenance', value: 'now', effect: 'NoExecute' } as const;
const FOR_PRESSURE: EvictionOrder = {
  ...evictionOrder(),
  pod: podOf({ spec: { containers: [{ name: 'app', resources: { limits: { memory: '1Gi' } } }] } }),
  trigger: {
    kind: 'threshold',
    threshold: MEMORY_HARD,
    available: 0n,
    capacity: 1n,
    ownProtectedBytes: 1n,
    expectedGrowthBytes: 1n,
    honestBytes: 0n,
    arcBytes: 1n,
    watermarkBytes: 1n,
    slabInUseBytes: 1n,
    activeCacheBytes: 1n,
    cacheInUseBytes: 1n,
    lowProtectedBytes: 1n,
    swappableBytes: 0n,
    stallUs: 0n,
    reclaimCount: 0n,
    newlyProtectedBytes: 0n,
    isHonest: true,
  },
  evidence: { memAvailableBytes: 0n, psi: null, metSinceMs: 0, confirmedBy: 'stall', growing: [] },
  retry: { attempt: 2, lastError: '' },
};
const FOR_TAINT: EvictionOrder = { ...FOR_PRESSURE, trigger: { kind: 'taint', taint: TAINT, message: '' } };
const ENDED = {
  kind: 'eviction',
  evictor: '',
  reactionMs: 0,
  tookMs: 0,
  graceGrantedMs: 0,
  isHandedOver: true,
  isFallback: true,
  freezeReport: {
    frozenMs: 0,
    killed: { because: 'running-out', graceMs: 0 },
    alsoFrozen: [{ pod: FOR_PRESSURE.pod, frozenMs: 0 }],
    failures: [],
  },
  isOomKilled: true,
  isBudgetOverridden: true,
  unconfirmed: { ownReason: 'completed' },
  warnings: [],
} as const;

const SUMMARY = {
  mode: 'enforce',
  protection: { min: 'none', low: 'both', services: true },
  keepFree: 'default',
  throttlingFactor: null,
  overrides: { protection: false, throttling: false },
  evictions: { action: 'leave-to-kubelet', hasKubelet: true },
} as const;

export const KINDS: Kinds = {
  start: {
    when: 'The agent starts',
    events: [
      { kind: 'start', pid: 1, version: '', host: {}, summary: SUMMARY, evictionMode: MODE, watched: [] },
    ],
  },
  standing: {
    when: 'In enforce mode, the agent starts with evictions `on`, `dry` or `off`, or switches between these states',
    events: [
      {
        kind: 'standing',
        ...MODE,
        setup: { thresholds: [], evictor: '', hasKubelet: false },
        isUnwanted: false,
      },
    ],
  },
  machine: {
    when: 'Memory or swap is added to or removed from the node, or the cgroup driver changes',
    events: [{ kind: 'machine', changes: [] }],
  },
  reload: {
    when: 'A configuration is reloaded or rejected',
    events: [{ kind: 'reload', ok: false, changes: [], error: '' }],
  },
  condition: {
    when: 'A pressure condition changes',
    events: [{ kind: 'condition', type: 'MemoryPressure', status: true, signals: [] }],
  },
  taint: {
    when: 'The taint that keeps room free is set or prolonged (`set`), or is removed (`ended`). The first time that the agent is not allowed to set it, the outcome is `forbidden`',
    events: [
      { kind: 'taint', outcome: 'set', pod: '', cause: '', until: '' },
      { kind: 'taint', outcome: 'forbidden', error: '' },
    ],
  },
  write: {
    when: 'The agent writes a cgroup value, or would write it in dry-run',
    events: [
      {
        kind: 'write',
        ...LIMIT,
        from: '',
        to: '',
        reason: '',
        outcome: 'failed',
        error: '',
        writer: 'systemd',
        isAdjustment: true,
        isRoutine: true,
        because: '',
      },
    ],
  },
  'plan-applied': {
    when: 'A batch of writes ends',
    events: [{ kind: 'plan-applied', written: 0, failed: 0, wanted: 0 }],
  },
  drift: {
    when: 'Another program has changed a value. The record has `leftAlone` if the agent backs off from repairing it. If protection was reset to 0, the record has `reset`, and is written at most once an hour',
    events: [
      {
        kind: 'drift',
        ...LIMIT,
        wrote: '',
        found: '',
        leftAlone: { likelyWriter: '', forMs: 0 },
        reset: { likelyWriter: '', count: 0 },
      },
    ],
  },
  evicting: {
    when: 'An eviction is about to start. If the agent has fallen back to another evictor, `insteadOf` names the usual one',
    events: [FOR_PRESSURE, FOR_TAINT].map((order) => ({
      kind: 'evicting',
      order,
      evictor: '',
      insteadOf: '',
    })),
  },
  eviction: {
    when: 'The outcome of an eviction is known. The record has `handedOver` if the agent stopped before that. Other fields say [what was done to the pod](evictors.md#records)',
    events: [
      { ...ENDED, order: FOR_PRESSURE, outcome: { kind: 'refused', why: '', isWithdrawn: true } },
      { ...ENDED, order: FOR_PRESSURE, outcome: { kind: 'gone', wasAlreadyDeleted: true } },
      { ...ENDED, order: FOR_TAINT, outcome: { kind: 'dry-run', because: '' } },
    ],
  },
  'unresumed-eviction': {
    when: 'The agent finds out how an eviction ended that [it began before a restart](evictors.md#after-a-restart-of-the-agent). Such a record has `unresumed`',
    events: [FOR_PRESSURE, FOR_TAINT].map(({ pod, trigger }) => ({
      kind: 'unresumed-eviction',
      pod,
      trigger,
      gracePeriodSeconds: 0,
      outcome: { kind: 'still-there', why: '' },
      unconfirmed: { ownReason: 'completed' },
    })),
  },
  'pod-ended': {
    when: 'A pod [ends during a shortage](views.md#evictions-on-the-page), and no eviction by nodeqos accounts for that. The record has `evictedByKubelet` if the status of the pod says so',
    events: [
      { kind: 'pod-ended', pod: FOR_PRESSURE.pod, hasKubelet: true, evictedByKubelet: true, message: '' },
    ],
  },
  'no-eviction': {
    when: 'An eviction is due, but none starts',
    events: [
      {
        kind: 'no-eviction',
        signal: 'memory.available',
        reason: 'owner-limit',
        why: '',
        limit: 'perOwner',
        pod: '',
        waitsFor: 'peer',
      },
      {
        kind: 'no-eviction',
        pod: FOR_TAINT.pod,
        taint: TAINT,
        reason: 'stop-file',
        why: '',
        limit: 'stopFile',
      },
    ],
  },
  forecast: {
    when: 'A signal is approaching a threshold, or has stopped approaching it (`over`)',
    events: [
      {
        kind: 'forecast',
        forecast: { threshold: MEMORY_HARD, timeLeftMs: 0, fallPerSecond: 1, growing: [] },
        over: false,
      },
    ],
  },
  'keep-free': {
    when: 'The agent starts or stops [keeping memory free](memory-qos.md#keeping-memory-free), or would start in dry-run. Individual writes to `memory.reclaim` are not recorded',
    events: [{ kind: 'keep-free', state: 'started', bytes: 0n, limitsFloods: true, because: '' }],
  },
  'flood-limit': {
    when: 'An episode of [flood limits](memory-qos.md#the-flood-limit) has `started` or `ended`. The single values are not recorded',
    events: [
      { kind: 'flood-limit', state: 'started', pod: '', cgroup: '', highBytes: 0n, reason: 'streaming' },
      { kind: 'flood-limit', state: 'ended', pod: '', cgroup: '', tookMs: 0, limits: 1, because: 'stopped' },
    ],
  },
  'protection-failed': {
    when: "A container's [protection fails](memory-qos.md#the-verdict-on-protection). Each failure gets one record",
    events: [
      {
        kind: 'protection-failed',
        pod: '',
        uid: '',
        container: '',
        lostBytes: 0,
        rereadBytes: 0,
        lostAt: '',
        cause: { code: 'fast-reader', message: '', remedy: '', workload: '' },
        reason: { code: 'lru-leak', message: '' },
      },
    ],
  },
  reclaim: {
    when: 'A step of [reclaim before an eviction](eviction.md#reclaim-before-an-eviction) takes memory from a pod, or would do so in dry-run',
    events: [
      {
        kind: 'reclaim',
        step: 'bestEffort',
        pod: '',
        requestedBytes: 0n,
        freedBytes: 0n,
        outcome: 'failed',
        error: '',
      },
    ],
  },
  ladder: {
    when: 'Reclaim before an eviction ends',
    events: [
      {
        kind: 'ladder',
        outcome: 'cleared',
        signal: 'memory.available',
        pod: '',
        requestedBytes: 0n,
        gainedBytes: 0n,
        tookMs: 0,
      },
    ],
  },
  stuck: {
    when: 'A container is [stalled](memory-qos.md#relief) at `memory.high`',
    events: [
      {
        kind: 'stuck',
        pod: '',
        container: '',
        cgroup: '',
        highBytes: 0n,
        currentBytes: 0n,
        stalledMs: 0,
        action: 'relax',
        cause: 'no-cache',
      },
    ],
  },
  'oom-kill': {
    when: "The kernel's OOM killer killed processes of a pod",
    events: [
      {
        kind: 'oom-kill',
        limit: { of: 'node' },
        memory: {
          ageMs: 0,
          currentBytes: 0n,
          anonBytes: 0n,
          sharedBytes: 0n,
          kernelBytes: 0n,
          cacheBytes: 0n,
        },
        before: { overMs: 0, grownBytes: 0n },
        protectedCache: { minBytes: 0n, lowBytes: 0n },
        spare: { availableBytes: 0n, capacityBytes: 0n },
        growing: [],
        cgroup: '',
        processes: 1,
        qosClass: 'Burstable',
        pod: FOR_TAINT.pod,
        container: '',
        isInferred: true,
      },
    ],
  },
  trouble: {
    when: 'A component of the agent fails, or recovers (`over`)',
    events: [{ kind: 'trouble', part: 'pods', sentence: '', over: false }],
  },
  stop: { when: 'The agent stops', events: [{ kind: 'stop', values: 'kept', reason: '' }] },
};

export const EVICTION_OUTCOMES: Readonly<Record<EvictionOutcome['kind'], string>> = {
  gone: 'The pod has terminated',
  'still-there': 'The pod had not terminated when the evictor stopped waiting',
  refused:
    'This pod cannot be evicted, for example because of a PodDisruptionBudget. With `withdrawn`, the agent gave the attempt up instead',
  unreachable: 'The request to the API server or the runtime failed, so the state of the pod is not known',
  'dry-run': 'The pod would have been evicted, but nothing was done',
};

export const WRITE_OUTCOMES: Readonly<Record<WriteOutcome, string>> = {
  written: 'The value was written',
  failed: 'The value could not be written, and `error` says why',
  vanished: 'The cgroup was removed or recreated before the write',
  wanted: 'The value would have been written, but the agent is in dry-run',
};

export function auditTables(): string {
  const kinds = Object.values<{ when: string; events: readonly AgentEvent[] }>(KINDS).map(
    ({ when, events }) =>
      kindRow(
        when,
        events.map((event) => auditRecord({ event, ...STAMP })),
      ),
  );
  const lost = lostRecord({ event: { kind: 'stop', values: 'kept', reason: '' }, ...STAMP }, 1);
  return [
    '## Kinds',
    table(['Kind', 'When', 'Fields'], [...kinds, kindRow('Records could not be written', [lost])]),
    '## Outcomes of an eviction',
    outcomeTable(EVICTION_OUTCOMES),
    '## Outcomes of a write',
    outcomeTable(WRITE_OUTCOMES),
  ].join('\n\n');
}

function kindRow(when: string, records: readonly object[]): readonly string[] {
  const [{ kind }] = records as [{ readonly kind: string }];
  const fields = new Set(records.flatMap((record) => Object.keys(record)));
  return [`\`${kind}\``, when, codeList([...fields].filter((field) => !COMMON_FIELDS.includes(field)))];
}

function outcomeTable(meanings: Readonly<Record<string, string>>): string {
  return table(
    ['Outcome', 'Meaning'],
    Object.entries(meanings).map(([name, meaning]) => [`\`${name}\``, meaning]),
  );
}
