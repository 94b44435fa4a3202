import { lstatSync, readlinkSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import type { FileTree } from '../tree/file-tree.ts';
import { diskTree } from './disk-tree.ts';

/** As many links as the kernel follows in one path (MAXSYMLINKS). */
const MAX_LINKS = 40;
const LOOP = { kind: 'failed', code: 'ELOOP' } as const;

/**
 * A directory that stands for a node's `/`. Its symbolic links lead where they would on that node, and so never out of the
 * directory. `nameOf` gives a path that this machine resolves to the same file. Each read costs an lstat per path component.
 */
export function rootTree(directory: string): FileTree {
  const disk = diskTree(directory);
  const at = <T>(path: string, read: (resolved: string) => T, inLoop: T): T => {
    const resolved = resolveIn(directory, path);
    return resolved === undefined ? inLoop : read(resolved);
  };
  // No file has the name of a loop, so nobody who opens it gets one of this machine.
  const nameOf = (path: string): string =>
    at(path, (resolved) => disk.nameOf(resolved), `${disk.nameOf(path)} (a loop of symbolic links)`);
  return {
    readFile: (path) => at(path, (resolved) => disk.readFile(resolved), LOOP),
    readDirectory: (path) => at(path, (resolved) => disk.readDirectory(resolved), LOOP),
    inodeOf: (path) => at(path, (resolved) => disk.inodeOf(resolved), undefined),
    sizeOf: (path) => at(path, (resolved) => disk.sizeOf?.(resolved), undefined),
    isLink: (path) => targetOf(`${nameOf(dirname(path))}/${basename(path)}`) !== undefined,
    nameOf,
  };
}

/**
 * Follows the links in `path` as if `root` were `/`; undefined for a loop. Returns `path` itself if the kernel would follow them
 * in the same way, so that it still names the file after a link has been replaced, as in a ConfigMap.
 */
function resolveIn(root: string, path: string): string | undefined {
  const pending = path.split('/');
  // `diskTree` refuses such a path.
  if (pending.includes('..')) return path;
  const resolved: string[] = [];
  let [links, wouldLeave] = [0, false];
  for (let part = pending.shift(); part !== undefined; part = pending.shift()) {
    if (part === '' || part === '.') continue;
    if (part === '..') {
      if (resolved.pop() === undefined) wouldLeave = true;
      continue;
    }
    const target = targetOf([root, ...resolved, part].join('/'));
    if (target === undefined) {
      resolved.push(part);
      continue;
    }
    links += 1;
    if (links > MAX_LINKS) return undefined;
    // A link that was made from outside spells out the root's own directory.
    const spellsOutRoot = `${target}/`.startsWith(`${root}/`);
    if (target.startsWith('/')) {
      resolved.length = 0;
      wouldLeave ||= !spellsOutRoot;
    }
    pending.unshift(...target.slice(spellsOutRoot ? root.length : 0).split('/'));
  }
  return wouldLeave ? resolved.join('/') : path;
}

/** Undefined unless there is a symbolic link. If its place cannot be examined, the read that follows reports why. */
function targetOf(name: string): string | undefined {
  try {
    return lstatSync(name, { throwIfNoEntry: false })?.isSymbolicLink() === true
      ? readlinkSync(name)
      : undefined;
  } catch {
    return undefined;
  }
}
