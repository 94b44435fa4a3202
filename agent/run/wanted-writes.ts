import { placeKey } from '../../cgroup/journal.ts';
import type { PlanEntry } from '../../cgroup/plan.ts';
import type { AgentEvent } from '../model/agent-event.ts';
import type { Announcer } from './announcer.ts';
import { wantedWrite } from './limit-events.ts';

/** Tells, in dry-run, what would be written: each value once, until something else is wanted or found there. */
export class WantedWrites {
  readonly #announcer: Announcer;
  #told = new Map<string, string>();

  constructor(announcer: Announcer) {
    this.#announcer = announcer;
  }

  async tell(differing: readonly PlanEntry[]): Promise<void> {
    const before = this.#told;
    this.#told = new Map();
    const events: AgentEvent[] = [];
    for (const entry of differing) {
      const { cgroup, file, current, desired } = entry;
      if (cgroup === null) continue;
      const key = placeKey({ cgroup, file });
      const what = `${current ?? 'unknown'} -> ${desired}`;
      this.#told.set(key, what);
      if (before.get(key) === what) continue;
      events.push(wantedWrite({ ...entry, cgroup }));
    }
    if (events.length === 0) return;
    await this.#announcer.events([
      ...events,
      { kind: 'plan-applied', written: 0, failed: 0, wanted: events.length },
    ]);
  }
}
