import { describe, expect, it } from 'vitest';
import { createCgroupEvictor } from '#agent/act/eviction/evict-cgroup.ts';
import { dryEvictor } from '#agent/assembly/agent/eviction/evictors.ts';
import type { EvictionOutcome } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { CgroupIdentity } from '#agent/ports.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { FakeKernel, type KernelLimits } from '#test/fakes/kernel/fake-kernel.ts';

const UID = '6a4f2e3b-1c9d-4a5e-8f7b-2d3e4f5a6b7c';
const POD = `kubepods/burstable/pod${UID}`;
const SLICE = `kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod${UID.replaceAll('-', '_')}.slice`;
const APP = 'aaaa1111';
const PROXY = 'bbbb2222';
const SANDBOX = 'ffff9999';

function podWith(ids: readonly string[] = [APP, PROXY]): Pod {
  return podOf({
    name: 'web',
    metadata: { uid: UID },
    spec: { containers: ids.map((_, index) => ({ name: `c${index}` })) },
    status: {
      containerStatuses: ids.map((id, index) => ({ name: `c${index}`, containerID: `containerd://${id}` })),
    },
  });
}

interface Scene {
  readonly kernel: FakeKernel;
  readonly place: CgroupIdentity;
}

/** A pod of two containers and a sandbox; the app ends 50 ms after it is asked to, the proxy after 200 ms. */
function scene(limits: KernelLimits = {}, proxy: 'ends' | 'ignores' = 'ends'): Scene {
  const kernel = new FakeKernel(limits);
  const inode = kernel.cgroup(POD);
  kernel.cgroup(`${POD}/${SANDBOX}`, { pid: 10 });
  kernel.cgroup(`${POD}/${APP}`, { pid: 20, endsInMs: 50 }, { pid: 21, parentPid: 20 });
  kernel.cgroup(`${POD}/${PROXY}`, {
    pid: 30,
    ...(proxy === 'ends' ? { endsInMs: 200 } : {}),
  });
  return { kernel, place: { cgroup: POD, inode } };
}

interface Evicted {
  readonly outcome: EvictionOutcome;
  readonly log: readonly string[];
  readonly held: number;
}

async function evict(
  { kernel, place }: Scene,
  options: {
    graceS?: number;
    signal?: AbortSignal;
    pod?: Pod;
    place?: CgroupIdentity;
    signals?: boolean;
  } = {},
): Promise<Evicted> {
  const evictor = createCgroupEvictor({
    control: kernel.control,
    processes: options.signals === false ? undefined : kernel.processes,
    clock: kernel,
  });
  const outcome = await evictor.evict(
    {
      pod: options.pod ?? podWith(),
      place: 'place' in options ? options.place : place,
      gracePeriodSeconds: options.graceS ?? 2,
    },
    options.signal ?? new AbortController().signal,
  );
  return { outcome, log: kernel.log, held: kernel.held };
}

