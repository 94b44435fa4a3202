// Databases beside a neighbour that reads far more than the node can hold.

import { existsSync } from 'node:fs';
import { sleep } from '#test/kernel/guest/machine.ts';
import { DATABASE_MIB } from '../stories.ts';
import { workOf } from './clients.ts';
import { query, queryLatenciesMs, startDatabase, startPostgres } from './databases.ts';
import { IMAGE } from './node.ts';
import { grow, growUntil } from './shortages.ts';
import { type Play, podOf, whileRunning } from './stage.ts';
import { fillWithCache } from './steady.ts';

const DATABASES = ['guaranteed', 'burstable'];
const FLOOD_SECONDS = 30;
/** What the large node has left for page cache besides that of the databases. */
const LEFT_MIB = 1400;

/** Two synthetic databases fill their cache, and the node is filled up. Then `load` is played. */
export function onLargeNode(load: Play): Play {
  return async (stage) => {
    for (const [index, name] of DATABASES.entries()) {
      const [database, firstMib] = [podOf(stage, name), 50_000 + 2000 * index];
      void database.start(`exec python3 scripts/load.py database ${firstMib} ${DATABASE_MIB}`);
      await whileRunning(database, () => existsSync(`${IMAGE}/dev/shm/warm-${firstMib}`));
    }
    const idle = stage.pods.find(({ plan }) => plan.name === 'idle');
    if (idle !== undefined) await grow(idle, (idle.plan.requestMib ?? 0) + 400, 2000);
    await growUntil(podOf(stage, 'ballast'), LEFT_MIB + DATABASES.length * DATABASE_MIB, 4000);
    await fillWithCache(podOf(stage, 'neighbour'));
    await load(stage);
  };
}

export function flood(mibPerSecond: number): Play {
  return async (stage) => {
    const neighbour = podOf(stage, 'neighbour');
    const pace = await neighbour.exec(`python3 scripts/load.py flood ${mibPerSecond} ${FLOOD_SECONDS}`);
    neighbour.work = { mibPerSecond: Number(pace) };
  };
}

/** 1,500Mi as fast as the machine can, every 5 s. */
export const bursts: Play = async (stage) => {
  void podOf(stage, 'neighbour').start('exec python3 scripts/load.py bursts 1500 1000000 5');
  await sleep(FLOOD_SECONDS * 1000);
};

/** A pod takes 1,000Mi of its request as fast as the machine can. */
export const allocation: Play = async (stage) => {
  const starter = podOf(stage, 'starter');
  await grow(starter, 1000, 1_000_000);
  podOf(stage, 'neighbour').work = { mibPerSecond: starter.work.mibPerSecond };
  await sleep(3000);
};

export const onBusyCpu: Play = async (stage) => {
  void podOf(stage, 'spinner').start('exec python3 scripts/load.py spin');
  await stage.agent?.become('squeezed');
  await flood(250)(stage);
};

const BACKUP = { mib: 6000, mibPerSecond: 200 };
const QUERIES = { all: 40_000, first: 3000, batch: 1000 };

/** Two warm PostgreSQL servers are idle while a neighbour reads 6,000Mi. Then they answer, while it goes on or has ended. */
export function backup(when: 'during' | 'after'): Play {
  return async (stage) => {
    const databases = DATABASES.map((name) => podOf(stage, name));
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
  const sum = (all: readonly number[]): number => all.reduce((total, ms) => total + ms, 0);
  const batchesMs = Array.from({ length: latenciesMs.length / QUERIES.batch }, (_, index) =>
    sum(latenciesMs.slice(index * QUERIES.batch, (index + 1) * QUERIES.batch)),
  );
  const lateMs = Float64Array.from(batchesMs.slice(batchesMs.length / 2)).sort();
  const finalMs = lateMs[Math.floor(lateMs.length / 2)] ?? 0;
  const recovered = batchesMs.findIndex((ms) => ms <= 1.25 * finalMs);
  return Math.round(sum(batchesMs.slice(0, recovered)));
}

/** A PostgreSQL with 150Mi of data answers queries as fast as it can. With `load`, a neighbour does that on a full node. */
export function largeDatabase(load?: string): Play {
  return async (stage) => {
    const { subject } = stage;
    await startPostgres(subject, 'large', 0, false);
    if (load !== undefined) {
      await growUntil(podOf(stage, 'ballast'), 350, 2000);
      void podOf(stage, 'neighbour').start(`exec python3 scripts/load.py ${load}`);
    }
    await query(subject, 0, 120_000);
  };
}
