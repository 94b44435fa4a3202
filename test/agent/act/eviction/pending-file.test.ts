import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { PendingFile, parseStored, pendingPath } from '#agent/act/eviction/pending-file.ts';
import { parsePending, printPending } from '#agent/act/eviction/pending-record.ts';
import type { EvictionTrigger, PendingEviction } from '#agent/model/eviction.ts';
import { SIGNALS, type Threshold } from '#config/signal.ts';

const THRESHOLD: Threshold = {
  id: 'memory.available hard 100Mi',
  signal: 'memory.available',
  type: 'hard',
  value: { quantity: 104_857_600n },
  gracePeriodMs: 0,
  minReclaim: { percentage: 0.05 },
  derived: false,
};

const CAUSE: EvictionTrigger = {
  kind: 'threshold',
  threshold: THRESHOLD,
  available: -1n,
  capacity: 18_446_744_073_709_551_615n,
};

const WEB: PendingEviction = {
  namespace: 'default',
  name: 'web',
  uid: 'u1',
  cgroupUid: 'u1',
  evictedAtMs: 123.456,
  gracePeriodSeconds: 30,
  usage: { memoryWorkingSetBytes: 9_007_199_254_740_993n, processCount: 0n },
  unfinished: { trigger: CAUSE, place: { cgroup: 'kubepods/podu1', inode: 9_007_199_254_740_995n } },
};

const BARE: PendingEviction = {
  namespace: 'default',
  name: 'db',
  evictedAtMs: 1,
  gracePeriodSeconds: 1,
  usage: undefined,
};

let folder: string;

beforeEach(() => {
  folder = join(mkdtempSync(join(tmpdir(), 'nodeqos-pending-')), 'state');
});

afterEach(() => {
  rmSync(join(folder, '..'), { recursive: true, force: true });
});

describe('pending evictions on disk', () => {
  it('are read back as saved within the same boot', async () => {
    expect(await new PendingFile(folder, 'boot-1').save({ pending: [WEB, BARE] })).toBeUndefined();
    expect(new PendingFile(folder, 'boot-1').read()).toEqual({ pending: [WEB, BARE] });
    expect(statSync(pendingPath(folder)).mode & 0o777).toBe(0o600);
    expect(readdirSync(folder)).toEqual(['pending.json']);
  });

  it('keep the fields that are needed to wait for a memory-backed volume', async () => {
    const shortage = { signal: 'memory.available', available: 5n, back: 0n, podBytes: new Map([['u1', 7n]]) };
    const stored = { pending: [{ ...BARE, awaitsUnmount: true, shortage }] };
    await new PendingFile(folder, 'boot-1').save(stored);
    expect(new PendingFile(folder, 'boot-1').read()).toEqual(stored);
  });

  const SINCE = { atMs: 100, bytes: '524288000' };
  const VICTIM = { key: 'batch', heldBytes: '104857600', isSmall: true };
  const ROOM = { cause: 'db', since: SINCE, bytesPerMs: 41_943, lastEvictionAtMs: 900, victims: [VICTIM] };
  const ACCOUNT = { key: 'db', isOwn: false, frozenMs: 2300, frozenSinceMs: 950 };

  it.each([
    ['0.6.0', { rooms: [{ ...ROOM, signal: 'memory.available', step: 'wait', frozenMs: 2300 }] }],
    [
      '0.7.0',
      {
        asked: [printPending({ ...BARE, name: 'refused' })],
        rooms: [{ ...ROOM, resumedAtMs: 100 }],
        unanswered: [{ key: 'a', pod: 'shop/a', why: 'no answer', atMs: 900 }],
        freezes: { accounts: [ACCOUNT], refused: ['a'], evictingAtMs: 950, shortAtMs: 960 },
      },
    ],
  ])('are read from a file of %s, ignoring its other fields', (_, fields) => {
    const text = JSON.stringify({ schemaVersion: 1, bootId: 'b', pending: [printPending(WEB)], ...fields });
    expect(parseStored(text, 'b')).toEqual({ pending: [WEB] });
  });

  it('are saved for a threshold that the profile has derived', async () => {
    const basis = { kubeletBytes: 100n, marginBytes: 200n, restingBytes: 100n };
    const unfinished = { ...WEB.unfinished, trigger: { ...CAUSE, threshold: { ...THRESHOLD, basis } } };
    expect(
      await new PendingFile(folder, 'boot-1').save({ pending: [{ ...WEB, unfinished }] }),
    ).toBeUndefined();
    expect(new PendingFile(folder, 'boot-1').read()).toEqual({ pending: [WEB] });
  });

  it('are not pending after a reboot, but are kept apart for the audit log', async () => {
    await new PendingFile(folder, 'boot-1').save({ pending: [WEB] });
    expect(new PendingFile(folder, 'boot-2').read()).toEqual({ pending: [], fromEarlierBoot: [WEB] });
    expect(new PendingFile(folder, null).read()).toEqual({ pending: [], fromEarlierBoot: [WEB] });
  });

  it('are empty if nothing was saved, and reading creates no directory', () => {
    expect(new PendingFile(folder, 'boot-1').read()).toEqual({ pending: [] });
    expect(() => statSync(folder)).toThrow('ENOENT');
  });

  it('reflect the last of several concurrent saves', async () => {
    const file = new PendingFile(folder, 'boot-1');
    await Promise.all([
      file.save({ pending: [WEB] }),
      file.save({ pending: [WEB, BARE] }),
      file.save({ pending: [BARE] }),
    ]);
    expect(file.read()).toEqual({ pending: [BARE] });
  });

  it('are not written again when nothing has changed', async () => {
    const file = new PendingFile(folder, 'boot-1');
    await file.save({ pending: [WEB] });
    const before = statSync(pendingPath(folder)).ino;
    await file.save({ pending: [WEB] });
    expect(statSync(pendingPath(folder)).ino).toBe(before);
    await file.save({ pending: [] });
    expect(statSync(pendingPath(folder)).ino).not.toBe(before);
    expect(file.read()).toEqual({ pending: [] });
  });

  it('give an error if they cannot be saved, and the save is retried', async () => {
    mkdirSync(folder, { recursive: true });
    mkdirSync(pendingPath(folder));
    const file = new PendingFile(folder, 'boot-1');
    expect(await file.save({ pending: [WEB] })).toBe(
      `${pendingPath(folder)}: it is a directory; move it away`,
    );
    rmSync(pendingPath(folder), { recursive: true });
    expect(await file.save({ pending: [WEB] })).toBeUndefined();
    expect(file.read()).toEqual({ pending: [WEB] });
  });

  it.skipIf(process.getuid?.() === 0)('give an error if the file cannot be read', async () => {
    const file = new PendingFile(folder, 'boot-1');
    await file.save({ pending: [WEB] });
    chmodSync(pendingPath(folder), 0);
    expect(file.read().error).toContain('permission denied');
  });

  it.each<[string, string, string]>([
    ['is cut off', '{"schemaVersion":1,"bootId":"boot-1","pen', 'is damaged'],
    ['is empty', '', 'is damaged'],
    ['is no object', '[]', 'is damaged'],
    ['is null', 'null', 'is damaged'],
    ['has no list', '{"schemaVersion":1,"pending":{}}', 'is damaged'],
    ['has junk in its list', '{"schemaVersion":1,"bootId":"boot-1","pending":[null]}', 'is damaged'],
    [
      'is of another version',
      '{"schemaVersion":2,"pending":[]}',
      'was written by another version of nodeqos',
    ],
  ])('are empty, with an error, if the file %s', (_, text, why) => {
    mkdirSync(folder, { recursive: true });
    writeFileSync(pendingPath(folder), text);
    const file = new PendingFile(folder, 'boot-1');
    expect(file.read()).toEqual({
      pending: [],
      error: `${pendingPath(folder)} ${why}; the evictions recorded in it are ignored`,
    });
    expect(readFileSync(pendingPath(folder), 'utf8')).toBe(text);
  });
});

