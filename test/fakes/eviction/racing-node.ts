import type { TickIntervals } from '#agent/decide/pacing/tick-interval.ts';
import { countedReadings } from '#agent/decide/signals/accounting.ts';
import type { OomKill } from '#agent/model/agent-event.ts';
import type { EvictionOrder } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { ApiAnswer, ApiClient } from '#agent/peers/api/api-client.ts';
import type { CgroupIdentity, Clock, NodeReader } from '#agent/ports.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { NodeObject } from '../api-server/node-object.ts';
import { answered, noAnswer, podNotFound } from '../api-server/scripted-api.ts';
import { BUDGET, TOLD } from '../api-server/scripted-eviction.ts';
import { FakeClock } from '../clocks/fake-clock.ts';
import { container, podOf } from '../cluster/pods.ts';
import { FakeKernel, type KernelLimits } from '../kernel/fake-kernel.ts';
import { hard, readingsOf } from './eviction.ts';
import { policyOf } from './policy.ts';
import { RacingAgent } from './racing-agent.ts';

const MIB = 2 ** 20;
const NO_SIGNAL = new AbortController().signal;

/** A pod with one container, which ignores SIGTERM. */
export interface Racer {
  readonly name: string;
  usedMib: number;
  mibPerSecond: number;
  /** It grows from this time on, and up to this size. */
  readonly growsFromMs?: number;
  readonly peakMib?: number;
  readonly requestMib?: number;
  readonly limitMib?: number;
  readonly priority?: number;
  readonly labels?: Readonly<Record<string, string>>;
  /** It holds its memory in a memory-backed volume, which stays charged after its container has exited, for `unmountMs`. */
  readonly hasVolume?: boolean;
  /** From the acceptance until it is gone, if that differs from the node's `kubeletMs`. */
  readonly kubeletMs?: number;
  /** It is stuck in the kernel, so not even SIGKILL ends it. */
  readonly isStuck?: boolean;
  /** When its kubelet ends it; set once it is terminating. */
  endsAtMs?: number;
}

interface Placed extends CgroupIdentity {
  readonly racer: Racer;
  readonly uid: string;
}

/** A node with leaking pods, a kubelet and an API server, and the agent on it. Its hard threshold is 300Mi. */
export class RacingNode {
  readonly kernel: FakeKernel;
  readonly clock = new FakeClock();
  /** Tests replace its functions with ones that call the originals. */
  readonly reader: { [Name in Extract<keyof NodeReader, string>]: NodeReader[Name] } = this.#reader();
  /** Audit records of kind `eviction`. */
  readonly records: object[] = [];
  readonly lines: string[] = [];
  /** Those of `lines` that are warnings or errors. */
  readonly warnings: string[] = [];
  /** The evictions that its agents have announced. */
  readonly orders: EvictionOrder[] = [];
  /** The cgroups that are on record as frozen. */
  readonly onRecord = new Set<string>();
  /** The pods that a budget protects. */
  readonly protectedPods = new Set<string>();
  /** The pods whose evictions a webhook turns into dry runs. */
  readonly dryRunPods = new Set<string>();
  /** The pods whose evictions a webhook holds for so many milliseconds, and then answers so or lets pass. */
  readonly webhooks = new Map<string, readonly [number, ApiAnswer?]>();
  readonly object = new NodeObject();
  agent: RacingAgent;
  pendingText = '{"schemaVersion":1,"bootId":null,"pending":[]}';
  policy = policyOf([hard('memory.available', '300Mi')], { withinRequests: 'never' });
  budgetRefused: NodeQosSettings['eviction']['budgetRefused'] = 'pass-over';
  intervals: TickIntervals = { intervalMs: 50, minIntervalMs: 50 };
  /** Usage moves in steps of this length. */
  stepMs = 10;
  answerMs = 300;
  /** How long reading a pod takes. */
  readMs = 0;
  /** How long the pod list takes to show a deletion. */
  listLagMs = 0;
  /** What the next requests to evict or delete end with. */
  faults: (ApiAnswer | Error)[] = [];
  /** The connection breaks after each deletion, before the answer. */
  losesAnswers = false;
  /** From the acceptance until the pod is gone. */
  kubeletMs = 3000;
  /** How long an audit record or the pending file takes, and the record of a freeze. */
  diskMs = 0;
  recordMs = 0;
  recordFailure: string | undefined;
  unmountMs = 1500;
  mayKill = true;
  evictions: 'on' | 'dry' = 'on';
  stopFile: string | undefined;
  oomKills: OomKill[] = [];
  /** What is free, and the node's counters do not show yet. */
  laggingMib = 0;
  /** The kernel's total of PSI stalls; undefined without PSI. */
  stalledMs: number | undefined;
  leastLeftMib = Number.POSITIVE_INFINITY;
  readonly #capacityMib: number;
  readonly #placed: readonly Placed[];
  readonly #exitedAtMs = new Map<Racer, number>();
  readonly #timeline: (readonly [number, string])[] = [];
  readonly #killed = new Set<string>();
  readonly #lists: { key: string; atMs: number; pods: readonly Pod[] }[] = [];
  #running: Promise<void> | undefined;

