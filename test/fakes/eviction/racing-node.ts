import { type ApiEvictorOptions, createApiEvictor } from '#agent/act/eviction/evict-api.ts';
import { CgroupFreezer } from '#agent/act/eviction/freezer.ts';
import { childController } from '#agent/deadline.ts';
import { countedReadings } from '#agent/decide/signals/accounting.ts';
import type { OomKill } from '#agent/model/agent-event.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { ApiAnswer, ApiClient } from '#agent/peers/api/api-client.ts';
import type { CgroupIdentity, NodeReader } from '#agent/ports.ts';
import { auditRecord } from '#agent/report/audit/audit-record.ts';
import { eventLine } from '#agent/report/log/event-line.ts';
import { EventReporter } from '#agent/run/event-reporter.ts';
import type { EvictionStep } from '#agent/run/eviction/step.ts';
import { answered, noAnswer, podNotFound } from '../api-server/scripted-api.ts';
import { BUDGET, TOLD } from '../api-server/scripted-eviction.ts';
import { FakeClock } from '../clocks/fake-clock.ts';
import { container, podOf } from '../cluster/pods.ts';
import { FakeKernel, type KernelLimits } from '../kernel/fake-kernel.ts';
import { evictionStep } from './agent-wiring.ts';
import { hard, readingsOf } from './eviction.ts';
import { policyOf } from './policy.ts';

const MIB = 2 ** 20;
const STEP_MS = 10;
const TICK_MS = 50;

/** A pod with one container, which ignores SIGTERM. */
export interface Racer {
  readonly name: string;
  usedMib: number;
  mibPerSecond: number;
  readonly requestMib?: number;
  readonly priority?: number;
  /** It holds its memory in a memory-backed volume, which stays charged after its container has exited, for `unmountMs`. */
  readonly hasVolume?: boolean;
  /** When its kubelet ends it; set once it is terminating. */
  endsAtMs?: number;
}

interface Placed extends CgroupIdentity {
  readonly racer: Racer;
  readonly uid: string;
}

/** A node with leaking pods, a kubelet and an API server, and the agent's evictions on it. Its hard threshold is 300Mi. */
export class RacingNode {
  readonly kernel: FakeKernel;
  readonly clock = new FakeClock();
  readonly stopping = new AbortController();
  step: EvictionStep;
  /** Audit records of kind `eviction`. */
  readonly records: object[] = [];
  readonly lines: string[] = [];
  /** The cgroups that are on record as frozen. */
  readonly onRecord = new Set<string>();
  /** The pods that a budget protects. */
  readonly protectedPods = new Set<string>();
  /** The pods whose evictions a webhook turns into dry runs. */
  readonly dryRunPods = new Set<string>();
  /** The pods whose evictions a webhook holds for so many milliseconds, and then answers so. */
  readonly webhooks = new Map<string, readonly [number, ApiAnswer]>();
  policy = policyOf([hard('memory.available', '300Mi')], { withinRequests: 'never' });
  budgetRefused: ApiEvictorOptions['budgetRefused'] = 'pass-over';
  answerMs = 300;
  /** How long reading a pod takes. */
  readMs = 0;
  /** What the next requests to evict or delete end with. */
  faults: (ApiAnswer | Error)[] = [];
  /** From the acceptance until the pod is gone. */
  kubeletMs = 3000;
  /** How long an audit record or the pending file takes. */
  diskMs = 0;
  recordFailure: string | undefined;
  unmountMs = 1500;
  mayKill = true;
  evictions: 'on' | 'dry' = 'on';
  stopFile: string | undefined;
  oomKills: readonly OomKill[] = [];
  leastLeftMib = Number.POSITIVE_INFINITY;
  readonly #capacityMib: number;
  readonly #placed: readonly Placed[];
  readonly #exitedAtMs = new Map<Racer, number>();
  #ticking: Promise<void> | undefined;
  /** Ends the agent's present process. */
  #process = childController(this.stopping.signal);
  #stored: Parameters<EvictionStep['adopt']> = [[]];
  #startsAtMs = 0;

