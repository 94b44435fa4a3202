import { describe, expect, it } from 'vitest';
import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import { compareWithFiles, summarize } from '#cgroup/plan/diff.ts';
import { cgroupTree, type FakeTree } from '#test/fakes/files/tree.ts';

function desired(
  cgroup: string | null,
  file: DesiredValue['file'],
  value: DesiredValue['desired'],
): DesiredValue {
  const owner = {
    level: 'pod',
    namespace: 'a',
    pod: 'b',
    uid: 'u',
    container: null,
    qosClass: 'Burstable',
  } as const;
  return { ...owner, cgroup, file, desired: value, reason: 'because' };
}

const WANTED = [
  desired('kubepods/podx', 'memory.min', 4096n),
  desired('kubepods/podx', 'memory.low', 0n),
  desired('kubepods/podx', 'memory.high', 'max'),
  desired('kubepods/gone', 'memory.min', 1n),
  desired(null, 'memory.high', 8192n),
];

function lines(tree: FakeTree | undefined): readonly string[] {
  return compareWithFiles(WANTED, tree).entries.map(
    ({ cgroup, file, current, desired: wanted, action }) =>
      `${cgroup ?? '-'} ${file} ${current ?? 'null'} -> ${wanted} ${action}`,
  );
}

const TREE = { kubepods: {}, 'kubepods/podx': { min: 8192n, low: 0n, high: 12288n } } as const;

describe('compareWithFiles', () => {
  it('compares with the tree and puts the changes in write order', () => {
    expect(lines(cgroupTree(TREE))).toEqual([
      'kubepods/gone memory.min null -> 1 missing',
      'kubepods/podx memory.low 0 -> 0 keep',
      'kubepods/podx memory.high 12288 -> max write',
      '- memory.high null -> 8192 missing',
      'kubepods/podx memory.min 8192 -> 4096 write',
    ]);
  });

  it('offline, plans a write for every value, assuming the defaults of the kernel', () => {
    expect(lines(undefined)).toEqual([
      'kubepods/gone memory.min null -> 1 write',
      'kubepods/podx memory.min null -> 4096 write',
      'kubepods/podx memory.low null -> 0 write',
      'kubepods/podx memory.high null -> max write',
      '- memory.high null -> 8192 write',
    ]);
  });

  it('plans a write for an unreadable file, and marks an absent one as missing', () => {
    const tree = cgroupTree(TREE)
      .write('kubepods/podx/memory.min', { failed: 'EACCES' })
      .write('kubepods/podx/memory.low', '')
      .remove('kubepods/podx/memory.high');
    expect(lines(tree)).toEqual([
      'kubepods/gone memory.min null -> 1 missing',
      'kubepods/podx memory.min null -> 4096 write',
      'kubepods/podx memory.low null -> 0 write',
      'kubepods/podx memory.high null -> max missing',
      '- memory.high null -> 8192 missing',
    ]);
  });

  it('copies every field of the desired value into the entry', () => {
    expect(compareWithFiles([desired('x', 'memory.low', 5n)], undefined).entries).toEqual([
      {
        level: 'pod',
        namespace: 'a',
        pod: 'b',
        uid: 'u',
        container: null,
        qosClass: 'Burstable',
        cgroup: 'x',
        file: 'memory.low',
        current: null,
        desired: '5',
        action: 'write',
        reason: 'because',
      },
    ]);
  });
});

describe('summarize', () => {
  it('counts the actions', () => {
    const { entries } = compareWithFiles(WANTED, undefined);
    expect(summarize(entries)).toEqual({ write: 5, keep: 0, missing: 0 });
    const mixed = entries.map((entry, index) => ({
      ...entry,
      action: index === 0 ? ('keep' as const) : index < 3 ? ('missing' as const) : ('write' as const),
    }));
    expect(summarize(mixed)).toEqual({ write: 2, keep: 1, missing: 2 });
    expect(summarize([])).toEqual({ write: 0, keep: 0, missing: 0 });
  });
});
