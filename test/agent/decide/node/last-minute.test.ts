import { expect, it } from 'vitest';
import { oomText } from '#agent/decide/explain/oom-figures.ts';
import { grownPods, withOomFigures } from '#agent/decide/node/last-minute.ts';
import { overviewContainers } from '#agent/decide/overview/containers.ts';
import type { OomKill } from '#agent/model/agent-event.ts';
import { oomKillEvent } from '#agent/report/cluster/event-content.ts';
import { watchedContainer } from '#test/fakes/node/watched-container.ts';

const MI = 1n << 20n;
const holding = (mib: bigint) => ({ anonBytes: mib * MI, currentBytes: mib * MI });
const growing = (name: string, ...mib: readonly bigint[]) => watchedContainer(name, mib.map(holding));

const START = { ...holding(100n), stalledUs: 0n, highEvents: 0n };
const FULL = { ...holding(1000n), anonBytes: 700n * MI, sharedBytes: 280n * MI, cacheBytes: 20n * MI };
const EMPTIED = { atMs: 12_000, stalledUs: 3_000_000n, highEvents: 40n, refaultedBytes: 64n * MI };
const VICTIM = watchedContainer('web', [START, EMPTIED]);
const KILL: OomKill = {
  cgroup: 'c',
  processes: 1,
  qosClass: 'Burstable',
  pod: VICTIM.pod,
  container: 'app',
  isInferred: false,
};
const EARLIER = [watchedContainer('web', [START, FULL])];

it('describes an OOM-killed container by its highest sample, not by the cgroup that the kill has emptied', () => {
  const kill = withOomFigures(
    { ...KILL, limit: { of: 'container' } },
    { containers: [VICTIM], earlier: EARLIER },
    12_000,
  );
  expect(oomText(kill)).toBe(
    "the kernel's OOM killer killed 1 process of shop/web, container app. The container reached its own limit of 1Gi. " +
      'At its highest reading, 2 s earlier, the container held 1000Mi: 700Mi anonymous (heap and stacks), 280Mi tmpfs and shared memory and 20Mi page cache. ' +
      'In the 12 s before, it grew by 880Mi, was throttled at memory.high 40 times, waited 3 s for memory and reread 64Mi that had been reclaimed',
  );
});

it('names the pods that grew before a node-wide OOM kill, but in an Event only those of the same namespace', () => {
  const other = growing('leak', 0n, 2048n);
  const containers = [VICTIM, { ...other, pod: { ...other.pod, namespace: 'lab' } }];
  const kill = withOomFigures({ ...KILL, limit: { of: 'node' } }, { containers, earlier: EARLIER }, 12_000);
  expect(oomText(kill)).toContain(
    'Just before, lab/leak grew by 2Gi within 12 s and shop/web grew by 880Mi within 12 s',
  );
  const event = oomKillEvent({ event: { kind: 'oom-kill', ...kill }, mode: 'enforce', wallMs: 0 }, 'n1');
  expect(event?.message).toMatch(/The node ran out of memory.*700Mi anonymous.*Just before, shop\/web grew/);
});

it('does not describe an OOM kill with samples from an earlier run of the container', () => {
  const containers = [{ ...VICTIM, endedAtMs: 12_000 }];
  expect(withOomFigures(KILL, { containers, earlier: containers }, 40_000).memory).toBeUndefined();
});

it('does not count page cache, drift, a small share of the growth or an ended container as growth', () => {
  const containers = [
    watchedContainer('reader', [{}, { currentBytes: 900n * MI, cacheBytes: 900n * MI }]),
    growing('small', 0n, 20n),
    growing('leak', 100n, 460n),
    { ...growing('ended', 0n, 500n), endedAtMs: 0 },
  ];
  expect(grownPods(containers, 10_000)).toMatchObject([
    { name: 'leak', grownBytes: 360n * MI, overMs: 10_000 },
  ]);
  expect(grownPods([growing('drift', 100n, 104n)], 10_000)).toEqual([]);
});

it('the overview shows per-minute rates, but none before the second sample, and no stall without PSI', () => {
  const shown = (nowMs: number, container = VICTIM) =>
    [...overviewContainers([container], nowMs).values()].flat();
  expect(shown(12_000)).toMatchObject([
    { stallPercent: 25, highHitsPerMinute: 200, refaultedBytesPerMinute: 320 << 20 },
  ]);
  expect(shown(80_000)).toMatchObject([{ stallPercent: 0, highHits: 40, highHitsPerMinute: 0 }]);
  expect(shown(0, watchedContainer('new', [START]))).toMatchObject([
    { stallPercent: null, highHitsPerMinute: null },
  ]);
  expect(shown(10_000, growing('plain', 1n, 1n))).toMatchObject([
    { stallPercent: null, refaultedBytesPerMinute: 0 },
  ]);
});
