import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { makeDirectories } from '#cgroup/disk/directories.ts';

let top: string;

beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'nodeqos-folders-'));
});

afterEach(() => {
  rmSync(top, { recursive: true, force: true });
});

function modeOf(path: string): number {
  return statSync(path).mode & 0o777;
}

describe('makeDirectories', () => {
  it('creates all missing directories with the given mode, and returns the topmost', () => {
    const folder = join(top, 'a', 'b', 'c');
    expect(makeDirectories(folder, 0o700)).toBe(join(top, 'a'));
    expect(['a', 'a/b', 'a/b/c'].map((name) => modeOf(join(top, name)))).toEqual([0o700, 0o700, 0o700]);
  });

  it('returns the directory itself if only that was missing', () => {
    expect(makeDirectories(join(top, 'a'))).toBe(join(top, 'a'));
  });

  it('leaves an existing directory unchanged, and returns undefined', () => {
    mkdirSync(join(top, 'a'), { mode: 0o750 });
    expect(makeDirectories(join(top, 'a'), 0o700)).toBeUndefined();
    expect(modeOf(join(top, 'a'))).toBe(0o750);
    expect(makeDirectories('/')).toBeUndefined();
    expect(makeDirectories('.')).toBeUndefined();
  });

  it('goes through a symbolic link to a directory', () => {
    mkdirSync(join(top, 'real'));
    symlinkSync('real', join(top, 'link'));
    expect(makeDirectories(join(top, 'link', 'a'))).toBe(join(top, 'link', 'a'));
    expect(readdirSync(join(top, 'real'))).toEqual(['a']);
  });

  it.each([
    ['a file in its place', 'file', 'EEXIST'],
    ['a file above it', 'file/a/b', 'ENOTDIR'],
    ['a link above it that leads nowhere', 'nowhere/a', 'EEXIST'],
  ])('throws for %s', (_, name, code) => {
    writeFileSync(join(top, 'file'), '');
    symlinkSync('none', join(top, 'nowhere'));
    expect(() => makeDirectories(join(top, name))).toThrow(expect.objectContaining({ code }) as Error);
  });

  it.each(['/proc/nope', '/proc/nope/x', '/proc/nope/x/y/z', '/proc/self/nope/x'])(
    'throws ENOENT at once where no directory can be created: %s',
    (folder) => {
      expect(() => makeDirectories(folder)).toThrow(expect.objectContaining({ code: 'ENOENT' }) as Error);
    },
  );
});
