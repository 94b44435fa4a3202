import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { onTestFinished } from 'vitest';
import { TemporaryLimits } from '#agent/act/memory-qos/temporary-limits.ts';
import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import type { AgentEvent, TimedEvent } from '#agent/model/agent-event.ts';
import type { SignalReading } from '#agent/model/node.ts';
import type { Pod } from '#agent/model/pod.ts';
import { ThrottleReader } from '#agent/observe/memory-qos/throttle-reader.ts';
import { readCgroupUsage } from '#agent/observe/node/cgroup-usage.ts';
import type { Evictor, NodeReader } from '#agent/ports.ts';
import { eventLine } from '#agent/report/log/event-line.ts';
import { EventReporter } from '#agent/run/event-reporter.ts';
import { ReclaimStep } from '#agent/run/eviction/reclaim-step.ts';
import type { EvictionStep } from '#agent/run/eviction/step.ts';
import type { MitigationRules } from '#agent/run/memory-qos/rules.ts';
import { ThrottleStep } from '#agent/run/memory-qos/throttle-step.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import { openJournalFile } from '#cgroup/disk/journal-file.ts';
import { limitFiles } from '#cgroup/disk/limit-files.ts';
import { closeMount, openMount } from '#cgroup/disk/mount.ts';
import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import type { ReclaimResult } from '#cgroup/tree/control-port.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { MITIGATION_SECTIONS, mitigationSettings } from '#config/nodeqos/mitigation-settings.ts';
import { FakeClock, settled } from '../clocks/fake-clock.ts';
import { evictionStep } from './agent-wiring.ts';
import { hard, readingsOf } from './eviction.ts';
import { policyOf } from './policy.ts';
import { type RankedParts, used } from './ranking.ts';

export const MIB = 2 ** 20;
const LAYOUT = cgroupLayout('cgroupfs', '/');
const CONTAINER_ID = 'c'.repeat(64);
const EVICTOR: Evictor = { name: 'cgroup', evict: () => Promise.resolve({ kind: 'gone' }) };

/** A pod of one container. A test changes its amounts, which are in MiB, and its counters. */
export interface ReliefPod {
  readonly pod: Pod;
  readonly cgroup: string;
  readonly container: string;
  anon: number;
  active: number;
  inactive: number;
  highEvents: number;
  reclaimed: number;
  refaulted: number;
}

/** The two sections of nodeqos.yaml, with their defaults. */
export function settingsOf(sections: { reclaim?: object; stuckContainers?: object }): MitigationRules {
  const settings = mitigationSettings({
    reclaim: MITIGATION_SECTIONS.reclaim.parse(sections.reclaim),
    stuckContainers: MITIGATION_SECTIONS.stuckContainers.parse(sections.stuckContainers),
  });
  return { ...settings, kubeletThresholds: [], mode: 'enforce', liftsThrottles: false };
}

