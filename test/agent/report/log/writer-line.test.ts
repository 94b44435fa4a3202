import { expect, it } from 'vitest';
import { eventLine } from '#agent/report/log/event-line.ts';
import type { LimitWriter } from '#cgroup/tree/limit-port.ts';

const CHANGE = 'wrote memory.high of kubepods/pod1: max -> 1Mi';

it.each<[string, { readonly writer?: LimitWriter; readonly because?: string }, string]>([
  ['through systemd', { writer: 'systemd' }, `${CHANGE} through systemd (r)`],
  ['directly to the file, without a remark', { writer: 'cgroupfs' }, `${CHANGE} (r)`],
  [
    'directly to the file, and why not through systemd',
    { writer: 'cgroupfs', because: 'systemd has no unit pod1' },
    `${CHANGE}, directly, since systemd has no unit pod1 (r)`,
  ],
])('the log line of a write says that the value was written %s', (_, way, line) => {
  const owner = { pod: null, container: null, cgroup: 'kubepods/pod1', file: 'memory.high' } as const;
  const change = { from: 'max', to: '1048576', reason: 'r', outcome: 'written' } as const;
  const event = { kind: 'write', ...owner, ...change, ...way } as const;
  expect(eventLine({ event, wallMs: 0, mode: 'enforce' })).toEqual({ level: 'info', line, isFailure: false });
});
