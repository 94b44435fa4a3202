import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import { subtree } from '#cgroup/tree/file-tree.ts';

let folder = '';

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'disk-tree-'));
});

afterEach(() => {
  rmSync(folder, { recursive: true, force: true });
});

function write(path: string, text: string | Buffer): void {
  writeFileSync(join(folder, path), text);
}

describe('diskTree reading files', () => {
  it.each([
    ['an empty file', ''],
    ['one line', '4096\n'],
    ['the default of memory.min', '0\n'],
    ['the default of memory.high', 'max\n'],
    ['another value of the same length as the default 0', '1\n'],
    ['a default without its line feed', '00'],
    ['another value of the same length as max', 'mix\n'],
    ['characters of several bytes', 'zażółć – 🐧\n'],
    ['a file one byte too short to need a second read', 'x'.repeat(1023)],
    ['a file just long enough to need a second read', 'x'.repeat(1024)],
    ['a file as large as the buffer', 'y'.repeat(65536)],
    [
      'a file larger than the buffer, with a character across the boundary',
      `${'z'.repeat(65535)}🐧${'z'.repeat(70000)}`,
    ],
  ])('returns the exact text of %s', (_name, text) => {
    write('file', text);
    expect(diskTree(folder).readFile('file')).toEqual({ kind: 'read', text });
  });

  it('reads a file correctly after reading a larger one', () => {
    write('large', 'a'.repeat(200_000));
    write('small', 'b');
    const tree = diskTree(folder);
    expect(tree.readFile('large')).toEqual({ kind: 'read', text: 'a'.repeat(200_000) });
    expect(tree.readFile('small')).toEqual({ kind: 'read', text: 'b' });
  });

  it('reads kernel files whose size is 0', () => {
    const read = diskTree('/proc').readFile('self/status');
    expect(read.kind === 'read' && read.text.startsWith('Name:')).toBe(true);
  });

  it('reports a missing file as missing, also on a path through a file', () => {
    write('file', 'x');
    expect(diskTree(folder).readFile('none')).toEqual({ kind: 'missing' });
    expect(diskTree(folder).readFile('file/below')).toEqual({ kind: 'missing' });
  });

  it('a directory, a loop of symlinks and a NUL are failures with their code', () => {
    mkdirSync(join(folder, 'dir'));
    symlinkSync('b', join(folder, 'a'));
    symlinkSync('a', join(folder, 'b'));
    const tree = diskTree(folder);
    expect(tree.readFile('dir')).toEqual({ kind: 'failed', code: 'EISDIR' });
    expect(tree.readFile('a')).toEqual({ kind: 'failed', code: 'ELOOP' });
    expect(tree.readFile('x\0y')).toEqual({ kind: 'failed', code: 'ERR_INVALID_ARG_VALUE' });
  });

  it('does not block on a named pipe', () => {
    execFileSync('mkfifo', [join(folder, 'pipe')]);
    expect(diskTree(folder).readFile('pipe')).toEqual({ kind: 'read', text: '' });
  });

  it('a symlink to a file is followed', () => {
    write('file', 'x');
    symlinkSync('file', join(folder, 'link'));
    expect(diskTree(folder).readFile('link')).toEqual({ kind: 'read', text: 'x' });
  });

  it('refuses a path with a .. component, but not a name that contains two dots', () => {
    write('a..b', 'x');
    const tree = diskTree(folder);
    const outside = { kind: 'failed', code: 'EINVAL' };
    expect(tree.readFile('../x')).toEqual(outside);
    expect(tree.readFile('a/../../x')).toEqual(outside);
    expect(tree.readDirectory('..')).toEqual(outside);
    expect(tree.inodeOf('..')).toBeUndefined();
    expect(tree.isLeaf?.('..')).toBe(false);
    expect(tree.readFile('a..b')).toEqual({ kind: 'read', text: 'x' });
  });

  it('accepts a base directory whose own path contains ..', () => {
    mkdirSync(join(folder, 'inner'));
    write('file', 'x');
    expect(diskTree(`${folder}/inner/..`).readFile('file')).toEqual({ kind: 'read', text: 'x' });
  });

  it.skipIf(process.getuid?.() === 0)('a file without permission is a failure (root may read it all)', () => {
    write('secret', 'x');
    chmodSync(join(folder, 'secret'), 0);
    expect(diskTree(folder).readFile('secret')).toEqual({ kind: 'failed', code: 'EACCES' });
  });
});

