/** One file of the package, as it is installed. */
export interface PackagedFile {
  /** Relative to the root of the machine, without leading slash. */
  readonly path: string;
  readonly mode: 0o644 | 0o755;
  readonly content: string | Uint8Array | CopiedFile;
}

/** A file that is copied from a path, because it is too large to keep in memory for long. */
interface CopiedFile {
  readonly copyOf: string;
}

/** A world-readable file. */
export function dataFile(path: string, content: PackagedFile['content']): PackagedFile {
  return { path, mode: 0o644, content };
}

/** A world-executable file. */
export function programFile(path: string, content: PackagedFile['content']): PackagedFile {
  return { path, mode: 0o755, content };
}
