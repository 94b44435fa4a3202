import { describe, expect, it } from 'vitest';
import type { KeepFree } from '#agent/decide/memory-qos/lru-leak.ts';
import type { AgentEvent, AgentMode } from '#agent/model/agent-event.ts';
import { EventReporter } from '#agent/run/event-reporter.ts';
import { FreeMemoryKeeper } from '#agent/run/memory-qos/free-memory-keeper.ts';
import type { ReclaimResult } from '#cgroup/disk/reclaim-file.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';

const MIB = 2 ** 20;
const WRITE_MS = 5;

/** A node that is to keep 128Mi free, and whose pods have 2000Mi of unprotected cache. A write takes 5 ms. */
class Node {
  readonly clock = new FakeClock();
  readonly stopping = new AbortController();
  readonly events: AgentEvent[] = [];
  readonly looks: number[] = [];
  readonly writes: number[] = [];
  readonly forgotten: string[] = [];
  mode: AgentMode = 'enforce';
  keepFree: KeepFree = { bytes: BigInt(128 * MIB) };
  freeMib = 128;
  unprotectedMib = 2000;
  cgroupReadings = 0;
  lowEvents = 0n;
  mustYield = false;
  mostWritesAtOnce = 0;
  answer = (): ReclaimResult => ({ kind: 'reclaimed' });
  #writing = 0;

