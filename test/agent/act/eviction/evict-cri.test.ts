import { beforeEach, describe, expect, it, vi } from 'vitest';
import { createCriEvictor } from '#agent/act/eviction/evict-cri.ts';
import type { EvictionOutcome } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { CgroupIdentity } from '#agent/ports.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { FakeRuntime } from '#test/fakes/peers/fake-runtime.ts';

const UID = '6a4f2e3b-1c9d-4a5e-8f7b-2d3e4f5a6b7c';
const PLACE: CgroupIdentity = { cgroup: `kubepods/burstable/pod${UID}`, inode: 7n };
const LISTS = ['0 sandboxes', '0 containers'];

let runtime: FakeRuntime;

beforeEach(() => {
  runtime = new FakeRuntime();
  runtime.sandbox('s1', UID);
  runtime.container('app', 's1', 1500);
  runtime.container('proxy', 's1');
});

function cart(metadata: object = {}): Pod {
  return podOf({ name: 'cart', metadata: { namespace: 'shop', uid: UID, ...metadata } });
}

interface Wish {
  readonly pod?: Pod;
  readonly place?: CgroupIdentity;
  readonly graceS?: number;
  readonly timeoutMs?: number;
  readonly removes?: boolean;
  /** What happens at which time, in order. */
  readonly at?: readonly (readonly [number, () => void])[];
  readonly signal?: AbortSignal;
  readonly graceCut?: AbortSignal;
  readonly onConfirmed?: () => void;
}

async function evicted(wish: Wish = {}): Promise<{ outcome: EvictionOutcome; tookMs: number }> {
  const { pod = cart(), graceS = 3, removes = false, at = [], signal = new AbortController().signal } = wish;
  const { graceCut = new AbortController().signal, timeoutMs, onConfirmed } = wish;
  const place = 'place' in wish ? wish.place : PLACE;
  const { client, control, clock, ownPid } = runtime;
  const evictor = createCriEvictor({ client, control, clock, ownPid, removes });
  let endedAtMs: number | undefined;
  const going = evictor
    .evict({ pod, place, timeoutMs, gracePeriodSeconds: graceS, graceCut, onConfirmed }, signal)
    .finally(() => {
      endedAtMs = clock.nowMs();
    });
  for (const [ms, happen] of at) {
    await clock.advance(ms - clock.nowMs());
    happen();
  }
  for (let step = 0; step < 1000 && endedAtMs === undefined; step += 1) await clock.advance(50);
  const outcome = await going;
  expect(runtime.held).toBe(0);
  return { outcome, tookMs: endedAtMs ?? Number.NaN };
}

describe('an eviction through the runtime', () => {
  it('stops all containers in parallel with the grace period, and then the sandbox', async () => {
    const { outcome, tookMs } = await evicted();
    expect(outcome).toEqual({ kind: 'gone' });
    expect(runtime.log).toEqual([...LISTS, '0 stop app 3', '0 stop proxy 3', '3000 stopSandbox s1']);
    expect(tookMs).toBeGreaterThanOrEqual(3000);
    expect(runtime.sandboxIds).toEqual(['s1']);
  });

  it('kills at once if the grace period has already been cut short', async () => {
    expect((await evicted({ graceCut: AbortSignal.abort() })).outcome).toEqual({ kind: 'gone' });
    expect(runtime.log).toEqual([...LISTS, '0 stop app 0', '0 stop proxy 0', '0 stopSandbox s1']);
  });

  it('kills the containers when the grace period is cut short', async () => {
    const cut = new AbortController();
    const { outcome } = await evicted({ graceCut: cut.signal, at: [[200, cut.abort.bind(cut)]] });
    expect(outcome).toEqual({ kind: 'gone' });
    expect(runtime.log.slice(-3)).toEqual(['200 stop app 0', '200 stop proxy 0', '200 stopSandbox s1']);
  });

  it('stops the sandbox as soon as all containers have exited', async () => {
    runtime = new FakeRuntime();
    runtime.sandbox('s1', UID);
    runtime.container('app', 's1', 1500);
    expect((await evicted({ graceS: 30 })).outcome).toEqual({ kind: 'gone' });
    expect(runtime.log.at(-1)).toBe('1500 stopSandbox s1');
  });

  it('removes the sandbox if no kubelet does', async () => {
    expect((await evicted({ removes: true })).outcome).toEqual({ kind: 'gone' });
    expect(runtime.sandboxIds).toEqual([]);
  });

  it('reports the pod as gone even if the sandbox cannot be removed', async () => {
    runtime.fails.add('removeSandbox s1');
    expect((await evicted({ removes: true })).outcome).toEqual({ kind: 'gone' });
  });

  it("stops the containers of all the pod's sandboxes, except those that have exited", async () => {
    runtime.sandbox('s0', UID, 'cart', false);
    runtime.container('old', 's0', 10);
    runtime.container('init', 's1', 10, 'exited');
    runtime.container('soon', 's1', 10, 'created');
    expect((await evicted()).outcome).toEqual({ kind: 'gone' });
    const stops = runtime.log.filter((line) => line.includes('stop ')).map((line) => line.split(' ')[2]);
    expect(stops).toEqual(['app', 'proxy', 'old', 'soon']);
    expect(runtime.log.slice(-2)).toEqual(['3000 stopSandbox s1', '3000 stopSandbox s0']);
  });

  it("evicts a DaemonSet's pod like any other", async () => {
    const owned = cart({ ownerReferences: [{ kind: 'DaemonSet', controller: true }] });
    expect((await evicted({ pod: owned })).outcome).toEqual({ kind: 'gone' });
  });

  it('uses the hash of a mirror pod, which is its UID at the runtime', async () => {
    const annotations = { 'kubernetes.io/config.mirror': UID, 'kubernetes.io/config.hash': UID };
    const mirror = cart({ uid: 'of-the-api', annotations });
    expect((await evicted({ pod: mirror })).outcome).toEqual({ kind: 'gone' });
  });

  it('works for a pod without a known cgroup', async () => {
    expect((await evicted({ place: undefined })).outcome).toEqual({ kind: 'gone' });
  });

  it('reports a pod as gone that is in neither the runtime nor the cgroup tree', async () => {
    runtime = new FakeRuntime();
    runtime.cgroup.isThere = false;
    expect((await evicted()).outcome).toEqual({ kind: 'gone' });
    expect(runtime.log).toEqual(LISTS);
  });
});