/** A node of 2000 MiB with a threshold of 500 MiB, in a directory: real files and journal, a modelled memory.reclaim. */
export class MitigationNode {
  readonly root = mkdtempSync(join(tmpdir(), 'nodeqos-relief-'));
  readonly tree = diskTree(this.root);
  readonly clock = new FakeClock();
  readonly #events: TimedEvent[] = [];
  readonly reporter = new EventReporter(
    [{ name: 'test', event: (one) => void this.#events.push(one) }],
    this.clock,
    'enforce',
  );
  readonly #pods: ReliefPod[] = [];
  readonly #written = new Map<string, string>();
  limits = this.#openLimits();
  #agent: {
    temporary: TemporaryLimits;
    throttles: ThrottleStep;
    reclaim: ReclaimStep;
    evictions: EvictionStep;
  };
  hasPodList = true;
  plannedValues: readonly DesiredValue[] = [];
  /** Added to the reading of memory.available. */
  details: Partial<SignalReading> = {};
  policy = policyOf([hard('memory.available', '500Mi')]);
  stopFile: string | undefined;
  /** Replaces the kernel's answer to memory.reclaim. */
  answer: Promise<ReclaimResult> | undefined;
  reclaimWrites = 0;
  beforeEviction: (pod: { readonly cgroup: string }) => void = () => undefined;

  constructor(sections: Parameters<typeof settingsOf>[0]) {
    this.#agent = this.#newAgent(settingsOf(sections));
    onTestFinished(() => {
      rmSync(this.root, { recursive: true });
    });
  }

  add(name: string, amounts: Partial<ReliefPod>, parts: RankedParts = {}): ReliefPod {
    const status = { containerStatuses: [{ name: 'main', containerID: `containerd://${CONTAINER_ID}` }] };
    const { pod } = used(name, { ...parts, status });
    const cgroup = LAYOUT.podCgroup(qosClassInForce(pod), pod.uid ?? '') ?? '';
    const container = `${cgroup}/${CONTAINER_ID}`;
    for (const one of [cgroup, container])
      for (const file of ['high', 'max']) this.write(`${one}/memory.${file}`, 'max');
    const added = {
      pod,
      cgroup,
      container,
      anon: 0,
      active: 0,
      inactive: 0,
      highEvents: 0,
      reclaimed: 0,
      refaulted: 0,
      ...amounts,
    };
    this.#pods.push(added);
    return added;
  }

  /** As after SIGKILL: only the files are left. */
  restart(): void {
    this.limits = this.#openLimits();
    this.plannedValues = [];
    this.#agent = this.#newAgent(settingsOf({}));
  }

  get throttles(): ThrottleStep {
    return this.#agent.throttles;
  }

  use(settings: MitigationRules): void {
    this.#agent.reclaim.use(settings);
    this.throttles.use(settings);
  }

  stop(): Promise<void> {
    this.#agent.reclaim.cancel();
    return this.throttles.stop();
  }

  /** memory.events wakes the agent between two ticks, this long after the last tick or event. */
  async throttlingEvent(afterMs: number): Promise<void> {
    this.#publish();
    this.throttles.relief.noteThrottling();
    await this.clock.advance(afterMs);
    await this.#agent.temporary.queue.idle();
  }

  /** Ticks that are `everyMs` apart. Each is followed by the end of its writes, unless the test answers them. */
  async ticks(count: number, everyMs = 100, before?: () => void): Promise<void> {
    const rules = {
      policy: this.policy,
      evictor: EVICTOR,
      evictions: 'on',
      maxSampleAgeMs: 3000,
      isTraced: false,
    } as const;
    for (let done = 0; done < count; done += 1) {
      before?.();
      this.#publish();
      await this.clock.advance(everyMs);
      const atMs = this.clock.nowMs();
      const reader = this.#reader();
      const { temporary, throttles, evictions } = this.#agent;
      throttles.beginTick(atMs);
      await evictions.run({ atMs, signals: reader.signals(atMs), pods: reader.pods(atMs) }, reader, rules);
      if (evictions.observation) throttles.run(evictions.observation, this.policy.thresholds);
      await (this.answer === undefined ? temporary.queue.idle() : settled());
    }
  }

  events<K extends AgentEvent['kind']>(kind: K): readonly Extract<AgentEvent, { kind: K }>[] {
    return this.#events
      .map(({ event }) => event)
      .filter((one): one is Extract<AgentEvent, { kind: K }> => one.kind === kind);
  }

  lines(...kinds: readonly AgentEvent['kind'][]): readonly string[] {
    return this.#events.filter(({ event }) => kinds.includes(event.kind)).map((one) => eventLine(one).line);
  }

  get evicted(): readonly string[] {
    return this.events('evicting').map(({ order }) => order.pod.name);
  }

  highMib(cgroup: string): number | 'max' {
    const text = readFileSync(`${this.root}/${cgroup}/memory.high`, 'utf8').trim();
    return text === 'max' ? text : Number(text) / MIB;
  }

  write(path: string, value: string | number): void {
    mkdirSync(dirname(`${this.root}/${path}`), { recursive: true });
    writeFileSync(`${this.root}/${path}`, `${value}\n`);
  }

  #sum(key: 'anon' | 'active' | 'highEvents'): number {
    return this.#pods.reduce((sum, pod) => sum + pod[key], 0);
  }

