import type { AgentEvent } from '#agent/model/agent-event.ts';
import type { PendingEviction } from '#agent/model/eviction.ts';
import type { Pod, PodUsage } from '#agent/model/pod.ts';
import type { CgroupIdentity, Evictor, NodeReader } from '#agent/ports.ts';
import { EventReporter } from '#agent/run/event-reporter.ts';
import type { EvictionStep } from '#agent/run/eviction/step.ts';
import { FakeClock, settled } from '../clocks/fake-clock.ts';
import { evictionStep } from './agent-wiring.ts';
import { hard, readingsOf } from './eviction.ts';
import { policyOf } from './policy.ts';

/** A node that is short of memory, with the agent's evictions on it and an evictor that a test gives. */
export class ShortNode {
  readonly clock = new FakeClock(1000);
  readonly events: AgentEvent[] = [];
  pods: readonly Pod[] = [];
  /** Working sets by UID. */
  used: ReadonlyMap<string, bigint> = new Map();
  available = '50Mi';
  /** undefined: the tree has no cgroup of any pod. */
  inode: bigint | undefined = 7n;
  evictor: Evictor;
  fallbacks: readonly Evictor[] = [];
  policy = policyOf([hard('memory.available', '100Mi')]);
  stopFile: string | undefined;
  unlistedPods = 0;
  newKubelet: () => string | undefined = () => undefined;
  saved: readonly PendingEviction[] = [];
  readonly turn: EvictionStep;

  constructor(evictor: (clock: FakeClock) => Evictor) {
    const { clock } = this;
    this.evictor = evictor(clock);
    const event = ({ event: told }: { readonly event: AgentEvent }) => void this.events.push(told);
    const reporter = new EventReporter([{ name: 'test', event }], clock, 'enforce');
    this.turn = evictionStep({
      ...{ clock, reporter },
      pending: {
        save: ({ pending }) => {
          this.saved = pending;
          return Promise.resolve(undefined);
        },
      },
      stopFile: () => this.stopFile,
    });
  }

  /** A look so many seconds after the start, and everything that it leads to at once. */
  async look(atSeconds: number): Promise<void> {
    await this.clock.advance(1000 + atSeconds * 1000 - this.clock.nowMs());
    const atMs = this.clock.nowMs();
    const reader = this.#reader();
    const rules = {
      policy: this.policy,
      fallbacks: this.fallbacks,
      evictor: this.evictor,
      evictions: 'on',
      maxSampleAgeMs: 3000,
      isTraced: false,
      newKubelet: this.newKubelet,
    } as const;
    await this.turn.run({ atMs, signals: reader.signals(atMs), pods: reader.pods(atMs) }, reader, rules);
    await settled();
  }

  /** What was begun and what became of it, as `kind name`, with the reason where there is one. */
  get told(): readonly string[] {
    return this.events.flatMap((event) => {
      if (event.kind === 'evicting') return [`evicting ${event.order.pod.name}`];
      if (event.kind !== 'eviction') return [];
      const { outcome, order } = event;
      return [`${outcome.kind} ${order.pod.name}${'why' in outcome ? `: ${outcome.why}` : ''}`];
    });
  }

  #reader(): NodeReader {
    const usage = new Map<string, PodUsage>(
      [...this.used].map(([uid, memoryWorkingSetBytes]) => [uid, { memoryWorkingSetBytes }]),
    );
    const placeOf = ({ uid }: Pod): CgroupIdentity | undefined =>
      this.inode === undefined ? undefined : { cgroup: `kubepods/pod${uid ?? ''}`, inode: this.inode };
    return {
      signals: (nowMs) => ({
        readings: readingsOf(
          { 'memory.available': this.available, 'allocatableMemory.available': this.available },
          nowMs,
        ),
        layout: 'single',
        unavailableReasons: [],
      }),
      pods: () => ({ pods: this.pods, ageMs: 0 }),
      usage: () => usage,
      unlistedPods: () => this.unlistedPods,
      isRunning: () => true,
      placeOf,
    };
  }
}