describe('a pending eviction as JSON', () => {
  const name = fc.string({ maxLength: 8 });
  const whole = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 64n });
  const amount = fc.oneof(
    fc.record({ quantity: whole }),
    fc.record({ percentage: fc.double({ min: 0, max: 2, noNaN: true }) }),
  );
  const threshold = fc.record<Threshold>({
    id: name,
    signal: fc.constantFrom(...SIGNALS),
    type: fc.constantFrom('hard', 'soft'),
    value: amount,
    gracePeriodMs: fc.nat(),
    minReclaim: fc.option(amount, { nil: null }),
    derived: fc.boolean(),
  });
  const cause = fc.oneof(
    fc.record({ kind: fc.constant('threshold' as const), threshold, available: whole, capacity: whole }),
    fc.record({
      kind: fc.constant('storage-limit' as const),
      limit: fc.constantFrom('emptydirfs.limit', 'ephemeralpodfs.limit', 'ephemeralcontainerfs.limit'),
      message: name,
    }),
    fc.record({
      kind: fc.constant('taint' as const),
      taint: fc.record({ key: name, value: fc.string(), effect: name }),
      message: name,
    }),
  );
  const usage = fc.record(
    { memoryWorkingSetBytes: whole, inodes: whole, logsBytes: whole },
    { requiredKeys: [] },
  );
  const shortage = fc.record({
    signal: fc.constantFrom('memory.available', 'pid.available'),
    available: whole,
    back: whole,
  });
  const place = fc.record({ cgroup: name, inode: fc.bigInt({ min: 0n, max: 2n ** 64n }) });
  const unfinished = fc.record({ trigger: cause, place }, { requiredKeys: ['trigger'] });

  it('is unchanged by a round trip', () => {
    fc.assert(
      fc.property(
        fc.record({ usage: fc.option(usage, { nil: undefined }) }),
        fc.record(
          {
            uid: name,
            cgroupUid: name,
            unfinished,
            shortage,
            goneAtMs: fc.nat(),
            awaitsUnmount: fc.constant(true as const),
          },
          { requiredKeys: [] },
        ),
        fc.record({ namespace: name, name, evictedAtMs: fc.nat(), gracePeriodSeconds: fc.integer() }),
        (known, more, told) => {
          const pending = { ...told, ...more, ...known } as PendingEviction;
          expect(parsePending(JSON.parse(JSON.stringify(printPending(pending))))).toEqual(pending);
        },
      ),
    );
  });

  it.each<[string, (json: Record<string, unknown>) => unknown]>([
    ['a string instead of an object', () => 'web'],
    ['a list', (json) => [json]],
    ['a namespace that is no text', (json) => ({ ...json, namespace: 1 })],
    ['no name', (json) => without(json, 'name')],
    ['a time that is no number', (json) => ({ ...json, evictedAtMs: '1' })],
    ['a time that is null', (json) => ({ ...json, evictedAtMs: null })],
    ['no grace', (json) => without(json, 'gracePeriodSeconds')],
    ['a usage that is a number', (json) => ({ ...json, usage: 1 })],
    ['a usage that is no integer', (json) => ({ ...json, usage: { inodes: '1.5' } })],
    [
      'a shortage of an unknown signal',
      (json) => ({ ...json, shortage: { signal: 'x', available: '1', back: '0' } }),
    ],
    [
      'a shortage without the field back',
      (json) => ({ ...json, shortage: { signal: 'pid.available', available: '1' } }),
    ],
    ['an empty field unfinished', (json) => ({ ...json, unfinished: {} })],
    ['a cgroup without an inode', (json) => unfinishedWith(json, { inode: undefined })],
    ['an inode without a cgroup', (json) => unfinishedWith(json, { cgroup: undefined })],
    ['a cgroup that is no text', (json) => unfinishedWith(json, { cgroup: 1 })],
    ['no field cause', (json) => unfinishedWith(json, { cause: undefined })],
    [
      'an unknown limit',
      (json) => unfinishedWith(json, { cause: { kind: 'storage-limit', limit: 'x', message: '' } }),
    ],
    [
      'a limit without message',
      (json) => unfinishedWith(json, { cause: { kind: 'storage-limit', limit: 'emptydirfs.limit' } }),
    ],
    [
      'a taint without key',
      (json) =>
        unfinishedWith(json, { cause: { kind: 'taint', taint: { value: '', effect: 'x' }, message: '' } }),
    ],
    [
      'a taint without value',
      (json) =>
        unfinishedWith(json, { cause: { kind: 'taint', taint: { key: 'a', effect: 'x' }, message: '' } }),
    ],
    [
      'a taint without effect',
      (json) =>
        unfinishedWith(json, { cause: { kind: 'taint', taint: { key: 'a', value: '' }, message: '' } }),
    ],
    ['no taint', (json) => unfinishedWith(json, { cause: { kind: 'taint', message: '' } })],
    [
      'a taint without message',
      (json) =>
        unfinishedWith(json, { cause: { kind: 'taint', taint: { key: 'a', value: '', effect: 'x' } } }),
    ],
    ['no threshold', (json) => causeWith(json, { threshold: undefined })],
    ['an unknown signal', (json) => thresholdWith(json, { signal: 'cpu.available' })],
    ['a threshold without id', (json) => thresholdWith(json, { id: undefined })],
    ['an unknown threshold type', (json) => thresholdWith(json, { type: 'medium' })],
    ['a threshold without value', (json) => thresholdWith(json, { value: {} })],
    ['a grace that is no number', (json) => thresholdWith(json, { gracePeriodMs: '0' })],
    ['an invalid minimum reclaim', (json) => thresholdWith(json, { minReclaim: 'all' })],
    ['no capacity', (json) => causeWith(json, { capacity: undefined })],
    ['an amount that is no integer', (json) => causeWith(json, { available: '1e3' })],
  ])('is rejected with %s', (_, change) => {
    expect(parsePending(printPending(WEB))).toEqual(WEB);
    expect(parsePending(change({ ...printPending(WEB) }))).toBeUndefined();
  });

  function without(json: Record<string, unknown>, key: string): object {
    return Object.fromEntries(Object.entries(json).filter(([name]) => name !== key));
  }

  function unfinishedWith(json: Record<string, unknown>, more: object): object {
    return { ...json, unfinished: { ...(json['unfinished'] as object), ...more } };
  }

  function causeWith(json: Record<string, unknown>, more: object): object {
    const { cause: before } = json['unfinished'] as { cause: object };
    return unfinishedWith(json, { cause: { ...before, ...more } });
  }

  function thresholdWith(json: Record<string, unknown>, more: object): object {
    const { cause: before } = json['unfinished'] as { cause: { threshold: object } };
    return causeWith(json, { threshold: { ...before.threshold, ...more } });
  }
});
