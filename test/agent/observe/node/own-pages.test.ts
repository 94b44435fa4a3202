import { describe, expect, it } from 'vitest';
import { memoryHeadroom } from '#agent/decide/node/memory-headroom.ts';
import { countingOwnPages, readHiddenMemory } from '#agent/observe/node/own-memory.ts';
import type { NodeRoot } from '#agent/observe/node/root.ts';
import type { NodeReader } from '#agent/ports.ts';
import { headroomCheck } from '#agent/tools/doctor/rules/pressure-checks.ts';
import { hard, readingsOf, soft } from '#test/fakes/eviction/eviction.ts';
import { MI } from '#test/fakes/eviction/ranking.ts';
import { LiteralTree } from '#test/fakes/files/literal-tree.ts';

type Files = Readonly<Record<string, string>>;
const SERVICE = 'nodeqos.slice/nodeqos.service';

function agentIn(cgroup: string): Files {
  return {
    'nodeqos.slice/memory.min': `${128n * MI}\n`,
    [`${cgroup}/memory.min`]: `${128n * MI}\n`,
    [`${cgroup}/memory.current`]: `${100n * MI}\n`,
    [`${cgroup}/memory.stat`]: `inactive_file ${50n * MI}\nactive_file ${10n * MI}\n`,
  };
}

function rootOf(cgroups: Files, files: Files = {}): NodeRoot {
  return {
    kind: 'folder',
    name: 'node',
    isFake: true,
    files: new LiteralTree(files),
    cgroups: new LiteralTree(cgroups),
  };
}

/** In MiB, of a memory.available of 120Mi. */
function takenOff(root: NodeRoot, memAvailableMib = 80n): bigint {
  const readings = readingsOf({ 'memory.available': '120Mi' });
  const eyes: NodeReader = {
    signals: () => ({
      readings,
      memAvailableBytes: memAvailableMib * MI,
      layout: 'single',
      unavailableReasons: [],
    }),
    pods: () => ({ pods: [], ageMs: 0 }),
    usage: () => new Map(),
    isRunning: () => false,
    placeOf: () => undefined,
  };
  const reading = countingOwnPages(eyes, root).signals(0).readings.get('memory.available');
  expect(reading?.available).toBe(120n * MI);
  return (reading?.ownProtectedBytes ?? 0n) / MI;
}

describe("the agent's own page cache", () => {
  it.each<[string, Files, bigint]>([
    ['is subtracted from available memory if memory.min covers it', {}, 50n],
    [
      'is subtracted less by the usage above memory.min',
      { [`${SERVICE}/memory.current`]: `${148n * MI}\n` },
      30n,
    ],
    ["is subtracted only up to its slice's protection", { 'nodeqos.slice/memory.min': `${60n * MI}\n` }, 10n],
    ['is not subtracted without protection', { [`${SERVICE}/memory.min`]: '0\n' }, 0n],
    ['is not subtracted if it cannot be read', { [`${SERVICE}/memory.current`]: '!EIO' }, 0n],
  ])('%s', (_, changed, mib) => {
    expect(takenOff(rootOf({ ...agentIn(SERVICE), ...changed }))).toBe(mib);
  });

  it("is found through the process's cgroup if the agent runs outside the shipped unit", () => {
    expect(takenOff(rootOf(agentIn('agent'), { 'proc/self/cgroup': '0::/agent\n' }))).toBe(50n);
  });

  it('is not subtracted to the extent that the kernel can reclaim other active page cache instead', () => {
    expect([1300n, 180n, 160n, 130n].map((mib) => takenOff(rootOf(agentIn(SERVICE)), mib))).toEqual([
      0n,
      0n,
      20n,
      50n,
    ]);
  });
});

describe('the headroom between a threshold and an OOM kill', () => {
  const meminfo = 'MemTotal: 2097152 kB\nSUnreclaim: 61440 kB\nKernelStack: 10240 kB\nPageTables: 30720 kB\n';

  function makeRoomRecordOf(threshold = hard('memory.available', '100Mi'), text = meminfo) {
    const files = { 'proc/meminfo': text, 'proc/sys/vm/min_free_kbytes': '20480\n' };
    const hidden = readHiddenMemory(rootOf(agentIn(SERVICE), files));
    return hidden && memoryHeadroom([threshold], hidden);
  }

  it("is the threshold less the kernel's memory and reserve", () => {
    const room = makeRoomRecordOf(hard('memory.available', '25%'));
    expect(room).toEqual({
      thresholdBytes: 512n * MI,
      kernelBytes: 120n * MI,
      ownProtectedBytes: 50n * MI,
      roomBytes: 392n * MI,
    });
    expect(headroomCheck(room).state).toBe('ok');
  });

  it('is zero if the kernel uses more than the threshold, and doctor suggests a sufficient threshold', () => {
    const { state, found, remedy } = headroomCheck(makeRoomRecordOf());
    expect(state).toBe('warning');
    expect(found).toContain('leaves no room');
    expect(remedy).toContain('to 400Mi');
  });

  it('is reported as unknown, with the reason, if meminfo or a hard threshold is missing', () => {
    expect(headroomCheck(makeRoomRecordOf(undefined, 'MemTotal: 2097152 kB\n')).found).toContain(
      'is not known',
    );
    expect(headroomCheck(makeRoomRecordOf(undefined, '')).state).toBe('not-known');
    expect(headroomCheck(makeRoomRecordOf(soft('memory.available', '1Gi', 30))).found).toContain(
      'no hard threshold',
    );
  });
});
