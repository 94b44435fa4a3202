import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { meminfoMib, oomScoreAdj } from '#test/bench/support/guest.ts';
import {
  counter,
  HAS_PSI,
  MIB,
  MOUNT,
  numberIn,
  readCgroup,
  writeCgroup,
} from '#test/kernel/guest/machine.ts';
import { type TestPod, type TestPodOptions, testPod } from '#test/kernel/guest/pod.ts';
import { removeCgroup } from '#test/kernel/guest/test-node.ts';
import type { Observed, PodResult, Work } from '../entries.ts';
import { type Sample, type Stall, stallsOf } from '../stalls.ts';
import type { PodPlan } from '../stories.ts';
import { IMAGE, makeGroup, SERVICES, slowDiskDown } from './node.ts';

const PATH = '/usr/sbin:/usr/bin:/bin:/usr/lib/postgresql/15/bin:/usr/lib/jvm/java-17-openjdk-amd64/bin';

/** Starts a shell command in /data of the programs' disk, after `prelude` has run outside. */
export function spawnInImage(command: string, prelude = ':'): ChildProcess {
  const script = `${prelude}; exec chroot ${IMAGE} /bin/dash -ec "cd /data; $0"`;
  return spawn('/bin/sh', ['-ec', script, command], { env: { PATH }, stdio: ['ignore', 'pipe', 'pipe'] });
}

/** Gives its output once it has ended. Rejects, with its last words, unless it has succeeded. */
export async function outputOf(child: ChildProcess): Promise<string> {
  const said = { stdout: '', stderr: '' };
  for (const stream of ['stdout', 'stderr'] as const)
    child[stream]?.on('data', (chunk: Buffer) => (said[stream] += chunk.toString()));
  await once(child, 'close');
  if (child.exitCode === 0) return said.stdout;
  const how = child.exitCode ?? child.signalCode;
  throw new Error(`${child.spawnargs.at(-1)} ended with ${how}: ${said.stderr.slice(-300).trim()}`);
}

export async function execInNewCgroup(cgroup: string, command: string): Promise<string> {
  mkdirSync(`${MOUNT}/${cgroup}`);
  return await outputOf(spawnInImage(command, `echo 0 >${MOUNT}/${cgroup}/cgroup.procs`));
}

function cacheMibOf(cgroup: string): number {
  return (counter(cgroup, 'memory.stat', 'file') - counter(cgroup, 'memory.stat', 'shmem')) / MIB;
}

function classOf({ requestMib, limitMib }: PodPlan): TestPodOptions['class'] {
  if (requestMib === undefined) return 'BestEffort';
  return requestMib === limitMib ? 'Guaranteed' : 'Burstable';
}

const NODE_CRITICAL = 2_000_001_000;

let podCount = 0;

/** The container of a pod, with the cgroups, limits and OOM score that a kubelet without Memory QoS gives it; or a service. */
export class Container {
  readonly plan: PodPlan;
  readonly pod: TestPod;
  readonly cgroup: string;
  work: Work = {};
  #main: ChildProcess | undefined;
  #startMs = 0;
  #sidecar: string | undefined;
  #highestMinBytes = 0;
  readonly #samples: Sample[] = [];
  readonly #highs: Observed['highs'][number][] = [];

  constructor(plan: PodPlan, swapMib: number) {
    const { name, requestMib, limitMib } = plan;
    const request = requestMib === undefined ? {} : { request: `${requestMib}Mi` };
    const limit = limitMib === undefined ? {} : { limit: `${limitMib}Mi` };
    const priority = plan.isCritical ? { priority: NODE_CRITICAL } : {};
    const { sidecarRequestMib } = plan;
    const sidecar =
      sidecarRequestMib === undefined
        ? undefined
        : { request: sidecarRequestMib > 0 ? `${sidecarRequestMib}Mi` : undefined };
    podCount += 1;
    this.plan = plan;
    this.pod = testPod(
      { name, class: classOf(plan), ...request, ...limit, ...priority, sidecar },
      'cgroupfs',
      podCount,
    );
    this.cgroup = plan.isService ? `${SERVICES}/${name}` : this.pod.container;
    if (!plan.isService) makeGroup(this.pod.cgroup);
    mkdirSync(`${MOUNT}/${this.cgroup}`);
    slowDiskDown(this.cgroup);
    writeCgroup(this.cgroup, 'memory.oom.group', '1');
    // LimitedSwap: a share of the swap as large as that of its request.
    const swapShare = classOf(plan) === 'Burstable' ? (requestMib ?? 0) / meminfoMib('MemTotal') : 0;
    writeCgroup(this.cgroup, 'memory.swap.max', String(Math.floor(swapShare * swapMib * MIB)));
    if (limitMib === undefined) return;
    for (const cgroup of [this.pod.cgroup, this.cgroup]) writeCgroup(cgroup, 'memory.max', `${limitMib}M`);
  }

  /** Starts its program. Resolves when that has ended, in whatever way. */
  async start(command: string): Promise<void> {
    this.#startMs = performance.now();
    this.#main = this.#spawn(command);
    this.sample();
    await outputOf(this.#main).catch((error: unknown) => {
      if (this.#main?.signalCode !== 'SIGKILL' && this.#main?.signalCode !== 'SIGTERM')
        console.error(String(error));
    });
  }

  /** It ends with the pod's cgroup. */
  startPause(): void {
    const cgroup = `${MOUNT}/${this.pod.cgroup}/pause`;
    mkdirSync(cgroup);
    spawnInImage('exec sleep infinity', `echo 0 >${cgroup}/cgroup.procs`);
  }

