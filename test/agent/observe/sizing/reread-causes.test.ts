import { describe, expect, it } from 'vitest';
import type { ReclaimConditions } from '#agent/decide/rereads/conditions.ts';
import type { StoredContainer } from '#agent/model/rereads.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import { container } from '#test/fakes/cluster/pods.ts';
import { policyWith } from '#test/fakes/memory-qos/planning.ts';
import { MI, POD, SOFT, WatchedPod } from '#test/fakes/memory-qos/watched-pod.ts';

const TURNOVER = { reclaimed: 30, reread: 25 };
const ON_POD_REQUEST = {
  containers: [container('db', { cpu: '1' }), container('proxy', {})],
  resources: { requests: { memory: '440Mi' } },
};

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

  it('is unknown if only a cgroup inside the container hit a limit', () => {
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

  it('is attributed to a loss for only one page if only one page was lost', () => {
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

  it('does not depend on huge pages, which are requested separately', () => {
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

  it('remains throttling after a relief, up to the amount that throttling reclaimed', () => {
    const pod = new WatchedPod(500).add('db', { reclaimed: 90, high: 4 }).tick();
    expect(pod.rereadMi).toEqual({});
    pod.add('db', { reread: 60, used: 60 }).tick().add('db', TURNOVER).tick();
    expect(pod.rereadMi).toEqual({ throttled: 60, 'beyond-request': 25 });
  });

  it("is not the pod's limit if the pod hit that earlier and the reclaim came from a sibling", () => {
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

  it('is forgotten when the container becomes protected, even for a reclaim that no sample had seen yet', () => {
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

describe('a drop in usage that the container may have caused itself', () => {
  const LOSS = { reclaimed: 120, used: -100, reread: 20 };

  it('is not a loss under a full memory.low if the kernel has counted no low event', () => {
    const pod = new WatchedPod(300).withLows();
    expect(pod.add('db', LOSS).tick().rereadMi).toEqual({ 'beyond-request': 20 });
    expect(pod.add('db', { ...LOSS, low: 1 }).tick().rereadMi['within-request']).toBe(20);
  });

  it("is distinguished from a loss by the pod's low events, if the container relies on a pod-level request", () => {
    const pod = new WatchedPod(300, ON_POD_REQUEST).withLows({ db: 0 });
    expect(pod.add('db', LOSS).tick().rereadMi).toEqual({ 'beyond-request': 20 });
    expect(pod.add('db', LOSS).add(POD, { low: 1 }).tick().rereadMi['within-request']).toBe(20);
  });

  it.each<[string, Record<string, number>, Partial<ReclaimConditions>]>([
    ['its memory.low is below its request', { db: 100 }, {}],
    ['kubepods has no memory.low', { kubepods: 0 }, {}],
    ["the parents' values are capped", {}, { isCapped: true }],
    ['an ancestor has too little', {}, { obstacle: { code: 'ancestor', message: '' } }],
  ])('counts as a loss despite missing low events if %s', (_, lows, conditions) => {
    const pod = new WatchedPod(300).withLows(lows);
    pod.conditions = conditions;
    expect(pod.add('db', LOSS).tick().rereadMi).toEqual({ 'within-request': 20 });
  });

  it("counts as a loss despite missing low events if the pod's memory.low does not reach the container", () => {
    const pod = new WatchedPod(300, ON_POD_REQUEST).withLows({ db: 0 });
    pod.hasRecursiveProt = false;
    expect(pod.add('db', LOSS).tick().rereadMi).toEqual({ 'within-request': 20 });
  });

  it.each([
    ['little', 250],
    ['much', 3000],
  ])(
    'is not a loss in dry-run if the container streams %s beyond its request and deletes its files',
    (_, streamedMi) => {
      const pod = new WatchedPod(550, {}, null).add('db', { reclaimed: streamedMi }).tick();
      pod.add('db', { reclaimed: streamedMi, used: -500 }).tick();
      pod.add('db', { reread: 8, used: 8 }).tick();
      expect([pod.rereadMi, pod.outcome(SOFT, 'dry-run').containers]).toEqual([{ 'beyond-request': 8 }, []]);
    },
  );

  it('is not a loss in dry-run if the container begins to stream and deletes more than was reclaimed', () => {
    const pod = new WatchedPod(550, {}, null).add('db', { reclaimed: 300, used: -500, reread: 8 }).tick();
    expect(pod.rereadMi).toEqual({ 'beyond-request': 8 });
  });

  it('is a loss in dry-run if the container has just warmed up within its request', () => {
    const pod = new WatchedPod(10, {}, null).add('db', { used: 290 }).tick();
    pod.add('db', { reclaimed: 100, used: -100 }).tick();
    expect(pod.add('db', { reread: 100, used: 100 }).tick().rereadMi).toEqual({ 'within-request': 100 });
  });

  it('counts as a loss if the kernel has counted low events, even right after the usage has grown', () => {
    const pod = new WatchedPod(10).withLows().add('db', { used: 400 }).tick(2000);
    expect(
      pod
        .add('db', { ...LOSS, low: 9 })
        .tick()
        .outcome().state,
    ).toBe('fails');
  });
});

describe('a container that cannot have been beyond its request', () => {
  const LOSS = { reclaimed: 24, used: -12, reread: 12 };

  it.each<[string, Record<string, number>, object]>([
    ['within-request', { 'db/memory.max': 400 }, {}],
    ['within-request', { 'db/memory.max': 400, 'db/memory.peak': 401 }, {}],
    ['within-request', { 'db/memory.max': 900, 'db/memory.peak': 398 }, {}],
    ['beyond-request', { 'db/memory.max': 900, 'db/memory.peak': 401 }, {}],
    ['within-request', { 'podshop/memory.max': 440 }, ON_POD_REQUEST],
    ['within-request', { 'podshop/memory.peak': 430 }, ON_POD_REQUEST],
    ['beyond-request', { 'podshop/memory.peak': 600, 'db/memory.peak': 398 }, ON_POD_REQUEST],
  ])('has the cause %s without low events and within the margin, given %j', (cause, files, spec) => {
    const pod = new WatchedPod(390, spec).withLows().withFiles(files);
    expect(pod.add('db', LOSS).tick().rereadMi).toEqual({ [cause]: 12 });
  });

  it.each([
    [{ max: 1 }, { limit: 12 }],
    [{ high: 1 }, { throttled: 12 }],
    [{ nestedMax: 1 }, {}],
  ])('is still judged by the events %j first', (events, expected) => {
    const pod = new WatchedPod(390).withLows().withFiles({ 'db/memory.max': 400 });
    expect(pod.add('db', { ...LOSS, ...events }).tick().rereadMi).toEqual(expected);
  });

  it.each([
    ['limit', 2, 0],
    ['within-request', 12, 0],
    ['within-request', 2, 1],
  ])('has the cause %s for a reclaim of %iMi after a max event and %i more samples', (cause, mi, samples) => {
    const pod = new WatchedPod(390).withLows().withFiles({ 'db/memory.max': 400 });
    pod.add('db', { max: 1, used: 3 }).tick();
    for (let sample = 0; sample < samples; sample += 1) pod.add('db', { used: 3 }).tick();
    expect(pod.add('db', { reclaimed: mi, reread: mi }).tick().rereadMi).toEqual({ [cause]: mi });
  });

  it('is not one whose limit was higher at the earlier sample, even if its request was too', () => {
    const pod = new WatchedPod(700).resize('800Mi').withLows({ db: 800 }).withFiles({ 'db/memory.max': 800 });
    pod
      .resize('400Mi')
      .add('db', { reclaimed: 310, used: -310, reread: 5 })
      .withFiles({ 'db/memory.max': 400 });
    expect(pod.rereadMi).toEqual({ 'beyond-request': 5 });
  });

  it('fails without low events, across a restart too', () => {
    const pod = new WatchedPod(390).withLows().withFiles({ 'db/memory.max': 400 }).restart();
    expect(pod.add('db', LOSS).tick().outcome()).toMatchObject({
      state: 'fails',
      containers: [{ lostBytes: 24 * MI, cause: { code: 'agent-not-running' } }],
    });
  });
});

describe('the likely cause of a loss', () => {
  const LOSS = { reclaimed: 120, used: -100, reread: 20, low: 3 };
  const causeOf = (pod: WatchedPod): string | undefined => pod.outcome().containers[0]?.cause?.code;

  it('is taken from the conditions when the loss was recorded, and not from those when the rereads came', () => {
    const pod = new WatchedPod(300).withLows();
    pod.conditions = { obstacle: { code: 'lru-leak', message: 'keepFree is 0' } };
    pod.add('db', { ...LOSS, reread: 0 }).tick();
    pod.conditions = {};
    expect(causeOf(pod.tick().add('db', { reread: 9, used: 9 }).tick())).toBe('not-in-force');
  });

  it('is not an obstacle that ended just before the loss', () => {
    const pod = new WatchedPod(300).withLows();
    pod.conditions = { obstacle: { code: 'unwritten', message: '' } };
    pod.tick(1000).conditions = { doesLruLeak: true, keepFree: { keptBytes: 1n << 27n } };
    expect(causeOf(pod.tick(1000).add('db', LOSS).tick(1000))).toBe('unknown');
  });

  it("is the agent's downtime for a loss during a restart, but not for a loss before it", () => {
    expect(causeOf(new WatchedPod(300).withLows().restart().add('db', LOSS).tick())).toBe(
      'agent-not-running',
    );
    const earlier = new WatchedPod(300)
      .withLows()
      .add('db', { ...LOSS, reread: 0 })
      .tick();
    expect(causeOf(earlier.restart().add('db', { reread: 9 }).tick())).toBe('no-unprotected-cache');
  });
});

describe('a restarted agent', () => {
  const LOSS = { reclaimed: 120, used: -120, low: 3 };
  const stateAfterRereads = (pod: WatchedPod): string =>
    pod.tick().add('db', { reread: 50, used: 50 }).tick().outcome().state;

  it('does not count a loss from before the container was protected', () => {
    const pod = new WatchedPod(300, {}, null).add('db', LOSS).tick();
    expect(stateAfterRereads(pod.withLows().restart())).toBe('holds');
  });

  it('does not count a loss after the values were reset, but keeps an earlier one', () => {
    const reset = (pod: WatchedPod): WatchedPod => pod.withLows({ db: 0 }).restart();
    expect(stateAfterRereads(reset(new WatchedPod(300).withLows()).add('db', LOSS))).toBe('holds');
    expect(stateAfterRereads(reset(new WatchedPod(300).withLows().add('db', LOSS).tick()))).toBe('fails');
  });

  const STREAM = { reclaimed: 900 };
  const DELETION = { reclaimed: 900, used: -500 };
  const withoutParents = (usedMi: number): WatchedPod => new WatchedPod(usedMi).withLows({ kubepods: 0 });
  const beforeKill = ({ watch }: WatchedPod): readonly StoredContainer[] =>
    watch.all.map((one) => ({ ...one, readBytesPerSecond: undefined }));

  it('allows for what a container has read while the agent was down', () => {
    const pod = withoutParents(550).add('db', STREAM).tick();
    expect(stateAfterRereads(pod.restart().add('db', DELETION))).toBe('holds');
  });

  it('allows for those reads in its own first interval too', () => {
    const pod = withoutParents(550).restart().add('db', STREAM).tick();
    expect(stateAfterRereads(pod.add('db', DELETION))).toBe('holds');
  });

  it('allows for the reads of a container that began to stream after the last save before a kill', () => {
    const pod = withoutParents(50);
    const stored = beforeKill(pod);
    pod.add('db', { ...STREAM, used: 500 }).tick();
    expect(stateAfterRereads(pod.restart(stored).add('db', DELETION))).toBe('holds');
  });

  it('counts the loss of an idle container without low events, after a stop and after a kill', () => {
    const [stopped, killed] = [withoutParents(550), withoutParents(550)];
    const states = [stopped.restart(), killed.restart(beforeKill(killed))].map((pod) =>
      stateAfterRereads(pod.add('db', { reclaimed: 450, used: -450 })),
    );
    expect(states).toEqual(['fails', 'fails']);
  });

  it('drops the saved rereads of a cgroup whose counters have restarted from zero', () => {
    const pod = new WatchedPod(300).withLows().add('db', LOSS).tick();
    expect(stateAfterRereads(pod.restart().add('db', { reclaimed: -120 }))).toBe('holds');
  });
});

describe('a dry run after enforcing', () => {
  const LOSS = { reclaimed: 120, used: -100, reread: 20, low: 3 };
  const failing = () => new WatchedPod(300).withLows().add('db', LOSS).tick();
  const benefiting = (pod: WatchedPod) => pod.outcome(SOFT, 'dry-run').containers;

  describe.each<[string, (pod: WatchedPod) => unknown]>([
    ['a reload', (pod) => pod.watch.noteEnforced(undefined)],
    ['a restart', (pod) => pod.restart(pod.watch.all, null)],
    ['a reset and a restart', (pod) => pod.withLows({ db: 0 }).restart(pod.watch.all, null)],
  ])('through %s', (_, switchToDryRun) => {
    it('does not list an earlier loss, neither before its first sample nor when more is reread', () => {
      const pod = failing();
      expect(pod.outcome().state).toBe('fails');
      switchToDryRun(pod);
      expect(benefiting(pod)).toEqual([]);
      expect(benefiting(pod.tick(1000))).toEqual([]);
      expect(benefiting(pod.add('db', { reread: 50, used: 50 }).tick())).toEqual([]);
    });

    it('does not list a loss that the enforcing agent had not sampled yet', () => {
      const pod = new WatchedPod(300).withLows().add('db', LOSS);
      switchToDryRun(pod);
      expect(benefiting(pod.tick(1000).add('db', { reread: 50, used: 50 }).tick())).toEqual([]);
    });

    it('lists only what is lost from then on', () => {
      const pod = failing();
      switchToDryRun(pod);
      pod.tick(1000).add('db', { reclaimed: 60, used: -50, reread: 10 }).tick();
      expect(benefiting(pod)).toMatchObject([{ lostBytes: 60 * MI, rereadBytes: 10 * MI }]);
    });
  });
});

describe('protection', () => {
  const rereading = () => new WatchedPod(200).add('db', TURNOVER).tick().add('db', TURNOVER).tick();
  const containers = [{ pod: 'default/shop', container: 'db', rereadBytes: 50 * MI, lostBytes: 60 * MI }];

  it('is reported as failing until the container has gone ten minutes without a reread within its request', () => {
    const pod = rereading();
    expect(pod.outcome()).toMatchObject({ state: 'fails', containers });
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
    const pod = new WatchedPod(200, {}, null).add('db', TURNOVER).tick().add('db', TURNOVER).tick();
    expect(pod.outcome(SOFT, 'dry-run')).toMatchObject({ state: 'dry-run', containers });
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