  readonly keeper = new FreeMemoryKeeper({
    clock: this.clock,
    reporter: new EventReporter(
      [{ name: 'test', event: ({ event }) => void this.events.push(event) }],
      this.clock,
      'enforce',
    ),
    signal: this.stopping.signal,
    rules: () => this,
    reader: {
      memory: (atMs) => {
        this.looks.push(atMs);
        return { freeBytes: BigInt(this.freeMib * MIB), cleanCacheBytes: BigInt(this.unprotectedMib * MIB) };
      },
      cgroups: () => {
        this.cgroupReadings += 1;
        const bytes = BigInt(this.unprotectedMib * MIB);
        return [
          { cgroup: 'kubepods', cleanCacheBytes: bytes, unprotectedBytes: bytes, unprotectedDirtyBytes: 0n },
        ];
      },
      lowEvents: () => this.lowEvents,
      forget: (cgroup) => void this.forgotten.push(cgroup),
    },
    reclaim: async ({ bytes }) => {
      this.writes.push(Number(bytes) / MIB);
      this.#writing += 1;
      this.mostWritesAtOnce = Math.max(this.mostWritesAtOnce, this.#writing);
      await this.clock.sleep(WRITE_MS, new AbortController().signal);
      this.#writing -= 1;
      const result = this.answer();
      if (result.kind === 'reclaimed') this.freeMib += Number(bytes) / MIB;
      return result;
    },
    mustYield: () => this.mustYield,
  });

  /** A node after the tick that has started the rule. */
  static async started(changes: Partial<Node> = {}): Promise<Node> {
    const node = Object.assign(new Node(), changes);
    await node.keeper.tick();
    return node;
  }

  async tick(thenMs = 999): Promise<void> {
    await this.keeper.tick();
    await this.clock.advance(thenMs);
  }
}

describe('the keeper of free memory', () => {
  it('waits for a tick after it has started, so that the protection is written first', async () => {
    const node = await Node.started({ freeMib: 0 });
    await node.clock.advance(5000);
    expect(node.looks).toEqual([]);
  });

  it('reclaims what is missing in writes of at most 16Mi, one at a time, and no tick waits for them', async () => {
    const node = await Node.started({ freeMib: 0, keepFree: { bytes: BigInt(200 * MIB) } });
    await node.tick(52);
    expect(node.keeper.stats.reclaimedBytes).toBe(BigInt(160 * MIB));
    await node.tick();
    expect([node.writes, node.mostWritesAtOnce]).toEqual([[...Array(12).fill(16), 8], 1]);
    expect(node.keeper.stats).toEqual({ keptBytes: BigInt(200 * MIB), reclaimedBytes: BigInt(200 * MIB) });
    expect(node.events).toEqual([{ kind: 'keep-free', state: 'started', bytes: BigInt(200 * MIB) }]);
  });

  it('answers a flood between two ticks', async () => {
    const node = await Node.started();
    await node.tick(300);
    node.freeMib -= 10;
    await node.clock.advance(100);
    expect([node.looks, node.writes]).toEqual([[0, 125, 250, 375], [10]]);
  });

  it('looks at each tick while much is free, but never twice within 50 ms', async () => {
    const node = await Node.started({ freeMib: 8192 });
    for (const ms of [1000, 20, 1000, 0]) await node.tick(ms);
    expect([node.looks, node.cgroupReadings]).toEqual([[0, 1000, 2020], 0]);
  });

  it('reads the cgroups once a tick on a resting node that can spare less than is set', async () => {
    const node = await Node.started({ freeMib: 60, unprotectedMib: 180 });
    for (let ticks = 0; ticks < 3; ticks += 1) await node.tick();
    expect([node.cgroupReadings, node.writes]).toEqual([3, []]);
    expect(node.keeper.stats.keptBytes).toBe(BigInt(60 * MIB));
  });

  it.each([
    ['gives less than was asked', () => ({ kind: 'partial' })],
    [
      'counts a low event',
      (node: { lowEvents: bigint }) => {
        node.lowEvents += 1n;
        return { kind: 'reclaimed' };
      },
    ],
  ])('waits for a tick, and walks the cgroup again, if the kernel %s', async (_, answer) => {
    const node = await Node.started({ freeMib: 0 });
    node.answer = () => answer(node);
    await node.tick();
    expect([node.writes, node.forgotten]).toEqual([[16], ['kubepods']]);
    await node.tick();
    expect(node.writes).toEqual([16, 16]);
  });

  it('starts no write while relief or the ladder is writing', async () => {
    const node = await Node.started({ freeMib: 120, mustYield: true });
    await node.tick();
    expect(node.writes).toEqual([]);
    node.mustYield = false;
    await node.tick();
    expect(node.writes).toEqual([8]);
  });

  it('reports a refused write once with its remedy, and the recovery', async () => {
    const node = await Node.started({ freeMib: 120 });
    node.answer = () => ({ kind: 'failed', code: 'EACCES', error: 'memory.reclaim: permission denied' });
    await node.tick();
    await node.tick();
    node.answer = () => ({ kind: 'reclaimed' });
    await node.tick();
    const sentence = expect.stringMatching(
      /^memory\.reclaim: permission denied; .* or set memoryQos\.keepFree: 0$/,
    );
    expect(node.events.slice(1)).toEqual(
      [false, true].map((over) => ({ kind: 'trouble', part: 'keep-free', sentence, over })),
    );
    expect([node.writes.length, node.keeper.stats.reclaimedBytes]).toEqual([3, BigInt(8 * MIB)]);
  });

  it('says once in dry-run that it would apply, and reads nothing', async () => {
    const node = await Node.started({ freeMib: 0, mode: 'dry-run' });
    await node.tick();
    await node.tick();
    expect([node.events, node.looks]).toMatchObject([[{ kind: 'keep-free', state: 'wanted' }], []]);
    expect(node.keeper.stats.keptBytes).toBeUndefined();
  });

  it('says nothing on a node where it never applies', async () => {
    const node = await Node.started({ freeMib: 0, keepFree: { because: 'the node has swap' } });
    await node.tick();
    expect([node.events, node.looks]).toEqual([[], []]);
  });

  it.each([
    ['dry-run', { mode: 'dry-run' }, { state: 'wanted' }],
    ['keepFree: 0', { keepFree: { because: 'it is off' } }, { state: 'stopped', because: 'it is off' }],
  ])('starts no further write after a reload to %s', async (_, changes, event) => {
    const node = await Node.started({ freeMib: 0 });
    await node.tick(WRITE_MS + 1);
    Object.assign(node, changes);
    await node.tick();
    expect([node.writes, node.events.slice(1)]).toMatchObject([[16, 16], [event]]);
  });

  it('starts no further write after a shutdown has begun', async () => {
    const node = await Node.started({ freeMib: 0 });
    await node.tick(1);
    node.stopping.abort();
    await node.clock.advance(5000);
    expect([node.writes, node.looks]).toEqual([[16], [0]]);
  });
});
