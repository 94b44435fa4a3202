import { constants } from 'node:fs';
import { lstat, open, unlink } from 'node:fs/promises';

const FLAGS = constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW | constants.O_NONBLOCK;

/**
 * How many audit records exist in memory only, kept for the next run in case this one ends or is killed. The count is the
 * length of a sparse file that is made at the start: setting it needs no free block, so it works on a full disk.
 */
export class UnwrittenCount {
  readonly #path: string;
  #saved: number | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  /** What earlier runs left, and when it last changed. */
  async load(): Promise<{ readonly records: number; readonly wallMs: number } | undefined> {
    const stats = await lstat(this.#path).catch(() => undefined);
    return stats?.isFile() === true && stats.size > 0
      ? { records: stats.size, wallMs: stats.mtimeMs }
      : undefined;
  }

  /** Gives whether the count is on disk. */
  async save(records: number): Promise<boolean> {
    if (records === this.#saved) return true;
    try {
      const handle = await open(this.#path, FLAGS, 0o600);
      await handle.truncate(records).finally(() => handle.close());
      this.#saved = records;
      return true;
    } catch {
      return false;
    }
  }

  /** When all records are written. A file that stays behind is empty, which means the same. */
  async remove(): Promise<void> {
    if (this.#saved === 0) await unlink(this.#path).catch(() => undefined);
  }
}
