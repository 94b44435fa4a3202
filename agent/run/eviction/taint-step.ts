import { stoppedBy } from '../../decide/eviction/pending/limits.ts';
import { eligibilityRules } from '../../decide/eviction/pending/pending.ts';
import { type EvictionState, podKey } from '../../decide/eviction/state/state.ts';
import { outdatedList } from '../../decide/eviction/withheld.ts';
import { type KnownTaints, knownTaints } from '../../decide/taints/known-taints.ts';
import type { TaintEvictionMode } from '../../decide/taints/mode.ts';
import { taintText } from '../../decide/taints/taint.ts';
import {
  chooseForTaints,
  NO_TAINT_EVICTIONS,
  outdatedTaints,
  recheckTaintEviction,
  type TaintChoice,
  type TaintEvictionState,
  updateTaintDeadlines,
  waitingForTaints,
} from '../../decide/taints/taint-evictions.ts';
import type { EvictionOrder, TaintCause, WithheldForTaint } from '../../model/eviction.ts';
import type { Taint } from '../../model/node.ts';
import type { Pod } from '../../model/pod.ts';
import type { TaintEvictionStatus } from '../../model/tick.ts';
import type { Clock, NodeReader, TaintReading } from '../../ports.ts';
import type { EventReporter } from '../event-reporter.ts';
import { dryOutcome } from './notices.ts';
import type { EvictionRules, Seen, TaintRules } from './rules.ts';

interface TaintParts {
  readonly clock: Clock;
  readonly announcer: EventReporter;
}

/** What the tick has read and done so far. */
export interface TaintStepInput extends Seen {
  readonly eyes: NodeReader;
  readonly rules: EvictionRules;
  readonly state: EvictionState;
  /** An eviction has started in this tick or is waiting for its peer, so no other may start. */
  readonly isTaken: boolean;
  readonly stopFile: string | undefined;
}

type TaintOrder = EvictionOrder<TaintCause>;

/**
 * The part of a tick that handles NoExecute taints: which pod to evict, and why others stay. A toleration's timer starts on
 * the first tick on which the pod needs it, survives a reload, and restarts with the process.
 */
export class TaintEvictionStep {
  readonly #parts: TaintParts;
  #state: TaintEvictionState = NO_TAINT_EVICTIONS;
  #figures: TaintEvictionStatus | undefined;
  #nextAtMs = Number.POSITIVE_INFINITY;
  /** What dry-run has reported already. */
  #told: ReadonlyMap<string, string> = new Map();
  #withheld: ReadonlyMap<string, string> = new Map();

  constructor(parts: TaintParts) {
    this.#parts = parts;
  }

  /** Undefined where taints do not evict. */
  get figures(): TaintEvictionStatus | undefined {
    return this.#figures;
  }

  /** When the next pod is due, in monotonic milliseconds; infinite if none is waiting. */
  get nextAtMs(): number {
    return this.#nextAtMs;
  }

  /** One tick. Returns the eviction to start now; in dry-run it is reported instead. */
  async run(look: TaintStepInput): Promise<TaintOrder | undefined> {
    const rules = look.rules.taints;
    if (rules === undefined) {
      await this.#forget();
      return undefined;
    }
    const { pods } = look.pods;
    const { taints, ageMs, lack } = taintsHere(rules.look(look.atMs), pods, look.rules);
    await this.#parts.announcer.trouble('taints', lack);
    // While pods or taints are unknown, no pod counts as gone or as tolerating: keep the deadlines.
    if (pods === undefined || taints === undefined) {
      this.#nextAtMs = Number.POSITIVE_INFINITY;
      return undefined;
    }
    const { state, due } = updateTaintDeadlines(this.#state, { atMs: look.atMs, taints, pods });
    this.#state = state;
    this.#figures = figuresOf(rules, taints, waitingForTaints(state, pods));
    this.#forgetOthers(due);
    const choice = this.#choose(due, taints, ageMs, look);
    const order = await this.#act(choice, rules, look);
    this.#nextAtMs = nextAt(
      state,
      look.atMs,
      choice.isMoreDue || (look.isTaken && choice.order !== undefined),
    );
    return order;
  }