  constructor(leftMib: number, racers: readonly Racer[], limits: KernelLimits = {}) {
    const kernel = new FakeKernel(limits);
    this.kernel = kernel;
    this.#capacityMib = racers.reduce((sum, { usedMib }) => sum + usedMib, leftMib);
    this.#placed = racers.map((racer, index) => {
      const uid = `00000000-0000-4000-8000-${String(index).padStart(12, '0')}`;
      const cgroup = `kubepods/burstable/pod${uid}`;
      const inode = kernel.cgroup(cgroup);
      kernel.cgroup(`${cgroup}/sandbox`, { pid: 10 + index });
      kernel.cgroup(`${cgroup}/app`, { pid: 20 + index, diesInMs: 100 });
      return { racer: { ...racer }, uid, cgroup, inode };
    });
    this.step = this.#newStep();
  }

  /** The agent ends without saving anything more, and its successor starts so much later. */
  restart(downMs: number): void {
    this.#process.abort();
    this.#process = childController(this.stopping.signal);
    this.#startsAtMs = this.clock.nowMs() + downMs;
    this.step = this.#newStep();
    this.step.adopt(...this.#stored);
  }

  #newStep(): EvictionStep {
    const { clock, stopping, onRecord, kernel } = this;
    const { signal } = this.#process;
    const disk = () => clock.sleep(this.diskMs, stopping.signal).then(() => undefined);
    const event = async (timed: Parameters<typeof auditRecord>[0]): Promise<void> => {
      if (timed.event.kind === 'eviction') this.records.push(auditRecord(timed));
      this.lines.push(eventLine(timed).line);
      if (this.diskMs > 0) await disk();
    };
    const freezer = new CgroupFreezer({
      control: () => kernel.control,
      processes: kernel.processes,
      clock,
      records: {
        add: ({ cgroup }) => {
          if (this.recordFailure === undefined) onRecord.add(cgroup);
          this.#note(`record ${cgroup}`);
          return Promise.resolve(this.recordFailure);
        },
        remove: ({ cgroup }) => Promise.resolve(void onRecord.delete(cgroup)),
      },
      onThawFailure: (why) => this.lines.push(why),
    });
    const save = (...stored: Parameters<EvictionStep['adopt']>) => {
      if (!signal.aborted) this.#stored = stored;
      return this.diskMs > 0 ? disk() : Promise.resolve(undefined);
    };
    return evictionStep({
      ...{ clock, freezer, signal },
      reporter: new EventReporter([{ name: 'audit', event }], clock, 'enforce'),
      pending: { save },
      stopFile: () => this.stopFile,
    });
  }

  /** What was done, such as `freeze leaker` or `kill leaker/app`, with its milliseconds. */
  get timeline(): readonly (readonly [number, string])[] {
    return this.kernel.log.map((line) => {
      const named = this.#placed.reduce((text, { cgroup, racer }) => text.replace(cgroup, racer.name), line);
      return [Number.parseInt(named, 10), named.slice(named.indexOf(' ') + 1)];
    });
  }

  get done(): readonly string[] {
    return this.timeline.map(([, what]) => what);
  }

  timeOf(what: string): number {
    return this.timeline.find(([, done]) => done === what)?.[0] ?? Number.NaN;
  }

  pod(name: string): Placed {
    const found = this.#placed.find(({ racer }) => racer.name === name);
    if (found === undefined) throw new Error(`no pod ${name}`);
    return found;
  }

  async runUntil(isOver: () => boolean): Promise<void> {
    this.#ticking ??= this.#tickUntilStopped();
    while (!isOver()) {
      if (this.clock.nowMs() > 120_000) throw new Error(`it never came to that: ${this.done.join(', ')}`);
      await this.kernel.sleep(STEP_MS, new AbortController().signal);
      for (const placed of this.#placed) this.#live(placed);
      this.leastLeftMib = Math.min(this.leastLeftMib, this.leftMib);
      await this.clock.advance(STEP_MS);
    }
  }

  async runFor(ms: number): Promise<void> {
    const endMs = this.clock.nowMs() + ms;
    await this.runUntil(() => this.clock.nowMs() >= endMs);
  }

  get leftMib(): number {
    return this.#placed.reduce((left, { racer }) => left - racer.usedMib, this.#capacityMib);
  }

  #note(what: string): void {
    this.kernel.log.push(`${this.kernel.nowMs()} ${what}`);
  }

  #live({ racer, cgroup }: Placed): void {
    const { kernel } = this;
    const nowMs = this.clock.nowMs();
    if (this.#isGone(racer)) kernel.remove(cgroup);
    if (!kernel.isPopulated(`${cgroup}/app`)) {
      const exitedAtMs = this.#exitedAtMs.get(racer) ?? nowMs;
      this.#exitedAtMs.set(racer, exitedAtMs);
      if (racer.hasVolume !== true || nowMs - exitedAtMs >= this.unmountMs) racer.usedMib = 0;
    } else if (!kernel.isFrozen(cgroup) && !kernel.log.some((line) => line.endsWith(`kill ${cgroup}/app`)))
      racer.usedMib += Math.min((racer.mibPerSecond * STEP_MS) / 1000, this.leftMib);
  }

  #isGone({ endsAtMs = Number.POSITIVE_INFINITY }: Racer): boolean {
    return this.clock.nowMs() >= endsAtMs;
  }

  async #tickUntilStopped(): Promise<void> {
    const { clock, stopping } = this;
    const reader = this.#reader();
    while (!stopping.signal.aborted) {
      if (clock.nowMs() < this.#startsAtMs)
        await clock.sleep(this.#startsAtMs - clock.nowMs(), stopping.signal);
      const { policy, mayKill, evictions, budgetRefused, oomKills } = this;
      this.oomKills = [];
      const evictor = createApiEvictor({ client: this.#client(), clock, budgetRefused });
      const rules = {
        policy,
        evictor,
        mayKill: mayKill && evictions === 'on',
        evictions,
        maxSampleAgeMs: 3000,
        isTraced: false,
      } as const;
      const atMs = clock.nowMs();
      await this.step.run(
        { atMs, signals: reader.signals(atMs), pods: reader.pods(atMs), oomKills },
        reader,
        rules,
      );
      await clock.sleep(TICK_MS, stopping.signal);
    }
  }

  #client(): ApiClient {
    const request = async (
      method: string,
      path: string,
      _: unknown,
      signal: AbortSignal,
    ): Promise<ApiAnswer> => {
      const { racer, uid, cgroup } = this.pod(path.split('/')[6] ?? '');
      if (method === 'GET' && this.readMs > 0) await this.clock.sleep(this.readMs, signal);
      if (method === 'GET')
        return this.#isGone(racer)
          ? podNotFound(racer.name)
          : answered({ metadata: { uid, ...deletionOf(racer) } });
      this.#note(`${method} ${cgroup}`);
      const [answerMs = this.answerMs, ofWebhook] = this.webhooks.get(racer.name) ?? [];
      await this.clock.sleep(answerMs, signal);
      if (signal.aborted) throw noAnswer('it was broken off');
      if (method === 'PATCH') return TOLD;
      if (method === 'POST' && this.protectedPods.has(racer.name)) return BUDGET;
      const fault = ofWebhook ?? this.faults.shift();
      if (fault instanceof Error) throw fault;
      if (fault !== undefined) return fault;
      if (this.dryRunPods.has(racer.name)) return TOLD;
      this.#note(`accept ${cgroup}`);
      racer.endsAtMs ??= this.clock.nowMs() + this.kubeletMs;
      return TOLD;
    };
    return {
      name: 'the API server',
      identity: 'a token',
      request,
      watch: () => Promise.resolve({ kind: 'closed' }),
    };
  }

  #reader(): NodeReader {
    const listed = (): readonly Placed[] => this.#placed.filter(({ racer }) => !this.#isGone(racer));
    const bytes = (mib: number): bigint => BigInt(Math.round(mib * MIB));
    const left = () => ({
      available: bytes(this.leftMib),
      honestBytes: this.policy.accounting && bytes(this.leftMib),
    });
    return {
      signals: (nowMs) => ({
        readings: countedReadings(readingsOf({ 'memory.available': left() }, nowMs), this.policy.accounting),
        layout: 'single',
        unavailableReasons: [],
      }),
      pods: () => ({ pods: listed().map(podOfRacer), ageMs: 0 }),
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
  const { name, requestMib = 10, priority = 0, hasVolume } = racer;
  return podOf({
    metadata: {
      name,
      namespace: 'shop',
      uid,
      ...deletionOf(racer),
    },
    spec: {
      priority,
      containers: [container('app', { memory: `${requestMib}Mi` })],
      volumes: hasVolume ? [{ name: 'shm', emptyDir: { medium: 'Memory' } }] : [],
    },
    status: { phase: 'Running', containerStatuses: [{ name: 'app', containerID: 'containerd://app' }] },
  });
}
