// Two databases answer queries at a fixed pace, and a system service keeps running its code, while something else wants their memory.

import { meminfoMib } from '#test/bench/support/guest.ts';
import { sleep } from '#test/kernel/guest/machine.ts';
import { type Container, outputOf, spawnInImage } from './container.ts';
import { client, startDatabase } from './databases.ts';
import { scaleWatermarks } from './node.ts';
import { grow, growUntil } from './shortages.ts';
import { type Play, podOf } from './stage.ts';

const QUERIES_PER_SECOND = 60;
const CODE_MIB = 48;

interface Scene {
  readonly seconds: number;
  /** The neighbour's arguments to load.py. */
  readonly load: string;
  /** The ballast grows until so much is available. Without it the node is roomy. */
  readonly leftMib?: number;
  /** A BestEffort pod named `bystander` holds so much anonymous memory. */
  readonly bystanderMib?: number;
  /** A service named `leaker` takes so much during the story. */
  readonly leakMib?: number;
  /** It is set once the ballast has grown, since it lowers MemAvailable. */
  readonly watermarkScaleFactor?: number;
}

/** So reclaim begins with the story's load, however much was free. */
export async function fillWithCache(neighbour: Container): Promise<void> {
  const freeMib = Math.max(Math.round(meminfoMib('MemFree')) - 128, 0);
  await neighbour.exec(`dd if=archive of=/dev/null bs=1M skip=60000 count=${freeMib}`);
  await sleep(2000);
}

export function steadyQueries(scene: Scene): Play {
  const { seconds, load, leftMib, bystanderMib, leakMib, watermarkScaleFactor } = scene;
  return async (stage) => {
    const databases = [podOf(stage, 'guaranteed'), podOf(stage, 'burstable')];
    const neighbour = podOf(stage, 'neighbour');
    void podOf(stage, 'service').start(`exec python3 scripts/load.py code ${CODE_MIB} 2`);
    // PostgreSQL forks for each probe, which would take most of the one CPU.
    for (const [index, database] of databases.entries()) await startDatabase(database, index, 2, false);
    if (bystanderMib !== undefined) await grow(podOf(stage, 'bystander'), bystanderMib, 2000);
    if (leftMib !== undefined) await growUntil(podOf(stage, 'ballast'), leftMib, 2000);
    if (watermarkScaleFactor !== undefined) scaleWatermarks(watermarkScaleFactor);
    await fillWithCache(neighbour);
    void neighbour.start(`exec python3 scripts/load.py ${load}`);
    if (leakMib !== undefined) void grow(podOf(stage, 'leaker'), leakMib, Math.round(leakMib / seconds));
    const options = `-n -S -M prepared --rate ${QUERIES_PER_SECOND} --time ${seconds}`;
    await Promise.all(
      databases.map(async (database, index) => {
        const report = await outputOf(spawnInImage(`exec ${client('pgbench', index)} ${options} postgres`));
        database.work = { ...database.work, transactions: Number(/processed: (\d+)/.exec(report)?.[1]) };
      }),
    );
  };
}