describe('the cgroup evictor', () => {
  it('sends SIGTERM to the main process of each container, and kills what is left after the grace period', async () => {
    expect(await evict(scene({}, 'ignores'), { graceS: 1 })).toEqual({
      outcome: { kind: 'gone' },
      log: [
        '0 SIGTERM 20',
        '0 SIGTERM 30',
        `1000 kill ${POD}/${APP}`,
        `1000 kill ${POD}/${PROXY}`,
        `1000 kill ${POD}`,
      ],
      held: 0,
    });
  });

  it('kills the sandbox last, without waiting out the grace period once all containers have exited', async () => {
    const { kernel, place } = scene();
    kernel.at(60, () => {
      kernel.remove(`${POD}/${APP}`);
    });
    const { outcome, log } = await evict({ kernel, place }, { graceS: 30 });
    expect(outcome).toEqual({ kind: 'gone' });
    expect(log.slice(2)).toEqual([
      expect.stringMatching(new RegExp(`^2[0-9]{2} kill ${POD}/${PROXY}$`)),
      expect.stringMatching(new RegExp(`^2[0-9]{2} kill ${POD}$`)),
    ]);
  });

  it('kills nothing if the whole pod exits by itself', async () => {
    const { kernel, place } = scene();
    kernel.at(70, () => {
      kernel.remove(POD);
    });
    const { outcome, log } = await evict({ kernel, place });
    expect(outcome).toEqual({ kind: 'gone' });
    expect(log.filter((line) => line.includes('kill'))).toEqual([]);
  });

  it('kills at once with a grace period of 0', async () => {
    expect(await evict(scene(), { graceS: 0 })).toEqual({
      outcome: { kind: 'gone' },
      log: [`0 kill ${POD}/${APP}`, `0 kill ${POD}/${PROXY}`, `0 kill ${POD}`],
      held: 0,
    });
  });

  it('kills at once if no process could get SIGTERM', async () => {
    const { outcome, log } = await evict(scene({ signals: 'EPERM' }), { graceS: 30 });
    expect(outcome).toEqual({ kind: 'gone' });
    expect(log[0]).toBe(`0 kill ${POD}/${APP}`);
  });

  it('finds the containers under the systemd driver, and not their monitors', async () => {
    const kernel = new FakeKernel();
    const inode = kernel.cgroup(SLICE);
    kernel.cgroup(`${SLICE}/cri-containerd-${APP}.scope`, { pid: 20, endsInMs: 5 });
    kernel.cgroup(`${SLICE}/cri-containerd-${SANDBOX}.scope`, { pid: 10 });
    kernel.cgroup(`${SLICE}/crio-conmon-${APP}.scope`, { pid: 11 });
    const { outcome, log } = await evict({ kernel, place: { cgroup: SLICE, inode } });
    expect(outcome).toEqual({ kind: 'gone' });
    expect(log.filter((line) => line.includes('SIGTERM'))).toEqual(['0 SIGTERM 20']);
    expect(log.filter((line) => line.includes('kill')).map((line) => line.replace(/^\d+ /, ''))).toEqual([
      `kill ${SLICE}/cri-containerd-${APP}.scope`,
      `kill ${SLICE}`,
    ]);
  });

  it.each([
    [0, 'it has ended'],
    [300, 'it has ended'],
    [5000, 'a second has passed'],
  ])('with a conmon that exits after %i ms, kills the rest of the pod once %s', async (lastsMs) => {
    const kernel = new FakeKernel();
    const inode = kernel.cgroup(SLICE);
    kernel.cgroup(`${SLICE}/crio-${APP}.scope`, { pid: 20, endsInMs: 0 });
    kernel.cgroup(`${SLICE}/crio-conmon-${APP}.scope`, { pid: 21, endsInMs: lastsMs });
    kernel.cgroup(`${SLICE}/crio-${SANDBOX}.scope`, { pid: 10 });
    kernel.cgroup(`${SLICE}/crio-conmon-${SANDBOX}.scope`, { pid: 11 });
    kernel.processes.hold(21)?.signal('SIGTERM');
    const { log } = await evict({ kernel, place: { cgroup: SLICE, inode } });
    const killedAtMs = Number.parseInt(log.find((line) => line.endsWith(`kill ${SLICE}`)) ?? '', 10);
    expect(killedAtMs).toBeGreaterThanOrEqual(Math.min(lastsMs, 1000));
    expect(killedAtMs).toBeLessThan(Math.min(lastsMs, 1000) + 200);
  });

  it('sends SIGTERM to a container that was restarted since the pod was listed, but not to the sandbox', async () => {
    const restarted = scene();
    restarted.kernel.usedBytes.set(`${POD}/${APP}`, 2 ** 30);
    const { log } = await evict(restarted, { pod: podWith(['dead0000', PROXY]) });
    expect(log.filter((line) => line.includes('SIGTERM'))).toEqual(['0 SIGTERM 20', '0 SIGTERM 30']);
  });

  it('sends SIGTERM in every cgroup of the pod if none of its containers is known', async () => {
    const { log } = await evict(scene(), { pod: podWith(['cccc3333']) });
    expect(log.filter((line) => line.includes('SIGTERM'))).toEqual([
      '0 SIGTERM 20',
      '0 SIGTERM 30',
      '0 SIGTERM 10',
    ]);
  });

  it("sends SIGTERM to a process that runs directly in the pod's cgroup", async () => {
    const kernel = new FakeKernel();
    const inode = kernel.cgroup(POD, { pid: 40, endsInMs: 30 });
    const { outcome, log } = await evict({ kernel, place: { cgroup: POD, inode } });
    expect(outcome).toEqual({ kind: 'gone' });
    expect(log).toEqual(['0 SIGTERM 40']);
  });

  it('sends SIGTERM to the main process of a container with nested cgroups', async () => {
    const kernel = new FakeKernel();
    const inode = kernel.cgroup(POD);
    kernel.cgroup(`${POD}/${APP}`);
    kernel.cgroup(`${POD}/${APP}/system.slice`, { pid: 22, parentPid: 23, startTicks: 5n });
    kernel.cgroup(`${POD}/${APP}/init.scope`, { pid: 23, startTicks: 4n });
    const { log } = await evict({ kernel, place: { cgroup: POD, inode } });
    expect(log[0]).toBe('0 SIGTERM 23');
  });
});

