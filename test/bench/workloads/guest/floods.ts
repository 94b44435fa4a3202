// Databases beside a neighbour that reads far more than the node can hold.

import { existsSync } from 'node:fs';
import { sleep } from '#test/kernel/guest/machine.ts';
import { DATABASE_MIB, WARMING_MIB } from '../stories.ts';
import type { AgentState } from './agent.ts';
import type { Container } from './container.ts';
import { query, startPostgres } from './databases.ts';
import { IMAGE } from './node.ts';
import { grow, growUntil } from './shortages.ts';
import { type Play, podOf, type Stage, whileRunning } from './stage.ts';
import { fillWithCache } from './steady.ts';

const DATABASES = ['guaranteed', 'burstable'];
const FLOOD_SECONDS = 30;
/** What the large node has left for page cache besides that of the databases. */
export const LEFT_MIB = 1400;

export function load(args: string): string {
  return `exec python3 scripts/load.py ${args}`;
}

/** Resolves once it has read its data twice. `reads` are the reads a second from then on, and their size in Ki. */
export async function startSynthetic(
  database: Container,
  firstMib: number,
  mib: number,
  reads: string,
): Promise<void> {
  void database.start(load(`database ${firstMib} ${mib} ${reads}`));
  await whileRunning(database, () => existsSync(`${IMAGE}/dev/shm/warm-${firstMib}`));
}

async function startProtected(stage: Stage, name: string): Promise<void> {
  await startSynthetic(podOf(stage, name), 50_000 + 2000 * DATABASES.indexOf(name), DATABASE_MIB, '500 4');
}

/** Two synthetic databases fill their cache, and the ballast takes all but `leftMib` of the other memory. */
export async function setUpLargeNode(stage: Stage, databases = DATABASES, leftMib = LEFT_MIB): Promise<void> {
  for (const name of databases) await startProtected(stage, name);
  const idle = stage.pods.find(({ plan }) => plan.name === 'idle');
  if (idle !== undefined) await grow(idle, (idle.plan.requestMib ?? 0) + 400, 2000);
  await growUntil(podOf(stage, 'ballast'), leftMib + DATABASES.length * DATABASE_MIB, 4000);
}

/** The neighbour fills the rest of that node with idle page cache. Then `play` follows. */
export function onLargeNode(play: Play, databases = DATABASES, leftMib = LEFT_MIB): Play {
  return async (stage) => {
    await setUpLargeNode(stage, databases, leftMib);
    await fillWithCache(podOf(stage, 'neighbour'));
    await play(stage);
  };
}

export function flood(mibPerSecond: number, name = 'neighbour', firstMib = 0): Play {
  return async (stage) => {
    const neighbour = podOf(stage, name);
    const pace = await neighbour.exec(load(`flood ${mibPerSecond} ${FLOOD_SECONDS} ${firstMib}`));
    neighbour.work = { mibPerSecond: Number(pace) };
  };
}

/** A pod runs load.py with these arguments for the length of a flood. */
export function running(args: string, name = 'neighbour'): Play {
  return async (stage) => {
    void podOf(stage, name).start(load(args));
    await sleep(FLOOD_SECONDS * 1000);
  };
}

export function together(...plays: readonly Play[]): Play {
  return async (stage) => {
    await Promise.all(plays.map((play) => play(stage)));
  };
}

/** The large node, on which a busy database and two critical pods hold page cache beyond their requests. */
export function withUnprotectedPods(play: Play): Play {
  return async (stage) => {
    await startSynthetic(podOf(stage, 'small-request'), 54_000, 400, '2000 64');
    void podOf(stage, 'critical-code').start(load('code 40 5'));
    void podOf(stage, 'critical-data').start(load('data 60 5'));
    await onLargeNode(play)(stage);
  };
}

/** The neighbour runs dd with these operands. */
export function writing(operands: string): Play {
  return async (stage) => {
    void podOf(stage, 'neighbour').start(`exec dd ${operands} of=/tmp/written bs=1M`);
    await sleep(FLOOD_SECONDS * 1000);
  };
}

