import { readTextFile } from '#cgroup/disk/bounded-read.ts';
import { failureOf, replaceDurably } from '#cgroup/disk/state-files.ts';
import { NODE_CONDITIONS } from '#config/signal.ts';
import { asRecord, asString, type PlainValue } from '#config/text/plain-value.ts';
import type { LastMet } from './node-conditions.ts';

const SCHEMA_VERSION = 1;
/** A time is saved this much later than it is, so that a lasting shortage needs a write only this often. */
const AHEAD_MS = 10_000;

/**
 * Keeps when each condition was last met, so that its transition period outlasts a restart. Without the file a taint ends
 * early and nothing worse, so a failure is left to the state directory's other users to report.
 */
export class ConditionsFile {
  readonly #directory: string;
  readonly #path: string;
  #saved: LastMet = new Map();
  #writes: Promise<unknown> = Promise.resolve();

  constructor(stateDirectory: string) {
    this.#directory = stateDirectory;
    this.#path = `${stateDirectory}/conditions.json`;
  }

  /** What an earlier run saved; nothing if the file is missing, damaged or of another version. */
  read(): LastMet {
    try {
      const content = asRecord(JSON.parse(readTextFile(this.#path)) as PlainValue);
      const times = content?.['schemaVersion'] === SCHEMA_VERSION ? asRecord(content['lastMet']) : undefined;
      const entries = NODE_CONDITIONS.map(
        (name) => [name, Date.parse(asString(times?.[name]) ?? '')] as const,
      );
      this.#saved = new Map(entries.filter(([, wallMs]) => !Number.isNaN(wallMs)));
    } catch {
      this.#saved = new Map();
    }
    return this.#saved;
  }

  /** Writes in the background, if the file does not cover these times yet. */
  save(lastMet: LastMet): void {
    const due = [...lastMet].filter(([name, wallMs]) => wallMs > (this.#saved.get(name) ?? -Infinity));
    if (due.length === 0) return;
    this.#saved = new Map([
      ...this.#saved,
      ...due.map(([name, wallMs]) => [name, wallMs + AHEAD_MS] as const),
    ]);
    const times = [...this.#saved].map(([name, wallMs]) => [name, new Date(wallMs).toISOString()] as const);
    const text = `${JSON.stringify({ schemaVersion: SCHEMA_VERSION, lastMet: Object.fromEntries(times) })}\n`;
    this.#writes = this.#writes.then(() =>
      failureOf(this.#path, () => replaceDurably(this.#directory, this.#path, text)),
    );
  }

  /** Resolves when no write is in progress. */
  async idle(): Promise<void> {
    await this.#writes;
  }
}
