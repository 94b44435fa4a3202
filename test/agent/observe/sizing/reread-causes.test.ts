import { describe, expect, it } from 'vitest';
import { protectionOutcome } from '#agent/decide/rereads/outcome.ts';
import { ContainerWatch } from '#agent/observe/sizing/container-watch.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import { container, podOf } from '#test/fakes/cluster/pods.ts';
import { policyWith } from '#test/fakes/memory-qos/planning.ts';

const MI = 2 ** 20;
const POD = 'podshop';
const SOFT = policyWith({ memoryReservationPolicy: 'Soft' });

/** Amounts are in Mi. */
const AT_REST = { used: 0, huge: 0, reclaimed: 0, reread: 0, high: 0, max: 0 };
type Counters = typeof AT_REST;

/** One Burstable pod. `db` requests 400Mi and `proxy` 40Mi, unless `spec` says otherwise. */
class WatchedPod {
  readonly watch = new ContainerWatch();
  readonly reads: string[] = [];
  readonly #counters: Record<string, Counters> = Object.fromEntries(
    ['kubepods', POD, 'db', 'proxy'].map((name) => [name, { ...AT_REST }]),
  );
  readonly #pods;
  nowMs = 0;

  constructor(usedMi: number, spec: object = {}) {
    const containers = [container('db', { memory: '400Mi' }), container('proxy', { memory: '40Mi' })];
    const containerStatuses = ['db', 'proxy'].map((name) => ({ name, containerID: `containerd://${name}` }));
    this.#pods = [
      podOf({
        name: 'shop',
        metadata: { uid: 'shop' },
        spec: { containers, ...spec },
        status: { phase: 'Running', containerStatuses },
      }),
    ];
    this.add('db', { used: usedMi }).add('proxy', { used: 20 }).tick();
  }

  /** The events of a container are not its pod's own. */
  add(cgroup: string, { high = 0, max = 0, ...amounts }: Partial<Counters>): this {
    for (const name of new Set([cgroup, POD, 'kubepods'])) {
      const counters = this.#counters[name] ?? AT_REST;
      const rise = { ...amounts, ...(name === cgroup && { high, max }) };
      for (const [key, amount] of Object.entries(rise)) counters[key as keyof Counters] += amount;
    }
    return this;
  }

  /** Long enough for every container that has changed to be sampled. */
  tick(afterMs = 61_000): this {
    this.nowMs += afterMs;
    const node = { tree: this.#tree, layout: cgroupLayout('cgroupfs', '/'), pageSizeBytes: 4096 };
    this.watch.update(node, this.#pods, this.nowMs);
    return this;
  }

  get rereadMi() {
    const { bytes = {} } = this.watch.all.find((one) => one.container.name === 'db')?.rereads ?? {};
    return Object.fromEntries(Object.entries(bytes).map(([cause, amount]) => [cause, Number(amount) / MI]));
  }

  outcome(policy: MemoryQosPolicy | undefined = SOFT, mode: 'enforce' | 'dry-run' = 'enforce') {
    return protectionOutcome(this.watch.all, { mode, policy }, this.nowMs);
  }

  readonly #tree = {
    readFile: (path: string) => {
      this.reads.push(path);
      const [file = '', name = ''] = path.split('/').reverse();
      const { used, huge, reclaimed, reread, high, max } = this.#counters[name] ?? AT_REST;
      const text = {
        'memory.current': `${(used + huge) * MI}\n`,
        'memory.stat': `anon 0\ninactive_file ${used * MI}\nhugetlb ${huge * MI}\nworkingset_refault_file ${reread * 256}\npgsteal ${reclaimed * 256}\n`,
        [name === POD ? 'memory.events.local' : 'memory.events']: `high ${high}\nmax ${max}\n`,
      }[file];
      return text === undefined ? { kind: 'missing' } : { kind: 'read', text };
    },
    readDirectory: () => ({ kind: 'missing' }),
  } as unknown as FileTree;
}

const TURNOVER = { reclaimed: 30, reread: 25 };

