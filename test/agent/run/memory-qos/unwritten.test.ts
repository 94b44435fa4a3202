import { describe, expect, it } from 'vitest';
import { Shortfalls, unwrittenText } from '#agent/run/memory-qos/shortfalls.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { NO_WRITE_BACKOFF } from '#cgroup/write/backoff.ts';

const POD = {
  ...{ cgroup: 'kubepods/pod7', level: 'pod', namespace: 'shop', pod: 'cart', file: 'memory.low' },
  ...{ action: 'write', current: '0', desired: '8192' },
};

function reason(more: object, { lacksAccess = false, waitedMs = 0 } = {}): string | undefined {
  const differing = [{ ...POD, ...more } as PlanEntry];
  const shortfalls = new Shortfalls();
  shortfalls.update(differing, 0);
  const drift = { unconfirmed: new Set<string>(), histories: new Map() };
  const obstacles = { lacksAccess, backoff: NO_WRITE_BACKOFF, drift, paused: new Set<string>() };
  return unwrittenText(differing, shortfalls.overdue(waitedMs), obstacles);
}

describe('a protection that differs from the plan', () => {
  it.each([
    ["a new pod's value is about to be written", {}, {}],
    ['the value of kubepods is about to rise', { level: 'node', current: '4096' }, {}],
    ['a value that is too high cannot be lowered', { current: '16384' }, { lacksAccess: true }],
    ["a service's value cannot be written", { isService: true }, { lacksAccess: true }],
  ])('is still in force if %s', (_, entry, circumstances) => {
    expect(reason(entry, circumstances)).toBeUndefined();
  });

  it.each([
    ['kubepods has none yet', { level: 'node' }, {}, 'still waiting'],
    ['a write has waited for a minute', {}, { waitedMs: 60_000 }, 'memory.low of shop/cart'],
    ['the journal is unavailable', {}, { lacksAccess: true }, 'the journal'],
    ['its file can be neither read nor written', { current: null }, { lacksAccess: true }, 'shop/cart'],
  ])('is not in force if %s', (_, entry, circumstances, part) => {
    expect(reason(entry, circumstances)).toContain(part);
  });
});
