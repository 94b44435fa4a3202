// How fast PostgreSQL answers after a neighbour's backup, or during it.

import { sleep } from '#test/kernel/guest/machine.ts';
import { workOf } from './clients.ts';
import { prewarm, queryLatenciesMs, startDatabase, startPostgres } from './databases.ts';
import { LEFT_MIB } from './floods.ts';
import { growUntil } from './shortages.ts';
import { type Play, podOf } from './stage.ts';

const BACKUP = { mib: 6000, mibPerSecond: 200 };
const QUERIES = { all: 40_000, first: 3000, batch: 1000 };

/** Two warm PostgreSQL servers are idle while a neighbour reads 6,000Mi. Then they answer, while it goes on or has ended. */
export function backup(when: 'during' | 'after'): Play {
  return async (stage) => {
    const databases = stage.pods.filter(({ plan }) => !plan.isExtra);
    const neighbour = podOf(stage, 'neighbour');
    for (const [index, database] of databases.entries()) await startDatabase(database, index, 2, false);
    await growUntil(podOf(stage, 'ballast'), 400, 2000);
    await sleep(2000);
    const { mib, mibPerSecond } = BACKUP;
    const reading = neighbour.start(
      `exec python3 scripts/load.py once ${when === 'after' ? mib : 10 * mib} ${mibPerSecond}`,
    );
    await (when === 'after' ? reading : sleep((1000 * mib) / mibPerSecond));
    // In turn: on one CPU, a server that waits for the disk would otherwise make the other look faster.
    for (const [index, database] of databases.entries()) {
      const latenciesMs = await queryLatenciesMs(index, QUERIES.all);
      database.work = { ...workOf(latenciesMs.slice(0, QUERIES.first)), recoveryMs: recoveryMs(latenciesMs) };
    }
  };
}

/** The time until a batch of queries takes at most a quarter longer than the median of the second half's batches. */
function recoveryMs(latenciesMs: readonly number[]): number {
  const batchesMs = Array.from({ length: latenciesMs.length / QUERIES.batch }, (_, index) =>
    sum(latenciesMs.slice(index * QUERIES.batch, (index + 1) * QUERIES.batch)),
  );
  const lateMs = Float64Array.from(batchesMs.slice(batchesMs.length / 2)).sort();
  const finalMs = lateMs[Math.floor(lateMs.length / 2)] ?? 0;
  const recovered = batchesMs.findIndex((ms) => ms <= 1.25 * finalMs);
  return Math.round(sum(batchesMs.slice(0, recovered)));
}

function sum(all: readonly number[]): number {
  return all.reduce((total, ms) => total + ms, 0);
}

const LARGE = { dataMib: 1130, backupMib: 15_000, mibPerSecond: 500, batch: 5000, longestMs: 300_000 };

/**
 * A warm PostgreSQL with 1.1Gi of data is idle while a neighbour reads 15,000Mi. Then it answers queries until a batch takes at
 * most a quarter longer than before the backup.
 */
export const largeBackup: Play = async (stage) => {
  const { subject } = stage;
  const { dataMib, backupMib, mibPerSecond, batch, longestMs } = LARGE;
  await startPostgres(subject, 'gigabyte', 0, false);
  await prewarm(0, 2);
  await growUntil(podOf(stage, 'ballast'), LEFT_MIB + dataMib, 4000);
  const before = (await queryLatenciesMs(0, 3 * batch)).slice(batch);
  await podOf(stage, 'neighbour').start(`exec python3 scripts/load.py once ${backupMib} ${mibPerSecond}`);
  const first = await queryLatenciesMs(0, 2 * batch);
  const allowedMs = (1.25 * sum(before) * batch) / before.length;
  let slowMs = 0;
  for (let batchMs = sum(first) / 2, tookMs = sum(first); batchMs > allowedMs && slowMs < longestMs; ) {
    slowMs += tookMs;
    tookMs = batchMs = sum(await queryLatenciesMs(0, batch));
  }
  subject.work = {
    ...workOf(first),
    perSecondBefore: workOf(before).perSecond,
    recoveryMs: Math.round(slowMs),
  };
};
