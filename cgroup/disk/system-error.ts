/** The code of a Node.js error, such as ENOENT. */
export function codeOf(error: unknown): string | undefined {
  return error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : undefined;
}

/** The errno name of a node:fs error. An error without one is a bug and is rethrown. */
export function errorCode(error: unknown): string {
  const code = codeOf(error);
  if (code === undefined) throw error;
  return code;
}

/** Whether the code is a permission error. */
export function isPermission(code: string | undefined): boolean {
  return code === 'EACCES' || code === 'EPERM';
}

const NOT_PERMITTED = 'permission denied; run nodeqos as root, or as the owner of the file';
const NO_SPACE = 'no space left; free some and run again';
const NOT_FOLLOWED = 'a part of the path is a symbolic link or not a directory; nodeqos does not follow it';

const REASONS: Readonly<Record<string, string>> = {
  EACCES: NOT_PERMITTED,
  EPERM: NOT_PERMITTED,
  EROFS: 'the filesystem is read-only',
  ENOSPC: NO_SPACE,
  EDQUOT: NO_SPACE,
  ENOENT: 'no such file or directory',
  ENOTDIR: NOT_FOLLOWED,
  ELOOP: NOT_FOLLOWED,
  EISDIR: 'it is a directory; move it away',
  EEXIST: 'something else is in its place; move it away',
  EFBIG: 'the file is too large (EFBIG); move it away',
  EBUSY: 'the kernel says that it is busy (EBUSY)',
  EINVAL: 'the kernel refused the value (EINVAL)',
};

/** Whether the code means that the filesystem is readable but accepts no writes. */
export function isFullOrReadOnly(code: string): boolean {
  return code === 'ENOSPC' || code === 'EDQUOT' || code === 'EROFS';
}

/** A message for a failed call on `path`, with a remedy if there is one. */
export function systemErrorMessage(path: string, code: string): string {
  const isRoot = isPermission(code) && process.geteuid?.() === 0;
  return `${path}: ${isRoot ? 'permission denied, although nodeqos runs as root' : (REASONS[code] ?? code)}`;
}
