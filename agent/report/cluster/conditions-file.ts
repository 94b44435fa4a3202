import type { RoomRequest } from '#agent/model/room.ts';
import { readTextFile } from '#cgroup/disk/bounded-read.ts';
import { failureOf, replaceDurably } from '#cgroup/disk/state-files.ts';
import { NODE_CONDITIONS } from '#config/signal.ts';
import { asRecord, asString, type PlainValue } from '#config/text/plain-value.ts';
import type { LastMet } from './node-conditions.ts';

const SCHEMA_VERSION = 1;
/** A time is saved this much later than it is, so that a lasting shortage needs a write only this often. */
const AHEAD_MS = 10_000;

/** What the next agent needs to restore the Node's conditions and taints. */
export interface StoredMarks {
  readonly lastMet: LastMet;
  readonly lastRequest?: RoomRequest;
}

export interface MarksStore {
  read(): StoredMarks;
  /** Writes in the background, and only what is new. */
  save(marks: StoredMarks): void;
  /** Resolves when no write is in progress. */
  idle(): Promise<void>;
}

/**
 * Keeps when each condition was last met and when room was last asked for, so that their periods outlast a restart. Without
 * the file a taint ends early and nothing worse, so a failure is left to the state directory's other users to report.
 */
export class ConditionsFile implements MarksStore {
  readonly #directory: string;
  readonly #path: string;
  #saved: StoredMarks = { lastMet: new Map() };
  #writes: Promise<unknown> = Promise.resolve();

  constructor(stateDirectory: string) {
    this.#directory = stateDirectory;
    this.#path = `${stateDirectory}/conditions.json`;
  }

  /** What an earlier run saved; nothing if the file is missing, damaged or of another version. */
  read(): StoredMarks {
    try {
      this.#saved = parseMarks(readTextFile(this.#path));
    } catch {
      this.#saved = { lastMet: new Map() };
    }
    return this.#saved;
  }

  save({ lastMet, lastRequest }: StoredMarks): void {
    const before = this.#saved;
    const due = [...lastMet].filter(([name, wallMs]) => wallMs > (before.lastMet.get(name) ?? -Infinity));
    if (due.length === 0 && lastRequest?.requestedAtMs === before.lastRequest?.requestedAtMs) return;
    const ahead = due.map(([name, wallMs]) => [name, wallMs + AHEAD_MS] as const);
    this.#saved = { lastMet: new Map([...before.lastMet, ...ahead]), lastRequest };
    const text = printMarks(this.#saved);
    this.#writes = this.#writes.then(() =>
      failureOf(this.#path, () => replaceDurably(this.#directory, this.#path, text)),
    );
  }

  async idle(): Promise<void> {
    await this.#writes;
  }
}

function parseMarks(text: string): StoredMarks {
  const content = asRecord(JSON.parse(text) as PlainValue);
  if (content?.['schemaVersion'] !== SCHEMA_VERSION) return { lastMet: new Map() };
  const timeOf = (value: PlainValue | undefined): number => Date.parse(asString(value) ?? '');
  const times = NODE_CONDITIONS.map((name) => [name, timeOf(asRecord(content['lastMet'])?.[name])] as const);
  const room = asRecord(content['room']) ?? {};
  const [pod, cause] = [asString(room['pod']), asString(room['cause'])];
  const requestedAtMs = timeOf(room['requestedAt']);
  const isWhole = pod !== undefined && cause !== undefined && !Number.isNaN(requestedAtMs);
  return {
    lastMet: new Map(times.filter(([, wallMs]) => !Number.isNaN(wallMs))),
    lastRequest: isWhole ? { pod, cause, requestedAtMs } : undefined,
  };
}

function printMarks({ lastMet, lastRequest: last }: StoredMarks): string {
  const times = [...lastMet].map(([name, wallMs]) => [name, new Date(wallMs)] as const);
  const room = last && { pod: last.pod, cause: last.cause, requestedAt: new Date(last.requestedAtMs) };
  return `${JSON.stringify({ schemaVersion: SCHEMA_VERSION, lastMet: Object.fromEntries(times), room })}\n`;
}