describe('a pod is not evicted', () => {
  it.each<[string, Parameters<typeof evict>[1], EvictionOutcome]>([
    [
      'it has no cgroup here',
      { place: undefined },
      { kind: 'refused', why: 'it has no cgroup on this node' },
    ],
    [
      'its cgroup was recreated since it was read',
      { place: { cgroup: POD, inode: 1n } },
      { kind: 'refused', why: `${POD} was removed and recreated` },
    ],
    [
      'the cgroup is of another pod',
      { pod: podOf({ metadata: { uid: '00000000-1c9d-4a5e-8f7b-2d3e4f5a6b7c' } }) },
      { kind: 'refused', why: `${POD} does not carry the UID of the pod; it is left alone` },
    ],
    [
      'the pod has no UID',
      { pod: podOf() },
      { kind: 'refused', why: `${POD} does not carry the UID of the pod; it is left alone` },
    ],
    [
      'the cgroup is a whole tier',
      { place: { cgroup: 'kubepods/burstable', inode: 1n } },
      { kind: 'refused', why: 'kubepods/burstable does not carry the UID of the pod; it is left alone' },
    ],
    [
      'the agent has already stopped',
      { signal: AbortSignal.abort() },
      { kind: 'still-there', why: 'the agent stopped before anything was done' },
    ],
  ])('when %s', async (_, options, outcome) => {
    expect(await evict(scene(), options)).toEqual({ outcome, log: [], held: 0 });
  });

  it('when nodeqos itself runs in it', async () => {
    const kernel = new FakeKernel();
    const inode = kernel.cgroup(POD);
    kernel.cgroup(`${POD}/${APP}`, { pid: 1 });
    expect(await evict({ kernel, place: { cgroup: POD, inode } })).toEqual({
      outcome: { kind: 'refused', why: 'nodeqos itself runs in this pod' },
      log: [],
      held: 0,
    });
  });
});

describe('a pod that exits while it is evicted', () => {
  it('is reported as gone if its cgroup is removed or empty', async () => {
    const kernel = new FakeKernel();
    const inode = kernel.cgroup(POD);
    expect(await evict({ kernel, place: { cgroup: POD, inode } })).toEqual({
      outcome: { kind: 'gone' },
      log: [],
      held: 0,
    });
    kernel.remove(POD);
    expect((await evict({ kernel, place: { cgroup: POD, inode } })).outcome).toEqual({ kind: 'gone' });
  });

  it('is reported as gone if it is recreated during its grace period, and the new pod is not touched', async () => {
    const { kernel, place } = scene({}, 'ignores');
    kernel.at(300, () => {
      kernel.cgroup(POD);
      kernel.cgroup(`${POD}/${APP}`, { pid: 50 });
    });
    const { outcome, log, held } = await evict({ kernel, place });
    expect(outcome).toEqual({ kind: 'gone' });
    expect(log.slice(2)).toEqual([]);
    expect(held).toBe(0);
    expect(kernel.processes.facts(50)).toBeDefined();
  });
});

describe('obstacles to a cgroup eviction', () => {
  it('a process that survives the kill gives still-there, with the number of processes', async () => {
    const { kernel, place } = scene();
    kernel.cgroup(`${POD}/${PROXY}`, { pid: 30, diesInMs: undefined });
    expect((await evict({ kernel, place }, { graceS: 0 })).outcome).toEqual({
      kind: 'still-there',
      why: 'it still has 1 process 29 s after it was killed',
    });
    expect(kernel.nowMs()).toBe(29_000);
  });

  it('a failed write to cgroup.kill gives still-there, with the error', async () => {
    const { outcome, held } = await evict(scene({ writes: 'cgroup.kill: permission denied' }));
    expect(outcome).toEqual({ kind: 'still-there', why: 'cgroup.kill: permission denied' });
    expect(held).toBe(0);
  });

  it('a pod that was already frozen is signalled without being thawed', async () => {
    const { kernel, place } = scene();
    kernel.freeze(POD);
    const { log } = await evict({ kernel, place });
    expect(log.filter((line) => line.includes('thaw') || line.includes('freeze'))).toEqual([]);
    expect(log[0]).toBe('0 SIGTERM 20');
  });
});

