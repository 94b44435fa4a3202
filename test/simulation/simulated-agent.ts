import { createApiEvictor } from '#agent/act/eviction/evict-api.ts';
import { createCgroupEvictor } from '#agent/act/eviction/evict-cgroup.ts';
import { CgroupFreezer } from '#agent/act/eviction/freezer.ts';
import { parseRecent, printRecent } from '#agent/act/eviction/pending-record.ts';
import { thawLeftBehind } from '#agent/act/eviction/terminate.ts';
import type { TimedEvent } from '#agent/model/agent-event.ts';
import type { PendingEviction, RecentEviction } from '#agent/model/eviction.ts';
import type { TickRecord } from '#agent/model/tick.ts';
import { withKernelAvailableMemory } from '#agent/observe/node/kernel-availability.ts';
import { observeMachine } from '#agent/observe/node/machine.ts';
import { nodeReader } from '#agent/observe/node/node-reader.ts';
import { withReclaimCounts } from '#agent/observe/node/reclaim-counts.ts';
import type { EventSink, Evictor, Freezer, NodeReader, TaintReading } from '#agent/ports.ts';
import { type ActiveConfiguration, type Agent } from '#agent/run/agent.ts';
import type { EvictionStep } from '#agent/run/eviction/step.ts';
import { type LoadResult, Reload } from '#agent/run/reload.ts';
import { activeConfiguration, testAgent } from '../fakes/eviction/agent-wiring.ts';
import type { SimApi } from '../fakes/simulation/sim-api.ts';
import { SimControl } from '../fakes/simulation/sim-control.ts';
import { simRoot } from '../fakes/simulation/sim-files.ts';
import { MANAGER, SimLoop } from '../fakes/simulation/sim-loop.ts';
import type { SimCgroup } from '../fakes/simulation/sim-node.ts';
import { nothingSeen, SimReader, type SimVisibility } from '../fakes/simulation/sim-reader.ts';
import { Killed, SimClock } from '../fakes/simulation/sim-time.ts';
import type { BenefitCheck } from './benefit-check.ts';
import { EvictionGuarantees } from './eviction-guarantees.ts';
import type { EvictionLedger } from './eviction-ledger.ts';
import type { FreezeGuarantees } from './freeze-guarantees.ts';
import { OpenRequests } from './open-requests.ts';
import { eventLine, type RunLog, tickLine } from './run-log.ts';
import type { SimSettings } from './settings.ts';
import { type MemoryQosParts, SimulatedMemoryQos } from './simulated-memory-qos.ts';

export interface AgentParts extends MemoryQosParts {
  readonly api: SimApi;
  readonly benefit: BenefitCheck;
  readonly freezing: FreezeGuarantees;
  readonly sight: SimVisibility;
  readonly ledger: EvictionLedger;
  readonly story: RunLog;
  /** The result of reading the configuration; undefined if it is rejected. */
  configured(): SimSettings | undefined;
  readonly first: SimSettings;
  /** A sink that is not worth the agent fails. */
  logFails(): boolean;
  ticked(): void;
}

/** So old a sample is none: three intervals. */
const MAX_SAMPLE_AGE_MS = 3000;

/** One process of the agent: all of it real but its ports. */
export class SimulatedAgent {
  readonly guarantees: EvictionGuarantees;
  readonly #requests: OpenRequests;
  readonly #parts: AgentParts;
  readonly #loop: SimLoop;
  readonly #clock: SimClock;
  readonly #reader: SimReader;
  readonly #evictor: Evictor;
  readonly #evictions: EvictionStep;
  readonly #agent: Agent;
  readonly #reload: Reload;
  #settings: SimSettings;
  readonly #memoryQos: SimulatedMemoryQos;

