import type { MakeRoomRequest } from '#agent/model/make-room.ts';
import { readTextFile } from '#cgroup/disk/bounded-read.ts';
import { failureOf, replaceDurably } from '#cgroup/disk/state-files.ts';
import { NODE_CONDITIONS } from '#config/signal.ts';
import { asRecord, asString, type PlainValue } from '#config/text/plain-value.ts';
import type { LastMet } from './node-conditions.ts';

const SCHEMA_VERSION = 1;
/** Each `lastMet` time is saved this far in the future, so that a lasting shortage needs only one write per such interval. */
const AHEAD_MS = 10_000;

/** The state from which a restarted agent restores the Node's conditions and taints. */
export interface StoredMarks {
  readonly lastMet: LastMet;
  readonly lastRequest?: MakeRoomRequest;
}

export interface MarksStore {
  read(): StoredMarks;
  /** Writes the file in the background, and only if it is out of date. */
  save(marks: StoredMarks): void;
  /** Resolves when no write is in progress. */
  idle(): Promise<void>;
}

/**
 * Stores when each condition was last met and when the make-room taint was last requested, so that their periods survive a restart.
 * Losing the file only ends a taint early, so a failed write is not reported here. The other code that writes to the state
 * directory reports such failures.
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

  /** Returns the state that an earlier run saved, or an empty state if the file is missing, damaged or of another version. */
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
  const isComplete = pod !== undefined && cause !== undefined && !Number.isNaN(requestedAtMs);
  return {
    lastMet: new Map(times.filter(([, wallMs]) => !Number.isNaN(wallMs))),
    lastRequest: isComplete ? { pod, cause, requestedAtMs } : undefined,
  };
}

function printMarks({ lastMet, lastRequest: last }: StoredMarks): string {
  const times = [...lastMet].map(([name, wallMs]) => [name, new Date(wallMs)] as const);
  const room = last && { pod: last.pod, cause: last.cause, requestedAt: new Date(last.requestedAtMs) };
  return `${JSON.stringify({ schemaVersion: SCHEMA_VERSION, lastMet: Object.fromEntries(times), room })}\n`;
}
