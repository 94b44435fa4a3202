import type { Counter, Registry } from 'prom-client';
import { LADDER_STEPS } from '../../../config/nodeqos/mitigation-settings.ts';
import type { AgentEvent } from '../../model/agent-event.ts';
import { LADDER_OUTCOMES, STUCK_ACTIONS } from '../../model/mitigation-events.ts';
import type { MetricKinds } from './metric-kinds.ts';

/** What the reclaim ladder and the stuck detector have done. */
export class MitigationMetrics {
  readonly #attempts: Counter<'outcome'>;
  readonly #freed: Counter<'step'>;
  readonly #stuck: Counter<'action'>;

  constructor({ Counter }: MetricKinds, registers: Registry[]) {
    this.#attempts = new Counter({
      name: 'nodeqos_reclaim_attempts_total',
      help: 'Shortages that the reclaim ladder handled, by outcome; cleared: an eviction was avoided.',
      labelNames: ['outcome'],
      registers,
    });
    this.#freed = new Counter({
      name: 'nodeqos_reclaim_freed_bytes_total',
      help: 'Memory that the reclaim ladder took from pods, by step, in bytes.',
      labelNames: ['step'],
      registers,
    });
    this.#stuck = new Counter({
      name: 'nodeqos_stuck_containers_total',
      help: 'Times that a container was found stuck at memory.high, by action.',
      labelNames: ['action'],
      registers,
    });
    for (const outcome of LADDER_OUTCOMES) this.#attempts.inc({ outcome }, 0);
    for (const step of LADDER_STEPS) this.#freed.inc({ step }, 0);
    for (const action of STUCK_ACTIONS) this.#stuck.inc({ action }, 0);
  }

  count(event: AgentEvent): void {
    if (event.kind === 'ladder') this.#attempts.inc({ outcome: event.outcome });
    if (event.kind === 'reclaim') this.#freed.inc({ step: event.step }, Number(event.freedBytes ?? 0n));
    if (event.kind === 'stuck') this.#stuck.inc({ action: event.action });
  }
}
