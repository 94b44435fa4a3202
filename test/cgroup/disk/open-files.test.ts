import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import { OpenFiles, READS_PER_OPEN } from '#cgroup/disk/open-files.ts';

function setUp() {
  const folder = mkdtempSync(`${tmpdir()}/open-files-`);
  const tree = diskTree(folder);
  const files = new OpenFiles(tree);
  onTestFinished(() => {
    files.close();
    rmSync(folder, { recursive: true });
  });
  return { folder, files, readByPath: vi.spyOn(tree, 'readFile') };
}

describe('OpenFiles', () => {
  it('reads current values through one descriptor, until the file is gone', async () => {
    const { folder, files, readByPath } = setUp();
    const child = spawn('cat');
    symlinkSync(`/proc/${child.pid ?? 0}`, `${folder}/child`);
    const reads = ['00000001\n', '00000003\n', '00000007\n'].map((text) => {
      writeFileSync(`${folder}/child/coredump_filter`, `0x${text}`);
      return [files.read('child/coredump_filter'), { kind: 'read', text }];
    });
    child.kill();
    await once(child, 'exit');
    for (const [found, expected] of reads) expect(found).toEqual(expected);
    expect(readByPath).toHaveBeenCalledTimes(1);
    expect(files.read('child/coredump_filter')).toEqual({ kind: 'missing' });
  });

  it('finds out that the path no longer leads to the open file', () => {
    const { folder, files } = setUp();
    symlinkSync('/proc/self', `${folder}/own`);
    expect(files.read('own/comm').kind).toBe('read');
    rmSync(`${folder}/own`);
    for (let read = 0; read < READS_PER_OPEN; read += 1) files.read('own/comm');
    expect(files.read('own/comm')).toEqual({ kind: 'missing' });
  });

  it('sees at once that an ordinary file was replaced or removed', () => {
    const { folder, files } = setUp();
    for (const text of ['1\n', '2\n', '3\n']) {
      writeFileSync(`${folder}/next`, text);
      renameSync(`${folder}/next`, `${folder}/memory.current`);
      expect(files.read('memory.current')).toEqual({ kind: 'read', text });
    }
    rmSync(`${folder}/memory.current`);
    expect(files.read('memory.current')).toEqual({ kind: 'missing' });
  });
});