  constructor(parts: AgentParts) {
    this.#parts = parts;
    this.#requests = new OpenRequests({ pods: () => parts.api.pods(), broken: parts.broken });
    this.#settings = parts.first;
    const { lifeline, time, node, kernel, sight, ledger, first } = parts;
    this.#clock = new SimClock(time, lifeline);
    this.#loop = new SimLoop(this.#clock, [this.#audit(), this.#log()], first.mode);
    this.#reader = new SimReader({ node, kernel, sight, time, lifeline, broken: parts.broken });
    this.guarantees = new EvictionGuarantees(
      {
        duties: () => ({ rules: this.#agent.config.eviction, settings: this.#settings }),
        benefit: parts.benefit,
        nowMs: () => time.nowMs,
        broken: parts.broken,
      },
      ledger,
    );
    this.guarantees.seen = () => this.#reader.seen;
    const { reporter } = this.#loop;
    this.#evictor = this.#observed(this.#cgroupEvictor());
    this.#evictions = this.#loop.evictionStep({
      pending: { save: ({ pending, recent = [] }) => this.#save(pending, recent) },
      ...(kernel && { freezer: this.#freezer() }),
      stopFile: () => this.#reader.stopFile(),
    });
    const { limitState, limitGuarantees } = parts;
    this.#memoryQos = new SimulatedMemoryQos(parts, this.#loop, first);
    limitGuarantees.beginAnew(limitState.journal);
    limitGuarantees.mode = () => this.#agent.config.mode;
    limitGuarantees.budget = () => this.#settings.memoryQos.maxWritesPerTick;
    const { keeper } = this.#memoryQos;
    const processStatus = () => ({
      pid: 1,
      version: '0',
      startedAtMs: 0,
      psiTrigger: false,
      ...this.#reload.status,
    });
    const agentParts = { clock: this.#clock, reporter, evictions: this.#evictions, keeper, processStatus };
    this.#agent = testAgent(agentParts, this.#config(first));
    this.#reload = new Reload(
      {
        agent: this.#agent,
        reporter,
        manager: MANAGER,
        clock: this.#clock,
        load: () => lifeline.later('reading the configuration', () => this.#load()),
      },
      first,
    );
  }

  /** Runs until it is killed or stopped. */
  start(): void {
    this.#run().catch((error: unknown) => {
      if (!(error instanceof Killed))
        this.#parts.broken(
          `the loop ended: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`,
        );
    });
  }

  async #run(): Promise<void> {
    const { ledger, time, kernel } = this.#parts;
    if (kernel !== undefined) await this.#thawLeftovers();
    this.#evictions.adopt({ pending: ledger.stored, recent: ledger.storedRecent });
    await this.#loop.run(this.#agent, async () => {
      this.#reader.seen = nothingSeen();
      const isReloaded = await this.#reload.applyIfRequested();
      await this.#memoryQos.betweenTicks();
      this.#reader.seen.atMs = time.nowMs;
      return isReloaded;
    });
  }

  /** A graceful shutdown: releases what it can. */
  stop(): void {
    this.guarantees.isEnding = true;
    this.#parts.benefit.forget();
    this.#loop.stop();
    Promise.all([this.#memoryQos.stop(), this.#agent.idle()]).catch((error: unknown) => {
      if (!(error instanceof Killed)) this.#parts.broken(`the end failed: ${String(error)}`);
    });
  }

  wake(): void {
    this.#loop.wakeup.wake();
  }

  wantReload(): void {
    this.#reload.request();
    this.#loop.wakeup.wake();
  }

  get config(): ActiveConfiguration {
    return this.#agent.config;
  }

  #load(): LoadResult {
    this.#evictions.thaw();
    const settings = this.#parts.configured();
    if (settings === undefined) return { kind: 'refused', message: 'it is no configuration' };
    this.#settings = settings;
    this.#memoryQos.use(settings);
    return { kind: 'loaded', loaded: { config: this.#config(settings), settings, later: [] } };
  }

  #ownReader({ policy }: SimSettings): NodeReader | undefined {
    const { node, kernel } = this.#parts;
    if (kernel === undefined) return undefined;
    const root = simRoot(node, kernel);
    const place = {
      root,
      layout: node.layout,
      machine: { ...observeMachine(root), followsMemTotal: true as const },
    };
    const reader = nodeReader({ ...place, pods: { read: (nowMs) => this.#reader.pods(nowMs) } });
    return withReclaimCounts(
      withKernelAvailableMemory(reader, place, { ...policy, isTraced: false }),
      root,
      node.layout,
    );
  }

  #config(settings: SimSettings): ActiveConfiguration {
    const { mode, policy, evictions, evictor, memoryQos, intervals } = settings;
    this.#reader.own = this.#ownReader(settings);
    const { kernel } = this.#parts;
    const clock = this.#clock;
    const client = this.#requests.watched(this.#parts.api.client(clock, this.#parts.count));
    return activeConfiguration({
      mode,
      reader: this.#reader,
      eviction: {
        policy,
        evictor: evictor === 'cgroup' ? this.#evictor : this.#observed(createApiEvictor({ client, clock })),
        mayKill: kernel !== undefined && evictor === 'auto' && evictions === 'on',
        fallbacks: evictor === 'auto' ? [this.#evictor] : [],
        evictions,
        maxSampleAgeMs: MAX_SAMPLE_AGE_MS,
        isTraced: false,
        // Where pods come from an API server, taints are its controller's business.
        ...(evictor === 'cgroup' &&
          evictions === 'on' && { taints: { evictions, read: () => this.#taints() } }),
      },
      intervals,
      memoryQos: memoryQos.isEnabled ? this.#memoryQos.reconciler : undefined,
    });
  }

  #taints(): TaintReading {
    return {
      taints: this.#parts.sight.isTainted ? [{ key: 'drain', value: '', effect: 'NoExecute' }] : [],
      ageMs: 0,
    };
  }

  #cgroupEvictor(): Evictor {
    const control = this.#control((cgroup, what) => {
      this.guarantees.touched(cgroup, what);
    });
    return createCgroupEvictor({ control, processes: control.processes, clock: this.#clock });
  }

  #freezer(): Freezer {
    const { lifeline, freezing, count, broken } = this.#parts;
    const control = this.#control((cgroup, what) => {
      count(what === 'cgroup.freeze 1' ? 'freezes' : `freezer ${what}`);
      freezing.touched(cgroup, what, this.#settings);
      if (what === 'cgroup.kill 1') this.guarantees.killed(cgroup);
    });
    return new CgroupFreezer({
      control: () => control,
      records: {
        add: ({ cgroup, inode }) =>
          lifeline.later('recording a freeze', () => void freezing.records.set(inode, { cgroup, inode })),
        remove: ({ inode }) =>
          lifeline.later('forgetting a freeze', () => void freezing.records.delete(inode)),
      },
      processes: control.processes,
      clock: this.#clock,
      onThawFailure: broken,
    });
  }

  /** As the start of the agent does, by what is on disk. */
  async #thawLeftovers(): Promise<void> {
    const { freezing, ledger } = this.#parts;
    const control = this.#control(() => undefined);
    const pending = ledger.stored.flatMap(({ unfinished }) => unfinished?.place ?? []);
    for (const place of [...freezing.records.values(), ...pending])
      await thawLeftBehind(control, place, this.#clock);
    freezing.records.clear();
  }

  #control(touched: (cgroup: SimCgroup, what: string) => void): SimControl {
    const { node, time, lifeline, count } = this.#parts;
    return new SimControl({
      node,
      time,
      lifeline,
      touched: (cgroup, what) => {
        count('touches');
        touched(cgroup, what);
      },
    });
  }

  #observed(evictor: Evictor): Evictor {
    const { lifeline } = this.#parts;
    return {
      name: evictor.name,
      evict: (target, signal) =>
        lifeline
          .later('calling the evictor', () => {
            this.guarantees.evict(target, evictor.name);
            return evictor.evict(target, signal);
          })
          .then((outcome) => {
            const isBlamed =
              evictor.name === 'api' && outcome.kind === 'refused' && target.pod.uid !== undefined;
            if (this.#parts.api.wasTroubled(target.pod) && isBlamed)
              this.#parts.broken(`the server's trouble is held against ${target.pod.name}`);
            if (!lifeline.isDead) this.guarantees.ended(target, outcome);
            return outcome;
          }),
    };
  }

  #save(pending: readonly PendingEviction[], recent: readonly RecentEviction[]): Promise<string | undefined> {
    const { ledger, lifeline } = this.#parts;
    return lifeline.later('saving what is pending', () => {
      ledger.asked = pending;
      if (ledger.storeFails) {
        ledger.isBehind = true;
        return 'the disk is full';
      }
      ledger.stored = pending;
      ledger.storedRecent = recent.flatMap((one) => parseRecent(printRecent(one)) ?? []);
      ledger.isBehind = false;
      return undefined;
    });
  }

  #audit(): EventSink {
    const { lifeline, story } = this.#parts;
    return {
      name: 'audit',
      event: (timed: TimedEvent) =>
        lifeline.later(`writing ${timed.event.kind}`, () => {
          story.say(eventLine(timed));
          if (timed.mode !== this.#agent.config.mode) this.#parts.broken(`an event is of mode ${timed.mode}`);
          this.#parts.count(countedAs(timed.event));
          this.guarantees.event(timed.event);
          this.#parts.limitGuarantees.event(timed.event);
        }),
      tick: (record: TickRecord) => {
        if (lifeline.isDead) return;
        story.say(tickLine(record));
        this.guarantees.tick(record);
        this.#parts.freezing.tick();
        this.#parts.limitGuarantees.tick(record.memoryQos);
        this.#parts.ticked();
      },
    };
  }

  #log(): EventSink {
    return {
      name: 'log',
      event: () => {
        if (this.#parts.logFails()) throw new Error('the log is full');
      },
    };
  }
}

/** What a simulation counts, to show that it met what it is about. */
function countedAs(event: TimedEvent['event']): string {
  if (event.kind === 'drift' && event.leftAlone !== undefined) return 'drift left alone';
  if (event.kind === 'evicting' && event.order.trigger.kind === 'taint') return 'evicting for a taint';
  if (event.kind === 'evicting' && event.insteadOf !== undefined) return 'fallback';
  if (event.kind === 'no-eviction' && event.limit !== undefined) return `limit ${event.limit}`;
  if (event.kind === 'no-eviction' && 'reason' in event) return `spared: ${event.reason}`;
  if (event.kind === 'evicting' && event.order.pod.terminating) return 'evicting a terminating pod';
  if (event.kind === 'write') return `write ${event.outcome}`;
  return event.kind === 'eviction' ? `eviction ${event.outcome.kind}` : event.kind;
}
