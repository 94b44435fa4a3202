import { beforeEach, describe, expect, it } from 'vitest';
import type { AgentEvent } from '#agent/model/agent-event.ts';
import { MemoryQosHarness, UNTOUCHED, want } from '#test/fakes/memory-qos/reconciler-harness.ts';

let scene = new MemoryQosHarness();
beforeEach(() => {
  scene = new MemoryQosHarness().with('pods', 7n, UNTOUCHED);
});

describe('the pod and container that own a value', () => {
  beforeEach(() => {
    scene.with('pods/a', 8n, UNTOUCHED).with('pods/a/c', 9n, UNTOUCHED);
    scene.wanted = [
      want('pods', 'memory.min', 8192n),
      want('pods/a', 'memory.min', 8192n, ['shop', 'api', null]),
      want('pods/a/c', 'memory.min', 8192n, ['shop', 'api', 'c']),
    ];
  });

  const owners = (events: readonly AgentEvent[], wanted: AgentEvent['kind']): unknown[] =>
    events.flatMap((event) =>
      (event.kind === 'write' || event.kind === 'drift') && event.kind === wanted
        ? [[event.cgroup, event.pod, event.container]]
        : [],
    );
  const ALL = [
    ['pods', null, null],
    ['pods/a', 'shop/api', null],
    ['pods/a/c', 'shop/api', 'c'],
  ];

  it('are named in the event of every write', async () => {
    expect(owners(await scene.turn(0), 'write')).toEqual(ALL);
  });

  it('are named in the event of a write that dry-run skipped', async () => {
    scene.use({ mode: 'dry-run' });
    expect(owners(await scene.turn(0), 'write')).toEqual(ALL);
  });

  it('are named in a drift event', async () => {
    await scene.turn(0);
    for (const [cgroup, inode] of [
      ['pods', 7n],
      ['pods/a', 8n],
      ['pods/a/c', 9n],
    ] as const) {
      scene.with(cgroup, inode, { ...UNTOUCHED, 'memory.min': '4096\n' });
    }
    expect(owners(await scene.turn(1000), 'drift').sort()).toEqual(ALL);
  });
});

describe('pods that run on the node but are missing from the pod list', () => {
  it("keep the parents' sums from being lowered, without drift reports or repeated writes", async () => {
    const sums = (bytes: bigint) => [want('pods', 'memory.min', bytes), want('pods', 'memory.low', bytes)];
    scene.wanted = sums(8192n);
    await scene.turn(0);
    scene.notLowered = new Set(['pods/memory.min', 'pods/memory.low']);
    scene.wanted = sums(0n);
    expect(await scene.turn(30_000)).toEqual([]);
    expect(await scene.turn(33_000)).toEqual([]);
    expect(scene.loop.hasStartedWrites).toBe(false);
    expect(scene.files.contents()).toMatchObject({
      'pods/memory.min': '8192\n',
      'pods/memory.low': '8192\n',
    });
    scene.wanted = sums(12288n);
    await scene.turn(63_000);
    expect(scene.files.contents()).toMatchObject({ 'pods/memory.min': '12288\n' });
    scene.wanted = sums(4096n);
    scene.notLowered = new Set();
    const told = await scene.turn(93_000);
    expect(told.filter(({ kind }) => kind === 'drift')).toEqual([]);
    expect(scene.files.contents()).toMatchObject({
      'pods/memory.min': '4096\n',
      'pods/memory.low': '4096\n',
    });
  });

  it('keep a sum that another writer has raised from being lowered until they are listed', async () => {
    scene.wanted = [want('pods', 'memory.min', 8192n)];
    await scene.turn(0);
    scene.notLowered = new Set(['pods/memory.min']);
    scene.wanted = [want('pods', 'memory.min', 4096n)];
    await scene.turn(30_000);
    scene.with('pods', 7n, { ...UNTOUCHED, 'memory.min': '16384\n' });
    expect(await scene.turn(60_000)).toEqual([]);
    scene.notLowered = new Set();
    expect((await scene.turn(90_000)).map(({ kind }) => kind)).toEqual(['write', 'plan-applied']);
  });
});
