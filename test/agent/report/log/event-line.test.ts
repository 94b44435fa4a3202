import { describe, expect, it } from 'vitest';
import type { AgentComponent, AgentEvent } from '#agent/model/agent-event.ts';
import { eventLine } from '#agent/report/log/event-line.ts';
import { hard, soft } from '#test/fakes/eviction/eviction.ts';
import { evictionOrder, MEMORY_HARD, NODEFS_SOFT, WALL_MS } from '#test/fakes/program/tick-records.ts';

const ORDER = evictionOrder();
const MI = 1024n * 1024n;

function write(parts: Partial<Extract<AgentEvent, { kind: 'write' }>>): AgentEvent {
  return {
    kind: 'write',
    pod: null,
    container: null,
    cgroup: 'kubepods/pod1',
    file: 'memory.high',
    from: 'max',
    to: '1048576',
    reason: 'request 1Mi',
    outcome: 'written',
    ...parts,
  };
}

function eviction(parts: Partial<Extract<AgentEvent, { kind: 'eviction' }>>): AgentEvent {
  return {
    kind: 'eviction',
    order: ORDER,
    evictor: 'cgroup',
    outcome: { kind: 'gone' },
    reactionMs: 200,
    tookMs: 1250,
    ...parts,
  };
}

const DRIFT = {
  kind: 'drift',
  pod: null,
  container: null,
  cgroup: '',
  file: 'memory.min',
  wrote: '4096',
  found: '0',
} as const;
const WHY =
  "it uses 70Mi and has no request; priority -5; first to be evicted. The node's memory.available is 48Mi, below its hard threshold of 100Mi";

const DRY = { evictions: 'dry', because: 'a kubelet runs here' } as const;
const THRESHOLDS = [
  hard('memory.available', '300Mi'),
  { ...hard('allocatableMemory.available', '300Mi'), derived: true },
  soft('pid.available', '10%', 60),
];

