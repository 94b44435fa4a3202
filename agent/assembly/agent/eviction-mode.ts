import { isDeepStrictEqual } from 'node:util';
import type { ReportedEvictionMode } from '#agent/model/agent-event.ts';
import type { ActiveConfiguration } from '#agent/run/agent.ts';
import type { EventReporter } from '#agent/run/event-reporter.ts';
import { defined } from '#config/text/defined.ts';

/** The eviction mode of a configuration, as events carry it. */
export function reportedEvictionMode({
  eviction: { evictions, because, taints },
}: Pick<ActiveConfiguration, 'eviction'>): ReportedEvictionMode {
  return {
    evictions,
    ...defined({ because }),
    taints: taints && {
      evictions: taints.evictions,
      ...(taints.because === undefined ? {} : { because: taints.because }),
    },
  };
}

/**
 * In enforce, reports the eviction mode when it changes, and at startup unless evictions are fully enabled. In dry-run
 * there is nothing to add.
 */
export class EvictionModeReporter {
  readonly #reporter: EventReporter;
  #last: ReportedEvictionMode | undefined;

  constructor(reporter: EventReporter) {
    this.#reporter = reporter;
  }

  async report({ mode, ...config }: Pick<ActiveConfiguration, 'mode' | 'eviction'>): Promise<void> {
    const now = reportedEvictionMode(config);
    const before = this.#last;
    this.#last = now;
    const isReal = now.evictions === 'on' && now.taints?.evictions !== 'dry';
    if (mode === 'dry-run' || isDeepStrictEqual(now, before) || (before === undefined && isReal)) return;
    await this.#reporter.event({ kind: 'standing', ...now });
  }
}
