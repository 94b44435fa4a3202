import type { Clock, ServiceManager } from '../ports.ts';
import { settingsDiff } from '../text/settings-diff.ts';
import type { ActiveConfiguration, Agent } from './agent.ts';
import type { EventReporter } from './event-reporter.ts';

/** A configuration, with the settings that it was built from so that changes can be logged. */
interface LoadedSetup {
  readonly setup: ActiveConfiguration;
  readonly settings: object;
  /** Changed settings that take effect only after a restart. */
  readonly later: readonly string[];
}

/** A reloaded configuration, or the message with which it was rejected. */
export type Loading =
  | { readonly kind: 'loaded'; readonly loaded: LoadedSetup }
  | { readonly kind: 'refused'; readonly sentence: string };

export interface ReloadParts {
  readonly agent: Pick<Agent, 'use'>;
  readonly announcer: EventReporter;
  readonly manager: ServiceManager;
  readonly clock: Clock;
  /** Reads everything again. Throws nothing that a file can cause. */
  load(): Promise<Loading>;
}

/**
 * Applies a new configuration atomically between two ticks. A rejected one changes nothing, and its error stays visible
 * until a valid one is loaded.
 */
export class Reload {
  readonly #parts: ReloadParts;
  #settings: object;
  #wanted = false;
  #loadedAtMs: number;
  #error: string | undefined;

  constructor(parts: ReloadParts, settings: object) {
    this.#parts = parts;
    this.#settings = settings;
    this.#loadedAtMs = parts.clock.wallMs();
  }

  /** Called on SIGHUP, or when a file changed. */
  want(): void {
    this.#wanted = true;
  }

  /** The result of the latest load. */
  get figures(): {
    readonly configurationValid: boolean;
    readonly configurationError?: string;
    readonly configurationLoadedAtMs: number;
  } {
    return {
      configurationValid: this.#error === undefined,
      configurationLoadedAtMs: this.#loadedAtMs,
      ...(this.#error === undefined ? {} : { configurationError: this.#error }),
    };
  }

  /**
   * Reloads if that was requested since the previous call, and returns whether it was. Sends RELOADING to the service
   * manager; as at startup, READY follows the next tick.
   */
  async ifWanted(): Promise<boolean> {
    if (!this.#wanted) return false;
    this.#wanted = false;
    const { agent, announcer, manager, clock } = this.#parts;
    manager.reloading(BigInt(Math.round(clock.nowMs() * 1000)));
    const loading = await this.#parts.load();
    if (loading.kind === 'refused') {
      const isNew = this.#error !== loading.sentence;
      this.#error = loading.sentence;
      if (isNew) await announcer.event({ kind: 'reload', ok: false, changes: [], error: loading.sentence });
    } else {
      const { setup, settings, later } = loading.loaded;
      const changes = settingsDiff(this.#settings, settings).map((line) =>
        later.includes(line.replace(/:.*/s, '')) ? `${line} (at the next start)` : line,
      );
      this.#settings = settings;
      this.#loadedAtMs = clock.wallMs();
      this.#error = undefined;
      agent.use(setup);
      announcer.use(setup.mode);
      await announcer.event({ kind: 'reload', ok: true, changes });
    }
    return true;
  }
}
