// Everyday events on a node that is full of idle page cache, beside busy pods that depend on cache beyond their requests.

import { dirname } from 'node:path';
import { sleep } from '#test/kernel/guest/machine.ts';
import { removeCgroup } from '#test/kernel/guest/test-node.ts';
import { type Container, execInNewCgroup } from './container.ts';
import { flood, load, onLargeNode, running, setUpLargeNode, startSynthetic, together } from './floods.ts';
import { makeGroup } from './node.ts';
import { grow } from './shortages.ts';
import { type Play, podOf, type Stage } from './stage.ts';

/** After this long, the agent has forgotten the reads that filled the node. */
const CALM_MS = 10_000;
/** Long enough for the busy pods to reread what they have lost. */
const AFTERMATH_MS = 15_000;
/** Where the busy pods' data begins in the archive. */
const BUSY_DATA_MIB = 41_000;
/** It fits in the disk's spare room. Deleting old segments would free their cache, and so spare the node its reclaim. */
const LOG_MIB = 4000;
const LOG_MIB_PER_SECOND = 40;

function podsNamed({ pods }: Stage, prefix: string): readonly Container[] {
  return pods.filter(({ plan }) => plan.name.startsWith(`${prefix}-`));
}

async function startBusyPods(stage: Stage, sizesMib: readonly number[], reads: string): Promise<void> {
  let firstMib = BUSY_DATA_MIB;
  for (const [index, mib] of sizesMib.entries()) {
    await startSynthetic(podOf(stage, `busy-${index}`), firstMib, mib, reads);
    firstMib += mib + 16;
  }
}

/** Each idle pod reads 48Mi once. */
async function fillIdlePods(stage: Stage): Promise<void> {
  for (const [index, pod] of podsNamed(stage, 'idle').entries())
    await pod.exec(`dd if=archive of=/dev/null bs=1M skip=${56_000 + 64 * index} count=48`);
}

/** The large node with busy pods of these sizes. `reads` are the reads a second of each, and their size in Ki. */
export function withBusyPods(sizesMib: readonly number[], reads: string, play: Play): Play {
  return async (stage) => {
    await startBusyPods(stage, sizesMib, reads);
    await onLargeNode(play)(stage);
  };
}

export function allocatingAfterCalm(mib: number, mibPerSecond: number): Play {
  return async (stage) => {
    await sleep(CALM_MS);
    await grow(podOf(stage, 'starter'), mib, mibPerSecond);
    await sleep(AFTERMATH_MS);
  };
}

export const eightStreams: Play = together(
  ...Array.from({ length: 8 }, (_, index) => flood(50, `stream-${index}`, 4000 * index)),
);

export const oneShortJob: Play = async (stage) => {
  await sleep(CALM_MS);
  await podOf(stage, 'job').runJob('once', load('flood 800 5'));
  await sleep(AFTERMATH_MS);
};

/** The busy database reads a large table once, in its own container. */
export const scanInDatabase: Play = async (stage) => {
  await podOf(stage, 'small-request').exec(load('once 7000 250'));
};

export const threePasses: Play = async (stage) => {
  for (let pass = 0; pass < 3; pass += 1) {
    await podOf(stage, 'job').exec(load('once 2000 500'));
    await sleep(6000);
  }
};

export const longReread: Play = async (stage) => {
  void podOf(stage, 'neighbour').start(load('cycle 0 1500 1 150'));
  await sleep(160_000);
};

/** The neighbour stays empty, so that all idle cache lies in the small pods. */
export const warmingUpBesideSmallPods: Play = async (stage) => {
  await fillIdlePods(stage);
  await setUpLargeNode(stage);
  await sleep(CALM_MS);
  await running('random 54000 800 2000 64', 'small-request')(stage);
};

export const backupOnLargestNode: Play = async (stage) => {
  await startSynthetic(podOf(stage, 'small-request'), 44_000, 4224, '2000 64');
  await startBusyPods(stage, Array<number>(10).fill(48), '50 64');
  await fillIdlePods(stage);
  const backup: Play = async () => {
    await podOf(stage, 'neighbour').exec(load('flood 500 60'));
  };
  await onLargeNode(backup, undefined, 7000)(stage);
};

/** A large program uses its mapped data so slowly that it is not known to need it. */
export const slowProgramBesideAllocation: Play = async (stage) => {
  void podOf(stage, 'slow-program').start(load('mapped 600 30'));
  await sleep(20_000);
  await onLargeNode(allocatingAfterCalm(400, 100))(stage);
};

/** The database's first reads make it look like a backup at the very moment when another pod needs memory. */
export const coldStartBesideAllocation: Play = async (stage) => {
  await sleep(CALM_MS);
  void podOf(stage, 'small-request').start(load('random 54000 400 2000 64'));
  await sleep(3000);
  await grow(podOf(stage, 'starter'), 500, 100);
  await sleep(AFTERMATH_MS);
};

/** A log broker writes nearly three times what the node has left for page cache, and its consumer reads 400Mi behind. */
export const logBroker: Play = async (stage) => {
  const broker = podOf(stage, 'broker');
  await sleep(CALM_MS);
  await broker.start(load(`broker ${LOG_MIB} ${LOG_MIB_PER_SECOND} 400`));
  const jobMs = broker.ageMs;
  broker.work = { jobMs };
  const pace = LOG_MIB / (jobMs / 1000);
  if (pace < 0.75 * LOG_MIB_PER_SECOND)
    throw new Error(`the broker wrote only ${pace.toFixed(1)} of ${LOG_MIB_PER_SECOND} MiB/s`);
};

/** A program such as a model server maps 800Mi at its start, and keeps going through all of it. */
export const mappedLoader: Play = async (stage) => {
  await sleep(CALM_MS);
  await running('mapped 800 400', 'loader')(stage);
};

/** Each Job's whole pod is removed, so its cache can only be reclaimed through the tier that it shares with a critical pod. */
export const removedPods: Play = async (stage) => {
  const tier = dirname(podOf(stage, 'neighbour').pod.cgroup);
  for (let job = 0; job < 25; job += 1) {
    const pod = `${tier}/podjob-${job}`;
    makeGroup(pod);
    await execInNewCgroup(`${pod}/main`, load(`flood 200 1 ${200 * job}`));
    await removeCgroup(pod);
  }
};