  /** Starts the second container of its manifest, which ends with the pod's cgroup. */
  startSidecar(command: string): void {
    mkdirSync(`${MOUNT}/${this.pod.sidecar}`);
    spawnInImage(command, `echo 0 >${MOUNT}/${this.pod.sidecar}/cgroup.procs`);
  }

  /** Ends its program and replaces its cgroup. The page cache stays charged to the removed one. */
  async restart(command: string): Promise<void> {
    await removeCgroup(this.cgroup);
    mkdirSync(`${MOUNT}/${this.cgroup}`);
    void this.start(command);
  }

  /** Runs a command in a second container of its pod. From then on, its page cache is all that the pod holds besides. */
  async execInSidecar(command: string): Promise<string> {
    this.#sidecar = `${this.pod.cgroup}/sidecar`;
    return await execInNewCgroup(this.#sidecar, command);
  }

  /** Runs a command in a new container of its pod, which is then removed and leaves its page cache behind. */
  async runJob(name: string, command: string): Promise<void> {
    await execInNewCgroup(`${this.pod.cgroup}/${name}`, command);
    await removeCgroup(`${this.pod.cgroup}/${name}`);
  }

  /** As `kubectl exec`. */
  async exec(command: string): Promise<string> {
    return await outputOf(this.#spawn(command));
  }

  get ageMs(): number {
    return Math.round(performance.now() - this.#startMs);
  }

  get isRunning(): boolean {
    return this.#main?.exitCode === null && this.#main.signalCode === null;
  }

  get anonMib(): number {
    return counter(this.cgroup, 'memory.stat', 'anon') / MIB;
  }

  get peakMib(): number {
    return Math.round(numberIn(this.cgroup, 'memory.peak') / MIB);
  }

  get isRelieved(): boolean {
    return this.#highs.length > 1;
  }

  /** Without PSI, all the time since it met a memory.high that has not changed. */
  get throttledMs(): readonly number[] {
    if (HAS_PSI) return this.#stalls.filter(({ isThrottled }) => isThrottled).map(({ ms }) => ms);
    const sinceMs = this.#firstHighEventMs;
    return sinceMs === null || this.isRelieved ? [] : [this.ageMs - sinceMs];
  }

  sample(): void {
    if (this.#main === undefined) return;
    const atMs = this.ageMs;
    const stallUs = HAS_PSI ? /total=(\d+)/.exec(readCgroup(this.cgroup, 'memory.pressure'))?.[1] : 0;
    const highEvents = counter(this.cgroup, 'memory.events', 'high');
    this.#samples.push({ atMs, stallMs: Math.round(Number(stallUs) / 1000), highEvents });
    this.#highestMinBytes = Math.max(this.#highestMinBytes, numberIn(this.#outerCgroup, 'memory.min'));
    const high = readCgroup(this.cgroup, 'memory.high');
    const mib = high === 'max' ? null : Math.round(Number(high) / MIB);
    if (mib !== this.#highs.at(-1)?.mib) this.#highs.push({ atMs, mib });
  }

  result(): PodResult {
    this.sample();
    const stat = (key: string): number => counter(this.cgroup, 'memory.stat', key);
    const longest = (all: readonly number[]): number | null => (HAS_PSI ? Math.max(0, ...all) : null);
    return {
      name: this.plan.name,
      endedBy: this.#endedBy,
      ...this.work,
      peakMib: this.peakMib,
      cacheMib: Math.round(
        this.#sidecar === undefined
          ? cacheMibOf(this.cgroup)
          : cacheMibOf(this.pod.cgroup) - cacheMibOf(this.#sidecar),
      ),
      swapMib: Math.round(numberIn(this.cgroup, 'memory.swap.current') / MIB),
      highestMinMib: Math.round(this.#highestMinBytes / MIB),
      highEvents: counter(this.cgroup, 'memory.events', 'high'),
      refaults: stat('workingset_refault_file') + stat('workingset_refault_anon'),
      sidecarRefaults:
        this.plan.sidecarRequestMib === undefined
          ? undefined
          : counter(this.pod.sidecar, 'memory.stat', 'workingset_refault_file'),
      stallMs: longest(this.#samples.map(({ stallMs }) => stallMs)),
      longestStallMs: longest(this.#stalls.map(({ ms }) => ms)),
      longestThrottledMs: longest(this.throttledMs),
      highs: this.#highs,
      firstHighEventMs: this.#firstHighEventMs,
    };
  }

  get #outerCgroup(): string {
    return this.plan.isService ? this.cgroup : this.pod.cgroup;
  }

  get #firstHighEventMs(): number | null {
    return this.#samples.find(({ highEvents }) => highEvents > 0)?.atMs ?? null;
  }

  get #stalls(): readonly Stall[] {
    return stallsOf(this.#samples);
  }

  get #endedBy(): PodResult['endedBy'] {
    const events = (key: string): number => counter(this.#outerCgroup, 'memory.events', key);
    if (events('oom_kill') > 0) return events('oom') > 0 ? 'limit' : 'node';
    const { exitCode = null, signalCode = null } = this.#main ?? {};
    if (signalCode === 'SIGTERM' || signalCode === 'SIGKILL') return 'nodeqos';
    return signalCode === null && (exitCode ?? 0) === 0 ? null : 'itself';
  }

  #spawn(command: string): ChildProcess {
    const score = this.plan.isService ? 0 : oomScoreAdj(classOf(this.plan), this.plan.requestMib);
    const enter = `echo 0 >${MOUNT}/${this.cgroup}/cgroup.procs; echo ${score} >/proc/self/oom_score_adj`;
    return spawnInImage(command, enter);
  }
}
