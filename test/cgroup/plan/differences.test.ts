import { describe, expect, it } from 'vitest';
import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import { compareWithFiles, differencesOf } from '#cgroup/plan/diff.ts';
import type { Limit, MemoryFile } from '#cgroup/tree/memory-files.ts';
import { FakeTree } from '#test/fakes/files/tree.ts';

function desired(cgroup: string | null, file: MemoryFile, limit: Limit): DesiredValue {
  return {
    level: 'pod',
    namespace: 'a',
    pod: 'b',
    uid: 'u',
    container: null,
    qosClass: 'Burstable',
    cgroup,
    file,
    desired: limit,
    reason: `to ${limit}`,
  };
}

describe('reading differences', () => {
  const tree = new FakeTree({
    'kubepods/memory.min': '8192\n',
    'kubepods/memory.low': '4096\n',
    'kubepods/podx/memory.min': '0\n',
    'kubepods/podx/memory.low': '0\n',
    'kubepods/podx/memory.high': 'max\n',
    'kubepods/pody/memory.min': 'junk\n',
    'kubepods/pody/memory.low': { failed: 'EACCES' },
    'kubepods/pody/memory.high': { failed: 'ENODEV' },
  });
  const values = [
    desired('kubepods', 'memory.min', 4096n),
    desired('kubepods', 'memory.low', 4096n),
    desired('kubepods/podx', 'memory.min', 4096n),
    desired('kubepods/podx', 'memory.low', 0n),
    desired('kubepods/podx', 'memory.high', 12288n),
    desired('kubepods/pody', 'memory.min', 4096n),
    desired('kubepods/pody', 'memory.low', 4096n),
    desired('kubepods/pody', 'memory.high', 'max'),
    desired('kubepods/gone', 'memory.min', 0n),
    desired(null, 'memory.min', 0n),
  ];

  it('returns the pending writes in write order, counts the rest, and names each unreadable file once', () => {
    const found = differencesOf(compareWithFiles(values, tree));
    expect(
      found.differing.map(({ cgroup, file, current, desired: to, action, reason }) =>
        [cgroup, file, current, to, action, reason].join(' '),
      ),
    ).toEqual([
      'kubepods/podx memory.min 0 4096 write to 4096',
      'kubepods/pody memory.min  4096 write to 4096',
      'kubepods/pody memory.low  4096 write to 4096',
      'kubepods/podx memory.high max 12288 write to 12288',
      'kubepods memory.min 8192 4096 write to 4096',
    ]);
    expect(found.summary).toEqual({ write: 5, keep: 2, missing: 3 });
    expect(found.warnings).toEqual([
      {
        code: 'unreadable-file',
        message: '/node/kubepods/pody/memory.min is not a number of bytes; its value counts as unknown',
        cgroup: 'kubepods/pody',
        pod: null,
        path: 'kubepods/pody/memory.min',
      },
      {
        code: 'unreadable-file',
        message: '/node/kubepods/pody/memory.low cannot be read: permission denied (EACCES)',
        cgroup: 'kubepods/pody',
        pod: null,
        path: 'kubepods/pody/memory.low',
      },
    ]);
  });

  it('reads the file of each desired value once, and lists no directory', () => {
    const before = tree.reads.length;
    compareWithFiles(values, tree);
    expect(tree.reads.slice(before)).toEqual(
      values.flatMap(({ cgroup, file }) => (cgroup === null ? [] : [`${cgroup}/${file}`])),
    );
  });

  it('finds no differences in a tree that has all desired values', () => {
    expect(differencesOf(compareWithFiles(values.slice(3, 4), tree))).toEqual({
      differing: [],
      summary: { write: 0, keep: 1, missing: 0 },
      warnings: [],
    });
  });
});
