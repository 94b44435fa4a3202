import { mkdirSync, mkdtempSync, readdirSync, rmSync, statfsSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { isInCgroupFilesystem } from '#cgroup/disk/directories.ts';

let top: string;
let mount: string;
beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'nodeqos-among-'));
  mount = join(top, 'cgroup');
  mkdirSync(join(mount, 'there'), { recursive: true });
  mkdirSync(join(top, 'lib'));
});
afterEach(() => {
  rmSync(top, { recursive: true, force: true });
});

const among = (path: string, at = mount): boolean => isInCgroupFilesystem(path, at);

describe('isInCgroupFilesystem', () => {
  it.each<[string, string, boolean]>([
    ['is true for the mount itself', 'cgroup', true],
    ['is true for the mount with a trailing slash', 'cgroup/', true],
    ['is true for a cgroup', 'cgroup/there', true],
    ['is true for a path in the mount that does not exist yet', 'cgroup/new/nodeqos', true],
    ['is false for a folder beside the mount', 'lib/nodeqos', false],
    [
      'is false for a folder whose name only starts with the name of the mount',
      'cgroup-of-mine/nodeqos',
      false,
    ],
    ['is false for the parent of the mount', '.', false],
    ['is false for a path that enters the mount and leaves it again', 'cgroup/there/../../lib', false],
    ['is true for a path that reaches the mount through a missing folder', 'lib/../cgroup/x', true],
    ['is true for a path into the mount with empty components and dots', './/lib/.././cgroup//x', true],
  ])('%s', (_, path, is) => {
    expect(among(`${top}/${path}`)).toBe(is);
  });

  it('resolves a relative path against the working directory', () => {
    expect(among(relative('.', join(mount, 'x')))).toBe(true);
    expect(among(relative('.', join(top, 'lib/x')))).toBe(false);
  });

  it('follows symbolic links into the mount, including dangling and relative ones', () => {
    symlinkSync(mount, join(top, 'lib/absolute'));
    symlinkSync('../cgroup/new', join(top, 'lib/dangling'));
    symlinkSync('absolute/there', join(top, 'lib/of-two'));
    for (const name of ['absolute', 'dangling', 'of-two', 'of-two/new', 'dangling/new']) {
      expect(among(join(top, 'lib', name)), name).toBe(true);
    }
    expect(among(`${top}/lib/of-two/../../lib`)).toBe(false);
    // Not the folder that the link lies in: what it leads to has a parent of its own.
    expect(among(`${top}/lib/of-two/..`)).toBe(true);
  });

  it('is false for symbolic links that lead out of the mount', () => {
    symlinkSync(join(top, 'lib'), join(mount, 'out'));
    expect(among(join(mount, 'out/nodeqos'))).toBe(false);
  });

  it('terminates and returns false for a loop of links', () => {
    symlinkSync('loop', join(top, 'lib/loop'));
    expect(among(join(top, 'lib/loop/x'))).toBe(false);
  });

  it('accepts a mount that is named by a link', () => {
    symlinkSync(mount, join(top, 'link'));
    expect(among(join(mount, 'x'), join(top, 'link'))).toBe(true);
  });

  it('is true for every path if the mount is /', () => {
    expect(among(join(top, 'lib'), '/')).toBe(true);
  });

  it('creates no directory', () => {
    among(join(mount, 'new/nodeqos'));
    expect(readdirSync(mount)).toEqual(['there']);
  });
});

function isCgroupFilesystem(path: string): boolean {
  try {
    return [0x63677270, 0x0027e0eb].includes(statfsSync(path).type);
  } catch {
    return false;
  }
}

const CGROUPS = ['/sys/fs/cgroup', '/sys/fs/cgroup/memory', '/sys/fs/cgroup/unified'].filter(
  isCgroupFilesystem,
);
if (CGROUPS.length === 0) console.warn('skipped: a cgroup filesystem that is not the mount (there is none)');

it.skipIf(CGROUPS.length === 0)('is true on a cgroup filesystem other than the mount', () => {
  for (const path of CGROUPS) expect(among(`${path}/nodeqos-never-made/state`), path).toBe(true);
});