  constructor(leftMib: number, racers: readonly Racer[], limits: KernelLimits = {}) {
    const kernel = new FakeKernel(limits);
    this.kernel = kernel;
    this.#capacityMib = racers.reduce((sum, { usedMib }) => sum + usedMib, leftMib);
    this.#placed = racers.map((racer, index) => {
      const uid = `00000000-0000-4000-8000-${String(index).padStart(12, '0')}`;
      const cgroup = `kubepods/burstable/pod${uid}`;
      const inode = kernel.cgroup(cgroup);
      kernel.cgroup(`${cgroup}/sandbox`, { pid: 10 + index });
      kernel.cgroup(`${cgroup}/app`, { pid: 20 + index, diesInMs: racer.isStuck ? undefined : 100 });
      return { racer: { ...racer }, uid, cgroup, inode };
    });
    this.agent = new RacingAgent(this);
  }

  /** The agent gets this signal, and its successor is ready so much later. */
  restart(signal: 'SIGTERM' | 'SIGKILL', downMs: number): void {
    if (signal === 'SIGTERM') this.agent.stop();
    else this.agent.kill();
    this.agent = new RacingAgent(this);
    this.#running = this.agent.run(downMs);
  }

  thawLeftFrozen(): void {
    for (const cgroup of this.onRecord) {
      if (this.kernel.isFrozen(cgroup)) this.note(`thaw ${cgroup}`);
      this.kernel.thaw(cgroup);
    }
    this.onRecord.clear();
  }

  /** What was done, such as `freeze leaker` or `kill leaker/app`, with its milliseconds. A repeated kill is left out. */
  get timeline(): readonly (readonly [number, string])[] {
    for (const line of this.kernel.log.splice(0)) {
      const named = this.#placed.reduce((text, { cgroup, racer }) => text.replace(cgroup, racer.name), line);
      const what = named.slice(named.indexOf(' ') + 1);
      if (!this.#killed.has(what)) this.#timeline.push([Number.parseInt(named, 10), what]);
      if (what.startsWith('kill')) this.#killed.add(what);
    }
    return this.#timeline;
  }

  get done(): readonly string[] {
    return this.timeline.map(([, what]) => what);
  }

  /** The pods whose evictions were accepted. */
  get evicted(): readonly string[] {
    return this.done.flatMap((what) => /^accept (.*)/.exec(what)?.[1] ?? []);
  }

  get story(): string {
    return this.timeline.map((one) => one.join(' ')).join(', ');
  }

  timeOf(what: string): number {
    return this.timeline.find(([, done]) => done === what)?.[0] ?? Number.NaN;
  }

  pod(name: string): Placed {
    const found = this.#placed.find(({ racer }) => racer.name === name);
    if (found === undefined) throw new Error(`no pod ${name}`);
    return found;
  }

  get racers(): readonly Racer[] {
    return this.#placed.map(({ racer }) => racer);
  }

  isFrozen(name: string): boolean {
    return this.kernel.isFrozen(this.pod(name).cgroup);
  }

  async runUntil(isOver: () => boolean): Promise<void> {
    this.#running ??= this.agent.run();
    const endMs = this.clock.nowMs() + 150_000;
    while (!isOver()) {
      if (this.clock.nowMs() > endMs) throw new Error(`it never came to that: ${this.story}`);
      await this.kernel.sleep(this.stepMs, NO_SIGNAL);
      for (const placed of this.#placed) this.#live(placed);
      this.leastLeftMib = Math.min(this.leastLeftMib, this.leftMib);
      await this.clock.advance(this.stepMs);
    }
  }

  async runFor(ms: number): Promise<void> {
    const endMs = this.clock.nowMs() + ms;
    await this.runUntil(() => this.clock.nowMs() >= endMs);
  }

  get leftMib(): number {
    return this.#placed.reduce((left, { racer }) => left - racer.usedMib, this.#capacityMib);
  }

  note(what: string): void {
    this.kernel.log.push(`${this.kernel.nowMs()} ${what}`);
  }

  /** The API server, for a process with this clock. */
  client(clock: Clock): ApiClient {
    const request = async (
      method: string,
      path: string,
      _: unknown,
      signal: AbortSignal,
    ): Promise<ApiAnswer> => {
      const { racer, uid, cgroup } = this.pod(path.split('/')[6] ?? '');
      if (method === 'GET' && this.readMs > 0) await clock.sleep(this.readMs, signal);
      if (method === 'GET' && signal.aborted) throw noAnswer('it was broken off');
      if (method === 'GET')
        return this.#isGone(racer)
          ? podNotFound(racer.name)
          : answered({ metadata: { uid, ...deletionOf(racer) } });
      this.note(`${method} ${cgroup}`);
      const [answerMs = this.answerMs, ofWebhook] = this.webhooks.get(racer.name) ?? [];
      await clock.sleep(answerMs, signal);
      if (signal.aborted) throw noAnswer('it was broken off');
      if (method === 'PATCH') return TOLD;
      const refusal = this.protectedPods.has(racer.name) ? BUDGET : ofWebhook;
      return (method === 'POST' ? refusal : undefined) ?? this.#delete(racer);
    };
    return {
      name: 'the API server',
      identity: 'a token',
      request,
      watch: () => Promise.resolve({ kind: 'closed' }),
    };
  }

  #delete(racer: Racer): ApiAnswer {
    const fault = this.faults.shift();
    if (fault instanceof Error) throw fault;
    if (fault !== undefined) return fault;
    if (this.dryRunPods.has(racer.name)) return TOLD;
    this.note(`accept ${racer.name}`);
    racer.endsAtMs ??= this.clock.nowMs() + (racer.kubeletMs ?? this.kubeletMs);
    if (this.losesAnswers) throw noAnswer('the connection was reset');
    return TOLD;
  }

  #live({ racer, cgroup }: Placed): void {
    const { kernel } = this;
    const nowMs = this.clock.nowMs();
    if (this.#isGone(racer)) kernel.remove(cgroup);
    if (racer.endsAtMs !== undefined && !kernel.isPopulated(`${cgroup}/app`)) {
      const exitedAtMs = this.#exitedAtMs.get(racer) ?? nowMs;
      this.#exitedAtMs.set(racer, exitedAtMs);
      if (racer.hasVolume !== true || nowMs - exitedAtMs >= this.unmountMs) racer.usedMib = 0;
    } else if (
      !kernel.isFrozen(cgroup) &&
      (racer.endsAtMs === undefined || !this.done.includes(`kill ${racer.name}/app`))
    ) {
      const untilPeakMib =
        nowMs < (racer.growsFromMs ?? 0) ? 0 : Math.max(0, (racer.peakMib ?? Infinity) - racer.usedMib);
      racer.usedMib += Math.min((racer.mibPerSecond * this.stepMs) / 1000, untilPeakMib, this.leftMib);
    }
  }

  #isGone({ endsAtMs = Number.POSITIVE_INFINITY, isStuck = false }: Racer): boolean {
    return !isStuck && this.clock.nowMs() >= endsAtMs;
  }

  #reader(): NodeReader {
    const listed = (): readonly Placed[] => this.#placed.filter(({ racer }) => !this.#isGone(racer));
    const bytes = (mib: number): bigint => BigInt(Math.round(mib * MIB));
    const shown = (): bigint => bytes(this.leftMib - this.laggingMib);
    const left = () => ({
      available: shown(),
      honestBytes: this.policy.accounting && shown(),
      stallUs: this.stalledMs === undefined ? undefined : BigInt(this.stalledMs * 1000),
    });
    return {
      signals: (nowMs) => ({
        readings: countedReadings(readingsOf({ 'memory.available': left() }, nowMs), this.policy.accounting),
        memAvailableBytes: shown(),
        layout: 'single',
        unavailableReasons: [],
      }),
      memAvailableBytes: shown,
      pods: () => {
        const key = listed()
          .map(({ racer }) => `${racer.name} ${racer.endsAtMs}`)
          .join();
        const [lists, atMs] = [this.#lists, this.clock.nowMs()];
        if (key !== lists.at(-1)?.key) lists.push({ key, atMs, pods: listed().map(podOfRacer) });
        const shownList = lists.findLast((one) => one.atMs <= atMs - this.listLagMs) ?? lists[0];
        return { pods: shownList?.pods, ageMs: 0 };
      },
      usage: () =>
        new Map(
          listed().map(({ uid, racer }) => [uid, { memoryWorkingSetBytes: bytes(racer.usedMib + 0.25) }]),
        ),
      isRunning: () => true,
      placeOf: ({ name }) => this.pod(name),
    };
  }
}

function deletionOf({ endsAtMs }: Racer): { readonly deletionTimestamp?: string } {
  return endsAtMs === undefined ? {} : { deletionTimestamp: '2026-01-01T00:00:00Z' };
}

function podOfRacer({ uid, racer }: Placed): Pod {
  const { name, requestMib = 10, limitMib, priority = 0, labels = {}, hasVolume } = racer;
  return podOf({
    metadata: { name, namespace: 'shop', uid, labels, ...deletionOf(racer) },
    spec: {
      priority,
      containers: [
        container(
          'app',
          { memory: `${requestMib}Mi` },
          limitMib === undefined ? undefined : { memory: `${limitMib}Mi` },
        ),
      ],
      volumes: hasVolume ? [{ name: 'shm', emptyDir: { medium: 'Memory' } }] : [],
    },
    status: { phase: 'Running', containerStatuses: [{ name: 'app', containerID: 'containerd://app' }] },
  });
}
