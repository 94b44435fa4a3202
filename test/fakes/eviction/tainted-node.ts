import { podKey } from '#agent/decide/eviction/state/state.ts';
import type { TaintEvictionMode } from '#agent/decide/taints/mode.ts';
import type { AgentEvent } from '#agent/model/agent-event.ts';
import type { EvictionOutcome, PendingEviction } from '#agent/model/eviction.ts';
import type { Readings, Taint } from '#agent/model/node.ts';
import type { Pod, Toleration, UsageByUid } from '#agent/model/pod.ts';
import type { TickRecord } from '#agent/model/tick.ts';
import type { EvictionTarget, Evictor, NodeReader, TaintReading } from '#agent/ports.ts';
import { type ActiveConfiguration, type Agent } from '#agent/run/agent.ts';
import { EventReporter } from '#agent/run/event-reporter.ts';
import type { EvictionRules } from '#agent/run/eviction/rules.ts';
import type { EvictionStep } from '#agent/run/eviction/step.ts';
import { FakeClock, settled } from '../clocks/fake-clock.ts';
import { podOf } from '../cluster/pods.ts';
import { activeConfiguration, evictionStep, testAgent } from './agent-wiring.ts';
import { policyOf } from './policy.ts';

export const GONE: Taint = { key: 'gone', value: '', effect: 'NoExecute' };

/** Tolerates that taint for so many seconds, or for ever. */
export function tolerates(seconds?: number): Toleration {
  const own = seconds === undefined ? {} : { tolerationSeconds: BigInt(seconds) };
  return { key: 'gone', operator: 'Exists', value: '', effect: 'NoExecute', ...own };
}

/** A pod with these tolerations; its UID is `uid-NAME`, its grace 7 s. */
export function pod(name: string, tolerations: readonly Toleration[] = [], more: Partial<Pod> = {}): Pod {
  const made = podOf({
    name,
    metadata: { uid: `uid-${name}` },
    spec: { terminationGracePeriodSeconds: 7 },
  });
  return { ...made, tolerations, ...more };
}

/** A node with taints, and the real agent on it but for its ports. Everything that is seen can be turned. */
export class TaintedNode {
  readonly clock: FakeClock;
  pods: readonly Pod[] | undefined = [];
  podsAgeMs = 0;
  taints: readonly Taint[] | undefined = [];
  taintsAgeMs = 0;
  whyUnavailable: string | undefined;
  /** The Node that the taints are of, where a file says them. */
  taintsOf: TaintReading['node'];
  readings: Readings = new Map();
  usage: UsageByUid = new Map();
  /** By UID: nothing of them runs. */
  readonly ended = new Set<string>();
  /** Called when taints are read; the second time in a look is right before an eviction. */
  onTaints: () => void = () => undefined;
  readonly events: AgentEvent[] = [];
  readonly targets: EvictionTarget[] = [];
  saved: readonly PendingEviction[] = [];
  outcome: EvictionOutcome = { kind: 'gone' };
  standing: TaintEvictionMode = { evictions: 'on' };
  rules: Partial<EvictionRules> = {};
  isAsked = true;
  readonly #turn: EvictionStep;
  readonly #agent: Agent;

  constructor(nowMs = 0) {
    this.clock = new FakeClock(nowMs);
    const { clock } = this;
    const event = ({ event }: { readonly event: AgentEvent }) => {
      // This node has no memory signal, which taints do not need.
      if (event.kind !== 'trouble' || event.part !== 'blindness') this.events.push(event);
    };
    const reporter = new EventReporter([{ name: 'test', event }], clock, 'enforce');
    this.#turn = evictionStep({
      clock,
      reporter,
      pending: {
        save: ({ pending }) => {
          this.saved = pending;
          return Promise.resolve(undefined);
        },
      },
    });
    this.#agent = testAgent({ clock, reporter, evictions: this.#turn }, this.config());
  }

  /** One tick at so many milliseconds; gives its record. What it began has ended when this resolves. */
  async look(atMs: number): Promise<TickRecord> {
    await this.clock.advance(atMs - this.clock.nowMs());
    this.#agent.use(this.config());
    const record = await this.#agent.tick();
    await settled();
    return record;
  }

  /** The names of those who were told to go so far. */
  get evicted(): readonly string[] {
    return this.targets.map(({ pod: { name } }) => name);
  }

  /** Evictions and refusals as they are told: `kind name`, and what became of it or why. */
  get told(): readonly string[] {
    return this.events.flatMap((event) => {
      if (event.kind === 'eviction') return [`${event.outcome.kind} ${event.order.pod.name}`];
      if (event.kind === 'no-eviction') {
        return ['taint' in event ? `stays ${event.pod.name}: ${event.why}` : `${event.signal}: ${event.why}`];
      }
      return event.kind === 'trouble' ? [`${event.over ? 'over' : 'trouble'} ${event.sentence}`] : [];
    });
  }

  /** The setup as it is now. */
  config(): ActiveConfiguration {
    return activeConfiguration({
      reader: this.#reader(),
      eviction: this.#rules(),
      intervals: { intervalMs: 1000, minIntervalMs: 100 },
    });
  }

  #rules(): EvictionRules {
    const read = () => {
      this.onTaints();
      return {
        taints: this.taints,
        ageMs: this.taintsAgeMs,
        ...(this.whyUnavailable === undefined ? {} : { whyUnavailable: this.whyUnavailable }),
        ...(this.taintsOf === undefined ? {} : { node: this.taintsOf }),
      };
    };
    return {
      policy: policyOf([]),
      evictor: this.#evictor(),
      evictions: 'on',
      ...(this.isAsked ? { taints: { ...this.standing, read } } : {}),
      maxSampleAgeMs: 3000,
      isTraced: false,
      ...this.rules,
    };
  }

  #evictor(): Evictor {
    return {
      name: 'cgroup',
      evict: (target) => {
        this.targets.push(target);
        if (this.outcome.kind === 'gone' || this.outcome.kind === 'still-there') target.onConfirmed?.();
        if (this.outcome.kind === 'gone') this.ended.add(podKey(target.pod));
        return Promise.resolve(this.outcome);
      },
    };
  }

  #reader(): NodeReader {
    const place = ({ uid }: Pod) => ({ cgroup: `kubepods/pod${uid ?? ''}`, inode: 7n });
    return {
      signals: () => ({ readings: this.readings, layout: 'single', unavailableReasons: [] }),
      pods: () => ({ pods: this.pods, ageMs: this.podsAgeMs }),
      usage: () => this.usage,
      isRunning: (one) => !this.ended.has(podKey(one)),
      placeOf: place,
    };
  }
}