describe('an eviction through the runtime never touches', () => {
  const untouched = (): void => {
    expect(runtime.log.filter((line) => /stop|remove/.test(line))).toEqual([]);
  };

  it('a pod of the same name with another UID', async () => {
    runtime = new FakeRuntime();
    runtime.sandbox('s2', 'another');
    runtime.container('app', 's2', 10);
    expect((await evicted()).outcome).toEqual({
      kind: 'refused',
      why: 'the container runtime at /cri.sock has no pod with its UID, and its cgroup is not empty',
    });
    untouched();
  });

  it("a pod that is created under the victim's name while the victim terminates", async () => {
    const { outcome } = await evicted({
      at: [
        [
          1000,
          () => {
            runtime.sandbox('s2', 'another', 'cart', false);
            runtime.container('new', 's2', 10, 'created');
          },
        ],
      ],
      removes: true,
    });
    expect(outcome).toEqual({ kind: 'gone' });
    expect(runtime.sandboxIds).toEqual(['s2']);
    expect(runtime.log.join()).not.toMatch(/s2|new/);
  });

  it("a pod of another name that has the victim's UID", async () => {
    runtime = new FakeRuntime();
    runtime.sandbox('s2', UID, 'other');
    expect((await evicted()).outcome).toEqual({
      kind: 'refused',
      why: 'the container runtime at /cri.sock has its UID as that of shop/other; it is left alone',
    });
    untouched();
  });

  it('a pod whose cgroup was recreated', async () => {
    runtime.cgroup.inode = 8n;
    expect((await evicted()).outcome).toEqual({ kind: 'refused', why: `${PLACE.cgroup} was made anew` });
    expect(runtime.log).toEqual([]);
  });

  it('a pod whose cgroup has another UID in its name', async () => {
    const place = { cgroup: 'kubepods/burstable/podother', inode: 7n };
    expect((await evicted({ place })).outcome).toEqual({
      kind: 'refused',
      why: 'kubepods/burstable/podother does not carry the UID of the pod; it is left alone',
    });
    expect(runtime.log).toEqual([]);
  });

  it('a pod without a UID', async () => {
    const pod = cart({ uid: null });
    expect((await evicted({ pod, place: undefined })).outcome).toEqual({
      kind: 'refused',
      why: 'it has no UID, so the container runtime cannot identify it',
    });
    untouched();
  });

  it('the pod that nodeqos runs in', async () => {
    runtime.ownPid = 4711;
    expect((await evicted()).outcome).toEqual({ kind: 'refused', why: 'nodeqos itself runs in this pod' });
    expect(runtime.log).toEqual([]);
  });
});

