import { Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { type ExtractEvents, extract } from 'tar-stream';
import type { DirectoryRead, FileRead, FileTree } from '#cgroup/tree/file-tree.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';

/** Limits on the unpacked size of an archive, so that a few compressed kilobytes cannot exhaust memory. */
export interface ArchiveLimits {
  readonly unpackedBytes: number;
  /** The total size of the entries' names and contents, which stay in memory. Most of a capture is tar padding, which is discarded. */
  readonly contentBytes: number;
  readonly entries: number;
}

/** Enough for a node of several thousand pods. */
export const ARCHIVE_LIMITS: ArchiveLimits = {
  unpackedBytes: 1024 * 1024 * 1024,
  contentBytes: 256 * 1024 * 1024,
  entries: 1_000_000,
};

const MAX_PATH_DEPTH = 64;
const MAX_PATH_LENGTH = 4096;
const TRACE_START = '{"atMs"';

/**
 * Unpacks a .tar.gz into an in-memory tree; nothing is written to disk. Rejects invalid or truncated archives, entries
 * other than files and directories, absolute, escaping or duplicate names, and anything over the limits.
 */
export async function readArchive(
  bytes: Uint8Array,
  nameOf: (path: string) => string,
  limits: ArchiveLimits = ARCHIVE_LIMITS,
): Promise<Parsed<FileTree>> {
  if (bytes[0] !== 0x1f || bytes[1] !== 0x8b) {
    return refused('is not a gzip-compressed archive');
  }
  const directory = new MemoryTree(nameOf);
  try {
    const start = await checkUnpackedSize(bytes, limits);
    if (start === TRACE_START) return refused('is a compressed trace, not a capture; unpack it with gunzip');
    const message = await unpack(bytes, directory, limits);
    return message === undefined ? parsed(directory) : refused(message);
  } catch (error) {
    return refused(`cannot be unpacked: ${error instanceof Error ? error.message : String(error)}`);
  }
}

/**
 * Inflates the archive to check its size, and keeps only the first bytes, so that a decompression bomb costs no memory. Throws if the
 * archive is invalid or too large.
 */
async function checkUnpackedSize(bytes: Uint8Array, limits: ArchiveLimits): Promise<string> {
  let start = '';
  let unpackedBytes = 0;
  for await (const chunk of createGunzip({ chunkSize: 1024 * 1024 }).end(bytes)) {
    if (unpackedBytes === 0) start = (chunk as Buffer).toString('latin1', 0, TRACE_START.length);
    unpackedBytes += (chunk as Buffer).length;
    if (unpackedBytes > limits.unpackedBytes)
      throw new Error(`it holds more than ${limits.unpackedBytes} bytes`);
  }
  return start;
}

/** Fills the tree, and returns the error of the first bad entry. Errors from zlib and the tar reader are thrown. */
async function unpack(
  bytes: Uint8Array,
  directory: MemoryTree,
  limits: ArchiveLimits,
): Promise<string | undefined> {
  let contentBytes = 0;
  let entries = 0;
  const gunzip = createGunzip();
  const reader = extract();
  gunzip.on('error', (error) => {
    reader.destroy(error);
  });
  Readable.from([bytes]).pipe(gunzip).pipe(reader);
  try {
    for await (const entry of reader) {
      entries += 1;
      contentBytes += entry.header.name.length + entry.header.size;
      if (contentBytes > limits.contentBytes) return `holds files of more than ${limits.contentBytes} bytes`;
      const message =
        entries > limits.entries
          ? `holds more than ${limits.entries} entries`
          : await takeEntry(entry, directory);
      if (message !== undefined) {
        return message;
      }
    }
    return entries === 0 ? 'holds nothing' : undefined;
  } finally {
    gunzip.destroy();
    reader.destroy();
  }
}

/** An entry whose header has been read, but not yet its content. */
type Entry = ExtractEvents['entry'][1];

/** Adds one entry to the tree; returns the end of an error message on failure. */
async function takeEntry(entry: Entry, directory: MemoryTree): Promise<string | undefined> {
  const { name, type } = entry.header;
  const path = entryPath(name);
  if (path === undefined) {
    return `holds the name ${JSON.stringify(name.slice(0, 200))}, which is not a path within it`;
  }
  if (type === 'directory') {
    entry.resume();
    return directory.addDirectory(path)
      ? undefined
      : `holds ${JSON.stringify(path)} as a file and as a directory`;
  }
  if (type !== 'file' && type !== 'contiguous-file') {
    return `holds ${JSON.stringify(path)}, which is a ${type}; only files and directories are read`;
  }
  const chunks: Buffer[] = [];
  for await (const chunk of entry) {
    chunks.push(chunk as Buffer);
  }
  return path !== '' && directory.addFile(path, Buffer.concat(chunks).toString('utf8'))
    ? undefined
    : `holds ${JSON.stringify(path)} twice, or as a file and as a directory`;
}

/** The name as a path below the archive's top, '' for the top; undefined if it leads elsewhere or is too deep. */
function entryPath(name: string): string | undefined {
  if (name.startsWith('/') || name.includes('\0') || name.length > MAX_PATH_LENGTH) {
    return undefined;
  }
  const parts = name.split('/').filter((part) => part !== '' && part !== '.');
  return parts.includes('..') || parts.length > MAX_PATH_DEPTH ? undefined : parts.join('/');
}

interface Listing {
  readonly directories: Set<string>;
  readonly files: Set<string>;
  readonly inode: bigint;
}

/** An in-memory file tree. Adding returns false and changes nothing if the name is taken. */
class MemoryTree implements FileTree {
  private readonly texts = new Map<string, string>();
  private readonly listings = new Map<string, Listing>([['', emptyListing(1n)]]);
  private readonly name: (path: string) => string;

  constructor(name: (path: string) => string) {
    this.name = name;
  }

  addDirectory(path: string): boolean {
    if (this.listings.has(path)) {
      return true;
    }
    const [parent, base] = splitPath(path);
    if (this.texts.has(path) || !this.addDirectory(parent)) {
      return false;
    }
    this.listings.get(parent)?.directories.add(base);
    this.listings.set(path, emptyListing(BigInt(this.listings.size + 1)));
    return true;
  }

  addFile(path: string, text: string): boolean {
    const [parent, base] = splitPath(path);
    if (this.texts.has(path) || this.listings.has(path) || !this.addDirectory(parent)) {
      return false;
    }
    this.listings.get(parent)?.files.add(base);
    this.texts.set(path, text);
    return true;
  }

  readFile(path: string): FileRead {
    const text = this.texts.get(path);
    if (text !== undefined) {
      return { kind: 'read', text };
    }
    return this.listings.has(path) ? { kind: 'failed', code: 'EISDIR' } : { kind: 'missing' };
  }

  readDirectory(path: string): DirectoryRead {
    const listing = this.listings.get(path);
    if (listing !== undefined) {
      return { kind: 'read', directories: [...listing.directories].sort(), files: [...listing.files].sort() };
    }
    return this.texts.has(path) ? { kind: 'failed', code: 'ENOTDIR' } : { kind: 'missing' };
  }

  inodeOf(path: string): bigint | undefined {
    return this.listings.get(path)?.inode;
  }

  nameOf(path: string): string {
    return this.name(path);
  }
}

function emptyListing(inode: bigint): Listing {
  return { directories: new Set(), files: new Set(), inode };
}

function splitPath(path: string): [parent: string, base: string] {
  const slash = path.lastIndexOf('/');
  return slash === -1 ? ['', path] : [path.slice(0, slash), path.slice(slash + 1)];
}
