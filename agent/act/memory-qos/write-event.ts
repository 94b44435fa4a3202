import type { AgentEvent } from '#agent/model/agent-event.ts';
import type { WriteResult } from '#cgroup/write/apply.ts';
import type { RequestedWrite } from './limit-writes.ts';

/** The event for a finished write. */
export function writeEvent({
  write,
  outcome,
  error,
  writer,
  because,
}: WriteResult<RequestedWrite>): AgentEvent {
  const { pod, container, cgroup, file, from, desired: to, reason } = write;
  const ended = { kind: 'write', pod, container, cgroup, file, from, to, reason, outcome } as const;
  return {
    ...ended,
    isAdjustment: write.isAdjustment,
    error: error ?? undefined,
    writer,
    because,
    isRoutine: write.isRoutine === true && outcome === 'written' ? true : undefined,
  };
}

/** The event for a write that dry-run skipped. */
export function dryRunWriteEvent(write: Omit<RequestedWrite, 'inode'>): AgentEvent {
  const { pod, container, cgroup, file, from, desired: to, reason, isAdjustment } = write;
  return { kind: 'write', pod, container, cgroup, file, from, to, reason, outcome: 'wanted', isAdjustment };
}