describe('the line of an event', () => {
  it.each<[string, AgentEvent, string, string]>([
    [
      'evictions that are dry-run only',
      { kind: 'standing', evictions: 'dry', because: 'a kubelet runs here' },
      'warning',
      'evictions: dry-run only (a kubelet runs here)',
    ],
    [
      'dry-run evictions, with those for taints dry for the same reason',
      { kind: 'standing', ...DRY, taints: DRY },
      'warning',
      'evictions: dry-run only (a kubelet runs here); for taints: the same',
    ],
    [
      'enabled evictions, while those for taints are dry-run only',
      { kind: 'standing', evictions: 'on', taints: DRY },
      'warning',
      'evictions: enabled; for taints: dry-run only (a kubelet runs here)',
    ],
    [
      'enabled evictions, those for taints as well',
      { kind: 'standing', evictions: 'on', taints: { evictions: 'on' } },
      'notice',
      'evictions: enabled; for taints: the same',
    ],
    [
      'enabled evictions beside a kubelet, with their thresholds and evictor',
      {
        kind: 'standing',
        evictions: 'on',
        setup: { thresholds: THRESHOLDS, evictor: 'api', hasKubelet: true },
      },
      'notice',
      'evictions: enabled; thresholds: memory.available < 300Mi, pid.available < 10% (soft); evictor: api',
    ],
    [
      'enabled evictions without a kubelet, where nodeqos kills pods itself',
      { kind: 'standing', evictions: 'on', setup: { thresholds: [], evictor: 'cgroup', hasKubelet: false } },
      'notice',
      'evictions: enabled; thresholds: none; evictor: cgroup; no kubelet runs here, so nodeqos kills pods itself',
    ],
    [
      'evictions that the settings leave to the kubelet',
      { kind: 'standing', ...DRY, isUnwanted: true },
      'notice',
      'evictions: dry-run only (a kubelet runs here)',
    ],
    [
      'evictions that are off',
      { kind: 'standing', evictions: 'off', because: 'eviction.enabled is false' },
      'warning',
      'evictions: disabled (eviction.enabled is false)',
    ],
    [
      'a reload that changed something',
      { kind: 'reload', ok: true, changes: ['a: 1 -> 2', 'b: none -> 3'] },
      'info',
      'configuration reloaded: a: 1 -> 2; b: none -> 3',
    ],
    [
      'a reload that changed nothing',
      { kind: 'reload', ok: true, changes: [] },
      'info',
      'configuration reloaded; nothing changed',
    ],
    [
      'a condition that begins',
      {
        kind: 'condition',
        type: 'DiskPressure',
        status: true,
        signals: ['imagefs.available', 'nodefs.available'],
      },
      'warning',
      'DiskPressure is True (imagefs.available, nodefs.available)',
    ],
    [
      'a condition that begins without an observed signal',
      { kind: 'condition', type: 'DiskPressure', status: true, signals: [] },
      'warning',
      'DiskPressure is True',
    ],
    [
      'a condition that ends',
      { kind: 'condition', type: 'PIDPressure', status: false, signals: [] },
      'notice',
      'PIDPressure is False',
    ],
    [
      'a plan that was applied',
      { kind: 'plan-applied', written: 3, failed: 0, wanted: 0 },
      'info',
      'Memory QoS values: 3 written',
    ],
    [
      'a plan of which a part failed',
      { kind: 'plan-applied', written: 0, failed: 2, wanted: 0 },
      'warning',
      'Memory QoS values: 2 failed',
    ],
    [
      'a plan that dry-run holds back',
      { kind: 'plan-applied', written: 0, failed: 0, wanted: 4 },
      'info',
      'Memory QoS values: 4 would be written',
    ],
    [
      'a plan with nothing to do',
      { kind: 'plan-applied', written: 0, failed: 0, wanted: 0 },
      'info',
      'Memory QoS values: 0 written',
    ],
    ['a write', write({}), 'info', 'wrote memory.high of kubepods/pod1: max -> 1Mi (request 1Mi)'],
    [
      'a dry-run write to a file that could not be read',
      write({ outcome: 'wanted', from: null }),
      'info',
      'would write memory.high of kubepods/pod1: unknown -> 1Mi (request 1Mi)',
    ],
    [
      'a write whose cgroup is gone',
      write({ outcome: 'vanished' }),
      'debug',
      'memory.high of kubepods/pod1: max -> 1Mi skipped: the cgroup is gone',
    ],
    [
      'a write of a pod, by its name',
      write({ pod: 'shop/api' }),
      'info',
      'wrote memory.high of shop/api: max -> 1Mi (request 1Mi)',
    ],
    [
      'a write of a container that dry-run holds back, by its name',
      write({ pod: 'shop/api', container: 'c', outcome: 'wanted' }),
      'info',
      'would write memory.high of shop/api, container c: max -> 1Mi (request 1Mi)',
    ],
    [
      'a drift of a container, by its name',
      { ...DRIFT, pod: 'shop/api', container: 'c' },
      'warning',
      'drift in memory.min of shop/api, container c: wrote 4Ki, found 0',
    ],
    ['a drift', DRIFT, 'warning', 'drift in memory.min of /: wrote 4Ki, found 0'],
    ...(
      [
        [1, 'from 4Ki to 0'],
        [60, 'to 0 60 times since the last report'],
      ] as const
    ).map(([count, what]): [string, AgentEvent, string, string] => [
      `a report of ${count} resets`,
      { ...DRIFT, reset: { likelyWriter: 'the kubelet', count } },
      'info',
      `memory.min of / was reset ${what}, likely by the kubelet; every reset is repaired, and reported at most once an hour`,
    ]),
    [
      'a drift that is left alone',
      { ...DRIFT, leftAlone: { likelyWriter: 'the kubelet', forMs: 600_000 } },
      'warning',
      'drift in memory.min of /: wrote 4Ki, found 0; repairs are paused for 10 min, likely written by the kubelet',
    ],
    [
      'an eviction that begins',
      { kind: 'evicting', order: ORDER, evictor: 'cgroup' },
      'notice',
      `evicting shop/cache: ${WHY}`,
    ],
    [
      'an eviction that a stall confirms',
      {
        kind: 'evicting',
        order: { ...ORDER, evidence: { confirmedBy: 'stall' } },
        evictor: 'cgroup',
      },
      'notice',
      `evicting shop/cache: ${WHY}. The node keeps stalling`,
    ],
    [
      'a pod that was evicted',
      eviction({}),
      'notice',
      'evicted shop/cache: gone after 1.2 s (evictor cgroup)',
    ],
    [
      'an eviction that dry-run holds back',
      eviction({ outcome: { kind: 'dry-run' } }),
      'notice',
      `would evict shop/cache: ${WHY}`,
    ],
    [
      'a pod that is still there after its eviction',
      eviction({ outcome: { kind: 'still-there', why: 'it did not end in time' } }),
      'error',
      'shop/cache is still running after its eviction: it did not end in time (evictor cgroup)',
    ],
    [
      'a refused eviction',
      eviction({ outcome: { kind: 'refused', why: 'its cgroup was made anew' } }),
      'error',
      'shop/cache was not evicted: its cgroup was made anew (evictor cgroup)',
    ],
    [
      'a pod over a storage limit, without a ranking',
      {
        kind: 'evicting',
        evictor: 'cgroup',
        order: {
          ...ORDER,
          trigger: { kind: 'storage-limit', limit: 'emptydirfs.limit', message: 'emptyDir "a" is over 1Gi' },
          candidates: [],
        },
      },
      'notice',
      'evicting shop/cache: emptyDir "a" is over 1Gi',
    ],
    [
      'a threshold that only its minimum reclaim still meets',
      {
        kind: 'evicting',
        evictor: 'cgroup',
        order: {
          ...ORDER,
          trigger: { kind: 'threshold', threshold: MEMORY_HARD, available: 100n * MI, capacity: 2048n * MI },
          candidates: [],
        },
      },
      'notice',
      "evicting shop/cache: The node's memory.available is 100Mi, not yet above its hard threshold of 100Mi by the minimum reclaim",
    ],
    [
      'a threshold that counts inodes',
      {
        kind: 'evicting',
        evictor: 'cgroup',
        order: {
          ...ORDER,
          gracePeriodSeconds: 30,
          trigger: { kind: 'threshold', threshold: NODEFS_SOFT, available: 90n, capacity: 1000n },
          candidates: [],
        },
      },
      'notice',
      "evicting shop/cache: The node's nodefs.inodesFree is 90, below its soft threshold of 10%. The pod has 30 s to shut down",
    ],
    [
      'a signal that rounds to its threshold',
      {
        kind: 'evicting',
        evictor: 'cgroup',
        order: {
          ...ORDER,
          trigger: {
            kind: 'threshold',
            threshold: hard('memory.available', '1.3Gi'),
            available: 1320n << 20n,
            capacity: 8n << 30n,
          },
          candidates: [],
        },
      },
      'notice',
      "evicting shop/cache: The node's memory.available is 1.3Gi, 11.2Mi below its hard threshold of 1.3Gi",
    ],
    [
      'the wait for an eviction to free its memory',
      { kind: 'no-eviction', signal: 'memory.available', why: 'enough will be freed', waitsFor: 'release' },
      'info',
      'no further eviction for memory.available: enough will be freed',
    ],
    [
      'a pod that is not evicted for a taint',
      {
        kind: 'no-eviction',
        pod: { namespace: 'shop', name: 'web' },
        taint: { key: 'a', value: 'b', effect: 'NoExecute' },
        why: 'it is static',
      },
      'warning',
      'shop/web is not evicted for the taint a=b:NoExecute: it is static',
    ],
    [
      'a shortage without a victim',
      { kind: 'no-eviction', signal: 'pid.available', why: 'nobody may go' },
      'warning',
      'no eviction for pid.available: nobody may go',
    ],
    ['a stop', { kind: 'stop', reason: 'SIGTERM' }, 'info', 'nodeqos is stopping: SIGTERM'],
  ])('has the expected level and text for %s', (_, event, level, line) => {
    expect(eventLine({ event, wallMs: WALL_MS, mode: 'enforce' })).toEqual({ level, line, isFailure: false });
  });

  it.each<[string, AgentEvent, string, string]>([
    [
      'a reload that is refused',
      { kind: 'reload', ok: false, changes: [], error: 'nodeqos.yaml:3:1: no' },
      'error',
      'configuration rejected, the previous one remains in effect: nodeqos.yaml:3:1: no',
    ],
    [
      'a refused reload whose error is listed among the changes',
      { kind: 'reload', ok: false, changes: ['no', 'nor that'] },
      'error',
      'configuration rejected, the previous one remains in effect: no; nor that',
    ],
    [
      'a write that failed',
      write({ outcome: 'failed', error: 'EROFS' }),
      'error',
      'memory.high of kubepods/pod1: max -> 1Mi failed: EROFS',
    ],
    [
      'a write that failed and does not say why',
      write({ outcome: 'failed', cgroup: '' }),
      'error',
      'memory.high of /: max -> 1Mi failed: unknown error',
    ],
    [
      'a failure that has ended',
      { kind: 'trouble', part: 'audit', sentence: 'no space left', over: true },
      'notice',
      'audit: recovered (was: no space left)',
    ],
    [
      'a list that holds every pod again',
      { kind: 'trouble', part: 'unlisted', sentence: '2 are not listed', over: true },
      'notice',
      'every pod on the node is in the list (was: 2 are not listed)',
    ],
  ])('for %s is marked as a failure', (_, event, level, line) => {
    expect(eventLine({ event, wallMs: WALL_MS, mode: 'enforce' })).toEqual({ level, line, isFailure: true });
  });

  it.each<[AgentComponent, string]>([
    ['audit', 'error'],
    ['cgroups', 'error'],
    ['configuration', 'error'],
    ['eviction', 'error'],
    ['journal', 'error'],
    ['listen', 'error'],
    ['lock', 'error'],
    ['native', 'warning'],
    ['notify', 'warning'],
    ['pods', 'crit'],
    ['statistics', 'crit'],
    ['trace', 'error'],
    ['unlisted', 'warning'],
  ])('for a failure of the part %s has the level %s', (part, level) => {
    const event: AgentEvent = { kind: 'trouble', part, sentence: 'it fails', over: false };
    expect(eventLine({ event, wallMs: 0, mode: 'dry-run' })).toEqual({
      level,
      line: `${part}: it fails`,
      isFailure: true,
    });
  });

  it('escapes control characters in names, and stays on one line', () => {
    const name = `\u001b[2J\r\n<0>fake "quoted" \u202egnol ${'x'.repeat(253)}`;
    const order = evictionOrder({ namespace: 'a\nb', name });
    const { line } = eventLine({ event: eviction({ order }), wallMs: 0, mode: 'enforce' });
    expect(line).toBe(
      `evicted a\\u000ab/\\u001b[2J\\u000d\\u000a<0>fake "quoted" \\u202egnol ${'x'.repeat(253)}: gone after 1.2 s (evictor cgroup)`,
    );
  });
});
