import { isDeepStrictEqual } from 'node:util';
import type { EvictionSetup, ReportedEvictionMode } from '#agent/model/agent-event.ts';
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

interface ReportedConfiguration extends Pick<ActiveConfiguration, 'mode' | 'eviction'> {
  readonly reader: Pick<ActiveConfiguration['reader'], 'isWithoutStorage'>;
}

/** Reports the eviction mode at startup and when it changes. It is silent in dry-run, which never evicts. */
export class EvictionModeReporter {
  readonly #reporter: EventReporter;
  #last: ReportedEvictionMode | undefined;

  constructor(reporter: EventReporter) {
    this.#reporter = reporter;
  }

  async report({ mode, ...config }: ReportedConfiguration): Promise<void> {
    const now = reportedEvictionMode(config);
    const before = this.#last;
    this.#last = now;
    if (mode === 'dry-run' || isDeepStrictEqual(now, before)) return;
    const setup = now.evictions === 'on' ? setupOf(config) : undefined;
    await this.#reporter.event({ kind: 'standing', ...now, setup, isUnwanted: config.eviction.isUnwanted });
  }
}

function setupOf({ eviction, reader }: Omit<ReportedConfiguration, 'mode'>): EvictionSetup {
  return {
    thresholds: eviction.policy.thresholds,
    isWithoutStorage: reader.isWithoutStorage,
    evictor: eviction.evictor.name,
    hasKubelet: eviction.node?.hasKubelet === true,
  };
}
