import { describe, expect, it } from 'vitest';
import { protectionOutcome } from '#agent/decide/rereads/outcome.ts';
import type { Pod } from '#agent/model/pod.ts';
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
const AT_REST = { used: 0, anon: 0, huge: 0, nestedMax: 0, reclaimed: 0, reread: 0, high: 0, max: 0 };
type Counters = typeof AT_REST;

/** One Burstable pod. `db` requests 400Mi and `proxy` 40Mi, unless `spec` says otherwise. */
class WatchedPod {
  readonly watch = new ContainerWatch();
  readonly reads: string[] = [];
  readonly #counters: Record<string, Counters> = Object.fromEntries(
    ['kubepods', POD, 'db', 'proxy'].map((name) => [name, { ...AT_REST }]),
  );
  #pods: readonly Pod[] = [];
  nowMs = 0;
  /** Whether memory.stat ends before its counters. */
  isCutShort = false;

  constructor(usedMi: number, spec: object = {}, enforced: MemoryQosPolicy | null = SOFT) {
    this.watch.noteEnforced(enforced ?? undefined);
    this.resize('400Mi', spec).add('db', { used: usedMi }).add('proxy', { used: 20 }).tick();
  }

  resize(memory: string, spec: object = {}): this {
    const containers = [container('db', { memory }), container('proxy', { memory: '40Mi' })];
    const containerStatuses = ['db', 'proxy'].map((name) => ({ name, containerID: `containerd://${name}` }));
    this.#pods = [
      podOf({
        name: 'shop',
        metadata: { uid: 'shop' },
        spec: { containers, ...spec },
        status: { phase: 'Running', containerStatuses },
      }),
    ];
    return this;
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
      const { used, anon, huge, reclaimed, reread, high, max, nestedMax } = this.#counters[name] ?? AT_REST;
      const counters = `workingset_refault_file ${reread * 256}\npgsteal ${reclaimed * 256}\n`;
      const text = {
        'memory.current': `${(used + anon + huge) * MI}\n`,
        'memory.stat': `anon ${anon * MI}\ninactive_file ${used * MI}\nhugetlb ${huge * MI}\n${this.isCutShort ? '' : counters}`,
        'memory.events': `high ${high}\nmax ${max + nestedMax}\n`,
        'memory.events.local': `high ${high}\nmax ${max}\n`,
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
    ['400Mi', 380, 300, { 'within-request': 288, 'beyond-request': 12 }],
    ['400Mi', 700, 332, { 'beyond-request': 332 }],
    ['400Mi', 700, 340, { 'within-request': 8, 'beyond-request': 332 }],
    ['100Mi', 120, 40, { 'within-request': 10, 'beyond-request': 30 }],
    ['64Gi', 62_000, 900, { 'within-request': 900 }],
  ])(
    'is split at a request of %s less its margin, for a usage of %iMi and a loss of %iMi',
    (request, usedMi, lost, expected) => {
      const pod = new WatchedPod(usedMi).resize(request).tick();
      pod.add('db', { reclaimed: lost, used: -lost }).tick();
      expect(pod.add('db', { reread: lost + 7, used: lost }).tick().rereadMi).toEqual(expected);
    },
  );

  it('is unknown if only a cgroup inside the container met a limit', () => {
    expect(new WatchedPod(200).add('db', { ...TURNOVER, nestedMax: 3 }).tick().rereadMi).toEqual({});
  });

  it('is not within the request if the container fell below it by freeing memory itself', () => {
    const pod = new WatchedPod(150).add('db', { anon: 350 }).tick();
    expect(pod.add('db', { ...TURNOVER, anon: -300 }).tick().rereadMi).toEqual({ 'beyond-request': 25 });
  });

  it('is not within the request if the container fell below it by deleting files', () => {
    const pod = new WatchedPod(500).add('db', { reclaimed: 40, used: -340, reread: 2 }).tick();
    expect(pod.rereadMi).toEqual({ 'beyond-request': 2 });
  });

  it('is one lost page only for one page', () => {
    const pod = new WatchedPod(1000).add('db', { reclaimed: 632, used: -632 }).tick();
    pod
      .add('db', { reclaimed: 1 / 256, used: -1 / 256 })
      .add('proxy', { used: 5 })
      .tick();
    pod.add('db', { reread: 500, used: 500 }).tick();
    expect(pod.rereadMi).toEqual({ 'within-request': 1 / 256, 'beyond-request': 500 - 1 / 256 });
    expect(pod.outcome().state).toBe('holds');
  });

  it('is judged by the old request for a reclaim before a resize, and by the new one afterwards', () => {
    const pod = new WatchedPod(600).add('db', { reclaimed: 150 }).resize('2Gi').tick(1000);
    expect(pod.add('db', { reread: 150 }).tick().rereadMi).toEqual({ 'beyond-request': 150 });
    expect(pod.add('db', TURNOVER).tick().rereadMi).toEqual({ 'beyond-request': 150, 'within-request': 25 });
  });

  it.each([
    ['its first', 0],
    ['a later', 200],
  ])('is not taken from %s memory.stat if that lacks the counters', (_, usedMi) => {
    // A container without usage is not watched yet.
    const pod = new WatchedPod(usedMi).add('db', { reclaimed: 9000, reread: 8000 }).tick();
    const before = pod.rereadMi;
    pod.isCutShort = true;
    pod.add('db', { used: 50 }).tick();
    pod.isCutShort = false;
    expect(pod.add('db', { used: 50 }).tick(20_000).rereadMi).toEqual(before);
    pod.add('db', { reclaimed: 5, reread: 5, max: 1 }).tick();
    expect(pod.rereadMi).toEqual({ ...before, limit: 5 });
  });

  it('is known within seconds, even if a viewer connects just after the rereads', () => {
    const pod = new WatchedPod(200).add('db', TURNOVER);
    pod.watch.noteViewer(pod.nowMs);
    expect(pod.tick(1000).tick(5000).rereadMi).toEqual({ 'within-request': 25 });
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
    pod.add('proxy', { used: siblingMi }).tick().add('db', TURNOVER).tick();
    expect(pod.rereadMi).toEqual({ [cause]: 25 });
  });

  it('stays throttled after a relief, for as much as the throttling took', () => {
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

  it('is forgotten when it becomes protected, even for a reclaim that no sample had seen yet', () => {
    const pod = new WatchedPod(200, {}, null)
      .add('db', TURNOVER)
      .tick()
      .add('db', { reclaimed: 100, used: -100 });
    expect(pod.outcome().state).toBe('holds');
    pod.watch.noteEnforced(SOFT);
    pod.tick(1).add('db', { reread: 100, used: 100 }).tick();
    expect([pod.rereadMi, pod.outcome().state]).toEqual([{ 'within-request': 25 }, 'holds']);
    expect(pod.add('db', TURNOVER).tick().rereadMi).toEqual({ 'within-request': 50 });
  });
});

