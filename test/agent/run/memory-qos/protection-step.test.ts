import { describe, expect, it } from 'vitest';
import { nextRereads } from '#agent/decide/rereads/ledger.ts';
import type { ProtectionFacts } from '#agent/decide/rereads/outcome.ts';
import type { AgentEvent } from '#agent/model/agent-event.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import { ProtectionStep } from '#agent/run/memory-qos/protection-step.ts';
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
  #nowMs = 0;
  #db: WatchedContainer = {
    ...watchedContainer('db', [{}]),
    terms: { requestBytes: 1024n * MIB, isProtected: true },
  };
  readonly step = new ProtectionStep({
    clock: {
      nowMs: () => this.#nowMs,
      wallMs: () => Date.UTC(2026, 4, 6, 3) + this.#nowMs,
      sleep: () => Promise.resolve(),
    },
    reporter: { events: (events) => Promise.resolve(void this.events.push(...events)) },
    containers: () => [this.#db],
    facts: () => this.facts,
  });

  /** Returns the verdict after that tick. */
  async tick(afterMinutes: number, lostMib = 0n, rereadMib = lostMib): Promise<string> {
    this.#nowMs += afterMinutes * MINUTE_MS;
    const bytes = lostMib * MIB;
    const turnover = {
      reclaimed: [{ cause: 'within-request', bytes }],
      rereadBytes: rereadMib * MIB,
      atMs: this.#nowMs,
    } as const;
    const hasChanged = lostMib + rereadMib > 0n;
    if (hasChanged) this.#db = { ...this.#db, rereads: nextRereads(this.#db.rereads, turnover) };
    await this.step.run(hasChanged);
    return protectionText(this.step.outcome);
  }
}

describe('the verdict over time', () => {
  it('reports each failure once, and names the last one when protection holds again', async () => {
    const node = new Followed();
    expect(await node.tick(0)).toBe(
      'holds; no failures since the agent started watching at 2026-05-06 03:00:00 UTC',
    );
    await node.tick(5, 300n);
    expect(await node.tick(1, 100n)).toMatch(
      /^does not hold; .* shop\/db \(app\) lost 400Mi and reread 400Mi$/,
    );
    node.facts = { ...node.facts, isBlind: true };
    expect(await node.tick(1)).toMatch(/^unknown/);
    node.facts = { ...node.facts, isBlind: false };
    await node.tick(1, 10n);
    expect(node.events).toMatchObject([{ kind: 'protection-failed', pod: 'shop/db', lostBytes: 300 << 20 }]);
    expect(await node.tick(10)).toMatch(
      /^holds; it last failed for shop\/db \(app\) at 2026-05-06 03:05:00 UTC;/,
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

  it('reports no failure in dry-run, and starts watching when the agent enforces', async () => {
    const node = new Followed();
    node.facts = { ...node.facts, mode: 'dry-run' };
    expect(await node.tick(0, 300n)).toMatch(/^not enforced in dry-run; these containers would benefit/);
    node.facts = { ...node.facts, mode: 'enforce' };
    expect(await node.tick(30)).toContain('started watching at 2026-05-06 03:30:00 UTC');
    expect(node.events).toEqual([]);
  });

  it('is "not in force" beside an obstacle, which becomes the likely cause of a failure', async () => {
    const node = new Followed();
    node.facts = { ...node.facts, obstacle: UNWRITTEN };
    expect(await node.tick(0)).toBe(`not in force; ${UNWRITTEN.message}`);
    expect(await node.tick(1, 300n)).toMatch(/^does not hold; .*; likely cause: memory.low of shop/);
  });
});
