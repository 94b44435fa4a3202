// The page, `top` and `explain` read the same audit records, and have to tell the same story from them.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { NEVER_RECEIVED } from '#agent/decide/eviction/pending/unresumed.ts';
import { evictionReport } from '#agent/decide/explain/eviction-report.ts';
import type { AgentEvent, TimedEvent } from '#agent/model/agent-event.ts';
import type { EvictionOutcome } from '#agent/model/eviction.ts';
import { readEarlierEnds } from '#agent/observe/audit/audit-log.ts';
import { AuditTail } from '#agent/observe/overview/audit-tail.ts';
import { auditRecord } from '#agent/report/audit/audit-record.ts';
import { evictionDecision } from '#agent/report/page/content.ts';
import { DecisionRecorder, KEPT_DECISIONS } from '#agent/report/page/recorder.ts';
import { jsonText } from '#agent/text/json-text.ts';
import { readAuditPast } from '#agent/tools/inspect/explain/audit-evictions.ts';
import { happenedLines, statusPast } from '#agent/tools/inspect/explain/rules/happened.ts';
import { evictionOrder } from '#test/fakes/program/tick-records.ts';

const order = evictionOrder();
const POD = 'shop/cache';
const REFUSED = { kind: 'refused', why: 'a budget' } as const;

function at(seconds: number, event: AgentEvent): TimedEvent {
  return { event, wallMs: seconds * 1000, mode: 'enforce' };
}

function attempt(seconds: number, outcome: EvictionOutcome, more: object = {}): readonly TimedEvent[] {
  return [
    at(seconds, { kind: 'evicting', order, evictor: 'api' }),
    at(seconds + 9, {
      kind: 'eviction',
      order,
      evictor: 'api',
      outcome,
      reactionMs: 1,
      tookMs: 9000,
      ...more,
    }),
  ];
}

function podEnded(seconds: number): TimedEvent {
  return at(seconds, { kind: 'pod-ended', pod: order.pod, hasKubelet: true });
}

/** Writes a log with these events, of which the first `rotated` are in an older file. */
function logOf(events: readonly TimedEvent[], rotated = 0): string {
  const directory = mkdtempSync(join(tmpdir(), 'nodeqos-page-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const log = join(directory, 'audit.jsonl');
  const lines = events.map((one) => `${jsonText(auditRecord(one), 0)}\n`);
  writeFileSync(`${log}.1`, lines.slice(0, rotated).join(''));
  writeFileSync(log, lines.slice(rotated).join(''));
  return log;
}

async function reportText(log: string): Promise<string> {
  const { evictions } = await readAuditPast(log, POD);
  return evictions
    .slice(-1)
    .flatMap((one) => evictionReport(one).happened)
    .join(' ');
}

const STORY = [
  ...attempt(10, REFUSED),
  ...attempt(40, REFUSED),
  ...attempt(70, REFUSED),
  ...attempt(5000, REFUSED),
  podEnded(5020),
];

it.each([...STORY.keys(), STORY.length])(
  'the entries are the same if the agent restarts and the log is rotated after %d records',
  async (count) => {
    const recorder = new DecisionRecorder();
    for (const timed of STORY.slice(count)) recorder.add(timed);
    const startedAtMs = STORY[count]?.wallMs ?? Infinity;
    const ends = recorder.after(await readEarlierEnds(logOf(STORY, count), startedAtMs, KEPT_DECISIONS));
    const text = 'could not be evicted by nodeqos (refused) for memory.available';
    expect(ends.evictions.map((one) => evictionDecision(one))).toMatchObject([
      { atMs: 5_000_000, lastAtMs: undefined, text },
      { atMs: 10_000, lastAtMs: 70_000, text: `${text} (3 attempts)` },
    ]);
    expect(ends.podEnds).toMatchObject([{ name: 'cache', time: new Date(5_020_000).toISOString() }]);
  },
);

it('top dates an eviction by its first attempt, and counts the attempts', async () => {
  const recent = await new AuditTail().read(logOf(STORY.slice(0, 6)), () => Promise.resolve());
  expect(recent?.evictions).toMatchObject([{ atMs: 10_000, retried: { attempts: 3, lastAtMs: 70_000 } }]);
});

it('the report says how a pod ended after a refusal', async () => {
  expect(await reportText(logOf(STORY))).toMatch(
    /The eviction was refused: a budget\. Later, at 1970-01-01T01:23:40.000Z: the pod has ended during a shortage/,
  );
});

it('explain gives the end of a pod that nodeqos never tried to evict', async () => {
  const recorded = await readAuditPast(logOf([podEnded(60)]), POD);
  expect(happenedLines(undefined, { ...recorded, ...statusPast(undefined), strain: [], events: [] })).toEqual(
    ['At 1970-01-01 00:01:00 UTC: it has ended during a shortage, and not through nodeqos.'],
  );
});

it.each([
  ['a restart has interrupted', attempt(10, NEVER_RECEIVED, { unconfirmed: {} })],
  ['was no longer due', attempt(10, { kind: 'refused', why: 'no longer due', isWithdrawn: true })],
])('an attempt that %s is not called refused', async (_, events) => {
  const log = logOf(events);
  const { evictions } = await readEarlierEnds(log, Infinity, KEPT_DECISIONS);
  expect(evictions.map((one) => evictionDecision(one).text)).toEqual([
    expect.not.stringContaining('refused'),
  ]);
  expect(await reportText(log)).toContain('nodeqos gave up this attempt');
});
