import { isDeepStrictEqual } from 'node:util';
import type { ReportedEvictionMode } from '../../model/agent-event.ts';
import type { ActiveConfiguration } from '../../run/agent.ts';
import type { EventReporter } from '../../run/event-reporter.ts';
import { type AgentEnvironment, type AgentInputs, currentEvictionMode, evictionRules } from './setup.ts';
import type { NodeWriteAccess } from './write-access.ts';
import type { Agent } from '../../run/agent.ts';

/** The eviction mode of a configuration, as events carry it. */
export function reportedEvictionMode({
  eviction: { evictions, because, taints },
}: Pick<ActiveConfiguration, 'eviction'>): ReportedEvictionMode {
  return {
    evictions,
    ...(because === undefined ? {} : { because }),
    ...(taints === undefined
      ? {}
      : {
          taints: {
            evictions: taints.evictions,
            ...(taints.because === undefined ? {} : { because: taints.because }),
          },
        }),
  };
}

/**
 * In enforce, reports the eviction mode when it changes, and at startup unless evictions are fully enabled. In dry-run
 * there is nothing to add.
 */
export class EvictionModeReporter {
  readonly #announcer: EventReporter;
  #last: ReportedEvictionMode | undefined;

  constructor(announcer: EventReporter) {
    this.#announcer = announcer;
  }

  async tell({ mode, ...setup }: Pick<ActiveConfiguration, 'mode' | 'eviction'>): Promise<void> {
    const now = reportedEvictionMode(setup);
    const before = this.#last;
    this.#last = now;
    const isReal = now.evictions === 'on' && now.taints?.evictions !== 'dry';
    if (mode === 'dry-run' || isDeepStrictEqual(now, before) || (before === undefined && isReal)) return;
    await this.#announcer.event({ kind: 'standing', ...now });
  }
}
