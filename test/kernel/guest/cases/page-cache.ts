// The main job: the running agent keeps a database's page cache, and none of its values gets a pod killed.

import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, rmdirSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { INITIAL_KEEP_FREE_STATE, nextStep } from '#agent/decide/memory-qos/keep-free/step.ts';
import { CacheReader } from '#agent/observe/memory-qos/cache-reader.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import { RECOMMENDED } from '#config/nodeqos/recommended.ts';
import { BOTH_LRUS } from '../kernels.ts';
import { counter, MIB, MOUNT, numberIn, sleep, until, writeCgroup } from '../machine.ts';
import type { TestPod } from '../pod.ts';
import type { KernelCase, Notes } from '../result.ts';
import { meminfoBytes } from '../swap.ts';
import { onNode, type TestNode } from '../test-node.ts';
import { floodCache, hog, readFileAgain, readFileIn, runCode, Workload } from '../workload.ts';

const DATABASE_MIB = 128;
/** The kernel turns to protected cgroups only once a neighbour rereads what it has lost. */
const FLOOD = { rounds: 4, mibPerSecond: 200 };
/**
 * On an emulated CPU, one tick can hold the agent up for over a second, which is longer than the default of 64Mi lasts in a flood.
 * So this node keeps more free. bench:workloads measures the default at real speed.
 */
const ROOMY_NODE = { unprotectedMib: 800, keepFree: '192Mi', flood: { ...FLOOD, fileMib: 1280, rounds: 3 } };
const TIERED = { reservationPolicy: 'TieredReservation', protection: 'safe' };

function configure(node: TestNode, memoryQos: object): void {
  node.configureKubelet({
    memoryReservationPolicy: undefined,
    memoryThrottlingFactor: undefined,
    featureGates: {},
  });
  node.configure({ mode: 'enforce', memoryQos, eviction: { enabled: false } });
}

function cacheMib({ cgroup }: TestPod): number {
  return Math.round(counter(cgroup, 'memory.stat', 'file') / MIB);
}

/** A Guaranteed pod that reads files at its own limit until the case ends. Each of its reclaims counts a `low` event. */
function startStreamer(node: TestNode): TestPod {
  const pod = node.add({ name: 'streamer', class: 'Guaranteed', request: '48Mi', limit: '48Mi' });
  for (const cgroup of [pod.cgroup, pod.container]) writeCgroup(cgroup, 'memory.max', '48M');
  // As a pause container does, this makes the pod meet its limit before the container.
  mkdirSync(`${MOUNT}/${pod.cgroup}/pause`);
  new Workload(`${pod.cgroup}/pause`, ['sleep', '9999']);
  floodCache(pod.container, { fileMib: 256, rounds: 9999, mibPerSecond: 50 }).catch(() => undefined);
  return pod;
}

/** The node has room for little more than half of the neighbour's file. */
async function keepsCacheOnFullNode(node: TestNode, notes: Notes, hasStreamer = false): Promise<void> {
  assert.notEqual(Number(readFileSync('/sys/kernel/mm/lru_gen/enabled', 'utf8')), 0);
  const database = node.add({ name: 'database', class: 'Burstable', request: '192Mi', limit: '512Mi' });
  const neighbour = node.add({ name: 'neighbour', class: 'BestEffort' });
  const streamer = hasStreamer ? startStreamer(node) : undefined;
  configure(node, { ...RECOMMENDED, keepFree: ROOMY_NODE.keepFree });
  const agent = await node.startAgent();
  await readFileAgain(database.container, DATABASE_MIB);
  await hog(neighbour.container, Math.floor(meminfoBytes('MemFree') / MIB) - ROOMY_NODE.unprotectedMib);
  // The parents are raised one after the other, which takes seconds on a busy emulated machine.
  for (const parent of [node.kubepods, dirname(database.cgroup)])
    await until(() => numberIn(parent, 'memory.low') >= DATABASE_MIB * MIB, 'a protected database');
  await agent.recorded('keep-free');

  await floodCache(neighbour.container, ROOMY_NODE.flood);
  const keptMib = cacheMib(database);
  if (streamer !== undefined) {
    const events = counter(streamer.cgroup, 'memory.events', 'low');
    notes(`the streamer counted ${events} low events`);
    assert.ok(events > 100);
  }
  configure(node, { ...RECOMMENDED, keepFree: 0 });
  await agent.recorded('keep-free', 2);
  await floodCache(neighbour.container, ROOMY_NODE.flood);
  const leftMib = cacheMib(database);

  notes(`of ${DATABASE_MIB}Mi, the database kept ${keptMib}Mi, and ${leftMib}Mi with keepFree: 0`);
  assert.ok(keptMib > 0.75 * DATABASE_MIB, `the database kept only ${keptMib}Mi\n${agent.said}`);
  assert.ok(leftMib < 0.5 * DATABASE_MIB, `the database kept ${leftMib}Mi with keepFree: 0 too`);
  assert.equal(counter(node.kubepods, 'memory.events', 'oom_kill'), 0);
}

