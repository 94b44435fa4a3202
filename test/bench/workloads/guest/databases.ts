import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { meminfoMib } from '#test/bench/support/guest.ts';
import { sleep, writeCgroup } from '#test/kernel/guest/machine.ts';
import { probe, workOf } from './clients.ts';
import { type Container, outputOf, spawnInImage } from './container.ts';
import { IMAGE, KUBEPODS } from './node.ts';
import { type Play, podOf, whileRunning } from './stage.ts';

const PORT = 5432;
/** PostgreSQL's first question, whether the server speaks TLS. */
const SSL_REQUEST = '\x00\x00\x00\x08\x04\xd2\x16\x2f';

export function client(program: string, index: number): string {
  return `${program} -h /tmp -p ${PORT + index} -U postgres`;
}

export async function startPostgres(
  container: Container,
  folder: string,
  index: number,
  isProbed = true,
): Promise<void> {
  const port = PORT + index;
  void container.start(`exec setpriv --reuid 70 --regid 70 --clear-groups postgres -D ${folder} -p ${port}`);
  if (isProbed) await probe(container, { at: `${IMAGE}/tmp/.s.PGSQL.${port}`, text: SSL_REQUEST });
  // It answers before it takes queries.
  const pidFile = `${IMAGE}/data/${folder}/postmaster.pid`;
  await whileRunning(container, () => existsSync(pidFile) && readFileSync(pidFile, 'utf8').includes('ready'));
}

/** The backup of a database that is larger than its limit. */
export const dump: Play = async ({ subject }) => {
  await startPostgres(subject, 'large', 0);
  await outputOf(spawnInImage(`exec ${client('pg_dump', 0)} --file /dev/null postgres`));
  subject.work = { ...subject.work, jobMs: subject.ageMs };
};

/** A warm database has read its data twice, which makes them active page cache; a cold one once. */
export async function startDatabase(
  container: Container,
  index: number,
  reads: number,
  isProbed = true,
): Promise<void> {
  await startPostgres(container, `small-${index}`, index, isProbed);
  await prewarm(index, reads);
}

export async function prewarm(index: number, reads: number): Promise<void> {
  const read = "select pg_prewarm('pgbench_accounts', 'read'), pg_prewarm('pgbench_accounts_pkey', 'read');";
  await outputOf(spawnInImage(`exec ${client('psql', index)} -c "${read.repeat(reads)}"`));
}

/** Sends so many queries one after the other, and gives the time that each took. */
export async function queryLatenciesMs(index: number, transactions: number): Promise<readonly number[]> {
  const log = `log-${index}`;
  const options = `-n -S -M prepared --transactions ${transactions} --log --log-prefix /tmp/${log}`;
  await outputOf(spawnInImage(`exec ${client('pgbench', index)} ${options} postgres`));
  const file = readdirSync(`${IMAGE}/tmp`).find((name) => name.startsWith(log));
  const lines = readFileSync(`${IMAGE}/tmp/${file}`, 'utf8').trim().split('\n');
  rmSync(`${IMAGE}/tmp/${file}`);
  return lines.map((line) => Number(line.split(' ')[2]) / 1000);
}

export async function query(container: Container, index: number, transactions: number): Promise<void> {
  const latenciesMs = await queryLatenciesMs(index, transactions);
  container.work = { ...container.work, ...workOf(latenciesMs) };
}

/** One database that starts cold, and answers enough queries to use most of its data. */
export const queries: Play = async ({ subject }) => {
  await startDatabase(subject, 0, 1);
  await query(subject, 0, 10_000);
};

/** Until it has filled the node. There is one CPU, so it then gets the same share of that in every variant; `spin` only burns it. */
export async function startReading(neighbour: Container, kind: 'reread' | 'stream' | 'spin'): Promise<void> {
  void neighbour.start(`exec python3 scripts/load.py ${kind}`);
  if (kind !== 'spin') await whileRunning(neighbour, () => meminfoMib('MemFree') < 64);
  writeCgroup(`${KUBEPODS}/besteffort`, 'cpu.max', '3000 10000');
  writeCgroup(`${KUBEPODS}/besteffort`, 'cpu.weight', '10000');
}

/** What the node keeps beside a neighbour that grows: less than the databases' cache, and more than they need to run. */
const LEFT_MIB = 130;
/** The anonymous and shared memory that two cold databases and the queries of all will take. */
const COMING_MIB = 100;

/** Two warm databases; then the neighbour; then two cold ones; then all four answer so many queries, on a slow host too. */
export function besideNeighbour(kind: 'reread' | 'stream' | 'grow', transactions = 1000): Play {
  return async (stage) => {
    const neighbour = podOf(stage, 'neighbour');
    const databases = stage.pods.filter((pod) => pod !== neighbour);
    const start = async (age: string, reads: number): Promise<unknown> =>
      await Promise.all(
        databases.map(async (pod, index) => {
          if (pod.plan.name.endsWith(age)) await startDatabase(pod, index, reads);
        }),
      );
    // The kubelet weighs a tier by the requests of its pods.
    writeCgroup(`${KUBEPODS}/burstable`, 'cpu.weight', '200');
    await start('warm', 2);
    if (kind === 'grow') {
      const goalMib = Math.round(meminfoMib('MemAvailable') - LEFT_MIB - COMING_MIB);
      if (!stage.isAlone) void neighbour.start(`exec python3 scripts/load.py grow ${goalMib} 500`);
      await whileRunning(neighbour, () => neighbour.anonMib >= goalMib);
    } else {
      await startReading(neighbour, stage.isAlone ? 'spin' : kind);
    }
    await start('cold', 1);
    await sleep(500);
    await Promise.all(
      databases.map(async (pod, index) => {
        await query(pod, index, transactions);
      }),
    );
  };
}
