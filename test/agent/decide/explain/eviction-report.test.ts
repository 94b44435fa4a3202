import { createHash } from 'node:crypto';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { type EvictionReport, evictionReport } from '#agent/decide/explain/eviction-report.ts';
import { noExecuteOutcome } from '#agent/decide/taints/tolerations.ts';
import type { EvictionOrder, EvictionOutcome } from '#agent/model/eviction.ts';
import { recordedEviction } from '#agent/observe/audit/eviction-record.ts';
import { auditRecord } from '#agent/report/audit/audit-record.ts';
import { reportHtml } from '#agent/report/owner/report-html.ts';
import { reportText } from '#agent/report/owner/report-text.ts';
import { SIGNALS, type Signal } from '#config/signal.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { hard } from '#test/fakes/eviction/eviction.ts';
import {
  GI,
  MI,
  memoryPod,
  type RankedParts,
  rankOf,
  type UsedPod,
  used,
} from '#test/fakes/eviction/ranking.ts';
import { evictionOrder, WALL_MS } from '#test/fakes/program/tick-records.ts';

function reportOf(
  order: Partial<EvictionOrder>,
  outcome: EvictionOutcome = { kind: 'gone' },
  fields: object = {},
): EvictionReport {
  const event = {
    kind: 'eviction',
    order: { ...evictionOrder(), ...order },
    evictor: 'api',
    outcome,
    reactionMs: 1,
    tookMs: 1,
  } as const;
  const eviction = recordedEviction({
    ...auditRecord({ event, wallMs: WALL_MS, mode: 'enforce' }),
    ...fields,
  });
  if (eviction === undefined) throw new Error('the record was not read');
  return evictionReport(eviction);
}

function reportOfFirst(pods: readonly UsedPod[], signal: Signal): EvictionReport {
  const candidates = rankOf(pods, signal, { unmeasured: 'evict' }).slice(0, 10);
  const trigger = { kind: 'threshold', threshold: hard(signal, '10%'), available: MI, capacity: GI } as const;
  return reportOf({ ...pods.find(({ pod }) => pod.name === candidates[0]?.name), trigger, candidates });
}

function limitedPod(memory: string): UsedPod {
  const resources = { requests: { memory: '50Mi' }, limits: { memory } };
  return memoryPod('a', 100, { spec: { containers: [{ name: 'main', resources }] } });
}

describe('the advice of an eviction report', () => {
  const PARTS = fc
    .tuple(fc.nat(300), fc.constantFrom('0', '100Mi', '250Mi'), fc.constantFrom(-5, 0, 1, 1000, undefined))
    .map(([mib, request, priority]): RankedParts => {
      const amount = BigInt(mib) * MI;
      const usage = {
        memoryWorkingSetBytes: amount,
        ephemeralStorageBytes: amount,
        inodes: amount,
        processCount: amount,
      };
      return {
        usage,
        memory: request,
        storage: request,
        ...(priority === undefined ? { spec: { priorityClassName: 'unknown' } } : { priority }),
      };
    });

  it('for an early eviction is about the growth, and suggests no amount and no priority', () => {
    const { advice } = reportOf({}, undefined, { expectedGrowthBytes: GI });
    expect(advice.map(({ change, value }) => [change, value])).toEqual([
      ['usage', undefined],
      ['request', undefined],
    ]);
  });

  it('names the pod that the whole ranking puts first once the advice is followed', () => {
    const confirmed = new Set<string>();
    const property = fc.property(
      fc.array(PARTS, { minLength: 1, maxLength: 14, size: 'max' }),
      fc.constantFrom(...SIGNALS),
      (parts, signal) => {
        const pods = parts.map((one, index) => used(`p${index}`, one));
        const victim = rankOf(pods, signal)[0]?.name;
        for (const { change, value = '', firstInstead } of reportOfFirst(pods, signal).advice) {
          if (firstInstead === undefined) continue;
          const edit = change === 'request' ? { memory: value, storage: value } : { priority: Number(value) };
          const changed = parts.map((one, index) =>
            used(`p${index}`, `p${index}` === victim ? { ...one, ...edit } : one),
          );
          expect(`default/${rankOf(changed, signal)[0]?.name ?? ''}`).toBe(
            firstInstead ?? `default/${victim ?? ''}`,
          );
          confirmed.add(`${change} ${firstInstead === null ? 'does not help' : 'helps'}`);
        }
      },
    );
    fc.assert(property, { seed: 1, numRuns: 300 });
    expect([...confirmed].sort()).toEqual(['priority helps', 'request does not help', 'request helps']);
  });

  it.each([
    ['the only pod over its request', memoryPod('a', 100), ['request 120Mi']],
    ['a pod far below its limit', limitedPod('3Gi'), ['request 120Mi']],
    ['a pod near its limit', limitedPod('110Mi'), ['request 110Mi']],
    [
      'a pod full of page cache',
      used('a', { usage: { memoryWorkingSetBytes: GI, activeFileBytes: 900n * MI } }),
      ['node', 'request'],
    ],
    ['a pod within its request', memoryPod('a', 100, { memory: '100Mi' }), ['node', 'priority 8']],
    ['an unmeasured pod', used('a'), ['node']],
  ])('suggests the expected changes for %s', (_, pod, expected) => {
    const { advice } = reportOfFirst(
      [pod, memoryPod('db', 50, { memory: '1Gi', priority: 7 })],
      'memory.available',
    );
    expect(advice.map(({ change, value = '' }) => `${change} ${value}`.trim())).toEqual(expected);
  });

  it('shows the current limit, and says that it can stay', () => {
    expect(reportText(reportOfFirst([limitedPod('3Gi')], 'memory.available'))).toMatch(
      /limit of 3Gi can stay.*Limit of the pod +3Gi/s,
    );
  });

  it.each([
    ['without a request or a limit', memoryPod('a', 100), 'makes a BestEffort pod Burstable'],
    ['that is to request its whole limit', limitedPod('110Mi'), 'becomes Guaranteed'],
  ])('says that the QoS class can change for a pod %s', (_, pod, note) => {
    expect(reportOfFirst([pod], 'memory.available').advice[0]?.detail).toContain(note);
  });

  it('for a taint is a toleration that would let the pod stay', () => {
    const taint = { key: 'example.com/repair', value: 'now', effect: 'NoExecute' };
    const [advice] = reportOf({ trigger: { kind: 'taint', taint, message: '' }, candidates: [] }).advice;
    const tolerations = [
      parse(advice?.value ?? '') as PlainRecord,
      { operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 5 },
    ];
    expect(noExecuteOutcome(used('a', { spec: { tolerations } }).pod, [taint]).noExecute).toBe('stay');
  });

  it.each([
    ['emptydirfs.limit', 'emptyDir.sizeLimit'],
    ['ephemeralpodfs.limit', 'ephemeral-storage of its containers'],
    ['ephemeralcontainerfs.limit', 'ephemeral-storage of that container'],
  ] as const)('names the field behind %s', (limit, field) => {
    expect(
      reportText(reportOf({ trigger: { kind: 'storage-limit', limit, message: '' }, candidates: [] })),
    ).toContain(field);
  });
});

