import { podKey } from '../../decide/eviction/state/state.ts';
import { podName } from '../../decide/pods/pod.ts';
import type { AgentEvent, TimedEvent } from '../../model/agent-event.ts';
import type { EvictionCause } from '../../model/eviction.ts';
import type { OverviewEviction } from '../../model/overview.ts';
import type { PageDecision } from '../../model/page.ts';
import { auditRecord } from '../audit/audit-record.ts';
import { eventLine } from '../log/event-line.ts';

/** Of evictions, and of other decisions. */
const KEPT = 50;
/** Writes are summed up by `plan-applied`, and current troubles are the overview's warnings. */
const OMITTED: readonly AgentEvent['kind'][] = ['start', 'write', 'trouble'];

interface KeptEviction extends OverviewEviction {
  readonly record: object;
}

/** The agent's latest decisions. It keeps records and lines, since an event holds on to the usage of all pods. */
export class DecisionRecorder {
  /** By `podKey`, oldest first. An outcome replaces the start, and a retry the attempt before it. */
  readonly evictions = new Map<string, KeptEviction>();
  /** Oldest first. */
  readonly others: PageDecision[] = [];

  add(timed: TimedEvent): void {
    const { event, wallMs } = timed;
    if (event.kind === 'evicting' || event.kind === 'eviction') {
      const { pod, cause } = event.order;
      this.evictions.delete(podKey(pod));
      this.evictions.set(podKey(pod), {
        ...(event.kind === 'eviction'
          ? { atMs: wallMs - event.tookMs, outcome: event.outcome.kind }
          : { atMs: wallMs, outcome: 'evicting' }),
        pod: podName(pod),
        uid: pod.uid ?? null,
        cause: causeName(cause),
        record: auditRecord(timed),
      });
      for (const key of [...this.evictions.keys()].slice(0, -KEPT)) this.evictions.delete(key);
    } else if (!OMITTED.includes(event.kind)) {
      const { level, line } = eventLine(timed);
      if (level !== 'debug') this.others.push({ atMs: wallMs, text: line });
      if (this.others.length > KEPT) this.others.shift();
    }
  }
}

function causeName(cause: EvictionCause): string {
  if (cause.kind === 'threshold') return cause.threshold.signal;
  return cause.kind === 'taint' ? `taint ${cause.taint.key}` : cause.limit;
}
