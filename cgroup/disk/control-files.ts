import { Buffer } from 'node:buffer';
import { constants } from 'node:fs';
import { sortBytewise } from '../byte-order.ts';
import type {
  CgroupHandle,
  CgroupOpenResult,
  ControlChildren,
  ControlFiles,
  ControlRead,
  ControlWriteResult,
  ReadableControlFile,
  WritableControlFile,
} from '../tree/control-port.ts';
import { isCgroupPath, type LimitFailure, type LimitVanished } from '../tree/limit-port.ts';
import { accessFailure, type CgroupMount, limitFailure, openCgroup, openFileIn } from './mount.ts';

/** cgroup.procs of a pod with very many processes is longer than this, and is read in several rounds. */
const BUFFER_BYTES = 64 * 1024;
/** Bounds reads in a fake tree. Enough for 2^22 PIDs, one per line. */
const MAX_FILE_BYTES = 32 * 1024 * 1024;

/**
 * The control files of an open mount. A cgroup is opened once, component by component (see openCgroup), and checked
 * against the expected inode. All later access uses the descriptor, so a cgroup recreated under the same name is never
 * touched.
 */
export function controlFiles(mount: CgroupMount): ControlFiles {
  return {
    isCgroup2: mount.isCgroup2,
    hold: (cgroup, inode) => hold(mount, cgroup, inode),
  };
}

function hold(mount: CgroupMount, cgroup: string, inode: bigint): CgroupOpenResult {
  const name = `${mount.path}/${cgroup}`;
  if (!isCgroupPath(cgroup)) {
    return limitFailure('EXDEV', `${name} is not a cgroup below the mount: it is left alone`);
  }
  try {
    const opened = openCgroup(mount, cgroup);
    if (opened.inode !== inode) {
      mount.calls.close(opened.fd);
      return { kind: 'vanished', remade: true, error: `${name} was removed and recreated` };
    }
    return { kind: 'opened', handle: new OpenCgroup(mount, cgroup, opened) };
  } catch (error) {
    return openFailure(name, error);
  }
}

/** A cgroup accessed through its directory descriptor. */
class OpenCgroup implements CgroupHandle {
  readonly cgroup: string;
  readonly inode: bigint;
  readonly #mount: CgroupMount;
  readonly #fd: number;

  constructor(mount: CgroupMount, cgroup: string, opened: { readonly fd: number; readonly inode: bigint }) {
    this.cgroup = cgroup;
    this.inode = opened.inode;
    this.#mount = mount;
    this.#fd = opened.fd;
  }

  read(file: ReadableControlFile): ControlRead {
    try {
      const fd = openFileIn(this.#mount, this.#fd, file, constants.O_RDONLY);
      try {
        const text = readWhole(this.#mount, fd);
        return text === undefined
          ? limitFailure(
              'EFBIG',
              `${this.#nameOf(file)}: this is too long for a control file; it is left alone`,
            )
          : { kind: 'read', text };
      } finally {
        this.#mount.calls.close(fd);
      }
    } catch (error) {
      return this.#accessFailure(file, error);
    }
  }

  write(file: WritableControlFile, value: '0' | '1'): Promise<ControlWriteResult> {
    return Promise.resolve(this.#write(file, value));
  }

  #write(file: WritableControlFile, value: '0' | '1'): ControlWriteResult {
    const { calls, isCgroup2 } = this.#mount;
    try {
      const fd = openFileIn(this.#mount, this.#fd, file, constants.O_WRONLY);
      try {
        const bytes = Buffer.from(`${value}\n`, 'latin1');
        calls.writeNow(fd, bytes);
        if (!isCgroup2) {
          // A regular file would keep the tail of its old content; kernfs files need no truncation.
          calls.truncate(fd, bytes.length);
        }
        return { kind: 'written' };
      } finally {
        calls.close(fd);
      }
    } catch (error) {
      return this.#accessFailure(file, error);
    }
  }

  children(): ControlChildren {
    try {
      return { kind: 'read', names: sortBytewise([...this.#mount.calls.directories(this.#fd)]) };
    } catch (error) {
      return accessFailure(this.#nameOf(''), error);
    }
  }

  child(name: string): CgroupOpenResult {
    const cgroup = `${this.cgroup}/${name}`;
    if (name.includes('/') || !isCgroupPath(name)) {
      return limitFailure('EXDEV', `${this.#nameOf(name)} is not a cgroup in this one: it is left alone`);
    }
    try {
      return { kind: 'opened', handle: new OpenCgroup(this.#mount, cgroup, this.#openChild(name)) };
    } catch (error) {
      return openFailure(this.#nameOf(name), error);
    }
  }

  release(): void {
    this.#mount.calls.close(this.#fd);
  }

  #openChild(name: string): { readonly fd: number; readonly inode: bigint } {
    return openCgroup({ ...this.#mount, fd: this.#fd }, name);
  }

  #nameOf(file: string): string {
    return `${this.#mount.path}/${this.cgroup}${file === '' ? '' : `/${file}`}`;
  }

  #accessFailure(file: string, error: unknown): { readonly kind: 'missing' } | LimitVanished | LimitFailure {
    const result = accessFailure(this.#nameOf(file), error);
    return result.kind === 'vanished' && !this.#isGone() ? { kind: 'missing' } : result;
  }

  /** Distinguishes a removed cgroup from a file that this kernel does not have. */
  #isGone(): boolean {
    const { calls, isCgroup2 } = this.#mount;
    if (!isCgroup2) return calls.stat(this.#fd).links === 0n;
    try {
      // Probe cgroup.events, which every cgroup has. The link count does not help, because kernfs keeps it for a removed directory.
      calls.close(openFileIn(this.#mount, this.#fd, 'cgroup.events', constants.O_RDONLY));
      return false;
    } catch {
      return true;
    }
  }
}

/** Reads to EOF, since the kernel returns one page of PIDs at a time; undefined if it is too long. */
function readWhole(mount: CgroupMount, fd: number): string | undefined {
  const buffer = Buffer.allocUnsafe(BUFFER_BYTES);
  const pieces: string[] = [];
  let total = 0;
  for (;;) {
    const length = mount.calls.readNext(fd, buffer);
    total += length;
    if (length === 0 || total > MAX_FILE_BYTES) return length === 0 ? pieces.join('') : undefined;
    pieces.push(buffer.toString('latin1', 0, length));
  }
}

function openFailure(name: string, error: unknown): CgroupOpenResult {
  const result = accessFailure(name, error);
  return result.kind === 'vanished' ? { ...result, remade: false } : result;
}
