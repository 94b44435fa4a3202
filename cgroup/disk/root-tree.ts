import { lstatSync, readlinkSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import type { FileTree } from '../tree/file-tree.ts';
import { diskTree } from './disk-tree.ts';

/** As many links as the kernel follows in one path (MAXSYMLINKS). */
const MAX_LINKS = 40;
const LOOP = { kind: 'failed', code: 'ELOOP' } as const;

/**
 * Treats a directory as a node's `/`. Symbolic links are resolved as they would be on that node, so they never lead out of the
 * directory. `nameOf` gives a path that this machine resolves to the same file. Each read costs an lstat per path component.
 */
export function rootTree(directory: string): FileTree {
  const disk = diskTree(directory);
  const at = <T>(path: string, read: (resolved: string) => T, inLoop: T): T => {
    const resolved = resolveIn(directory, path);
    return resolved === undefined ? inLoop : read(resolved);
  };
  // Give a loop of links a name that no file has, so that a caller who opens that name cannot reach a file of this machine.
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
  // Leave a path with `..` unchanged, for `diskTree` to refuse.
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
    // A link that was created from outside the root has the root's own directory as a prefix, so strip that.
    const spellsOutRoot = `${target}/`.startsWith(`${root}/`);
    if (target.startsWith('/')) {
      resolved.length = 0;
      wouldLeave ||= !spellsOutRoot;
    }
    pending.unshift(...target.slice(spellsOutRoot ? root.length : 0).split('/'));
  }
  return wouldLeave ? resolved.join('/') : path;
}

/** The target of a symbolic link; undefined for anything else. If the path cannot be examined, the read that follows reports why. */
function targetOf(name: string): string | undefined {
  try {
    return lstatSync(name, { throwIfNoEntry: false })?.isSymbolicLink() === true
      ? readlinkSync(name)
      : undefined;
  } catch {
    return undefined;
  }
}