  #publish(): void {
    const put = (path: string, text: string): void => {
      if (this.#written.get(path) !== text) this.write(path, text);
      this.#written.set(path, text);
    };
    put('kubepods/memory.events', `high ${this.#sum('highEvents')}`);
    for (const { cgroup, container, anon, active, inactive, highEvents, reclaimed, refaulted } of this
      .#pods) {
      put(`${cgroup}/memory.events`, `high ${highEvents}`);
      // The kernel counts an event for the cgroup whose memory.high was breached.
      put(`${this.highMib(cgroup) === 'max' ? container : cgroup}/memory.events.local`, `high ${highEvents}`);
      for (const one of [cgroup, container]) {
        put(`${one}/memory.current`, `${(anon + active + inactive) * MIB}`);
        put(
          `${one}/memory.stat`,
          `inactive_file ${inactive * MIB}\nactive_file ${active * MIB}\npgsteal ${reclaimed * 256}\nworkingset_refault_file ${refaulted * 256}`,
        );
      }
    }
  }

  #reader(): NodeReader {
    const available = {
      'memory.available': `${2000 - this.#sum('anon') - this.#sum('active')}Mi`,
      'pid.available': '100',
    };
    const memAvailableBytes = BigInt((2000 - this.#sum('anon')) * MIB);
    return {
      signals: (atMs) => ({
        readings: new Map(
          [...readingsOf(available, atMs)].map(([signal, reading]) => [
            signal,
            signal === 'memory.available' ? { ...reading, ...this.details } : reading,
          ]),
        ),
        memAvailableBytes,
        unreclaimableBytes: BigInt(this.#sum('anon') * MIB),
        layout: 'single',
        unavailableReasons: [],
      }),
      pods: () => ({ pods: this.hasPodList ? this.#pods.map(({ pod }) => pod) : undefined, ageMs: 0 }),
      usage: (pods) => readCgroupUsage(this.tree, LAYOUT, pods, { swap: 'used' }).usage,
      isRunning: () => true,
      placeOf: (pod) => {
        const cgroup = this.#pods.find((one) => one.pod === pod)?.cgroup ?? '';
        return { cgroup, inode: this.tree.inodeOf(cgroup) ?? 0n };
      },
    };
  }

  /** Inactive cache goes first. */
  #reclaim(cgroup: string, mib: number): ReclaimResult {
    const pod = this.#pods.find((one) => one.cgroup === cgroup);
    if (pod === undefined) return { kind: 'vanished', error: '' };
    const inactive = Math.min(pod.inactive, mib);
    const active = Math.min(pod.active, mib - inactive);
    pod.inactive -= inactive;
    pod.active -= active;
    this.#publish();
    return { kind: inactive + active < mib ? 'partial' : 'reclaimed' };
  }

  #newAgent(settings: MitigationRules) {
    const { clock, reporter } = this;
    const temporary = new TemporaryLimits({ clock, reporter, limits: () => this.limits });
    const reader = new ThrottleReader(this.tree, () => LAYOUT);
    const ports = { clock, reporter, reader, temporary, pageSizeBytes: 4096 };
    const throttles = new ThrottleStep({ ...ports, plannedValues: () => this.plannedValues }, settings);
    const reclaim = new ReclaimStep(
      {
        ...ports,
        reclaim: async ({ cgroup }, bytes) => {
          this.reclaimWrites += 1;
          await settled();
          return await (this.answer ?? this.#reclaim(cgroup, Number(bytes) / MIB));
        },
      },
      settings,
    );
    const evictions = evictionStep({
      clock,
      reporter,
      reclaim,
      markStuck: (usage) => throttles.relief.markStuck(usage),
      beforeEviction: (place) => this.beforeEviction(place),
      stopFile: () => this.stopFile,
    });
    return { temporary, throttles, reclaim, evictions };
  }

  #openLimits() {
    const mount = openMount(this.root, true);
    const opening = openJournalFile(`${this.root}/state`, {
      bootId: 'boot',
      inodeOf: (cgroup) => this.tree.inodeOf(cgroup),
    });
    if (!mount.ok || opening.kind !== 'open') throw new Error(`${this.root} cannot be opened`);
    onTestFinished(() => {
      closeMount(mount.value);
    });
    return { files: limitFiles(mount.value), journal: opening.journal };
  }
}
