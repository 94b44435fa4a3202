import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';

/** A structured line of klog: `I0101 … file.go:1] "message" key="value" count=1 list=["a","b"]`. */
export interface LogEntry {
  readonly message: string;
  readonly fields: Readonly<Record<string, string>>;
}

/** Only a failing run waits this long. */
export const TIMEOUT_MS = 180_000;

/** Follows the log of a Kubernetes component. One caller at a time may wait on it. */
export class ComponentLog {
  entries: LogEntry[] = [];
  #tail: string[] = [];
  #hasEnded = false;
  #onChange: (() => void) | undefined;

  constructor(input: Readable) {
    createInterface({ input })
      .on('line', (line) => {
        this.#tail = [...this.#tail.slice(-20), line];
        const [, message, rest = ''] = /\] "([^"]*)"(.*)/.exec(line) ?? [];
        if (message === undefined) return;
        const pairs = [...rest.matchAll(/(\w+)=(?:"((?:[^"\\]|\\.)*)"|(\[[^\]]*\]|\S+))/g)];
        const fields = Object.fromEntries(
          pairs.map(([, key = '', quoted, bare]) => [key, quoted ?? bare ?? '']),
        );
        this.entries.push({ message, fields });
        this.#onChange?.();
      })
      .on('close', () => {
        this.#hasEnded = true;
        this.#onChange?.();
      });
  }

  clear(): void {
    this.entries = [];
  }

  /** The first matching entry since `clear`, as soon as there is one. */
  async find(what: string, matches: (entry: LogEntry, index: number) => boolean): Promise<LogEntry> {
    let timer: NodeJS.Timeout | undefined;
    try {
      return await new Promise((resolve, reject) => {
        const fail = (): void => {
          reject(new Error(`${what} was not logged. The log ends:\n${this.#tail.join('\n')}`));
        };
        timer = setTimeout(fail, TIMEOUT_MS);
        this.#onChange = () => {
          const found = this.entries.find(matches);
          if (found !== undefined) resolve(found);
          else if (this.#hasEnded) fail();
        };
        this.#onChange();
      });
    } finally {
      clearTimeout(timer);
      this.#onChange = undefined;
    }
  }
}
