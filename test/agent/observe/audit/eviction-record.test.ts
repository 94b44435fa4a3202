import { expect, it } from 'vitest';
import { withFieldsFromLegacyText } from '#agent/observe/audit/eviction-record.ts';

const ENTRY = {
  namespace: 'shop',
  name: 'web',
  uid: null,
  priority: 0,
  usage: 1n << 31n,
  request: 0n,
  overRequest: 1n << 31n,
  evictable: true,
  firstBecause: 'overrides.rules[2] says first',
  why: 'uses 2Gi (1.5Gi of it active page cache, which the kernel can reclaim); priority unknown (class gold), which ranks after every known one',
};

it('derives the fields of an old audit record from its text', () => {
  expect(withFieldsFromLegacyText(ENTRY)).toEqual({
    ...ENTRY,
    firstBy: 'rule',
    isPriorityUnknown: true,
    pageCacheBytes: 1536n << 20n,
  });
});

it('does not parse the text of a record in the current format', () => {
  expect(withFieldsFromLegacyText({ ...ENTRY, reason: null })).toEqual({ ...ENTRY, reason: null });
});
