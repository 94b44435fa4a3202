import { constants } from 'node:fs';
import { type FileHandle, open, stat } from 'node:fs/promises';
import * as z from 'zod';
import { overviewEviction, withEviction } from '#agent/decide/explain/eviction-outcome.ts';
import { overviewLimit } from '#agent/decide/overview/cgroups.ts';
import type { OverviewEviction, OverviewWrite, RecentActions } from '#agent/model/overview.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import { lenient, parseAs } from '#config/text/json-schemas.ts';

/** How many evictions and how many writes are kept. */
const KEPT = 20;
const MAX_TAIL_BYTES = 4 << 20;
/** Several times the largest record. */
const CHUNK_BYTES = 64 << 10;
const KIND = /^\{"time":"[^"]*","kind":"(write|evicting|eviction)"/;

const text = lenient(z.string());
const time = z.string().transform(Date.parse).pipe(z.number());
const limit = z
  .string()
  .catch('')
  .transform((value) => overviewLimit(parseLimit(value)));

const WRITE = z
  .object({
    time,
    pod: text,
    cgroup: text,
    container: text,
    file: text,
    from: limit,
    to: limit,
    outcome: text,
  })
  .transform(({ time: atMs, pod, cgroup, container, file = '', from, to, outcome = '' }): OverviewWrite => {
    const target = [pod ?? cgroup, container].filter((part) => part !== undefined).join('/');
    return { atMs, target, file, from, to, outcome };
  });

/** Tails the audit log, which also has the records of earlier runs. Each call reads only the bytes appended since the last one. */
export class AuditTail {
  #inode: number | undefined;
  #offset = 0;
  #evictions: readonly OverviewEviction[] = [];
  #writes: readonly OverviewWrite[] = [];

  /** undefined if the log has never been a regular file that can be read. */
  async read(file: string, pause: () => Promise<void>): Promise<RecentActions | undefined> {
    let handle: FileHandle | undefined;
    try {
      const stats = await stat(file);
      // Reading a pipe would take records away from its reader.
      if (!stats.isFile()) return undefined;
      handle = await open(file, constants.O_RDONLY | constants.O_NONBLOCK);
      const isRotated = stats.ino !== this.#inode || stats.size < this.#offset;
      this.#inode = stats.ino;
      this.#offset = Math.max(isRotated ? 0 : this.#offset, stats.size - MAX_TAIL_BYTES);
      await this.#readUpTo(handle, stats.size, pause);
    } catch {
      if (this.#inode === undefined) return undefined;
    } finally {
      await handle?.close();
    }
    return { evictions: this.#evictions, writes: this.#writes };
  }

  async #readUpTo(handle: FileHandle, size: number, pause: () => Promise<void>): Promise<void> {
    let buffer: Buffer | undefined;
    while (this.#offset < size) {
      buffer ??= Buffer.alloc(CHUNK_BYTES);
      const { bytesRead } = await handle.read(buffer, 0, CHUNK_BYTES, this.#offset);
      const end = buffer.subarray(0, bytesRead).lastIndexOf('\n') + 1;
      // Stop at an incomplete last line, which is still being written. A line that fills the whole chunk is too long for a record, and
      // is skipped.
      if (end === 0 && bytesRead < CHUNK_BYTES) return;
      this.#offset += end === 0 ? bytesRead : end;
      await pause();
      this.#add(buffer.toString('utf8', 0, end).split('\n'));
    }
  }

  #add(lines: readonly string[]): void {
    const writes: string[] = [];
    for (const line of lines) {
      const kind = KIND.exec(line)?.[1];
      if (kind === 'write') writes.push(line);
      const eviction =
        kind === undefined || kind === 'write' ? undefined : overviewEviction(parseAs(z.unknown(), line));
      if (eviction !== undefined) this.#evictions = withEviction(this.#evictions, eviction).slice(0, KEPT);
    }
    const latest = writes.slice(-KEPT).flatMap((line) => parseAs(WRITE, line) ?? []);
    this.#writes = [...latest.toReversed(), ...this.#writes].slice(0, KEPT);
  }
}