const CODE_MIB = 24;

/** The MiB that a pod rereads during some work. */
async function rereadMibDuring({ cgroup }: TestPod, work: () => Promise<void>): Promise<number> {
  const pages = (): number => counter(cgroup, 'memory.stat', 'workingset_refault_file');
  const before = pages();
  await work();
  return Math.round(((pages() - before) * 4096) / MIB);
}

/** The control for the choice of the reclaim target: during some work, kubepods is asked for memory whenever little is free. */
async function askingKubepods(node: TestNode, work: () => Promise<void>): Promise<void> {
  const timer = setInterval(() => {
    while (meminfoBytes('MemFree') < 192 * MIB && tryReclaim(node.kubepods, '16M'));
  }, 20);
  await work().finally(() => clearInterval(timer));
}

async function keepsCodeBesideFlood(node: TestNode, notes: Notes): Promise<void> {
  const database = node.add({ name: 'database', class: 'Burstable', request: '96Mi' });
  const proxy = node.add({ name: 'proxy', class: 'BestEffort' });
  const backup = node.add({ name: 'backup', class: 'BestEffort' });
  // A faster flood can outrun the agent when several emulated machines share the host's CPUs.
  const stream = (): Promise<void> =>
    floodCache(backup.container, { fileMib: 1536, rounds: 1, mibPerSecond: 100 });
  configure(node, RECOMMENDED);
  const agent = await node.startAgent();
  await readFileAgain(database.container, 64);
  await runCode(proxy.container, CODE_MIB);
  await hog(backup.container, Math.floor(meminfoBytes('MemFree') / MIB) - 600);
  await agent.recorded('keep-free');

  const rereadMib = await rereadMibDuring(proxy, stream);
  const keptMib = cacheMib(database);
  await agent.kill();
  const controlMib = await rereadMibDuring(proxy, () => askingKubepods(node, stream));

  notes(`of ${CODE_MIB}Mi of code, ${rereadMib}Mi were reread, and ${controlMib}Mi when kubepods was asked`);
  assert.ok(rereadMib < CODE_MIB / 4, `the proxy reread ${rereadMib}Mi\n${agent.said}`);
  assert.ok(keptMib > 0.75 * 64, `the database kept only ${keptMib}Mi`);
  assert.ok(controlMib > CODE_MIB / 2, `the proxy reread only ${controlMib}Mi when kubepods was asked`);
}