  async #forget(): Promise<void> {
    this.#state = NO_TAINT_EVICTIONS;
    this.#figures = undefined;
    this.#nextAtMs = Number.POSITIVE_INFINITY;
    this.#told = new Map();
    this.#withheld = new Map();
    await this.#parts.announcer.trouble('taints', undefined);
  }

  /** A pod that is no longer due is reported again when it next is. */
  #forgetOthers(due: readonly Pod[]): void {
    const keys = new Set(due.map(podKey));
    this.#told = new Map([...this.#told].filter(([key]) => keys.has(key)));
  }

  #choose(
    due: readonly Pod[],
    taints: readonly Taint[],
    taintsAgeMs: number,
    look: TaintStepInput,
  ): TaintChoice {
    const { policy, taints: rules } = look.rules;
    const { pending, backOffUntilMs } = look.state;
    const stopped = look.stopFile === undefined ? undefined : stoppedBy(look.stopFile);
    const choice = chooseForTaints(due, {
      taints,
      victims: eligibilityRules(policy, { pending, backOffUntilMs }),
      because: stopped?.why ?? outdated(look.pods, taintsAgeMs, policy.maxPodListAgeMs),
      isWanted: (order) =>
        look.eyes.isRunning(order.pod) &&
        (rules?.evictions === 'on' || this.#told.get(podKey(order.pod)) !== taintText(order.cause.taint)),
    });
    return {
      ...choice,
      withheld: choice.withheld.map((one) => (one.why === stopped?.why ? { ...one, ...stopped } : one)),
    };
  }

  async #act(
    { order, withheld }: TaintChoice,
    rules: TaintRules,
    look: TaintStepInput,
  ): Promise<TaintOrder | undefined> {
    if (order === undefined || (rules.evictions === 'on' && look.isTaken)) {
      await this.#tellWithheld(withheld);
      return undefined;
    }
    if (rules.evictions === 'dry') {
      await this.#tellWithheld(withheld);
      await this.#wouldEvict(order, rules.because);
      return undefined;
    }
    const nowMs = this.#parts.clock.nowMs();
    const fresh = rules.look(nowMs);
    const { pods } = look.eyes.pods(nowMs);
    const { taints } = taintsHere(fresh, pods, look.rules);
    const second = recheckTaintEviction(order, { taints, pods });
    const fallen = second.stands ? [] : [{ pod: order.pod, taint: order.cause.taint, why: second.why }];
    await this.#tellWithheld([...withheld, ...fallen]);
    return second.stands ? order : undefined;
  }

  async #wouldEvict(order: TaintOrder, because: string | undefined): Promise<void> {
    this.#told = new Map([...this.#told, [podKey(order.pod), taintText(order.cause.taint)]]);
    await this.#parts.announcer.event({
      kind: 'eviction',
      order,
      evictor: 'dry',
      outcome: dryOutcome(because),
      reactionMs: undefined,
      tookMs: 0,
    });
  }

  /** Reports each pod once per change of the reason. */
  async #tellWithheld(withheld: readonly WithheldForTaint[]): Promise<void> {
    const before = this.#withheld;
    this.#withheld = new Map(withheld.map((one) => [withheldKey(one), one.why]));
    for (const one of withheld) {
      if (before.get(withheldKey(one)) !== one.why) {
        await this.#parts.announcer.event({ kind: 'no-eviction', ...one });
      }
    }
  }
}

/** What is known of the taints of the node that these pods are on. */
function taintsHere(
  reading: TaintReading,
  pods: readonly Pod[] | undefined,
  { policy }: EvictionRules,
): KnownTaints {
  return knownTaints(reading, pods ?? [], policy.maxPodListAgeMs);
}

function figuresOf(
  { evictions, because }: TaintEvictionMode,
  taints: readonly Taint[],
  waiting: TaintEvictionStatus['waiting'],
): TaintEvictionStatus {
  return {
    evictions,
    ...(because === undefined ? {} : { evictionsBecause: because }),
    taints: taints.filter(({ effect }) => effect === 'NoExecute'),
    waiting,
  };
}

/** Why the pod list or the taints are too stale to act on, if they are. */
function outdated(
  { ageMs, lack }: TaintStepInput['pods'],
  taintsAgeMs: number,
  maxAgeMs: number,
): string | undefined {
  if (ageMs > maxAgeMs) return outdatedList(maxAgeMs, lack === undefined ? {} : { podsError: lack });
  return taintsAgeMs > maxAgeMs ? outdatedTaints(maxAgeMs) : undefined;
}

/** Now if another pod is due already, else the next deadline. Pods that are due but not eligible do not count. */
function nextAt({ deadlinesMs }: TaintEvictionState, nowMs: number, isSomebodyDue: boolean): number {
  return isSomebodyDue
    ? nowMs
    : Math.min(...[...deadlinesMs.values()].filter((deadlineMs) => deadlineMs > nowMs));
}

function withheldKey({ pod, taint }: WithheldForTaint): string {
  return `${podKey(pod)} ${taintText(taint)}`;
}
