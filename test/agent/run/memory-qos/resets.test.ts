import { EventEmitter, once } from 'node:events';
import { beforeEach, describe, expect, it } from 'vitest';
import { type AgentEvent, isRoutine } from '#agent/model/agent-event.ts';
import { componentFailureText } from '#agent/text/component-failure.ts';
import { MemoryQosHarness, PODS, UNTOUCHED, want } from '#test/fakes/memory-qos/reconciler-harness.ts';

const MINUTE = 60_000;
const ROOT = 'kubepods.slice';
const MIN = `${ROOT}/memory.min`;

let scene: MemoryQosHarness;
let reminders: number;
beforeEach(() => {
  reminders = 0;
  scene = new MemoryQosHarness({
    watch: () => undefined,
    takeChanged: () => new Set(scene.inodes.keys()),
    remind: () => {
      reminders += 1;
    },
  }).with(ROOT, 7n, UNTOUCHED);
  plan(8192n);
});

/** A new plan, which the next pass uses. */
function plan(bytes: bigint) {
  scene.wanted = [want(ROOT, 'memory.min', bytes)];
  scene.use({});
}

const put = (text: string, cgroup = ROOT, file = 'memory.min') => {
  scene.files.put(cgroup, { [file]: `${text}\n` });
};
const value = (path = MIN) => scene.files.contents()[path]?.trim();
const reported = (events: readonly AgentEvent[]) => events.filter((event) => !isRoutine(event));

/** Another writer insists on its value until repairs pause. */
async function loseFight(text: string) {
  await scene.turn(0);
  for (const atMs of [1000, 2000, 3000, 4000]) {
    put(text);
    await scene.turn(atMs);
  }
  expect(value()).toBe(text);
}

describe('an external reset of memory protection to 0', () => {
  it('is repaired every minute for hours, and reported once an hour with a count', async () => {
    await scene.turn(0);
    const events: AgentEvent[] = [];
    for (let minute = 1; minute <= 130; minute += 1) {
      expect(scene.loop.checkForDrift()).toBe(false);
      put('0');
      events.push(...(await scene.turn(minute * MINUTE)));
      expect(value()).toBe('8192');
    }
    const likelyWriter = 'the kubelet, which updates its slices through systemd';
    expect(reported(events)).toMatchObject(
      [1, 60, 60].flatMap((count) => [
        { kind: 'drift', wrote: '8192', found: '0', reset: { likelyWriter, count } },
        { kind: 'write', from: '0', to: '8192' },
        { kind: 'plan-applied', written: 1 },
      ]),
    );
    expect(events.filter(({ kind }) => kind === 'drift')).toHaveLength(130);
  });

  it('is repaired indefinitely in a container too, unlike a memory.high that another writer keeps lifting', async () => {
    scene.with('a.scope', 8n, UNTOUCHED);
    const owner = ['shop', 'cart', 'app'] as const;
    scene.wanted = [
      want('a.scope', 'memory.low', 4096n, owner),
      want('a.scope', 'memory.high', 8192n, owner),
    ];
    for (let second = 0; second < 10; second += 1) {
      scene.files.put('a.scope', UNTOUCHED);
      await scene.turn(second * 1000);
    }
    expect([value('a.scope/memory.low'), value('a.scope/memory.high')]).toEqual(['4096', 'max']);
  });

  it('counts as a reset even if the desired value has changed meanwhile, and the new write is reported', async () => {
    await scene.turn(0);
    put('0');
    await scene.turn(1000);
    put('0');
    plan(12288n);
    const events = await scene.turn(2000);
    expect(events[0]).toMatchObject({ kind: 'drift', reset: {} });
    expect(reported(events)).toMatchObject([{ kind: 'write', to: '12288' }, { kind: 'plan-applied' }]);
  });

  it('is reported when its repair fails, and again when the repair succeeds', async () => {
    await scene.turn(0);
    put('0');
    await scene.turn(1000);
    put('0');
    scene.files.failures.set(MIN, { kind: 'failed', code: 'EIO', error: 'no' });
    expect(reported(await scene.turn(2000))).toMatchObject([{ outcome: 'failed' }, { failed: 1 }]);
    scene.files.failures.clear();
    expect(reported(await scene.turn(9000))).toMatchObject([{ outcome: 'written' }, { written: 1 }]);
  });

  it.each([0n, 4096n])(
    'is repaired to the previous value while its lowering to %d is postponed',
    async (bytes) => {
      await scene.turn(0);
      scene.notLowered = new Set([MIN]);
      plan(bytes);
      await scene.turn(1000);
      put('0');
      expect(scene.loop.checkForDrift()).toBe(true);
      await scene.turn(2000);
      expect(value()).toBe('8192');
      scene.notLowered = new Set();
      plan(bytes);
      await scene.turn(3000);
      expect(value()).toBe(String(bytes));
    },
  );

  it('is repaired even while repairs are paused for a conflict with another writer, and the pause continues', async () => {
    await loseFight('4096');
    put('0');
    expect(scene.loop.checkForDrift()).toBe(true);
    await scene.turn(5000);
    expect(value()).toBe('8192');
    put('4096');
    await scene.turn(6000);
    expect(value()).toBe('4096');
  });
});

