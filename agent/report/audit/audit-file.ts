import { constants } from 'node:fs';
import { lstat, open, unlink } from 'node:fs/promises';
import { isRoutine, type TimedEvent } from '#agent/model/agent-event.ts';
import type { EventSink } from '#agent/ports.ts';
import { counted } from '#agent/text/human.ts';
import { jsonText } from '#agent/text/json-text.ts';
import { type Appended, appendLines, type RotatedFile } from './append-lines.ts';
import { auditRecord, lostRecord } from './audit-record.ts';

/** Why records cannot be written. It is reported once per change, and again with `over` set on recovery. */
export interface AuditFailure {
  readonly message: string;
  readonly over: boolean;
}

/** The most records that are queued while the disk is full: enough for an incident, but bounded, since the disk may stay full. */
const MAX_WAITING = 4096;
const MAX_WAITING_BYTES = 4 << 20;

/**
 * The audit log: one JSON object per line, handed to the kernel before event() resolves. Records that cannot be written are
 * queued and retried on every event and tick. Those that overflow the queue are counted in a record of kind `lost`, and so,
 * at the next start, are those still queued at exit (`countFile` keeps their number). It never throws: problems are
 * reported through `onFailure`.
 */
export function openAuditFile(
  target: RotatedFile,
  onFailure: (failure: AuditFailure) => void,
  countFile?: string,
): EventSink & { close(): Promise<void> } {
  const file = new AuditFile(target, onFailure, countFile);
  return {
    name: 'audit',
    event: (timed) => (isRoutine(timed.event) ? undefined : file.add(timed)),
    tick: () => {
      file.retry();
    },
    close: () => file.close(),
  };
}

class AuditFile {
  readonly #target: RotatedFile;
  readonly #onFailure: (failure: AuditFailure) => void;
  readonly #unwritten: UnwrittenCount | undefined;
  #isStarted = false;
  /** Set once `close` has reported the lost records. That report comes back as an event, which must not change their count. */
  #hasGivenUp = false;
  /** The queued lines. `records` is 1, except for a `lost` record, where it is the number of records that were lost. */
  #waiting: { readonly line: string; readonly records: number }[] = [];
  #waitingBytes = 0;
  #lost = 0;
  #lastLost: TimedEvent | undefined;
  #flushing: Promise<void> = Promise.resolve();
  #failure: string | undefined;

  constructor(
    target: RotatedFile,
    onFailure: (failure: AuditFailure) => void,
    countFile: string | undefined,
  ) {
    this.#unwritten = countFile === undefined ? undefined : new UnwrittenCount(countFile);
    this.#target = target;
    this.#onFailure = onFailure;
  }

  add(timed: TimedEvent): Promise<void> {
    if (this.#hasGivenUp) return this.#flushing;
    if (!this.#isStarted) this.#flushing = this.#inheritLoss(timed);
    this.#isStarted = true;
    const line = `${jsonText(auditRecord(timed), 0)}\n`;
    if (this.#lost > 0 || !this.#hasRoomFor(line)) {
      // Keep the oldest records, so that there is a single gap and the `lost` record marks its position.
      this.#lost += 1;
      this.#lastLost = timed;
    } else {
      this.#enqueue(line);
    }
    return this.flush();
  }

  retry(): void {
    if (this.#waiting.length > 0) void this.flush();
  }

  /** Writes the queue once the write in progress has finished. */
  flush(): Promise<void> {
    this.#flushing = this.#flushing.then(async () => {
      await this.#write();
      if (this.#isStarted) await this.#unwritten?.save(this.#unwrittenRecords());
    });
    return this.#flushing;
  }

  /** Tries once more to write the queue, and reports how many records are lost. */
  async close(): Promise<void> {
    await this.flush();
    const records = this.#unwrittenRecords();
    if (records === 0) {
      await this.#unwritten?.remove();
      return;
    }
    this.#hasGivenUp = true;
    const next =
      (await this.#unwritten?.save(records)) === true ? '; the next start logs a record of kind lost' : '';
    this.#report(
      `${this.#target.file} lacks ${counted(BigInt(records), 'record', 'records')} that could not be written${next}`,
    );
  }

  /** Queues a `lost` record for the records that an earlier run could not write, ahead of this run's first record. */
  async #inheritLoss(first: TimedEvent): Promise<void> {
    const loss = await this.#unwritten?.load();
    if (loss === undefined) return;
    const line = `${jsonText(lostRecord({ ...first, wallMs: loss.wallMs }, loss.records), 0)}\n`;
    this.#waiting.unshift({ line, records: loss.records });
    this.#waitingBytes += line.length;
  }

  #unwrittenRecords(): number {
    return this.#waiting.reduce((sum, { records }) => sum + records, this.#lost);
  }

