import { forecastEntry } from '#agent/decide/forecast/describe.ts';
import type { AgentEvent, ReportedEvictionMode, TimedEvent } from '#agent/model/agent-event.ts';
import type { RecordedPodEnd } from '#agent/model/recorded-eviction.ts';
import { evictingFields, evictionFields, nameFields, unresumedFields } from './eviction-fields.ts';

/**
 * The audit record of an event. Its field names are a stable interface. An eviction's `rank` holds its candidates, the
 * first ten of the ranking.
 */
export function auditRecord({ event, wallMs, mode }: TimedEvent): object {
  const kind = event.kind === 'unresumed-eviction' ? 'eviction' : event.kind;
  return { time: new Date(wallMs).toISOString(), kind, mode, ...fieldsOf(event) };
}

/** Marks where records were lost, so that a gap is never mistaken for silence; `last` is the last lost event. */
export function lostRecord(last: TimedEvent, records: number): object {
  return { time: new Date(last.wallMs).toISOString(), kind: 'lost', mode: last.mode, records };
}

/** A new kind of event does not compile until it has its fields here. */
function fieldsOf(event: AgentEvent): object {
  switch (event.kind) {
    case 'condition':
      return conditionFields(event);
    case 'plan-applied':
      return { written: event.written, failed: event.failed, wanted: event.wanted };
    case 'write':
      return writeFields(event);
    case 'forecast':
      return { ...forecastEntry(event.forecast), over: event.over };
    case 'oom-kill':
      return oomFields(event);
    case 'keep-free':
    case 'flood-limit':
    case 'protection-failed':
    case 'reclaim':
    case 'ladder':
    case 'stuck':
    case 'taint':
      return event;
    case 'drift':
      return driftFields(event);
    case 'evicting':
      return evictingFields(event);
    case 'eviction':
      return evictionFields(event);
    case 'unresumed-eviction':
      return unresumedFields(event);
    case 'pod-ended':
      return podEndFields(event);
    case 'no-eviction':
      return withheldFields(event);
    case 'start':
      return {
        pid: event.pid,
        version: event.version,
        ...evictionModeFields(event.evictionMode),
        host: event.host,
      };
    case 'standing':
      return evictionModeFields(event);
    case 'reload':
      return reloadFields(event);
    case 'machine':
      return { changes: event.changes };
    case 'trouble':
      return { part: event.part, sentence: event.sentence, over: event.over };
    case 'stop':
      return { reason: event.reason };
  }
}

type EventOf<K extends AgentEvent['kind']> = Extract<AgentEvent, { kind: K }>;

function evictionModeFields({ evictions, because, taints }: ReportedEvictionMode): object {
  return { evictions, because, taints };
}

function reloadFields({ ok, changes, error }: EventOf<'reload'>): object {
  return { ok, changes, error };
}

/** In the record, `signal` is only the first signal, and `signals` lists all of them. */
function conditionFields({ type, status, signals }: EventOf<'condition'>): object {
  return { type, status, signal: signals[0] ?? null, signals };
}

function writeFields(event: EventOf<'write'>): object {
  const { pod, container, cgroup, file, from, to, reason, outcome, error, writer, because } = event;
  return { pod, container, cgroup, file, from, to, reason, outcome, error, writer, because };
}

function oomFields(event: EventOf<'oom-kill'>): object {
  const { pod, container, qosClass, cgroup, processes, isInferred, limit, memory, before, growing } = event;
  const names = pod === undefined ? { namespace: null, name: null, uid: null } : nameFields(pod);
  const kill = { ...names, container: container ?? null, qosClass, cgroup, processes, inferred: isInferred };
  return {
    ...kill,
    limit,
    memory,
    before,
    protectedCache: event.protectedCache,
    spare: event.spare,
    growing,
  };
}

function podEndFields(event: EventOf<'pod-ended'>): Omit<RecordedPodEnd, 'time'> {
  const { pod, hasKubelet, evictedByKubelet, message } = event;
  return { ...nameFields(pod), hasKubelet, evictedByKubelet, message };
}

function driftFields(event: EventOf<'drift'>): object {
  const { pod, container, cgroup, file, wrote, found, leftAlone, reset } = event;
  return {
    pod,
    container,
    cgroup,
    file,
    wrote,
    found,
    leftAlone,
    reset,
  };
}

/** An eviction for a taint has no signal. */
function withheldFields(event: EventOf<'no-eviction'>): object {
  if (!('taint' in event)) {
    return {
      signal: event.signal,
      limit: event.limit,
      pod: event.pod,
      reason: event.reason,
      why: event.why,
    };
  }
  const { pod, taint, reason, why } = event;
  return { ...nameFields(pod), signal: null, taint, limit: event.limit, reason, why };
}
