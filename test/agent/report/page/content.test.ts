import { expect, it } from 'vitest';
import { newestFirst, pagePlan } from '#agent/report/page/content.ts';
import type { Journal } from '#cgroup/write/journal.ts';

it('the plan names each memory.high that the agent has raised, and no other value of the journal', () => {
  const owner = { namespace: 'shop', pod: 'cart-0', container: 'jvm' };
  const record = { cgroup: 'pod/jvm', file: 'memory.high', owner };
  const records = new Map([
    ['raised', { ...record, written: '12288', restoreTo: '8192' }],
    ['lowered', { ...record, written: '4096', restoreTo: '8192' }],
    ['planned', { ...record, written: '8192' }],
  ]);
  const { raised } = pagePlan([], { write: 0, keep: 3, missing: 0 }, { records } as unknown as Journal);
  expect(raised).toEqual([{ target: 'shop/cart-0/jvm', from: 8192, to: 12_288 }]);
});

it('an eviction without a time is listed last', () => {
  const decisions = [{ text: 'undated' }, { atMs: 5, text: 'older' }, { atMs: 9, text: 'newer' }];
  expect(decisions.sort(newestFirst).map(({ text }) => text)).toEqual(['newer', 'older', 'undated']);
});