describe('an eviction report', () => {
  it.each<[EvictionOutcome, object, RegExp]>([
    [{ kind: 'gone' }, {}, /was evicted.*given 1 s.*Its ReplicaSet is responsible/s],
    [{ kind: 'gone' }, { controller: null }, /will not be recreated/],
    [{ kind: 'gone' }, { controller: null, evictor: 'cgroup' }, /will not be recreated/],
    [{ kind: 'dry-run' }, { controller: null }, /will not be recreated/],
    [{ kind: 'gone' }, { evictor: 'cgroup', graceGrantedMs: 0 }, /killed at once.*was not deleted/],
    [{ kind: 'gone' }, { graceGrantedMs: 250 }, /cut to 250 ms.*Grace period +250 ms, cut from 1 s/s],
    [{ kind: 'gone' }, { graceGrantedMs: 2000 }, /given 2 s.*Grace period +2 s \(nodeqos asked for 1 s,/s],
    [{ kind: 'gone', wasAlreadyDeleted: true }, {}, /was chosen for eviction.*was already deleted/s],
    [{ kind: 'gone' }, { oomKilled: true }, /was OOM-killed during its eviction.*OOM killer killed/s],
    [
      { kind: 'gone' },
      { isHonest: true, honestBytes: Number(MI) },
      /counted as free.*Free or reclaimable +1Mi/s,
    ],
    [
      { kind: 'gone' },
      {
        threshold: { signal: 'memory.available', type: 'hard', value: { quantity: 600 << 20 } },
        isHonest: true,
        honestBytes: 1000 << 20,
        cacheInUseBytes: 900 << 20,
      },
      /on memory: memory\.available, minus the 900Mi of page cache.*was\s+below\s+its.*reclaimable +1000Mi\s+Page cache in use +900Mi/s,
    ],
    [{ kind: 'gone' }, { rank: [] }, /no advice can be given.*ranking is not known/s],
    [{ kind: 'dry-run', because: 'a kubelet runs' }, {}, /would have been evicted.*alone: a kubelet runs/s],
    [{ kind: 'refused', why: 'its budget' }, {}, /was chosen.*refused.*its budget/s],
    [{ kind: 'unreachable', why: '503' }, {}, /was chosen.*not confirmed: 503/s],
    [{ kind: 'still-there', why: 'state D' }, {}, /was chosen.*not terminated.*state D/s],
  ])('describes the outcome %j with the fields %j', (outcome, fields, expected) => {
    expect(reportText(reportOf({}, outcome, fields))).toMatch(expected);
  });

  it('escapes HTML and control characters in names', () => {
    const reportFor = (name: string): EvictionReport =>
      reportOf({ ...evictionOrder({ name }), message: name }, { kind: 'refused', why: name });
    const hostile = reportFor('</title><img src=x>"\u001b[2J\u202e\n'.padEnd(253, 'x'));
    const tags = (report: EvictionReport): unknown => reportHtml(report).match(/<[^>]*>/g);
    expect(tags(hostile)).toEqual(tags(reportFor('a')));
    expect(reportText(hostile)).toContain(String.raw`<img src=x>"\u001b[2J\u202e\u000axxx`);
    for (const raw of ['\u001b', '\u202e', '\nxxx'])
      expect(reportText(hostile) + reportHtml(hostile)).not.toContain(raw);
  });

  it('as HTML has a Content-Security-Policy that allows only its own stylesheet', () => {
    const html = reportHtml(reportOf({}));
    const hash = createHash('sha256')
      .update(/<style>(.*)<\/style>/s.exec(html)?.[1] ?? '')
      .digest('base64');
    expect(html).toContain(`content="default-src 'none'; style-src 'sha256-${hash}'"`);
  });
});
