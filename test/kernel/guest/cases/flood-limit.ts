// The flood limit: a pod that floods the page cache replaces its own, and is never left hanging.

import assert from 'node:assert/strict';
import { dirname } from 'node:path';
import { RECOMMENDED } from '#config/nodeqos/recommended.ts';
import { counter, MIB, numberIn, readCgroup, sleep, until } from '../machine.ts';
import type { TestPod } from '../pod.ts';
import type { KernelCase, Notes } from '../result.ts';
import type { RunningAgent } from '../running-agent.ts';
import { meminfoBytes } from '../swap.ts';
import { onNode, type TestNode } from '../test-node.ts';
import { hog, readFileAgain, startStream, type Workload } from '../workload.ts';

const DATABASE_MIB = 128;
/** What the node has left for page cache. The job allocates more than that. */
const LEFT_MIB = 550;
const ALLOCATED_MIB = 600;
/** The job allocates its memory in a few seconds, unless it hangs. */
const HANG_MS = 15_000;

function configure(node: TestNode, settings: object = {}, memoryQos: object = {}): void {
  node.configureKubelet({
    memoryReservationPolicy: undefined,
    memoryThrottlingFactor: undefined,
    featureGates: {},
  });
  node.configure({ mode: 'enforce', memoryQos: { ...RECOMMENDED, ...memoryQos }, ...settings });
}

const cacheMib = ({ cgroup }: TestPod): number => Math.round(counter(cgroup, 'memory.stat', 'file') / MIB);
const isLimited = ({ cgroup }: TestPod): boolean => readCgroup(cgroup, 'memory.high') !== 'max';

/** A full node, on which a job's pod floods the page cache. */
class Scene {
  readonly job: TestPod;
  readonly #ballast: TestPod;
  #held: Workload | undefined;
  #stream: Workload | undefined;
  #program: Workload | undefined;

  constructor(node: TestNode) {
    this.job = node.add({ name: 'job', class: 'BestEffort' });
    this.#ballast = node.add({ name: 'ballast', class: 'Burstable', request: '1500Mi' });
  }

  async flood(): Promise<void> {
    this.#program = await hog(this.job.container, 0);
    this.#held = await hog(this.#ballast.container, Math.floor(meminfoBytes('MemFree') / MIB) - LEFT_MIB);
    this.#stream = startStream(this.job.container);
  }

  async untilLimited(): Promise<void> {
    await until(() => isLimited(this.job), 'a limited pod');
  }

  /** Waits until the flood has replaced the node's spare memory four times. */
  async untilFlooded(): Promise<void> {
    const reclaimedMib = (): number => counter(this.job.cgroup, 'memory.stat', 'pgsteal') / 256;
    const beforeMib = reclaimedMib();
    await until(() => reclaimedMib() - beforeMib > 4 * LEFT_MIB, 'the flood');
  }

  /** The job stops reading, the node gets free memory, and the job allocates. Resolves with whether it got all its memory. */
  async allocate(longestMs?: number): Promise<boolean> {
    await this.#end(this.#stream, this.#held);
    this.#program?.order(ALLOCATED_MIB, Number.POSITIVE_INFINITY);
    const hasAll = (): boolean => this.#program?.says(`has ${ALLOCATED_MIB}`) === true;
    await until(hasAll, 'the allocation', longestMs).catch(() => undefined);
    return hasAll();
  }

  async clear(): Promise<void> {
    await this.#end(this.#stream, this.#held, this.#program);
  }

  async #end(...workloads: readonly (Workload | undefined)[]): Promise<void> {
    for (const workload of workloads) {
      workload?.child.kill('SIGKILL');
      await workload?.ended();
    }
  }
}

/**
 * The MiB that kswapd takes from the job in a flood during which the agent is stopped by a signal, and so reclaims nothing. Whenever
 * kswapd runs, it may take protected cache too, but it does not do so in every flood.
 */
async function kswapdMibWithoutRequests(scene: Scene, agent: RunningAgent): Promise<number> {
  const pages = (): number => counter(scene.job.cgroup, 'memory.stat', 'pgsteal_kswapd');
  agent.child.kill('SIGSTOP');
  const before = pages();
  await scene.untilFlooded();
  const mib = Math.round((pages() - before) / 256);
  agent.child.kill('SIGCONT');
  return mib;
}

async function keepsCacheAndLifts(node: TestNode, notes: Notes): Promise<void> {
  const database = node.add({ name: 'database', class: 'Burstable', request: '192Mi' });
  const scene = new Scene(node);
  // Under this profile the agent would evict a pod if it took the limit for a stall of the node.
  configure(node, { profile: 'protect' });
  const agent = await node.startAgent();
  await agent.recorded('keep-free');

  await scene.flood();
  await agent.recorded('flood-limit');
  // An emulated agent can be too slow to find the flood in time, which bench:workloads measures. So the database starts now.
  await readFileAgain(database.container, DATABASE_MIB);
  for (const parent of [node.kubepods, dirname(database.cgroup)])
    await until(() => numberIn(parent, 'memory.low') >= DATABASE_MIB * MIB, 'a protected database');
  await scene.untilFlooded();
  await scene.untilLimited();
  const kswapdMib = await kswapdMibWithoutRequests(scene, agent);
  const keptMib = cacheMib(database);

  notes(`of ${DATABASE_MIB}Mi, the database kept ${keptMib}Mi, and kswapd took ${kswapdMib}Mi from the job`);
  assert.ok(kswapdMib < LEFT_MIB / 2, `kswapd took ${kswapdMib}Mi from a limited pod\n${agent.said}`);
  assert.ok(keptMib > 0.75 * DATABASE_MIB, `the database kept only ${keptMib}Mi\n${agent.said}`);
  assert.equal(readCgroup(scene.job.container, 'memory.high'), 'max');
  assert.ok(await scene.allocate(), `the job hangs\n${agent.said}`);
  assert.ok(!isLimited(scene.job));
  assert.deepEqual(
    ['evicting', 'stuck', 'drift'].flatMap((kind) => agent.records(kind)),
    [],
  );

  await scene.clear();
  configure(node, {}, { limitFloods: false });
  await agent.recorded('flood-limit', 2);
  await scene.flood();
  const controlMib = await kswapdMibWithoutRequests(scene, agent);

  notes(`with limitFloods: false, it kept ${cacheMib(database)}Mi, and kswapd took ${controlMib}Mi`);
  assert.ok(controlMib > LEFT_MIB / 2, `kswapd took only ${controlMib}Mi without a limit too`);
  assert.equal(counter(node.kubepods, 'memory.events', 'oom_kill'), 0);
}