describe('on a kernel without cgroup.kill', () => {
  it('kills every process of the pod', async () => {
    expect(await evict(scene({ hasKill: false }), { graceS: 0 })).toEqual({
      outcome: { kind: 'gone' },
      log: ['0 SIGKILL 10', '0 SIGKILL 20', '0 SIGKILL 21', '0 SIGKILL 30'],
      held: 0,
    });
  });

  it('kills processes that were forked meanwhile in another round', async () => {
    const { kernel, place } = scene({ hasKill: false });
    kernel.at(5, () => kernel.cgroup(`${POD}/late`, { pid: 60 }));
    const { outcome, log } = await evict({ kernel, place }, { graceS: 0 });
    expect(outcome).toEqual({ kind: 'gone' });
    expect(log.at(-1)).toMatch(/^[0-9]+ SIGKILL 60$/);
  });

  it('says which process could not be killed', async () => {
    const { outcome } = await evict(scene({ hasKill: false, signals: 'EPERM' }), { graceS: 0 });
    expect(outcome).toEqual({ kind: 'still-there', why: 'process 30 could not be killed (EPERM)' });
  });
});

describe('stopping the agent during a cgroup eviction', () => {
  it('prevents any further kill, and leaves nothing frozen', async () => {
    const end = new AbortController();
    const { kernel, place } = scene({}, 'ignores');
    kernel.at(400, () => {
      end.abort();
    });
    const { outcome, log, held } = await evict({ kernel, place }, { graceS: 30, signal: end.signal });
    expect(outcome).toEqual({
      kind: 'still-there',
      why: 'the agent stopped before the grace period was over; nothing was killed',
    });
    expect(log).toEqual(['0 SIGTERM 20', '0 SIGTERM 30']);
    expect(kernel.isFrozen(POD)).toBe(false);
    expect(held).toBe(0);
  });

  it('ends the wait for a killed pod to go away', async () => {
    const end = new AbortController();
    const { kernel, place } = scene();
    kernel.cgroup(`${POD}/${PROXY}`, { pid: 30, diesInMs: undefined });
    kernel.at(400, () => {
      end.abort();
    });
    expect((await evict({ kernel, place }, { graceS: 0, signal: end.signal })).outcome).toEqual({
      kind: 'still-there',
      why: 'it was killed, and the agent stopped before it was gone',
    });
    expect(kernel.nowMs()).toBe(400);
  });
});

describe('the cgroup evictor on a fake tree', () => {
  it.each([
    ['whose PIDs are not real', { isCgroup2: true }, false],
    ['that is no cgroup2 filesystem', { isCgroup2: false }, true],
  ])('%s: only cgroup.kill is written, at once', async (_, limits, signals) => {
    expect(await evict(scene(limits), { graceS: 30, signals })).toEqual({
      outcome: { kind: 'gone' },
      log: [`0 kill ${POD}/${APP}`, `0 kill ${POD}/${PROXY}`, `0 kill ${POD}`],
      held: 0,
    });
  });

  it('waits half a minute for the simulated kernel', async () => {
    const { kernel, place } = scene({ isCgroup2: false });
    kernel.cgroup(`${POD}/${PROXY}`, { pid: 30, diesInMs: 29_001 });
    expect((await evict({ kernel, place })).outcome).toEqual({
      kind: 'still-there',
      why: 'cgroup.kill was written, but a fake node has no kernel to act on it; nodeqos fake-tree --grow POD plays one',
    });
  });

  it('reports a missing cgroup.kill', async () => {
    const { outcome } = await evict(scene({ isCgroup2: false, hasKill: false }), { signals: false });
    expect(outcome).toEqual({
      kind: 'still-there',
      why: `${POD} has no cgroup.kill, so nothing was killed`,
    });
  });
});

describe('the dry evictor', () => {
  it('does nothing and returns dry-run', async () => {
    const target = { pod: podOf(), place: undefined, gracePeriodSeconds: 1 };
    expect(dryEvictor.name).toBe('dry');
    expect(await dryEvictor.evict(target, new AbortController().signal)).toEqual({ kind: 'dry-run' });
  });
});

describe('the cgroup evictor with a runtime that sends the stop signals', () => {
  it.each([
    ['sends no SIGTERM if the containers exit', true, [`400 kill ${POD}`]],
    [
      'sends SIGTERM itself if the runtime fails, and keeps the deadline',
      false,
      ['400 SIGTERM 20', '400 SIGTERM 30', `1000 kill ${POD}`],
    ],
  ])('%s', async (_, haveExited, expected) => {
    const { kernel, place } = scene({}, 'ignores');
    const evictor = createCgroupEvictor({
      control: kernel.control,
      processes: kernel.processes,
      clock: kernel,
      stopContainers: (_target, signal) => kernel.sleep(400, signal).then(() => haveExited),
    });
    await evictor.evict({ pod: podWith(), place, gracePeriodSeconds: 1 }, new AbortController().signal);
    expect(kernel.log.filter((line) => line.includes('SIGTERM') || line.endsWith(`kill ${POD}`))).toEqual(
      expected,
    );
  });
});