/** One container after another reads 600Mi in two seconds, and is removed. */
export const shortJobs: Play = async (stage) => {
  for (let job = 0; job < FLOOD_SECONDS / 2; job += 1)
    await podOf(stage, 'neighbour').runJob(`job-${job}`, load(`flood 300 2 ${600 * job}`));
};

/** Beside idle cache, a database with a small request starts cold. */
export const warmingUp: Play = async (stage) => {
  // The neighbour's reads that filled the node are forgotten by then.
  await sleep(10_000);
  await running(`random 54000 ${WARMING_MIB} 2000 64`, 'small-request')(stage);
};

/** The Burstable database starts once a flood has been going on for a while. */
export const startingInFlood: Play = together(flood(500), async (stage) => {
  await sleep(8000);
  await startProtected(stage, 'burstable');
});

/** The Burstable database restarts, and keeps using the cache of its first run. Then a second container of its pod streams. */
export const restartingBesideSidecar: Play = async (stage) => {
  const database = podOf(stage, 'burstable');
  await database.restart(load(`random 52000 ${DATABASE_MIB} 500 4`));
  await sleep(3000);
  await database.execInSidecar(load(`flood 500 ${FLOOD_SECONDS}`));
};

export function besideIdlePods(play: Play): Play {
  return async (stage) => {
    for (const pod of stage.pods)
      if (pod.plan.name.startsWith('idle-')) void pod.start('exec sleep infinity');
    await play(stage);
  };
}

/** A pod takes 1,000Mi of its request as fast as the machine can. */
export const allocation: Play = async (stage) => {
  const starter = podOf(stage, 'starter');
  await grow(starter, 1000, 1_000_000);
  podOf(stage, 'neighbour').work = { mibPerSecond: starter.work.mibPerSecond };
  await sleep(3000);
};

/** A busy loop runs, and the agent only gets its share of the CPU. The flood begins after `quietSeconds`. */
export function onBusyCpu(share: AgentState, mibPerSecond = 250, quietSeconds = 0): Play {
  return async (stage) => {
    void podOf(stage, 'spinner').start('exec python3 scripts/load.py spin');
    await stage.agent?.become(share);
    await sleep(quietSeconds * 1000);
    await flood(mibPerSecond)(stage);
  };
}

/** Another pod has filled the node with idle cache, so the agent has never seen the neighbour read. Its flood follows a quiet 35 s. */
export function suddenFlood(share: AgentState, mibPerSecond: number): Play {
  return async (stage) => {
    await setUpLargeNode(stage);
    await fillWithCache(podOf(stage, 'cache'));
    await onBusyCpu(share, mibPerSecond, 35)(stage);
  };
}

/** Six times, a job reads 4,000Mi at 1,000 MiB/s, and then allocates and frees 200Mi. */
export const streamingAndAllocating: Play = async (stage) => {
  const job = podOf(stage, 'job');
  const startMs = performance.now();
  const longestPauseMs = Number(await job.exec(load('alternate 6 4000 1000 200')));
  job.work = { jobMs: Math.round(performance.now() - startMs), longestPauseMs };
};

/** The neighbour's sidecar touches 24Mi of code every second. Then the neighbour reads 1,500 MiB/s. */
export const floodBesideSidecar: Play = async (stage) => {
  await setUpLargeNode(stage);
  const neighbour = podOf(stage, 'neighbour');
  neighbour.startSidecar(load('code 24 1'));
  await sleep(3000);
  await fillWithCache(neighbour);
  await flood(1500)(stage);
};

/** A PostgreSQL with 150Mi of data answers queries as fast as it can. With `args`, a neighbour runs load.py on a full node. */
export function largeDatabase(args?: string): Play {
  return async (stage) => {
    const { subject } = stage;
    await startPostgres(subject, 'large', 0, false);
    if (args !== undefined) {
      await growUntil(podOf(stage, 'ballast'), 350, 2000);
      void podOf(stage, 'neighbour').start(load(args));
    }
    await query(subject, 0, 120_000);
  };
}
