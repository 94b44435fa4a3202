import type { Clock, ServiceManager } from '../ports.ts';
import type { ActiveConfiguration, Agent } from './agent.ts';
import type { EventReporter } from './event-reporter.ts';
import { settingsDiff } from './settings-diff.ts';

/** A configuration, with the settings that it was built from so that changes can be logged. */
interface LoadedConfiguration {
  readonly config: ActiveConfiguration;
  readonly settings: object;
  /** Changed settings that take effect only after a restart. */
  readonly later: readonly string[];
}

/** A reloaded configuration, or the message with which it was rejected. `error` is set if only the kubelet's part was rejected. */
export type LoadResult =
  | { readonly kind: 'loaded'; readonly loaded: LoadedConfiguration; readonly error?: string }
  | { readonly kind: 'refused'; readonly message: string };

export interface ReloadDependencies {
  readonly agent: Pick<Agent, 'use'>;
  readonly reporter: EventReporter;
  readonly manager: ServiceManager;
  readonly clock: Clock;
  /** Reads the configuration again. A bad file gives a `refused` result, not an exception. */
  load(): Promise<LoadResult>;
}

/**
 * Applies a new configuration atomically between two ticks. A rejected one changes nothing, and its error stays visible
 * until a valid one is loaded.
 */
export class Reload {
  readonly #deps: ReloadDependencies;
  #settings: object;
  #isRequested = false;
  #loadedAtMs: number;
  #error: string | undefined;

  /** `error` describes any problem with the configuration at startup. */
  constructor(deps: ReloadDependencies, settings: object, error?: string) {
    this.#error = error;
    this.#deps = deps;
    this.#settings = settings;
    this.#loadedAtMs = deps.clock.wallMs();
  }

  /** Requests a reload before the next tick. */
  request(): void {
    this.#isRequested = true;
  }

  /** The result of the latest load, and the wall-clock time of the latest successful one. */
  get status(): {
    readonly configurationValid: boolean;
    readonly configurationError?: string;
    readonly configurationLoadedAtMs: number;
  } {
    return {
      configurationValid: this.#error === undefined,
      configurationLoadedAtMs: this.#loadedAtMs,
      configurationError: this.#error,
    };
  }

  /**
   * Reloads if that was requested since the previous call, and returns whether it was. Sends RELOADING to the service
   * manager; as at startup, READY follows the next tick.
   */
  async applyIfRequested(): Promise<boolean> {
    if (!this.#isRequested) return false;
    this.#isRequested = false;
    const { agent, reporter, manager, clock } = this.#deps;
    manager.reloading(BigInt(Math.round(clock.nowMs() * 1000)));
    const result = await this.#deps.load();
    const error = result.kind === 'refused' ? result.message : result.error;
    const isNewError = error !== undefined && error !== this.#error;
    this.#error = error;
    if (isNewError) await reporter.event({ kind: 'reload', ok: false, changes: [], error });
    if (result.kind === 'loaded') {
      const { config, settings, later } = result.loaded;
      const changes = settingsDiff(this.#settings, settings).map((line) =>
        later.includes(line.replace(/:.*/s, '')) ? `${line} (at the next start)` : line,
      );
      this.#settings = settings;
      agent.use(config);
      reporter.use(config.mode);
      if (error !== undefined && changes.length === 0) return true;
      this.#loadedAtMs = clock.wallMs();
      await reporter.event({ kind: 'reload', ok: true, changes });
    }
    return true;
  }
}
