import type { Warning } from '../warning.ts';

/** The result of reading a file. Missing, failed and empty are distinct. */
export type FileRead =
  | { readonly kind: 'read'; readonly text: string }
  | { readonly kind: 'missing' }
  /** `code` is the errno name: EACCES, EIO, ENODEV for a cgroup removed while open, EOPNOTSUPP if PSI is disabled. */
  | { readonly kind: 'failed'; readonly code: string };

export type DirectoryRead =
  | { readonly kind: 'read'; readonly directories: readonly string[]; readonly files: readonly string[] }
  | { readonly kind: 'missing' }
  | { readonly kind: 'failed'; readonly code: string };

/**
 * A directory to read from: a node's root, a cgroup2 mount, or a captured node in an archive. Paths are relative, without
 * a leading slash; '' is the directory itself. System errors are returned, not thrown. Names are sorted bytewise.
 */
export interface FileTree {
  readFile(path: string): FileRead;
  readDirectory(path: string): DirectoryRead;
  /** The inode number, which distinguishes a recreated cgroup from its predecessor; undefined if it is gone. */
  inodeOf(path: string): bigint | undefined;
  /** True if a cheap check shows that the directory has no subdirectories; false is inconclusive. */
  isLeaf?(path: string): boolean;
  /** The size of a file on a disk, in bytes; undefined if that is not known. */
  sizeOf?(path: string): number | undefined;
  /** Whether the last component is a symbolic link. Absent where `nameOf` names the link itself. */
  isLink?(path: string): boolean;
  /** The display name of `path`, for messages. */
  nameOf(path: string): string;
}

/** A configured path as a FileTree takes it: without leading slashes, `.` or `..`. */
export function rootRelative(path: string): string {
  const parts: string[] = [];
  for (const part of path.split('/')) {
    if (part === '..') parts.pop();
    else if (part !== '' && part !== '.') parts.push(part);
  }
  return parts.join('/');
}

/** A file's text; empty if it cannot be read, which every parser treats as unknown. Do not use it if the error has to be reported. */
export function textOf(tree: Pick<FileTree, 'readFile'>, path: string): string {
  const read = tree.readFile(path);
  return read.kind === 'read' ? read.text : '';
}

/** The names of a directory's subdirectories; none if it cannot be read. */
export function directoriesIn(tree: Pick<FileTree, 'readDirectory'>, path: string): readonly string[] {
  const read = tree.readDirectory(path);
  return read.kind === 'read' ? read.directories : [];
}

/** The part of a tree below a directory, as a tree of its own. */
export function subtree(tree: FileTree, directory: string): FileTree {
  const below = (path: string): string => (path === '' ? directory : `${directory}/${path}`);
  return {
    readFile: (path) => tree.readFile(below(path)),
    readDirectory: (path) => tree.readDirectory(below(path)),
    inodeOf: (path) => tree.inodeOf(below(path)),
    isLeaf: (path) => tree.isLeaf?.(below(path)) === true,
    nameOf: (path) => tree.nameOf(below(path)),
  };
}

/** A warning for an unreadable file, or directory if `file` is empty; `code` is the errno name. */
export function unreadableFile(
  tree: Pick<FileTree, 'nameOf'>,
  cgroup: string,
  file: string,
  code: string,
): Warning {
  const path = file === '' ? cgroup : `${cgroup}/${file}`;
  const reason = REASONS[code];
  return {
    code: 'unreadable-file',
    message: `${tree.nameOf(path)} cannot be read: ${reason === undefined ? code : `${reason} (${code})`}`,
    cgroup,
    pod: null,
    path,
  };
}

const REASONS: Readonly<Record<string, string>> = {
  EACCES: 'permission denied',
  EPERM: 'not permitted',
  EIO: 'input/output error',
  EISDIR: 'it is a directory',
  ELOOP: 'a symbolic link is in its place',
};

/** A warning for a limit file with invalid content. */
export function invalidLimit(
  tree: Pick<FileTree, 'nameOf'>,
  cgroup: string,
  file: string,
  text: string,
): Warning {
  const what = text.trim() === '' ? 'is empty' : 'is not a number of bytes';
  const path = `${cgroup}/${file}`;
  const message = `${tree.nameOf(path)} ${what}; its value counts as unknown`;
  return { code: 'unreadable-file', message, cgroup, pod: null, path };
}