describe('diskTree listing directories', () => {
  it('does not follow a symlink in a cgroup tree, which could expose the files of other users', () => {
    writeFileSync(join(folder, 'secret'), 'theirs');
    symlinkSync('secret', join(folder, 'memory.low'));
    const tree = diskTree(folder, 'cgroups');
    expect(tree.readFile('memory.low')).toEqual({ kind: 'failed', code: 'ELOOP' });
    expect(tree.readFile('secret')).toEqual({ kind: 'read', text: 'theirs' });
  });

  it('sorts bytewise and never lists a symlink as a directory', () => {
    for (const name of ['b', 'a', 'B', '\u{10000}', '\ue000']) {
      mkdirSync(join(folder, name));
    }
    write('z', '');
    write('Z', '');
    symlinkSync('a', join(folder, 'link'));
    symlinkSync('/', join(folder, 'away'));
    expect(diskTree(folder).readDirectory('')).toEqual({
      kind: 'read',
      directories: ['B', 'a', 'b', '\ue000', '\u{10000}'],
      files: ['Z', 'away', 'link', 'z'],
    });
  });

  it('reports a missing directory, or a file in its place, as missing', () => {
    write('file', '');
    expect(diskTree(folder).readDirectory('none')).toEqual({ kind: 'missing' });
    expect(diskTree(folder).readDirectory('file')).toEqual({ kind: 'missing' });
    expect(diskTree(join(folder, 'none')).readDirectory('')).toEqual({ kind: 'missing' });
  });

  it('recognises a directory without subdirectories as a leaf', () => {
    mkdirSync(join(folder, 'outer/inner'), { recursive: true });
    write('outer/inner/file', '');
    const tree = diskTree(folder);
    // Some filesystems count links otherwise; then nothing is claimed.
    const counts = statSync(join(folder, 'outer/inner')).nlink === 2;
    expect(tree.isLeaf?.('outer/inner')).toBe(counts);
    expect(tree.isLeaf?.('outer')).toBe(false);
    expect(tree.isLeaf?.('none')).toBe(false);
    expect(tree.isLeaf?.('x\0')).toBe(false);
  });
});

describe('diskTree naming', () => {
  it('returns the inode of an existing path', () => {
    write('file', '');
    const tree = diskTree(folder);
    expect(tree.inodeOf('file')).toBe(statSync(join(folder, 'file'), { bigint: true }).ino);
    expect(tree.inodeOf('')).toBe(statSync(folder, { bigint: true }).ino);
    expect(tree.inodeOf('none')).toBeUndefined();
    expect(tree.inodeOf('x\0')).toBeUndefined();
  });

  it.each([
    ['/sys/fs/cgroup', 'a/b', '/sys/fs/cgroup/a/b'],
    ['/sys/fs/cgroup//', 'a', '/sys/fs/cgroup/a'],
    ['/sys', '', '/sys'],
    ['/', 'a', '/a'],
    ['/', '', '/'],
    ['here', 'a', 'here/a'],
  ])('in %s, names %j as %s', (base, path, name) => {
    expect(diskTree(base).nameOf(path)).toBe(name);
  });
});

describe('subtree', () => {
  it('resolves paths below its directory in every method', () => {
    mkdirSync(join(folder, 'a/b'), { recursive: true });
    write('a/file', 'x');
    const tree = subtree(diskTree(folder), 'a');
    expect(tree.readFile('file')).toEqual({ kind: 'read', text: 'x' });
    expect(tree.readDirectory('')).toEqual({ kind: 'read', directories: ['b'], files: ['file'] });
    expect(tree.inodeOf('b')).toBe(statSync(join(folder, 'a/b'), { bigint: true }).ino);
    expect(tree.isLeaf?.('b')).toBe(diskTree(folder).isLeaf?.('a/b'));
    expect(tree.nameOf('file')).toBe(`${folder}/a/file`);
    expect(tree.nameOf('')).toBe(`${folder}/a`);
  });
});