async function keepsCodeBesideAllocation(node: TestNode, notes: Notes): Promise<void> {
  const starter = node.add({ name: 'starter', class: 'Burstable', request: '450Mi' });
  const proxy = node.add({ name: 'proxy', class: 'BestEffort' });
  const idle = node.add({ name: 'idle', class: 'BestEffort' });
  const fillNode = async (): Promise<void> => {
    await readFileIn(idle.container, Math.floor(meminfoBytes('MemFree') / MIB) - 200);
  };
  const allocate = async (): Promise<void> => {
    const program = await hog(starter.container, 0);
    program.order(400, 50);
    await until(() => program.says('has 400'), 'the allocation');
    // The proxy goes through its code once a second.
    await sleep(2000);
    program.child.kill();
    await program.ended();
  };
  configure(node, RECOMMENDED);
  const agent = await node.startAgent();
  await runCode(proxy.container, CODE_MIB);
  await hog(idle.container, Math.floor(meminfoBytes('MemFree') / MIB) - 800);
  await agent.recorded('keep-free');
  await fillNode();
  const idleMib = cacheMib(idle);

  const rereadMib = await rereadMibDuring(proxy, allocate);
  const reclaimedMib = idleMib - cacheMib(idle);
  await agent.kill();
  await fillNode();
  const controlMib = await rereadMibDuring(proxy, () => askingKubepods(node, allocate));

  notes(`the idle pod gave ${reclaimedMib}Mi`);
  notes(`of ${CODE_MIB}Mi of code, ${rereadMib}Mi were reread, and ${controlMib}Mi when kubepods was asked`);
  assert.ok(reclaimedMib > 200, `the idle pod gave only ${reclaimedMib}Mi`);
  assert.ok(rereadMib < CODE_MIB / 4, `the proxy reread ${rereadMib}Mi\n${agent.said}`);
  assert.ok(controlMib > CODE_MIB / 2, `the proxy reread only ${controlMib}Mi when kubepods was asked`);
}

function tryReclaim(cgroup: string, amount: string): boolean {
  try {
    writeCgroup(cgroup, 'memory.reclaim', amount);
    return true;
  } catch {
    return false;
  }
}

function cacheReader({ kubepods }: TestNode): CacheReader {
  return new CacheReader({ files: diskTree('/'), cgroups: diskTree(MOUNT) }, () => ({
    machine: { pageSizeBytes: 4096, memoryRecursiveProt: true },
    layout: { kubepods },
  }));
}

const IDLE_NODE = { databaseMib: 640, freeMib: 180, keepFreeMib: 256 };

/** The control for following the plan: the agent's own rule keeps memory free, but believes the cgroup files. */
function keepFreeByTheFiles(node: TestNode): void {
  const reader = cacheReader(node);
  const exposedServices = new Set<string>();
  const rules = { keepFreeBytes: BigInt(IDLE_NODE.keepFreeMib * MIB), exposedServices, mustYield: false };
  let state = INITIAL_KEEP_FREE_STATE;
  for (let atMs = 0; atMs < 2000; atMs += 100) {
    const memory = reader.memory(atMs);
    assert.ok(memory !== undefined);
    const topLevel = () => reader.cgroups(atMs, exposedServices);
    const noWorkloads = { workloads: () => [], memoryOf: () => undefined, hasResetBelow: () => false };
    const step = nextStep(state, { atMs, memory, topLevel, ...noWorkloads }, rules);
    state = step.state;
    if (step.request !== undefined) tryReclaim(step.request.cgroup, String(step.request.bytes));
  }
}

