import { finishesWithin } from '../deadline.ts';
import type { AgentComponent, AgentEvent, AgentMode } from '../model/agent-event.ts';
import type { TickRecord } from '../model/tick.ts';
import type { Clock, EventSink } from '../ports.ts';

/** How long the agent waits until what happens is on record. */
const PATIENCE_MS = 1000;
/** Events handed over between two waits: few enough for the queue of the audit log. */
const BATCH_SIZE = 256;

/**
 * Hands every event to every sink at once, so that a line of the log never waits for the disk of the audit log. A sink that
 * throws is left out from then on, which is said to the others, and one that takes too long is not waited for: no log is
 * worth the agent.
 */
export class EventReporter {
  readonly #clock: Clock;
  #mode: AgentMode;
  #sinks: readonly EventSink[];
  readonly #troubles = new Map<AgentComponent, string>();
  /** Events that some sink has not taken yet. */
  #untold = 0;
  #isBehind = false;
  #deadlineMs = Infinity;

  constructor(sinks: readonly EventSink[], clock: Clock, mode: AgentMode) {
    this.#sinks = sinks;
    this.#clock = clock;
    this.#mode = mode;
  }

  /** Events from now on are of this mode. */
  use(mode: AgentMode): void {
    this.#mode = mode;
  }

  /** Limits all waiting from now on to `budgetMs` together, while memory is running out; undefined lifts the limit. */
  hurry(budgetMs: number | undefined): void {
    this.#deadlineMs = this.#clock.nowMs() + (budgetMs ?? Infinity);
  }

  /** Waits for a write to disk as long as `hurry` allows; the write goes on all the same. */
  async withinBudget(write: Promise<unknown>): Promise<void> {
    const leftMs = this.#deadlineMs - this.#clock.nowMs();
    if (leftMs === Infinity) await write;
    else if (leftMs > 0) await finishesWithin(write, leftMs, this.#clock);
  }

  /**
   * Resolves when every sink has the event, which for the audit log means that it was written; or when that takes too long,
   * and then at once for all that follows until the sinks have caught up. Never rejects.
   */
  async event(event: AgentEvent): Promise<void> {
    await this.events([event]);
  }

  /** The same for many events, which cost the audit log one write and not one each. */
  async events(events: readonly AgentEvent[]): Promise<void> {
    for (let from = 0; from < events.length; from += BATCH_SIZE) {
      const delivered = Promise.all(
        events.slice(from, from + BATCH_SIZE).map((event) => this.#deliver(event)),
      );
      if (!this.#isBehind) await this.withinBudget(this.#waitFor(delivered));
    }
  }

  async #waitFor(delivered: Promise<unknown>): Promise<void> {
    if (!(await finishesWithin(delivered, PATIENCE_MS, this.#clock))) this.#isBehind = this.#untold > 0;
  }

  async #deliver(event: AgentEvent): Promise<void> {
    const timed = { event, wallMs: this.#clock.wallMs(), mode: this.#mode };
    this.#untold += 1;
    await Promise.all(this.#sinks.map((sink) => this.#guarded(sink, () => sink.event(timed))));
    this.#untold -= 1;
    this.#isBehind &&= this.#untold > 0;
  }

  /** Shows a finished tick to the sinks that want ticks. */
  tick(record: TickRecord): void {
    for (const sink of this.#sinks) {
      void this.#guarded(sink, () => {
        sink.tick?.(record);
      });
    }
  }

  /** Says what a part cannot do, once per change of the sentence; undefined: it can. */
  async trouble(part: AgentComponent, sentence: string | undefined): Promise<void> {
    const before = this.#troubles.get(part);
    if (before === sentence) return;
    if (sentence === undefined) this.#troubles.delete(part);
    else this.#troubles.set(part, sentence);
    await this.event({
      kind: 'trouble',
      part,
      sentence: sentence ?? before ?? part,
      over: sentence === undefined,
    });
  }

  /** What is wrong at the moment, by part. */
  get troubles(): readonly string[] {
    const behind =
      this.#isBehind && !this.#troubles.has('audit')
        ? [`audit: ${this.#untold} records wait for a slow disk`]
        : [];
    return [...[...this.#troubles].map(([part, sentence]) => `${part}: ${sentence}`), ...behind].sort();
  }

  async #guarded(sink: EventSink, tell: () => Promise<void> | void): Promise<void> {
    try {
      await tell();
    } catch (error) {
      if (!this.#sinks.includes(sink)) return;
      this.#sinks = this.#sinks.filter((other) => other !== sink);
      const why = error instanceof Error ? error.message : String(error);
      const sentence = `${sink.name} failed and is told nothing more: ${why}`;
      // The other sinks get the event first over which this one failed.
      await Promise.resolve();
      await this.event({ kind: 'trouble', part: 'audit', sentence, over: false });
    }
  }
}
