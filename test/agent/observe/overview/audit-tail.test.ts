import { appendFileSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import type { AgentEvent } from '#agent/model/agent-event.ts';
import { AuditTail } from '#agent/observe/overview/audit-tail.ts';
import { auditRecord } from '#agent/report/audit/audit-record.ts';
import { jsonText } from '#agent/text/json-text.ts';
import { readAuditPast } from '#agent/tools/inspect/explain/audit-evictions.ts';
import { recentLines } from '#agent/tools/top/activity.ts';
import { evictionOrder } from '#test/fakes/program/tick-records.ts';

const directory = mkdtempSync(join(tmpdir(), 'nodeqos-tail-'));
const pause = (): Promise<void> => Promise.resolve();
const line = (event: AgentEvent): string =>
  `${jsonText(auditRecord({ event, wallMs: 5, mode: 'enforce' }), 0)}\n`;
const write = (to: number): string =>
  line({
    kind: 'write',
    pod: 'shop/api',
    container: 'c',
    cgroup: 'x',
    file: 'memory.high',
    from: 'max',
    to: `${to}`,
    reason: '',
    outcome: 'written',
  });
const started = { order: evictionOrder(), evictor: 'api' };

afterAll(() => {
  rmSync(directory, { recursive: true });
});

it('tails the log through malformed lines, many writes, a half-written line and a rotation', async () => {
  const file = join(directory, 'audit.jsonl');
  const tail = new AuditTail();
  const after = (...texts: readonly string[]): ReturnType<AuditTail['read']> => {
    appendFileSync(file, texts.join(''));
    return tail.read(file, pause);
  };
  const gone = line({ kind: 'eviction', ...started, outcome: { kind: 'gone' }, reactionMs: 1, tookMs: 1 });
  const junk = `${'x'.repeat(200_000)}\n${gone.slice(0, 90)}\n`;
  const first = await after(
    junk,
    line({ kind: 'evicting', ...started }),
    write(1).repeat(900),
    write(2),
    gone.slice(0, 90),
  );
  expect(first?.evictions).toEqual([
    { atMs: 5, pod: 'shop/cache', uid: 'uid-cache', cause: 'memory.available', outcome: 'evicting' },
  ]);
  expect(first?.writes).toHaveLength(20);
  expect(first?.writes[0]).toMatchObject({ target: 'shop/api/c', from: 'max', to: 2 });
  expect((await after(gone.slice(90)))?.evictions).toMatchObject([{ outcome: 'gone' }]);
  renameSync(file, `${file}.1`);
  expect((await after(write(3)))?.writes.slice(0, 3).map(({ to }) => to)).toEqual([3, 2, 1]);
});

it('tells top and the report that a pod was already deleted', async () => {
  const file = join(directory, 'deleted.jsonl');
  const outcome = { kind: 'gone', wasAlreadyDeleted: true };
  appendFileSync(file, line({ kind: 'evicting', ...started }));
  appendFileSync(file, line({ kind: 'eviction', ...started, outcome, reactionMs: 1, tookMs: 1 }));
  expect((await new AuditTail().read(file, pause))?.evictions).toMatchObject([{ alreadyDeleted: true }]);
  expect((await readAuditPast(file, 'shop/cache')).evictions).toMatchObject([{ alreadyDeleted: true }]);
});

it('tells top and the report that the victim was OOM-killed first', async () => {
  const file = join(directory, 'struck.jsonl');
  const outcome = { kind: 'gone' } as const;
  appendFileSync(file, line({ kind: 'evicting', ...started }));
  appendFileSync(
    file,
    line({ kind: 'eviction', ...started, outcome, reactionMs: 1, tookMs: 1, isOomKilled: true }),
  );
  expect((await new AuditTail().read(file, pause))?.evictions).toMatchObject([{ oomKilled: true }]);
  expect((await readAuditPast(file, 'shop/cache')).evictions).toMatchObject([{ oomKilled: true }]);
});

it('reports an overridden budget when the next run has finished the eviction', async () => {
  const file = join(directory, 'overridden.jsonl');
  const ended = { kind: 'eviction', ...started, reactionMs: 1, tookMs: 1 } as const;
  const outcome = { kind: 'still-there', why: 'the agent stopped' } as const;
  appendFileSync(file, line({ ...ended, outcome, isHandedOver: true, isBudgetOverridden: true }));
  appendFileSync(file, line({ ...ended, outcome: { kind: 'gone' } }));
  expect((await readAuditPast(file, 'shop/cache')).evictions).toMatchObject([
    { outcome: 'gone', budgetOverridden: true, why: undefined, handedOver: undefined },
  ]);
});

describe('an eviction that spans a restart', () => {
  const ended = { kind: 'eviction', ...started, reactionMs: 1, tookMs: 1 } as const;
  const begun = line({ kind: 'evicting', ...started });
  const handedOver = line({ ...ended, outcome: { kind: 'still-there', why: 'stopped' }, isHandedOver: true });
  const gone = line({ ...ended, outcome: { kind: 'gone' } });
  const { pod, trigger, gracePeriodSeconds } = started.order;
  const found = line({
    kind: 'unresumed-eviction',
    pod,
    trigger,
    gracePeriodSeconds,
    outcome: { kind: 'gone' },
  });

  it('is shown as in progress after it was handed over to the next run', async () => {
    const file = join(directory, 'handed-over.jsonl');
    appendFileSync(file, `${begun}${handedOver}`);
    expect((await new AuditTail().read(file, pause))?.evictions).toMatchObject([{ outcome: 'evicting' }]);
  });

  it.each([
    ['the agent was killed', [begun, found]],
    ['it was handed over', [begun, handedOver, found]],
    ['both runs recorded the outcome', [begun, gone, found]],
  ])('is read as one finished eviction if %s', async (name, lines) => {
    const file = join(directory, `${name}.jsonl`);
    appendFileSync(file, lines.join(''));
    expect((await new AuditTail().read(file, pause))?.evictions).toMatchObject([{ outcome: 'gone' }]);
    expect((await readAuditPast(file, 'shop/cache')).evictions).toMatchObject([
      { outcome: 'gone', evictor: started.evictor, message: started.order.message },
    ]);
  });
});

it.each(['missing', '.'])('returns nothing for a log that is not a regular file: %s', async (name) => {
  expect(await new AuditTail().read(join(directory, name), pause)).toBeUndefined();
});

it('tells top that the effect of an unanswered request is not known', async () => {
  const file = join(directory, 'unanswered.jsonl');
  const end = { outcome: { kind: 'unreachable', why: 'no answer' }, unconfirmed: {}, tookMs: 1 };
  appendFileSync(
    file,
    line({ kind: 'evicting', ...started }) + line({ kind: 'eviction', ...started, ...end }),
  );
  const recent = await new AuditTail().read(file, pause);
  expect(JSON.stringify(recentLines({ recent, atMs: 0 }, 3, 120))).toContain('effect not known');
});
