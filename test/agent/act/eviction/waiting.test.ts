import { describe, expect, it } from 'vitest';
import type { Processes, ProcessFacts } from '#agent/act/eviction/processes.ts';
import { mainProcess, thawLeftBehind } from '#agent/act/eviction/terminate.ts';
import { waitUntil } from '#agent/act/eviction/wait.ts';
import { FakeKernel } from '#test/fakes/kernel/fake-kernel.ts';

const NEVER = new AbortController().signal;

describe('waitUntil', () => {
  it('returns at once if the condition already holds', async () => {
    const clock = new FakeKernel();
    expect(await waitUntil(clock, () => true, 0, NEVER)).toBe('met');
    expect(clock.nowMs()).toBe(0);
  });

  it('polls often at first, and every tenth of a second later', async () => {
    const clock = new FakeKernel();
    const looks: number[] = [];
    expect(
      await waitUntil(
        clock,
        () => {
          looks.push(Math.round(clock.nowMs()));
          return false;
        },
        500,
        NEVER,
      ),
    ).toBe('timed-out');
    expect(looks).toEqual([0, 5, 13, 24, 41, 66, 104, 161, 246, 346, 446, 500]);
  });

  it('checks the condition once more at the deadline', async () => {
    const clock = new FakeKernel();
    expect(await waitUntil(clock, () => clock.nowMs() >= 500, 500, NEVER)).toBe('met');
  });

  it('returns when the abort signal fires', async () => {
    const clock = new FakeKernel();
    const end = new AbortController();
    clock.at(30, () => {
      end.abort();
    });
    expect(await waitUntil(clock, () => false, 500, end.signal)).toBe('aborted');
    expect(clock.nowMs()).toBe(30);
  });
});

describe('the main process of a container', () => {
  it.each<[string, Record<number, [parent: number, start: number]>, number | undefined]>([
    ['is its only process', { 40: [7, 900] }, 40],
    ['is undefined if no process is visible', {}, undefined],
    ['is the parent of the others, whatever their PIDs', { 40: [41, 900], 41: [7, 800] }, 41],
    [
      "is the older of two whose parents are outside, because the younger was exec'd into it",
      { 40: [7, 900], 41: [7, 800] },
      41,
    ],
    ['is the parent, even if its child has the same start time', { 40: [41, 800], 41: [7, 800] }, 41],
    ['is the parent, even if its child seems older', { 40: [41, 700], 41: [7, 800] }, 41],
    ['is the one with the lower PID, all else being equal', { 41: [7, 800], 40: [7, 800] }, 40],
    ['is the oldest if the parents form a cycle', { 40: [41, 900], 41: [40, 800] }, 41],
  ])('%s', (_, facts, expected) => {
    const pids = [...Object.keys(facts).map(Number), 99];
    expect(mainProcess(pids, seeing(facts))).toBe(expected);
    expect(mainProcess(pids.toReversed(), seeing(facts))).toBe(expected);
  });

  function seeing(facts: Record<number, [number, number]>): Processes {
    return {
      ownPid: 1,
      hold: () => undefined,
      facts: (pid): ProcessFacts | undefined => {
        const known = facts[pid];
        return known && { parentPid: known[0], startTicks: BigInt(known[1]) };
      },
    };
  }
});

describe('a pod that an agent left frozen', () => {
  it('is thawed', async () => {
    const kernel = new FakeKernel();
    const inode = kernel.cgroup('pod');
    kernel.freeze('pod');
    expect(await thawLeftBehind(kernel.control, { cgroup: 'pod', inode }, kernel)).toBeUndefined();
    expect(kernel.log).toEqual(['0 thaw pod']);
    expect(kernel.held).toBe(0);
  });

  it('is not touched if its cgroup was recreated', async () => {
    const kernel = new FakeKernel();
    const inode = kernel.cgroup('pod');
    kernel.freeze('pod');
    expect(
      await thawLeftBehind(kernel.control, { cgroup: 'pod', inode: inode + 1n }, kernel),
    ).toBeUndefined();
    expect(kernel.log).toEqual([]);
  });

  it('is not touched if it is no longer frozen', async () => {
    const kernel = new FakeKernel();
    const inode = kernel.cgroup('pod');
    expect(await thawLeftBehind(kernel.control, { cgroup: 'pod', inode }, kernel)).toBeUndefined();
    expect(kernel.log).toEqual([]);
  });

  it('is thawed by a later attempt if the kernel is out of memory at first', async () => {
    const limits = { writes: 'pod/cgroup.freeze: out of memory' };
    const kernel = new FakeKernel(limits);
    const inode = kernel.cgroup('pod');
    kernel.freeze('pod');
    const clock = { sleep: () => Promise.resolve(delete limits.writes) };
    expect(await thawLeftBehind(kernel.control, { cgroup: 'pod', inode }, clock)).toBeUndefined();
    expect(kernel.isFrozen('pod')).toBe(false);
  });

  it('gives an error if it cannot be thawed', async () => {
    const kernel = new FakeKernel({ writes: 'pod/cgroup.freeze: permission denied' });
    const inode = kernel.cgroup('pod');
    kernel.freeze('pod');
    expect(await thawLeftBehind(kernel.control, { cgroup: 'pod', inode }, kernel)).toBe(
      'pod/cgroup.freeze: permission denied',
    );
    expect(kernel.held).toBe(0);
  });
});
