import { setMaxListeners } from 'node:events';
import type { AgentMode } from '#agent/model/agent-event.ts';
import type { Clock, EventSink, ServiceManager } from '#agent/ports.ts';
import type { Agent } from '#agent/run/agent.ts';
import { EventReporter } from '#agent/run/event-reporter.ts';
import type { EvictionDependencies, EvictionStep } from '#agent/run/eviction/step.ts';
import { runLoop } from '#agent/run/loop.ts';
import { Wakeup } from '#agent/run/wakeup.ts';
import { evictionStep } from '../eviction/agent-wiring.ts';

export const MANAGER: ServiceManager = {
  whyUnavailable: undefined,
  watchdogMs: 10_000,
  ready: () => undefined,
  reloading: () => undefined,
  status: () => undefined,
  stopping: () => undefined,
  watchdog: () => undefined,
};

/** The real loop of one agent process, as all simulations wire it. It knows no node: each simulation has its own model of that. */
export class SimLoop {
  readonly clock: Clock;
  readonly wakeup: Wakeup;
  readonly reporter: EventReporter;
  readonly #stopping = new AbortController();

  constructor(clock: Clock, sinks: readonly EventSink[], mode: AgentMode = 'enforce') {
    setMaxListeners(0, this.signal);
    this.clock = clock;
    this.wakeup = new Wakeup(clock);
    this.reporter = new EventReporter(sinks, clock, mode);
  }

  get signal(): AbortSignal {
    return this.#stopping.signal;
  }

  /** The real eviction step, which wakes this loop and ends with it. */
  evictionStep(ports: Partial<EvictionDependencies>): EvictionStep {
    const { clock, reporter, signal, wakeup } = this;
    return evictionStep({ clock, reporter, signal, wake: wakeup.wakeNow, ...ports });
  }

  /** Ticks until `stop`. `betweenTicks` says whether it has reloaded the configuration. */
  run(agent: Agent, betweenTicks = () => Promise.resolve(false)): Promise<void> {
    const { clock, wakeup, signal } = this;
    return runLoop({ agent, clock, wakeup, signal, manager: MANAGER, isHealthy: () => true, betweenTicks });
  }

  /** As SIGTERM does. */
  stop(): void {
    this.#stopping.abort();
  }
}