describe('an early reconcile pass', () => {
  it('is requested if a value is reset before the agent has read its own write back', async () => {
    for (const bytes of [8192n, 8192n, 12288n]) {
      plan(bytes);
      await scene.turn(0);
      put('0');
      expect(scene.loop.checkForDrift()).toBe(true);
    }
  });

  it('is requested without a further event if a repair had to wait for other writes', async () => {
    await scene.turn(0);
    scene.with('other', 8n, UNTOUCHED);
    scene.wanted = [...scene.wanted, want('other', 'memory.low', 4096n)];
    const disk = new EventEmitter();
    scene.journal.record = () => once(disk, 'written').then(() => undefined);
    scene.use({});
    await scene.loop.reconcile(PODS, 1000);
    put('0');
    reminders = 0;
    await scene.loop.reconcile(PODS, 2000);
    await expect.poll(() => disk.emit('written')).toBe(true);
    await scene.loop.idle(2000);
    expect([value(), reminders, scene.loop.checkForDrift()]).toEqual(['0', 1, true]);
  });

  it('is requested twice more if the loop does not start it, and then no longer', async () => {
    await scene.turn(0);
    put('0');
    reminders = 0;
    for (let checks = 0; checks < 5; checks += 1) scene.loop.checkForDrift();
    expect(reminders).toBe(2);
  });

  it.each([
    [
      'in dry-run',
      () => {
        scene.use({ mode: 'dry-run' });
      },
    ],
    ['without the lock', () => (scene.limits = undefined)],
    [
      'while the write fails',
      () => scene.files.failures.set(MIN, { kind: 'failed', code: 'EIO', error: '' }),
    ],
    ['while the journal fails', () => (scene.journal.failure = { code: 'ENOSPC', message: '' })],
  ])('is not requested %s', async (_name, hinder) => {
    hinder();
    await scene.turn(0);
    reminders = 0;
    await scene.turn(500);
    expect([scene.loop.checkForDrift(), reminders]).toEqual([false, 0]);
  });
});

describe('protection that is not in force', () => {
  const trouble = () =>
    scene.reporter.failures.map(componentFailureText).find((one) => one.startsWith('protection: '));
  async function notInForce(atMs: number) {
    const stats = await scene.loop.reconcile(PODS, atMs);
    await scene.loop.idle(atMs);
    return stats.notInForce;
  }

  it.each([
    ['the lock, the journal or a writable cgroup mount', () => (scene.limits = undefined)],
    ['it cannot be written', () => scene.files.failures.set(MIN, { kind: 'failed', code: 'EIO', error: '' })],
    ['it cannot be written', () => (scene.journal.failure = { code: 'ENOSPC', message: '' })],
  ])(
    'is reported as a failure after a minute, until it is written, with the reason: %s',
    async (cause, hinder) => {
      const { limits } = scene;
      hinder();
      expect([await notInForce(0), await notInForce(MINUTE - 1), trouble()]).toEqual([0, 0, undefined]);
      expect(await notInForce(MINUTE)).toBe(1);
      expect(trouble()).toContain(`memory.min of kubepods.slice: ${cause}`);
      scene.limits = limits;
      scene.files.failures.clear();
      scene.journal.failure = undefined;
      await notInForce(2 * MINUTE);
      expect([await notInForce(2 * MINUTE + 1000), trouble()]).toEqual([0, undefined]);
    },
  );

  it.each([
    ['4096', 1],
    ['16384', 0],
  ])(
    'with repairs paused at a value of %s instead of 8192, counts %d values as not in force',
    async (text, count) => {
      await loseFight(text);
      expect(await notInForce(2 * MINUTE)).toBe(count);
      expect(trouble()?.includes('repairs are paused') ?? false).toBe(count === 1);
    },
  );

  it('is reported as a single failure while every repair is undone at once', async () => {
    const events: AgentEvent[] = [];
    for (let atMs = 0; atMs < 2 * MINUTE; atMs += 500) {
      events.push(...(await scene.turn(atMs)));
      put('0');
      scene.loop.checkForDrift();
    }
    expect(events.filter(({ kind }) => kind === 'trouble')).toHaveLength(1);
    expect(trouble()).toContain('undoes every repair');
  });

  it('blames a single reset on that reset, and not on a writer that undoes every repair', async () => {
    await scene.turn(0);
    put('0');
    await scene.turn(1000);
    expect(scene.loop.obstacles.unwritten).toMatch(/because another writer has just reset it$/);
  });

  it('does not include a value that merely lags behind a rising plan', async () => {
    for (let step = 1; step < 100; step += 1) {
      plan(4096n * BigInt(step));
      expect(await notInForce(step * 1000)).toBe(0);
    }
  });

  it.each([
    [
      'a switch to dry-run',
      () => {
        scene.use({ mode: 'dry-run' });
      },
      () => notInForce(3 * MINUTE),
    ],
    ['turning Memory QoS off', () => undefined, () => scene.loop.settle(3 * MINUTE)],
  ])('is no longer reported after %s', async (_name, change, next) => {
    await loseFight('4096');
    await notInForce(2 * MINUTE);
    change();
    await next();
    expect(scene.reporter.failures).toEqual([]);
  });
});
