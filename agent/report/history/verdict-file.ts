// verdict.json, from which a restarted agent continues its verdict on protection. Its times are monotonic, so it is valid for one boot.

import * as z from 'zod';
import {
  FAILURE_CAUSE,
  PROTECTION_FAILURE,
  REREAD_CAUSES,
  type StoredVerdict,
} from '#agent/model/rereads.ts';
import type { VerdictStore } from '#agent/ports.ts';
import { readTextFile } from '#cgroup/disk/bounded-read.ts';
import { failureOf, replaceAtomically } from '#cgroup/disk/state-files.ts';
import { errorCode, systemErrorMessage } from '#cgroup/disk/system-error.ts';
import { digits, listOf, parseAs } from '#config/text/json-schemas.ts';

const SCHEMA_VERSION = 1;
const CONSEQUENCE = 'the verdict on protection starts without the earlier losses and failures';

const count = digits();
const cause = z.enum(REREAD_CAUSES);
const events = { lowEvents: count.optional(), highEvents: count.optional(), maxEvents: count.optional() };
const balance = z.object({
  cause,
  bytes: count,
  atMs: z.number(),
  loss: z.object({ lostAt: z.string(), cause: FAILURE_CAUSE }).optional(),
});
const minute = z.object({ bytes: count, lastAtMs: z.number(), source: balance.optional() });

const container = z.object({
  cgroup: z.string(),
  latest: z.object({
    atMs: z.number(),
    currentBytes: count,
    cacheBytes: count,
    anonBytes: count,
    sharedBytes: count,
    swapBytes: count,
    hugetlbBytes: count.optional(),
    refaultedBytes: count,
    reclaimedBytes: count,
    lacksCounters: z.literal(true).optional(),
    nestedLimitEvents: count.optional(),
    ...events,
  }),
  podSample: z.object({ usageBytes: count.optional(), ...events }).optional(),
  terms: z.object({ requestBytes: count, isProtected: z.boolean() }).optional(),
  ceilingBytes: count.optional(),
  readBytesPerSecond: z.number().nonnegative().optional(),
  limitMetAtMs: z.number().optional(),
  // The totals are left out. They are Prometheus counters, which begin at 0 in each process.
  rereads: z
    .object({
      balances: listOf(balance).optional(),
      minutes: z.partialRecord(cause, listOf(minute)).optional(),
    })
    .optional(),
});

const HEAD = z.object({ schemaVersion: z.number(), bootId: z.string().nullable(), savedAtMs: z.number() });
/** This schema also writes the file, so a field that it does not list is not stored. */
const CONTENT = z.object({
  containers: listOf(container),
  failures: listOf(
    z.object({ failure: PROTECTION_FAILURE, isOngoing: z.boolean(), endedAtMs: z.number().optional() }),
  ),
});

/** `warn` is called if the stored file cannot be used. */
export function verdictFile(
  stateDirectory: string,
  bootId: string | null,
  warn: (message: string) => void,
): VerdictStore {
  const path = `${stateDirectory}/verdict.json`;
  return {
    read: (nowMs): StoredVerdict | undefined => {
      const stored = readStored(path, bootId, nowMs);
      if (typeof stored !== 'string') return stored;
      warn(`${stored}; ${CONSEQUENCE}`);
      return undefined;
    },
    write: async (verdict, savedAtMs): Promise<string | undefined> => {
      const content = { schemaVersion: SCHEMA_VERSION, bootId, savedAtMs, ...z.encode(CONTENT, verdict) };
      // The file is of no use after a reboot, so it need not reach the disk.
      const failure = await failureOf(path, () => replaceAtomically(path, `${JSON.stringify(content)}\n`));
      return failure?.message;
    },
  };
}

/** Returns the state that was saved in this boot, a message if the file is unusable, or undefined if there is no such state. */
function readStored(path: string, bootId: string | null, nowMs: number): StoredVerdict | string | undefined {
  let text: string;
  try {
    text = readTextFile(path);
  } catch (error) {
    const code = errorCode(error);
    return code === 'ENOENT' || code === 'ENOTDIR' ? undefined : systemErrorMessage(path, code);
  }
  const head = parseAs(HEAD, text);
  if (head === undefined) return `${path} is damaged`;
  if (head.schemaVersion !== SCHEMA_VERSION) return `${path} was written by another version of nodeqos`;
  if (head.bootId !== bootId || head.savedAtMs > nowMs) return undefined;
  return parseAs(CONTENT, text) ?? `${path} is damaged`;
}
