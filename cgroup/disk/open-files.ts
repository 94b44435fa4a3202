import { closeSync, constants, openSync, readSync, statfsSync } from 'node:fs';
import type { FileRead, FileTree } from '../tree/file-tree.ts';

/** The limit on files that are kept open. Each one costs a descriptor and a page of kernel memory. */
export const MAX_OPEN_FILES = 32;
/** A descriptor does not notice a mount over its path, so the path is resolved again after this many reads. */
export const READS_PER_OPEN = 20;
/**
 * f_type of cgroup2 and procfs (linux/magic.h). Only their files are kept open: elsewhere, a descriptor still reads a replaced
 * file.
 */
const KERNEL_FILESYSTEMS: readonly number[] = [0x63677270, 0x9fa0];

const buffer = Buffer.allocUnsafe(16 * 1024);

interface OpenFile {
  /** Undefined for a file that has to be opened for each read. */
  readonly descriptor: number | undefined;
  readsLeft: number;
}

/**
 * Reads the files of a `diskTree`, and keeps kernel files open, so that the next read is one system call for which the kernel
 * allocates no file and no buffer. Use it only for files that the kernel returns in one piece, and not for lists such as
 * cgroup.procs. After any failure it falls back to the tree, which also finds a cgroup that was recreated under the same name.
 */
export class OpenFiles {
  readonly #tree: FileTree;
  /** By path, in the order in which they were opened. */
  readonly #files = new Map<string, OpenFile>();

  constructor(tree: FileTree) {
    this.#tree = tree;
  }

  read(path: string): FileRead {
    const file = this.#files.get(path);
    if (file === undefined || file.readsLeft === 0) return this.#reopen(path);
    file.readsLeft -= 1;
    if (file.descriptor === undefined) return this.#tree.readFile(path);
    return readFromStart(file.descriptor) ?? this.#reopen(path);
  }

  close(): void {
    for (const path of this.#files.keys()) this.#close(path);
  }

  #reopen(path: string): FileRead {
    this.#close(path);
    const read = this.#tree.readFile(path);
    if (read.kind !== 'read') return read;
    const [oldest] = this.#files.keys();
    if (oldest !== undefined && this.#files.size === MAX_OPEN_FILES) this.#close(oldest);
    this.#files.set(path, { descriptor: openKernelFile(this.#tree.nameOf(path)), readsLeft: READS_PER_OPEN });
    return read;
  }

  #close(path: string): void {
    const descriptor = this.#files.get(path)?.descriptor;
    if (descriptor !== undefined) closeSync(descriptor);
    this.#files.delete(path);
  }
}

function openKernelFile(name: string): number | undefined {
  try {
    return KERNEL_FILESYSTEMS.includes(statfsSync(name).type)
      ? openSync(name, constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOFOLLOW)
      : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Reads at offset 0, for which the kernel regenerates the content. Undefined if the read fails, as with ENODEV, or does not fit the
 * buffer.
 */
function readFromStart(descriptor: number): FileRead | undefined {
  try {
    const length = readSync(descriptor, buffer, 0, buffer.length, 0);
    return length < buffer.length ? { kind: 'read', text: buffer.toString('utf8', 0, length) } : undefined;
  } catch {
    return undefined;
  }
}
