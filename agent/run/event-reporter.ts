import { finishesWithin } from '../deadline.ts';
import type { AgentComponent, AgentEvent, AgentMode } from '../model/agent-event.ts';
import type { ComponentFailure, TickRecord } from '../model/tick.ts';
import type { Clock, EventRecorder, EventSink } from '../ports.ts';
import { componentFailureText } from '../text/component-failure.ts';
import { byText } from '../text/ordered-by.ts';

/** How long the agent waits for an event to be recorded. */
const DELIVERY_TIMEOUT_MS = 1000;
/** How many events are delivered at a time, so that they fit into the audit log's queue. */
const BATCH_SIZE = 256;

/**
 * Delivers every event to all sinks concurrently, so that a log line never waits for the audit log's disk. A sink that throws is
 * dropped, which is reported to the others, and a slow one is awaited only until a timeout: logging must never stop the agent.
 */
export class EventReporter implements EventRecorder {
  readonly #clock: Clock;
  #mode: AgentMode;
  #sinks: readonly EventSink[];
  readonly #failures = new Map<AgentComponent, string>();
  /** Events that some sink has not taken yet. */
  #undelivered = 0;
  #isBehind = false;
  #deadlineMs = Infinity;

  constructor(sinks: readonly EventSink[], clock: Clock, mode: AgentMode) {
    this.#sinks = sinks;
    this.#clock = clock;
    this.#mode = mode;
  }

  add(...sinks: readonly EventSink[]): void {
    this.#sinks = [...this.#sinks, ...sinks];
  }

  /** Sets the mode that later events carry. */
  use(mode: AgentMode): void {
    this.#mode = mode;
  }

  /** Sets a deadline, `budgetMs` from now, for all waits for the disk. Used while memory is running out; undefined clears it. */
  hurry(budgetMs: number | undefined): void {
    this.#deadlineMs = this.#clock.nowMs() + (budgetMs ?? Infinity);
  }

  /** Waits for a disk write, at most until the deadline set by `hurry`. The write itself is never cancelled. */
  async withinBudget(write: Promise<unknown>): Promise<void> {
    const leftMs = this.#deadlineMs - this.#clock.nowMs();
    if (leftMs === Infinity) await write;
    else if (leftMs > 0) await finishesWithin(write, leftMs, this.#clock);
  }

  /** Sends an event to every sink, and waits until it is recorded, but for at most DELIVERY_TIMEOUT_MS. Never rejects. */
  async event(event: AgentEvent): Promise<void> {
    await this.events([event]);
  }

  /** Records several events, which the audit log writes in batches. */
  async events(events: readonly AgentEvent[]): Promise<void> {
    for (let from = 0; from < events.length; from += BATCH_SIZE) {
      const delivered = Promise.all(
        events.slice(from, from + BATCH_SIZE).map((event) => this.#deliver(event)),
      );
      // Once a wait has timed out, do not wait again until the sinks have caught up.
      if (!this.#isBehind) await this.withinBudget(this.#waitFor(delivered));
    }
  }

  async #waitFor(delivered: Promise<unknown>): Promise<void> {
    if (!(await finishesWithin(delivered, DELIVERY_TIMEOUT_MS, this.#clock)))
      this.#isBehind = this.#undelivered > 0;
  }

  async #deliver(event: AgentEvent): Promise<void> {
    const timed = { event, wallMs: this.#clock.wallMs(), mode: this.#mode };
    this.#undelivered += 1;
    await Promise.all(this.#sinks.map((sink) => this.#guarded(sink, () => sink.event(timed))));
    this.#undelivered -= 1;
    this.#isBehind &&= this.#undelivered > 0;
  }

  tick(record: TickRecord): void {
    for (const sink of this.#sinks) {
      void this.#guarded(sink, () => {
        sink.tick?.(record);
      });
    }
  }

  /** Reports a component's problem, once per change of the message; undefined reports recovery. */
  async reportFailure(component: AgentComponent, message: string | undefined): Promise<void> {
    const before = this.#failures.get(component);
    if (before === message) return;
    if (message === undefined) this.#failures.delete(component);
    else this.#failures.set(component, message);
    await this.event({
      kind: 'trouble',
      part: component,
      sentence: message ?? before ?? component,
      over: message === undefined,
    });
  }

  /** The current problems, sorted by component. */
  get failures(): readonly ComponentFailure[] {
    const failures = [...this.#failures].map(([component, message]) => ({ component, message }));
    if (this.#isBehind && !this.#failures.has('audit'))
      failures.push({ component: 'audit', message: `${this.#undelivered} records wait for a slow disk` });
    return failures.sort(byText(componentFailureText));
  }

  hasFailure(component: AgentComponent): boolean {
    return this.#failures.has(component);
  }

  async #guarded(sink: EventSink, deliver: () => Promise<void> | void): Promise<void> {
    try {
      await deliver();
    } catch (error) {
      if (!this.#sinks.includes(sink)) return;
      this.#sinks = this.#sinks.filter((other) => other !== sink);
      const why = error instanceof Error ? error.message : String(error);
      const message = `${sink.name} failed and receives no more events: ${why}`;
      // Let the other sinks first receive the event on which this one failed.
      await Promise.resolve();
      await this.event({ kind: 'trouble', part: 'audit', sentence: message, over: false });
    }
  }
}
