// Stories in which memory gets short, and yet nobody has to die but a leaker.

import { existsSync, readFileSync } from 'node:fs';
import { meminfoMib } from '#test/bench/support/guest.ts';
import { sleep } from '#test/kernel/guest/machine.ts';
import type { StoryName } from '../stories.ts';
import type { AgentState } from './agent.ts';
import type { Container } from './container.ts';
import { IMAGE } from './node.ts';
import { type Play, podOf, whileRunning } from './stage.ts';

/** The kubelet's default threshold. */
const FLOOR_MIB = 100;
/** For the agent to see a pod at rest, or to evict late. */
const REST_MS = 3000;

/** Resolves once it holds so much, or has ended. */
export async function grow(container: Container, mib: number, mibPerSecond: number): Promise<void> {
  const goalMib = Math.round(mib);
  const file = `${IMAGE}/dev/shm/pace-${goalMib}`;
  const pace = (): number => (existsSync(file) ? Number(readFileSync(file, 'utf8')) : 0);
  void container.start(`exec python3 scripts/load.py grow ${goalMib} ${mibPerSecond}`);
  await whileRunning(container, () => pace() > 0);
  if (container.isRunning) container.work = { jobMs: container.ageMs, mibPerSecond: pace() };
}

export async function growUntil(container: Container, leftMib: number, mibPerSecond: number): Promise<void> {
  await grow(container, meminfoMib('MemAvailable') - leftMib, mibPerSecond);
}

/** The pod stays, and so does what the command has left in memory. */
async function runOnce(container: Container, command: string): Promise<void> {
  void container.start('exec sleep infinity');
  await container.exec(command);
}

const bystander: Play = async (stage) => {
  await grow(podOf(stage, 'bystander'), 40, 2000);
};

function ballast(leftMib: number): Play {
  return async (stage) => {
    await bystander(stage);
    await growUntil(podOf(stage, 'ballast'), leftMib, 2000);
  };
}

/** What is in place before the agent starts. */
export const SCENES: Readonly<Partial<Record<StoryName, Play>>> = {
  // At its peaks, about 350Mi are left: between the soft threshold and the hard one.
  sawtooth: ballast(620),
  slab: bystander,
  'slab-leak': bystander,
  'read-once': ballast(500),
  unpack: ballast(500),
  // About 400Mi are left below the limit of kubepods.
  'unpack-pods': ballast(700),
  stall: ballast(600),
  'stall-small': ballast(200),
  // Without memory outside the pods, requests that fit the node could not make it short.
  'fast-pod': ballast(1100),
  'fast-service': ballast(1100),
  'start-running': ballast(1150),
  'start-starved': ballast(1150),
  'start-stopped': ballast(1150),
  'start-killed': ballast(1150),
};

/** A Guaranteed pod puts more into the page cache than the node has left. */
export function withBystanders(command: string): Play {
  return async ({ subject }) => {
    await runOnce(subject, command);
    subject.work = { jobMs: subject.ageMs };
    await sleep(REST_MS);
  };
}

/** A service grows into memory that a Guaranteed pod has requested and does not need. */
export function growingService(idleCacheMib: number): Play {
  return async (stage) => {
    const read = 'dd if=archive of=/dev/null bs=1M';
    await runOnce(podOf(stage, 'idle'), `${read} count=${idleCacheMib}`);
    await runOnce(podOf(stage, 'cache'), `${read} skip=1024 count=600`);
    await sleep(REST_MS);
    await growUntil(stage.subject, FLOOR_MIB + 100, 200);
    await sleep(REST_MS);
  };
}

/** A Guaranteed pod has walked a tree once, and keeps its dentries and inodes. Then another needs that memory. */
export function pastSlab(grower: 'service' | 'leaker'): Play {
  return async (stage) => {
    await runOnce(podOf(stage, 'walker'), 'du --summarize many');
    await sleep(REST_MS);
    await growUntil(stage.subject, grower === 'service' ? FLOOR_MIB + 100 : -1000, 100);
    await sleep(REST_MS);
  };
}

/** A pod keeps reading twice as much as the node has left, for longer than it takes to count as a stall. */
export const thrash: Play = async ({ subject }) => {
  void subject.start('exec python3 scripts/load.py hot 400');
  await sleep(5 * REST_MS);
};

/** The same, after a pod that the agent has seen at rest has taken 400Mi. */
export const thrashAfterGrowth: Play = async (stage) => {
  await sleep(8 * REST_MS);
  await grow(podOf(stage, 'large'), 400, 200);
  await thrash(stage);
};

/** The spare memory goes at 500 MiB/s, and with it much of the page cache that a pod keeps reading. */
export const takeSpare: Play = async (stage) => {
  void podOf(stage, 'reader').start('exec python3 scripts/load.py hot 400');
  await sleep(2 * REST_MS);
  await growUntil(stage.subject, FLOOR_MIB + 150, 500);
  await sleep(REST_MS);
};

/** Two pods keep reading 192Mi each. A third takes all but 250Mi, within its request, whatever has become of the agent. */
export function startBesideReaders(agentIs: AgentState, mibPerSecond: number): Play {
  return async (stage) => {
    for (const [index, name] of ['guaranteed', 'burstable'].entries())
      void podOf(stage, name).start(`exec python3 scripts/load.py cycle ${index * 1024} 192 1 200`);
    await sleep(2 * REST_MS);
    const goalMib = Math.min(meminfoMib('MemAvailable') - FLOOR_MIB - 150, 900);
    await stage.agent?.become(agentIs);
    await grow(stage.subject, goalMib, mibPerSecond);
    await sleep(1000);
  };
}
