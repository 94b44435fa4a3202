import { describe, expect, it } from 'vitest';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { MemoryStat, readMemoryStat } from '#cgroup/tree/memory-stat.ts';

describe('MemoryStat', () => {
  it('tells a missing or malformed key from a value of 0', () => {
    const stat = new MemoryStat('anon 0\nfile_mapped 7\nshmem x\n');
    expect([stat.bytes('anon'), stat.bytes('file'), stat.bytes('shmem')]).toEqual([0n, undefined, undefined]);
    expect([stat.reclaimedPages, stat.fileRefaultPages, stat.anonRefaultPages]).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
  });

  it('counts a missing key as 0 in a sum', () => {
    expect(new MemoryStat('anon 3\nshmem 4\n').sumBytes('anon', 'file', 'shmem')).toBe(7n);
  });

  it.each([
    ['Linux 5.9 and later', 'workingset_refault_anon 2\nworkingset_refault_file 5\n', 5n, 2n],
    ['an older kernel', 'workingset_refault 5\n', 5n, undefined],
  ])('reads the refaults of %s', (_, text, filePages, anonPages) => {
    const stat = new MemoryStat(text);
    expect([stat.fileRefaultPages, stat.anonRefaultPages]).toEqual([filePages, anonPages]);
  });

  it('adds up the parts of kernel memory only if the total is missing', () => {
    const parts = 'kernel_stack 1\npagetables 2\npercpu 4\nslab_reclaimable 3\nslab 8\n';
    expect(new MemoryStat(parts).kernelBytes).toBe(15n);
    expect(new MemoryStat(`kernel 20\n${parts}`).kernelBytes).toBe(20n);
  });

  it.each([
    [10, { cleanBytes: 15n, dirtyBytes: 15n }],
    [40, { cleanBytes: 0n, dirtyBytes: 45n }],
  ])(
    'splits 30 bytes of page cache with %i dirty and 5 under writeback into clean and dirty',
    (dirty, cache) => {
      const text = `file_dirty ${dirty}\nfile_writeback 5\ninactive_file 20\nactive_file 10\n`;
      expect(new MemoryStat(text).pageCache).toEqual(cache);
    },
  );

  it.each([
    [100n, 'inactive_file 30\n', 70n],
    [100n, 'inactive_file 100\n', 0n],
    [100n, 'inactive_file 101\n', 0n],
    [100n, 'anon 3\n', undefined],
    [100n, '', undefined],
    [undefined, 'inactive_file 30\n', undefined],
  ])('with a usage of %s bytes and %j, has a working set of %s', (current, text, bytes) => {
    expect(new MemoryStat(text).workingSetBytes(current)).toBe(bytes);
  });
});

describe('readMemoryStat', () => {
  const texts = new Map([
    ['memory.stat', 'anon 1\n'],
    ['pods/memory.stat', 'anon 2\n'],
  ]);
  const tree: Pick<FileTree, 'readFile'> = {
    readFile: (path) => {
      const text = texts.get(path);
      return text === undefined ? { kind: 'missing' } : { kind: 'read', text };
    },
  };

  it.each([
    ['', 1n, false],
    ['pods', 2n, false],
    ['removed', undefined, true],
  ])('reads cgroup %j with anon %s', (cgroup, anonBytes, isEmpty) => {
    const stat = readMemoryStat(tree, cgroup);
    expect([stat.bytes('anon'), stat.isEmpty]).toEqual([anonBytes, isEmpty]);
  });
});
