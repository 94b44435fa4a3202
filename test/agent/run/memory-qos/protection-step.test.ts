import { describe, expect, it } from 'vitest';
import { nextRereads } from '#agent/decide/rereads/ledger.ts';
import type { ProtectionFacts } from '#agent/decide/rereads/outcome.ts';
import type { AgentEvent } from '#agent/model/agent-event.ts';
import type { FailureCause, StoredVerdict } from '#agent/model/rereads.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import { ProtectionStep } from '#agent/run/memory-qos/protection-step.ts';
import { FAILURE_CAUSES } from '#agent/text/failure-causes.ts';
import { protectionText } from '#agent/text/rereads.ts';
import { MIB } from '#config/numbers/bytes.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { policyWith } from '#test/fakes/memory-qos/planning.ts';
import { watchedContainer } from '#test/fakes/node/watched-container.ts';

const UNWRITTEN = { code: 'unwritten', message: 'memory.low of shop/db cannot be written' } as const;

/** One protected container with a request of 1Gi. The clock starts at 03:00. */
class Followed {
  facts: ProtectionFacts = { mode: 'enforce', policy: policyWith({ memoryReservationPolicy: 'Soft' }) };
  readonly events: AgentEvent[] = [];
  /** The likely cause of the next losses. */
  cause: FailureCause = FAILURE_CAUSES.unknown({ readers: [] });
  readonly saved: StoredVerdict[] = [];
  stored: StoredVerdict | undefined;
  writeError: string | undefined;
  trouble: string | undefined;
  #nowMs = 0;
  #isFirstTick = true;
  #db: WatchedContainer = {
    ...watchedContainer('db', [{}]),
    terms: { requestBytes: 1024n * MIB, isProtected: true },
  };
  readonly #containers = {
    all: [this.#db],
    resume: () => undefined,
    noteEnforced: () => undefined,
    noteConditions: () => undefined,
  };
  readonly step = new ProtectionStep({
    clock: {
      nowMs: () => this.#nowMs,
      wallMs: () => Date.UTC(2026, 4, 6, 3) + this.#nowMs,
      sleep: () => Promise.resolve(),
    },
    reporter: {
      events: (events) => Promise.resolve(void this.events.push(...events)),
      reportFailure: (_, message) => Promise.resolve(void (this.trouble = message)),
    },
    containers: this.#containers,
    store: {
      read: () => this.stored,
      write: (verdict) => {
        this.saved.push(verdict);
        return Promise.resolve(this.writeError);
      },
    },
    conditions: () => ({}),
    facts: () => this.facts,
  });

  get savedProtection() {
    return this.saved.map(({ containers }) => containers[0]?.terms?.isProtected);
  }

  /** Another protected container starts. */
  addContainer(name: string): void {
    this.#containers.all = [
      ...this.#containers.all,
      { ...watchedContainer(name, [{}]), terms: this.#db.terms },
    ];
  }

  /** Returns the verdict after that tick. */
  async tick(afterMinutes: number, lostMib = 0n, rereadMib = lostMib): Promise<string> {
    this.#nowMs += afterMinutes * MINUTE_MS;
    const isProtected = this.facts.mode === 'enforce';
    if (isProtected !== this.#db.terms?.isProtected) {
      this.#db = { ...this.#db, terms: { requestBytes: 1024n * MIB, isProtected }, rereads: undefined };
      this.#containers.all = [this.#db];
    }
    const bytes = lostMib * MIB;
    const lostAt = new Date(Date.UTC(2026, 4, 6, 3) + this.#nowMs).toISOString();
    const loss = isProtected ? { lostAt, cause: this.cause } : undefined;
    const turnover = {
      reclaimed: bytes === 0n ? [] : [{ cause: 'within-request', bytes, loss } as const],
      rereadBytes: rereadMib * MIB,
      atMs: this.#nowMs,
    } as const;
    const hasChanged = lostMib + rereadMib > 0n;
    if (hasChanged) {
      this.#db = { ...this.#db, readBytesPerSecond: 7, rereads: nextRereads(this.#db.rereads, turnover) };
      this.#containers.all = [this.#db];
    }
    await this.step.run(hasChanged || this.#isFirstTick);
    this.#isFirstTick = false;
    return protectionText(this.step.outcome);
  }
}

describe('the protection verdict over time', () => {
  it('reports each failure once, and names the last one when protection holds again', async () => {
    const node = new Followed();
    expect(await node.tick(0)).toBe(
      'holds; no failures since the agent started watching at 2026-05-06 03:00:00 UTC',
    );
    await node.tick(5, 300n);
    expect(await node.tick(1, 100n)).toMatch(
      /^does not hold; .* shop\/db \(app\) lost 400Mi and reread 400Mi; .*: the agent does not know .*; remedy: /,
    );
    node.facts = { ...node.facts, isBlind: true };
    expect(await node.tick(1)).toMatch(/^unknown/);
    node.facts = { ...node.facts, isBlind: false };
    await node.tick(1, 10n);
    expect(node.events).toMatchObject([
      { kind: 'protection-failed', pod: 'shop/db', uid: 'uid-db', lostBytes: 300 << 20 },
    ]);
    expect(await node.tick(10)).toMatch(
      /^holds; the agent started watching at .*; it last failed for shop\/db \(app\) at 2026-05-06 03:05:00 UTC;/,
    );
    await node.tick(60, 300n);
    expect(node.events).toHaveLength(2);
  });

  it('fails once for a loss, even if the first rereads come hours later and a few more follow all day', async () => {
    const node = new Followed();
    expect(await node.tick(0, 800n, 0n)).toMatch(/^holds/);
    expect(await node.tick(360, 0n, 20n)).toMatch(/^does not hold/);
    expect(await node.tick(11)).toMatch(/^holds/);
    expect(await node.tick(30, 0n, 2n)).toMatch(/^holds/);
    expect(await node.tick(30, 100n, 2n)).toMatch(/^does not hold/);
    expect(node.events).toHaveLength(2);
  });

  it('names a loss before it is reread, from the size of a failure on and for a day', async () => {
    const node = new Followed();
    node.cause = FAILURE_CAUSES.noUnprotectedCache;
    expect(await node.tick(0, 51n, 0n)).toMatch(/^holds; no failures/);
    expect(await node.tick(2, 400n, 0n)).toMatch(
      /^holds, but shop\/db \(app\) lost 451Mi .* at 2026-05-06 03:02:00 UTC and has not reread it yet \(likely cause: the node had no unprotected/,
    );
    expect(await node.tick(23 * 60)).toContain('lost 451Mi');
    expect(await node.tick(61)).toMatch(/^holds; no failures/);
    expect(node.events).toEqual([]);
  });

  it('no longer lists a loss as pending once it has become a failure, or after that has ended', async () => {
    const node = new Followed();
    await node.tick(0, 600n, 0n);
    const pendingAfter = async (minutes: number, rereadMib = 0n): Promise<number | undefined> => {
      await node.tick(minutes, 0n, rereadMib);
      return node.step.outcome.pendingLosses?.length;
    };
    expect([await pendingAfter(5), await pendingAfter(5, 9n), await pendingAfter(20)]).toEqual([
      1,
      undefined,
      undefined,
    ]);
  });

  it('reports no failure in dry-run, and starts watching when the agent enforces', async () => {
    const node = new Followed();
    node.facts = { ...node.facts, mode: 'dry-run' };
    expect(await node.tick(0, 300n)).toMatch(/^not enforced in dry-run; these containers would benefit/);
    node.facts = { ...node.facts, mode: 'enforce' };
    expect(await node.tick(30)).toContain('started watching at 2026-05-06 03:30:00 UTC');
    expect(node.events).toEqual([]);
  });

  it('says in dry-run since when it has been watching', async () => {
    const node = new Followed();
    node.facts = { ...node.facts, mode: 'dry-run' };
    await node.tick(2);
    expect(await node.tick(1)).toBe(
      'not enforced in dry-run; no container would have needed it recently (the agent started watching at 2026-05-06 03:02:00 UTC, and looks back 10 minutes at most)',
    );
  });

  it('is "not in force" while there is an obstacle, and does not blame the obstacle for an earlier loss', async () => {
    const node = new Followed();
    node.cause = FAILURE_CAUSES.waitingForCpu;
    await node.tick(0, 300n, 0n);
    node.facts = { ...node.facts, obstacle: UNWRITTEN };
    expect(await node.tick(1)).toBe(`not in force; ${UNWRITTEN.message}`);
    expect(await node.tick(90, 0n, 20n)).toMatch(
      /^does not hold; .*; likely cause of the loss at 2026-05-06 03:00:00 UTC: the agent was waiting for CPU.*; protection is not in force now: memory.low of shop/,
    );
  });

  it('names the cause of most of the loss, and keeps it with its remedy after the failure has ended', async () => {
    const node = new Followed();
    node.cause = FAILURE_CAUSES.fastReader({ name: 'ops/backup (tar)', bytesPerSecond: 700 << 20 });
    await node.tick(0, 90n, 5n);
    expect(node.events).toMatchObject([
      { lostAt: '2026-05-06T03:00:00.000Z', cause: { code: 'fast-reader', workload: 'ops/backup (tar)' } },
    ]);
    node.cause = FAILURE_CAUSES.noUnprotectedCache;
    await node.tick(1, 60n);
    await node.tick(1, 50n);
    expect(await node.tick(11)).toMatch(
      /^holds; .* it last failed .* loss at 2026-05-06 03:01:00 UTC: the node had no unprotected page cache .*; remedy: set a memory limit/,
    );
    expect(node.events).toHaveLength(1);
  });

  it('lists a failure as recent for a day, and never claims afterwards that there was none', async () => {
    const node = new Followed();
    await node.tick(0, 300n);
    await node.tick(11);
    await node.tick(23 * 60);
    expect(node.step.outcome.recentFailures).toMatchObject([{ pod: 'shop/db' }]);
    expect(await node.tick(2 * 60)).toContain('it last failed for shop/db');
    expect(node.step.outcome.recentFailures).toBeUndefined();
  });

  it('is saved for a newly protected container, a loss and a failure, but not while nothing changes', async () => {
    const node = new Followed();
    const savesAfter = async (minutes: number, lostMib = 0n, rereadMib = 0n): Promise<number> => {
      await node.tick(minutes, lostMib, rereadMib);
      return node.saved.length;
    };
    expect(await savesAfter(0)).toBe(1);
    expect(await savesAfter(60)).toBe(1);
    expect(await savesAfter(1, 200n)).toBe(2);
    expect(await savesAfter(0, 10n)).toBe(2);
    expect(await savesAfter(0, 0n, 5n)).toBe(3);
    expect(node.saved.at(-1)?.failures).toMatchObject([{ isOngoing: true }]);
  });

  it('is saved within seconds of each change of mode, and only once', async () => {
    const node = new Followed();
    for (const mode of ['enforce', 'dry-run', 'dry-run', 'enforce', 'enforce'] as const) {
      node.facts = { ...node.facts, mode };
      await node.tick(0.1);
    }
    expect(node.savedProtection).toEqual([true, false, true]);
  });

  it('is saved at once by a dry run that follows an enforcing agent, but not by one that follows a dry run', async () => {
    const savedAfter = async (isProtected: boolean) => {
      const node = new Followed();
      const terms = { requestBytes: 1024n * MIB, isProtected };
      node.stored = { containers: [{ ...watchedContainer('db', [{}]), terms }], failures: [] };
      node.facts = { ...node.facts, mode: 'dry-run' };
      node.step.resume();
      await node.tick(0);
      return node.savedProtection;
    };
    expect([await savedAfter(true), await savedAfter(false)]).toEqual([[false], []]);
  });

  it('is saved once a minute while containers keep starting', async () => {
    const node = new Followed();
    for (let job = 0; job < 24; job += 1) {
      node.addContainer(`job-${job}`);
      await node.tick(1 / 8);
    }
    expect(node.saved).toHaveLength(3);
  });

  it('is saved with the rates of reading only at a stop', async () => {
    const node = new Followed();
    await node.tick(0, 70n, 0n);
    await node.step.close();
    expect(node.saved.map(({ containers }) => containers[0]?.readBytesPerSecond)).toEqual([undefined, 7]);
  });

  it('reports a failed save, and tries again although nothing has changed', async () => {
    const node = new Followed();
    node.writeError = 'verdict.json: the disk is full';
    await node.tick(0);
    await node.tick(0.1);
    expect([node.saved.length, node.trouble]).toEqual([1, expect.stringContaining('the disk is full')]);
    node.writeError = undefined;
    await node.tick(0.5);
    await node.tick(2);
    expect([node.saved.length, node.trouble]).toEqual([2, undefined]);
  });

  it('gives a failure the same time in every list, while later losses and rereads are added', async () => {
    const node = new Followed();
    await node.tick(0, 80n, 5n);
    await node.tick(2, 200n, 30n);
    const { containers, lastFailure } = node.step.outcome;
    const lostAt = '2026-05-06T03:00:00.000Z';
    expect([containers[0]?.lostAt, lastFailure?.lostAt]).toEqual([lostAt, lostAt]);
  });
});
