import { isDeepStrictEqual } from 'node:util';
import type { ReportedEvictionMode } from '../../model/agent-event.ts';
import type { ActiveConfiguration } from '../../run/agent.ts';
import type { EventReporter } from '../../run/event-reporter.ts';

/** How evictions stand under a setup. */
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
 * Tells how evictions stand in enforce, once per change, and at the start where they are not what the mode says. In dry-run
 * the mode says it all.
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