async function keepsCacheThroughResets(node: TestNode, notes: Notes): Promise<void> {
  const { databaseMib, freeMib, keepFreeMib } = IDLE_NODE;
  const database = node.add({ name: 'database', class: 'Burstable', request: '700Mi' });
  const ballast = node.add({ name: 'ballast', class: 'BestEffort' });
  const parents = [node.kubepods, dirname(database.cgroup)];
  const reset = (cgroups: readonly string[]): void => {
    for (const cgroup of cgroups) writeCgroup(cgroup, 'memory.low', '0');
  };
  const repaired = (): Promise<void> =>
    until(
      () =>
        [...parents, database.cgroup, database.container].every(
          (cgroup) => numberIn(cgroup, 'memory.low') > 0,
        ),
      'a protected database',
    );
  await readFileIn(database.container, databaseMib);
  configure(node, { ...RECOMMENDED, keepFree: `${keepFreeMib}Mi` });
  const agent = await node.startAgent();
  await agent.recorded('keep-free');
  await repaired();
  await hog(ballast.container, Math.floor(meminfoBytes('MemFree') / MIB) - freeMib);
  const beforeMib = cacheMib(database);

  // The resets follow each other faster than the agent repairs them, so that it reads reset values many times.
  for (const cgroups of [parents, [...parents, database.cgroup, database.container]]) {
    const timer = setInterval(reset, 100, cgroups);
    await sleep(4000);
    clearInterval(timer);
    await repaired();
  }
  const lostMib = beforeMib - cacheMib(database);
  await agent.kill();
  reset(parents);
  keepFreeByTheFiles(node);
  const controlMib = beforeMib - lostMib - cacheMib(database);

  notes(
    `of ${beforeMib}Mi, the database lost ${lostMib}Mi, and ${controlMib}Mi when the files were believed`,
  );
  assert.ok(beforeMib > 0.95 * databaseMib, `the database had only ${beforeMib}Mi before the resets`);
  assert.equal(lostMib, 0, `the database lost ${lostMib}Mi\n${agent.said}`);
  assert.ok(controlMib >= 16, `the database lost only ${controlMib}Mi when the files were believed`);
}

async function tellsLowEventsApart(node: TestNode): Promise<void> {
  const database = node.add({ name: 'database', class: 'Burstable', request: '192Mi' });
  await readFileAgain(database.container, 64);
  const streamer = startStreamer(node);
  configure(node, { ...RECOMMENDED, keepFree: 0 });
  await (await node.startAgent()).settled();
  const reader = cacheReader(node);
  const ownEvents = (): number => counter(streamer.cgroup, 'memory.events', 'low');
  await until(() => ownEvents() > 0, 'the streamer at its limit');
  await sleep(1500);
  reader.cgroups(0, new Set());
  const [before, ownBefore] = [reader.lowEvents(node.kubepods), ownEvents()];
  await until(() => ownEvents() > ownBefore + 100, 'more low events of the streamer');
  assert.ok(before !== undefined);
  assert.equal(reader.lowEvents(node.kubepods), before);

  writeCgroup(node.kubepods, 'memory.reclaim', '32M');
  assert.ok(cacheMib(database) < 64);
  assert.ok((reader.lowEvents(node.kubepods) ?? 0n) > before);
}

/** The init container of a pod of 96Mi leaves 20Mi in memory, and no volume in the spec tells of that. */
async function survivesLeftovers(node: TestNode): Promise<void> {
  const pod = node.add({ name: 'reader', class: 'Guaranteed', request: '96Mi', limit: '96Mi' });
  const init = `${pod.cgroup}/init`;
  for (const cgroup of [pod.cgroup, pod.container]) writeCgroup(cgroup, 'memory.max', '96M');
  mkdirSync(`${MOUNT}/${init}`);
  try {
    await new Workload(init, ['sh', '-c', `head -c ${20 * MIB} /dev/zero >/tmp/left`]).ended();
    rmdirSync(`${MOUNT}/${init}`);
    configure(node, TIERED);
    const agent = await node.startAgent();
    await agent.settled();
    assert.ok(numberIn(pod.cgroup, 'memory.min') > 0);
    assert.equal((await readFileIn(pod.container, 200)).endedBy, null);
    assert.equal(counter(pod.cgroup, 'memory.events', 'oom_kill'), 0);

    // The value of a pod without leftovers does kill this one.
    await agent.kill();
    writeCgroup(pod.container, 'memory.min', '86M');
    assert.equal((await readFileIn(pod.container, 200)).endedBy, 'SIGKILL');
  } finally {
    rmSync('/tmp/left', { force: true });
  }
}