  #hasRoomFor(line: string): boolean {
    return this.#waiting.length < MAX_WAITING && this.#waitingBytes + line.length <= MAX_WAITING_BYTES;
  }

  #enqueue(line: string, records = 1): void {
    this.#waiting.push({ line, records });
    this.#waitingBytes += line.length;
  }

  async #write(): Promise<void> {
    if (this.#waiting.length === 0 && this.#lost === 0) return;
    const done = await appendLines(
      this.#target,
      this.#waiting.map(({ line }) => line),
    );
    for (const { line } of this.#waiting.splice(0, done.written)) this.#waitingBytes -= line.length;
    if (this.#waiting.length === 0 && this.#lastLost !== undefined) {
      this.#enqueue(`${jsonText(lostRecord(this.#lastLost, this.#lost), 0)}\n`, this.#lost);
      this.#lost = 0;
      this.#lastLost = undefined;
      await this.#write();
      return;
    }
    this.#report(failureMessage(this.#target.file, done));
  }

  #report(message: string | undefined): void {
    const before = this.#failure;
    if (message === before) return;
    this.#failure = message;
    if (message !== undefined) this.#onFailure({ message, over: false });
    else if (before !== undefined) this.#onFailure({ message: before, over: true });
  }
}

function failureMessage(file: string, { failed, notRotated }: Appended): string | undefined {
  if (failed !== undefined) return `${file} cannot be written (${errorText(failed)}); records wait`;
  if (notRotated !== undefined)
    return `${file} cannot be rotated (${errorText(notRotated)}) and keeps growing`;
  return undefined;
}

function errorText(code: string): string {
  switch (code) {
    case 'ENOSPC':
    case 'EDQUOT':
      return 'no space left';
    case 'EROFS':
      return 'the filesystem is read-only';
    case 'EACCES':
    case 'EPERM':
      return 'permission denied';
    case 'ELOOP':
      return 'it is a link in a directory that another user can write to';
    case 'EISDIR':
      return 'it is a directory';
    case 'ENOENT':
      return 'its directory does not exist and cannot be created';
    case 'ENOTDIR':
    case 'EEXIST':
      return 'a part of its path is not a directory';
    case 'ENXIO':
    case 'EAGAIN':
      return 'it has no reader';
    default:
      return code;
  }
}

const FLAGS = constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW | constants.O_NONBLOCK;

/**
 * Stores how many audit records exist only in memory, so that the next run can report them if this one exits or is killed. The
 * count is the length of a sparse file that is created at startup. Setting a length needs no free block, so it works on a full
 * disk.
 */
class UnwrittenCount {
  readonly #path: string;
  #saved: number | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  /** Returns the count that earlier runs left and the time of its last change, or undefined if nothing was lost. */
  async load(): Promise<{ readonly records: number; readonly wallMs: number } | undefined> {
    const stats = await lstat(this.#path).catch(() => undefined);
    return stats?.isFile() === true && stats.size > 0
      ? { records: stats.size, wallMs: stats.mtimeMs }
      : undefined;
  }

  /** Returns whether the count is on disk. */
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

  /** Removes the file once all records are written. A failure is harmless, since an empty file also means a count of 0. */
  async remove(): Promise<void> {
    if (this.#saved === 0) await unlink(this.#path).catch(() => undefined);
  }
}