type Ending = (node: TestNode, agent: RunningAgent, job: TestPod) => Promise<unknown>;

/** Kills the agent at a moment at which the pod is limited. */
async function killWhileLimited(agent: RunningAgent, job: TestPod): Promise<void> {
  await until(() => isLimited(job), 'a limited pod');
  await agent.kill();
  assert.ok(isLimited(job));
}

function afterKill(lift: (node: TestNode) => Promise<unknown>): Ending {
  return async (node, agent, job) => {
    await killWhileLimited(agent, job);
    await lift(node);
  };
}

const ENDINGS: Readonly<Record<string, Ending>> = {
  'a stop': (_, agent) => agent.kill('SIGTERM'),
  'a switch to dry-run': async (node, agent) => {
    configure(node, { mode: 'dry-run' });
    await agent.recorded('flood-limit', 2);
  },
  // The new agent limits no pod itself, so that it can only have lifted the limit because of its record.
  'a kill and a new agent': afterKill(async (node) => {
    configure(node, {}, { limitFloods: false });
    await (await node.startAgent()).settled();
  }),
  'a kill and `reset`': afterKill((node) => node.document('reset')),
  "a kill and the unit's `reset --after-stop`": afterKill((node) => node.document('reset', '--after-stop')),
};

async function limitedJob(node: TestNode): Promise<{ readonly scene: Scene; readonly agent: RunningAgent }> {
  const scene = new Scene(node);
  configure(node);
  const agent = await node.startAgent();
  await agent.recorded('keep-free');
  await scene.flood();
  await scene.untilLimited();
  // By now the limit has a value that the journal has never seen.
  await sleep(3000);
  await scene.untilLimited();
  return { scene, agent };
}

async function finishesAfter(node: TestNode, ending: Ending): Promise<void> {
  const { scene, agent } = await limitedJob(node);

  await ending(node, agent, scene.job);

  assert.ok(!isLimited(scene.job), agent.said);
  assert.ok(await scene.allocate(), `the job hangs\n${agent.said}`);
}

async function hangsIfLeftBehind(node: TestNode, notes: Notes): Promise<void> {
  const { scene, agent } = await limitedJob(node);

  await killWhileLimited(agent, scene.job);

  notes(`the limit was ${Math.round(numberIn(scene.job.cgroup, 'memory.high') / MIB)}Mi`);
  assert.ok(!(await scene.allocate(HANG_MS)), 'the job got its memory');
}

async function isShownByCommands(node: TestNode): Promise<void> {
  const { agent } = await limitedJob(node);
  const output = async (...args: readonly [string, ...string[]]): Promise<string> =>
    (await node.nodeqos(...args)).stdout.replaceAll(/\s+/g, ' ');

  assert.match(await agent.metrics(), /^nodeqos_flood_limit_bytes\{namespace="shop",pod="job"\} \d+/m);
  assert.match(
    await output('status'),
    /Flood limit: shop\/job has had a memory.high of [\d.]+Mi for the last/,
  );
  assert.match(await output('explain', 'shop/job'), /The pod reads so fast that it has had a memory.high of/);
  assert.doesNotMatch(await output('plan'), /would (be throttled|be near|stall|lose)/);
  assert.doesNotMatch(await output('doctor'), /another program/);
}

const MACHINE = { kernels: ['qemu-6.12'], machine: { cpus: 2 } } as const;

export const FLOOD_LIMIT_CASES: readonly KernelCase[] = [
  {
    name: "with the default keepFree, a flood limit keeps a database's cache without the agent's help, and is lifted for an allocation",
    ...MACHINE,
    run: (notes) => onNode((node) => keepsCacheAndLifts(node, notes)),
  },
  ...Object.entries(ENDINGS).map(
    ([name, ending], index): KernelCase => ({
      name: `a pod with a flood limit can allocate after ${name}`,
      ...MACHINE,
      ...(index > 0 && { isFullOnly: true }),
      run: () => onNode((node) => finishesAfter(node, ending)),
    }),
  ),
  {
    name: 'status, explain and a metric show a flood limit, and plan and doctor find no fault with it',
    ...MACHINE,
    isFullOnly: true,
    run: () => onNode(isShownByCommands),
  },
  {
    name: 'a pod hangs when it allocates under a flood limit that nobody lifts',
    ...MACHINE,
    isFullOnly: true,
    run: (notes) => onNode((node) => hangsIfLeftBehind(node, notes)),
  },
];