describe('a failing runtime', () => {
  it('that cannot list containers gives the outcome unreachable', async () => {
    runtime.fails.add('containers');
    expect((await evicted()).outcome).toEqual({ kind: 'unreachable', why: 'containers failed' });
  });

  it('that cannot stop one container still gives the others their grace period, and stopping the sandbox ends the rest', async () => {
    runtime.fails.add('stop app');
    expect((await evicted()).outcome).toEqual({ kind: 'gone' });
    expect(runtime.log).toEqual([...LISTS, '0 stop app 3', '0 stop proxy 3', '3000 stopSandbox s1']);
  });

  it('that cannot stop any container still waits out the grace period', async () => {
    runtime.fails.add('stop app').add('stop proxy');
    expect((await evicted()).outcome).toEqual({ kind: 'gone' });
    expect(Number(runtime.log.at(-1)?.split(' ')[0])).toBeGreaterThanOrEqual(3000);
  });

  it('that cannot stop the sandbox gives the outcome still-there', async () => {
    runtime.fails.add('stopSandbox s1');
    expect((await evicted()).outcome).toEqual({ kind: 'still-there', why: 'stopSandbox s1 failed' });
  });

  it('that cannot stop the sandbox gives still-there for a pod without a cgroup too', async () => {
    runtime.fails.add('stopSandbox s1');
    expect((await evicted({ place: undefined })).outcome).toEqual({
      kind: 'still-there',
      why: 'stopSandbox s1 failed',
    });
  });

  it('that hangs is abandoned after the shorter timeout if there is a fallback evictor', async () => {
    runtime.hangs.add('stop proxy').add('stopSandbox s1');
    const { outcome, tookMs } = await evicted({ timeoutMs: 15_000 });
    expect([outcome.kind, tookMs]).toEqual(['unreachable', 16_000]);
  });

  it('that hangs is abandoned 29 s after the grace period', async () => {
    runtime.hangs.add('stop proxy');
    const { outcome, tookMs } = await evicted();
    expect(outcome).toEqual({
      kind: 'unreachable',
      why: 'the container runtime at /cri.sock did not answer in time',
    });
    expect(tookMs).toBe(32_000);
  });

  it('that reports success while processes still run gives the outcome still-there', async () => {
    runtime.isStuck = true;
    expect((await evicted()).outcome).toEqual({
      kind: 'still-there',
      why: 'it is still there 32 s after its eviction started',
    });
  });
});

describe('when the agent stops during an eviction through the runtime', () => {
  it('before the eviction begins, nothing is done', async () => {
    expect((await evicted({ signal: AbortSignal.abort() })).outcome).toEqual({
      kind: 'still-there',
      why: 'the agent stopped before anything was done',
    });
    expect(runtime.log).toEqual([]);
  });

  it('during the grace period, the sandbox is not stopped', async () => {
    const end = new AbortController();
    const at = [
      [
        2000,
        () => {
          end.abort();
        },
      ],
    ] as const;
    const { outcome } = await evicted({ signal: end.signal, at });
    expect(outcome).toEqual({
      kind: 'still-there',
      why: 'the agent stopped before the grace period was over; its sandbox was left',
    });
    expect(runtime.log.join()).not.toContain('stopSandbox');
  });

  it('after the pod was stopped but before it is gone, the pod is reported as still there', async () => {
    runtime.isStuck = true;
    const end = new AbortController();
    const at = [
      [
        9000,
        () => {
          end.abort();
        },
      ],
    ] as const;
    expect((await evicted({ signal: end.signal, at })).outcome).toEqual({
      kind: 'still-there',
      why: 'it was stopped, and the agent stopped before it was gone',
    });
  });
});

describe('an eviction through the runtime is confirmed', () => {
  const CONTAINERS = ['stop app', 'stop proxy'];

  it.each([
    ['a container', ['stop proxy', 'stopSandbox s1']],
    ['only the sandbox', CONTAINERS],
  ])('once the runtime has stopped %s', async (_, failing) => {
    for (const name of failing) runtime.fails.add(name);
    const onConfirmed = vi.fn();
    await evicted({ onConfirmed });
    expect(onConfirmed).toHaveBeenCalled();
  });

  it.each(['fails', 'hangs'])('by no call that %s, even if the pod then ends', async (how) => {
    for (const name of CONTAINERS) runtime[how].add(name);
    const onConfirmed = vi.fn();
    const { outcome } = await evicted({ onConfirmed, at: [[1000, () => runtime.forget('s1')]] });
    expect(outcome).toEqual({ kind: 'gone' });
    expect(onConfirmed).not.toHaveBeenCalled();
  });
});