/** Nearly all of kubepods is requested, mostly by an idle pod, whose unused request must not protect the one that floods. */
async function keepsCacheOnPackedNode(node: TestNode, notes: Notes): Promise<void> {
  const database = node.add({ name: 'database', class: 'Burstable', request: '80Mi' });
  node.add({ name: 'idle', class: 'Burstable', request: '210Mi' });
  const neighbour = node.add({ name: 'neighbour', class: 'Burstable', request: '8Mi' });
  await hog(node.add({ name: 'job', class: 'BestEffort' }).container, 30);
  writeCgroup(node.kubepods, 'memory.max', '300M');
  await readFileAgain(database.container, 64);
  configure(node, TIERED);
  const agent = await node.startAgent();
  await agent.settled();
  await sleep(1000);
  await floodCache(neighbour.container, { ...FLOOD, fileMib: 300 });
  const keptMib = cacheMib(database);

  // With the kubelet's sums, the idle pod's request protects the flood.
  await agent.kill();
  const requestsBytes = String((80 + 210 + 8) * MIB);
  for (const cgroup of [node.kubepods, dirname(database.cgroup)])
    writeCgroup(cgroup, 'memory.low', requestsBytes);
  await floodCache(neighbour.container, { ...FLOOD, fileMib: 300 });
  const leftMib = cacheMib(database);

  notes(`of 64Mi, the database kept ${keptMib}Mi, and ${leftMib}Mi under the kubelet's sums`);
  assert.ok(keptMib > 56);
  assert.ok(leftMib < 48);
}

const FULL_NODE =
  'on a node that is full under the multi-generational LRU, a database keeps its cache only while memory is kept free';

const UNPROTECTED_CODE =
  'a pod without a request keeps its code beside a flood, because the flood gives up the page cache';

export const PAGE_CACHE_CASES: readonly KernelCase[] = [
  {
    name: 'on an idle node that is nearly full, a database keeps its cache while memory.low is reset again and again',
    kernels: ['qemu-6.12'],
    run: (notes) => onNode((node) => keepsCacheThroughResets(node, notes)),
  },
  {
    name: 'a pod without a request keeps its code while another pod allocates, because idle page cache is reclaimed first',
    kernels: ['qemu-6.12'],
    run: (notes) => onNode((node) => keepsCodeBesideAllocation(node, notes)),
  },
  {
    name: UNPROTECTED_CODE,
    kernels: ['qemu-6.12'],
    run: (notes) => onNode((node) => keepsCodeBesideFlood(node, notes)),
  },
  {
    name: `${UNPROTECTED_CODE}, with two CPUs`,
    kernels: ['qemu-6.12'],
    machine: { cpus: 2 },
    isFullOnly: true,
    run: (notes) => onNode((node) => keepsCodeBesideFlood(node, notes)),
  },
  {
    name: `${FULL_NODE}, with two CPUs`,
    kernels: ['qemu-6.12'],
    machine: { cpus: 2 },
    isFullOnly: true,
    run: (notes) => onNode((node) => keepsCacheOnFullNode(node, notes)),
  },
  {
    name: `${FULL_NODE}, with two CPUs, beside a Guaranteed pod that streams files at its limit`,
    kernels: ['qemu-6.12'],
    machine: { cpus: 2 },
    isFullOnly: true,
    run: (notes) => onNode((node) => keepsCacheOnFullNode(node, notes, true)),
  },
  {
    name: 'the low events that make keep-free back off from a cgroup are counted when reclaim takes protected memory, and not for a pod at its own limit',
    kernels: BOTH_LRUS,
    run: () => onNode(tellsLowEventsApart),
  },
  {
    name: FULL_NODE,
    kernels: ['qemu-6.12'],
    run: (notes) => onNode((node) => keepsCacheOnFullNode(node, notes)),
  },
  {
    name: 'under TieredReservation with safe, a pod that holds files of its init container is not killed for reading a file',
    kernels: BOTH_LRUS,
    run: () => onNode(survivesLeftovers),
  },
  {
    name: "under TieredReservation with safe, an idle pod's request does not cost a database its cache at the limit of kubepods",
    kernels: BOTH_LRUS,
    run: (notes) => onNode((node) => keepsCacheOnPackedNode(node, notes)),
  },
];