describe('protection', () => {
  const rereading = () => new WatchedPod(200).add('db', TURNOVER).tick().add('db', TURNOVER).tick();
  const containers = [{ pod: 'default/shop', container: 'db', rereadBytes: 50 * MI, lostBytes: 60 * MI }];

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

  it.each([
    ['holds', '40Mi', 10, 3.5],
    ['fails', '40Mi', 10, 4],
    ['holds', '3000Mi', 200, 149],
    ['fails', '3000Mi', 200, 150],
    ['holds', '90Gi', 80_000, 255],
    ['fails', '90Gi', 80_000, 256],
  ])('%s for a request of %s, a usage of %iMi and a loss of %dMi', (state, request, usedMi, reclaimed) => {
    const pod = new WatchedPod(usedMi).resize(request).tick();
    expect(pod.add('db', { reclaimed, reread: 1 }).tick().outcome().state).toBe(state);
  });

  it('holds through a day in which a page a second is lost and reread', () => {
    const pod = new WatchedPod(10).resize('40Mi').tick();
    const trickle = { reclaimed: 60 / 256, reread: 60 / 256 };
    const states = Array.from({ length: 1440 }, () => pod.add('db', trickle).tick(60_000).outcome().state);
    expect([new Set(states), pod.rereadMi]).toEqual([new Set(['holds']), { 'within-request': 337.5 }]);
  });

  it.each([
    ['fails', 23],
    ['holds', 25],
  ])('%s if a loss is reread after %i hours', (state, hours) => {
    const pod = new WatchedPod(300).add('db', { reclaimed: 200, used: -200 }).tick();
    expect(pod.outcome().state).toBe('holds');
    pod.tick(hours * 3_600_000).add('db', { reread: 200, used: 200 });
    expect(pod.tick().outcome().state).toBe(state);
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