describe("the cause of a container's rereads", () => {
  it.each([
    ['limit', 'it met its memory.max', 'db', { max: 3 }],
    ['limit', 'its pod met its memory.max', POD, { max: 3 }],
    ['limit', 'it was throttled and then met its memory.max', 'db', { high: 9, max: 1 }],
    ['throttled', 'it met its memory.high', 'db', { high: 9 }],
    ['throttled', 'its pod met its memory.high', POD, { high: 9 }],
    ['within-request', 'only its sibling met a limit', 'proxy', { max: 3 }],
  ])('is %s if %s', (cause, _, cgroup, events) => {
    expect(new WatchedPod(200).add('db', TURNOVER).add(cgroup, events).tick().rereadMi).toEqual({
      [cause]: 25,
    });
  });

  it.each([
    ['within-request', 359, 0],
    ['beyond-request', 360, 0],
    ['beyond-request', 380, -200],
    ['beyond-request', 180, 200],
  ])('is %s for a request of 400Mi and a usage of %iMi that changes by %iMi', (cause, usedMi, used) => {
    expect(new WatchedPod(usedMi).add('db', { ...TURNOVER, used }).tick().rereadMi).toEqual({ [cause]: 25 });
  });

  it('does not depend on huge pages, which have a request of their own', () => {
    const pod = new WatchedPod(200).add('db', { ...TURNOVER, huge: 1024 }).tick();
    expect(pod.rereadMi).toEqual({ 'within-request': 25 });
  });

  it.each([
    ['within-request', 'a pod-level request that the pod stays within', '400Mi', 0],
    ['beyond-request', 'a pod-level request that a sibling has used up', '400Mi', 170],
    ['beyond-request', 'no pod-level request', undefined, 0],
  ])('is %s without a request of its own and with %s', (cause, _, memory, siblingMi) => {
    const containers = [container('db', { cpu: '1' }), container('proxy', {})];
    const pod = new WatchedPod(200, { containers, resources: memory && { requests: { memory } } });
    pod.add('proxy', { used: siblingMi }).tick();
    pod.add('proxy', { used: -siblingMi }).add('db', TURNOVER).tick();
    expect(pod.rereadMi).toEqual({ [cause]: 25 });
  });

  it('stays throttled after a relief, until something else takes the cache', () => {
    const pod = new WatchedPod(500).add('db', { reclaimed: 90, high: 4 }).tick();
    expect(pod.rereadMi).toEqual({});
    pod.add('db', { reread: 60, used: 60 }).tick().add('db', TURNOVER).tick();
    expect(pod.rereadMi).toEqual({ throttled: 60, 'beyond-request': 25 });
  });

  it("is not the pod's limit if the pod met that earlier, at a sibling's cost", () => {
    const pod = new WatchedPod(200).add('proxy', { reclaimed: 10 }).add(POD, { max: 5 }).tick();
    pod.add('db', { used: 20 }).tick().add('db', TURNOVER).tick();
    expect(pod.rereadMi).toEqual({ 'within-request': 25 });
  });

  it("is not known before a reclaim is seen, and the pod's events are not read until then", () => {
    const pod = new WatchedPod(200);
    pod.reads.length = 0;
    expect(pod.add('db', { reread: 80, used: 80 }).tick().rereadMi).toEqual({});
    expect(pod.reads.filter((path) => path.endsWith('.local'))).toEqual([]);
  });

  it('is not known after a change of mode, even for a reclaim just before it that no sample had seen', () => {
    const pod = new WatchedPod(200).add('db', TURNOVER).tick().add('db', { reclaimed: 100, used: -100 });
    pod.watch.noteMode(true, pod.nowMs + 1);
    pod.tick(1).add('db', { reread: 100, used: 100 }).tick();
    expect([pod.rereadMi, pod.outcome().state]).toEqual([{ 'within-request': 25 }, 'holds']);
    expect(pod.add('db', TURNOVER).tick().rereadMi).toEqual({ 'within-request': 50 });
  });
});

describe('protection', () => {
  const rereading = () => new WatchedPod(200).add('db', TURNOVER).tick().add('db', TURNOVER).tick();
  const containers = [{ pod: 'default/shop', container: 'db', rereadBytes: 50 * MI }];

  it('fails until a container has not reread within its request for ten minutes', () => {
    const pod = rereading();
    expect(pod.outcome()).toEqual({ state: 'fails', containers });
    expect(pod.tick(590_000).outcome().state).toBe('fails');
    expect(pod.tick(10_000).outcome()).toEqual({ state: 'holds', containers: [] });
  });

  it('holds again after ten minutes, although the container goes on rereading a page now and then', () => {
    const pod = rereading();
    for (let minute = 0; minute < 11; minute += 1) pod.add('db', { reread: 1 / 256 }).tick(60_000);
    expect(pod.outcome()).toEqual({ state: 'holds', containers: [] });
  });

  it.each([
    ['a few pages within its request', 200, { reclaimed: 30, reread: 0.5 }],
    ['beyond its request', 500, TURNOVER],
    ['at its limit', 200, { ...TURNOVER, max: 1 }],
  ])('holds if a container rereads %s', (_, usedMi, rise) => {
    expect(new WatchedPod(usedMi).add('db', rise).tick().outcome().state).toBe('holds');
  });

  it('is not judged in dry-run, which lists the containers that it would help', () => {
    expect(rereading().outcome(SOFT, 'dry-run')).toEqual({ state: 'dry-run', containers });
  });

  it.each([
    ['the reservation policy None', policyWith({ memoryReservationPolicy: 'None' })],
    [
      'an override',
      { ...SOFT, overrides: { rules: [{ namespaces: [], labels: {}, set: { protection: 'none' } }] } },
    ],
  ])('is not judged for a pod that %s leaves unprotected', (_, policy) => {
    expect(rereading().outcome(policy as MemoryQosPolicy)).toEqual({ state: 'none', containers: [] });
  });
});
