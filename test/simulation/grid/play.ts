// Plays a scene, and checks the contract after every step, from what the node knows and not from the agent's state.
import type { Racer, RacingNode } from '#test/fakes/eviction/racing-node.ts';
import { answerFor, DOWN_MS, dueMibOf, letHappen, nodeOf, type Scene } from './scenes.ts';

/** The agent learns of a change at its next tick. */
const NOTICED_MS = 140;
const PLAYED_MS = 22_000;
const MAX_FROZEN_MS = 5000;
const ANSWER_WITHIN_MS = 3500;
const REPEATED_WITHIN_MS = 1500;
/** The agent compares amounts that are a tick old, and ignores noise. */
const SLACK_MIB = 12;

/** What has happened to one pod. */
interface Fate {
  readonly racer: Racer;
  readonly startMib: number;
  askedAtMs?: number;
  /** When its latest request began, and when that was last repeated. */
  request?: { readonly sinceMs: number; readonly lastMs: number };
  frozenMs: number;
  /** The part of `frozenMs` before its own first request. */
  frozenForOthersMs: number;
}

class Play {
  readonly node: RacingNode;
  broken: string | undefined;
  readonly #scene: Scene;
  readonly #fates: readonly Fate[];
  readonly #causes: readonly Fate[];
  readonly #lower: readonly Fate[];
  #seen = 0;
  #firstRequestMs = Infinity;
  #mishapAtMs = Infinity;
  #busyAtMs = 0;

  constructor(scene: Scene) {
    this.#scene = scene;
    this.node = nodeOf(scene);
    this.#fates = this.node.racers.map((racer) => ({
      racer,
      startMib: racer.usedMib,
      frozenMs: 0,
      frozenForOthersMs: 0,
    }));
    this.#causes = this.#fates.filter(({ racer }) => racer.name.startsWith('cause'));
    this.#lower = this.#fates.filter((one) => !this.#causes.includes(one));
  }

  /** Returns whether the scene is over. */
  step(): boolean {
    const { node } = this;
    const nowMs = node.clock.nowMs();
    const deeds = node.timeline.slice(this.#seen).map(([, deed]) => deed.split(/[ /]/));
    this.#seen += deeds.length;
    for (const [verb = '', name] of deeds) {
      const fate = this.#fates.find(({ racer }) => racer.name === name);
      if (fate !== undefined) this.broken ??= this.#ofDeed(verb, fate, deeds);
    }
    for (const fate of this.#fates) if (node.isFrozen(fate.racer.name)) this.broken ??= this.#ofFrozen(fate);
    if (this.#mishapAtMs === Infinity && nowMs >= this.#firstRequestMs + this.#scene.mishapAfterMs) {
      this.#mishapAtMs = nowMs;
      letHappen(this.#scene, node);
    }
    if (node.leftMib <= 0) this.broken ??= this.#ofNoMemory();
    if (deeds.length > 0) this.#busyAtMs = nowMs;
    return this.broken !== undefined || this.#isOver(nowMs);
  }

  /** A scene never ends while a pod is frozen. */
  #isOver(nowMs: number): boolean {
    const { node } = this;
    if (this.#causes.some(({ racer }) => isGrowing(racer)) || node.leftMib < dueMibOf(this.#scene))
      this.#busyAtMs = nowMs;
    const isOver =
      node.leftMib <= 0 ||
      nowMs > Math.min(this.#firstRequestMs, PLAYED_MS) + PLAYED_MS ||
      nowMs > this.#busyAtMs + MAX_FROZEN_MS;
    return isOver && !this.#fates.some(({ racer }) => node.isFrozen(racer.name));
  }

  #ofDeed(verb: string, fate: Fate, together: readonly string[][]): string | undefined {
    if (verb === 'kill' && fate.racer.endsAtMs === undefined)
      return 'a pod is killed that is not terminating';
    if (verb === 'thaw')
      return together.some(([other]) => other === 'freeze') ? undefined : this.#ofThaw(fate);
    if (!['kill', 'freeze', 'POST', 'DELETE'].includes(verb)) return undefined;
    if (this.#isStopped) return `${verb} follows the ${this.#scene.mishap}`;
    if (verb !== 'POST') return undefined;
    const broken = this.#ofRequest(fate, together);
    const [lastMs, before] = [this.node.clock.nowMs(), this.#wasDown(500) ? undefined : fate.request];
    fate.request = {
      sinceMs: before && lastMs - before.lastMs < REPEATED_WITHIN_MS ? before.sinceMs : lastMs,
      lastMs,
    };
    // A successor knows nothing of the requests before it.
    if (fate.askedAtMs === undefined || this.#wasDown(500)) fate.askedAtMs = this.node.clock.nowMs();
    this.#firstRequestMs = Math.min(this.#firstRequestMs, fate.askedAtMs);
    return broken;
  }

  get #isStopped(): boolean {
    const isNoticed = this.node.clock.nowMs() > this.#mishapAtMs + NOTICED_MS;
    return isNoticed && ['stop file', 'dry-run'].includes(this.#scene.mishap);
  }

  /** Whether the agent is down, or was until this long ago. */
  #wasDown(withinMs: number): boolean {
    const sinceMs = this.node.clock.nowMs() - this.#mishapAtMs;
    return ['kill', 'restart'].includes(this.#scene.mishap) && sinceMs >= 0 && sinceMs <= DOWN_MS + withinMs;
  }

  #ofFrozen(fate: Fate): string | undefined {
    const { node } = this;
    const { name } = fate.racer;
    if (!node.onRecord.has(node.pod(name).cgroup)) return `${name} is frozen without a record`;
    if (this.#isStopped) return `${name} is frozen after the ${this.#scene.mishap}`;
    // A killed agent thaws nothing, and its successor has half of what was left when the freeze began.
    if (this.#scene.mishap === 'kill' && this.#wasDown(0)) {
      if (fate.frozenForOthersMs > 0)
        fate.frozenForOthersMs = Math.min(fate.frozenForOthersMs, MAX_FROZEN_MS / 2);
      fate.frozenMs = Math.min(fate.frozenMs, MAX_FROZEN_MS);
      return undefined;
    }
    fate.frozenMs += node.stepMs;
    if (fate.askedAtMs === undefined) fate.frozenForOthersMs += node.stepMs;
    if (fate.frozenForOthersMs > MAX_FROZEN_MS) return `${name} is frozen for more than 5 s for other pods`;
    return fate.frozenMs > 2 * MAX_FROZEN_MS ? `${name} is frozen for more than 10 s` : undefined;
  }

  /** A pod thaws alone only if it has used up its time, or either pod is being evicted itself. */
  #ofThaw(fate: Fate): string | undefined {
    const isWaiting = (one: Fate): boolean => one.askedAtMs === undefined && one.racer.endsAtMs === undefined;
    const behind = this.#causes.find((one) => this.node.isFrozen(one.racer.name) && isWaiting(one));
    const hasTime = fate.frozenMs < MAX_FROZEN_MS - 500 && !this.#wasDown(PLAYED_MS);
    return behind && isWaiting(fate) && hasTime
      ? `${fate.racer.name} thaws before ${behind.racer.name}`
      : undefined;
  }

  #ofRequest(fate: Fate, together: readonly string[][]): string | undefined {
    const { node } = this;
    const { name } = fate.racer;
    if (node.leftMib > dueMibOf(this.#scene) + SLACK_MIB) return `${name} is asked while no eviction is due`;
    const isRepeated = fate.askedAtMs !== undefined && answerFor(name, this.#scene) === 'budget';
    const isAlone = !together.some(([verb, other]) => verb === 'POST' && other !== name);
    if (
      isRepeated &&
      isAlone &&
      together.some(([verb]) => verb === 'freeze') &&
      this.#mishapAtMs === Infinity &&
      this.#scene.setup !== 'soft'
    )
      return `asking ${name} again freezes a pod`;
    if (this.#causes.includes(fate)) return fate.askedAtMs === undefined ? this.#ofCause(fate) : undefined;
    const hasCause = this.#causes.some(
      ({ racer }) =>
        (racer.endsAtMs ?? Infinity) > node.clock.nowMs() + 2000 - NOTICED_MS || racer.endsAtMs === undefined,
    );
    return hasCause || !this.#hasOwnThresholds
      ? undefined
      : `${name} is asked although every cause is ending`;
  }

  get #hasOwnThresholds(): boolean {
    return this.#scene.setup !== 'stated' && this.#scene.setup !== 'soft';
  }

  /** A cause goes only once it has outgrown the pods of lower priority, whatever the API server has answered for them. */
  #ofCause(fate: Fate): string | undefined {
    const { setup, exit } = this.#scene;
    const mayRefuse = ({ racer }: Fate): boolean =>
      this.#hasOwnThresholds || answerFor(racer.name, this.#scene) === 'at once';
    const standing = this.#lower.filter((one) => one.racer.endsAtMs === undefined && mayRefuse(one));
    // Beside a victim that is long overdue, only growing pods are evicted.
    const isOverdue =
      exit !== 'at once' && (exit === 'stuck' || setup !== 'protect') && this.node.evicted.length > 0;
    if (!isOverdue && heldMib(standing) >= gainMib(fate) + SLACK_MIB)
      return `${fate.racer.name} goes although lower pods could make room`;
    // Beside a victim that nodeqos cannot end, a second cause is judged alone.
    const isAwaited = this.#causes.length === 1 || (setup === 'protect' && exit !== 'stuck');
    const going = this.#lower.filter(({ racer }) => racer.endsAtMs !== undefined && racer.usedMib > 0);
    return isAwaited &&
      this.#hasOwnThresholds &&
      setup !== 'lookahead' &&
      heldMib(going) > dueMibOf(this.#scene)
      ? `${fate.racer.name} goes although room is being made`
      : undefined;
  }

  /** Memory lasts wherever evictions are allowed, and are accepted and completed in time. */
  #ofNoMemory(): string | undefined {
    const { setup, mishap } = this.#scene;
    const isStopped = this.#mishapAtMs < Infinity && (mishap === 'stop file' || mishap === 'dry-run');
    if (isStopped || this.#wasDown(1000) || this.#isLeakUnknown()) return undefined;
    const going = this.#fates.filter(({ racer }) => racer.endsAtMs !== undefined && racer.usedMib > 0);
    const mayKill = setup !== 'api' && setup !== 'lookahead';
    if (going.some(({ racer }) => !mayKill || racer.isStuck)) return undefined;
    // The memory of a volume or of a late answer comes back too late for a cause that may not be frozen any longer.
    // At a soft threshold, none is frozen at all.
    const isUnfrozen = setup === 'soft' && this.#causes.every(({ frozenMs }) => frozenMs === 0);
    const isOutOfTime =
      isUnfrozen ||
      this.#causes.some(({ frozenMs }) => frozenMs > MAX_FROZEN_MS - 500) ||
      this.#wasDown(PLAYED_MS);
    const wasDelayed = this.#fates.some(
      (one) => one.askedAtMs !== undefined && answerFor(one.racer.name, this.#scene) !== 'at once',
    );
    if (going.length > 0 && (isOutOfTime || wasDelayed) && (this.#scene.hasVolume || wasDelayed))
      return undefined;
    return this.#isHeldUp() ? undefined : 'memory runs out';
  }

  /** The stored cause has stopped, and a successor has not seen the other gain 100Mi in the newer half of its history. */
  #isLeakUnknown(): boolean {
    const seenSeconds = (this.node.clock.nowMs() - this.#mishapAtMs - DOWN_MS) / 1000;
    const [leak, ...others] = this.#causes.filter(({ racer }) => isGrowing(racer));
    const hasStopped = this.#causes.some(({ racer }) => racer.usedMib === racer.peakMib);
    if (leak === undefined || others.length > 0 || !hasStopped || !this.#wasDown(PLAYED_MS)) return false;
    return (leak.racer.mibPerSecond * seenSeconds) / 2 < 100;
  }

  /** Whether it is the API server's answers that keep every pod which the rule would name. */
  #isHeldUp(): boolean {
    const isHeld = ({ racer, askedAtMs }: Fate): boolean =>
      askedAtMs !== undefined &&
      racer.endsAtMs === undefined &&
      answerFor(racer.name, this.#scene) !== 'at once';
    const held = this.#fates.filter(isHeld);
    const isOpen = ({ racer, request }: Fate): boolean =>
      answerFor(racer.name, this.#scene) !== 'budget' &&
      this.node.clock.nowMs() - (request?.sinceMs ?? 0) < ANSWER_WITHIN_MS + 500;
    if (held.length === 0) return false;
    if (
      held.some((one) => this.#causes.includes(one) || isOpen(one)) ||
      this.#scene.budgetRefused === 'retry'
    )
      return true;
    const free = this.#lower.filter((one) => one.racer.endsAtMs === undefined && !isHeld(one));
    const mostGainedMib = Math.max(...this.#causes.filter(({ racer }) => racer.usedMib > 0).map(gainMib));
    const hasSaidSo = this.node.lines.some((line) =>
      /no pod can make room|the request to evict \S+ failed/.test(line),
    );
    return this.#hasOwnThresholds && heldMib(free) < mostGainedMib + SLACK_MIB && hasSaidSo;
  }
}

function isGrowing({ usedMib, peakMib = Infinity }: Racer): boolean {
  return usedMib > 0 && usedMib < peakMib;
}

function gainMib({ racer, startMib }: Fate): number {
  return racer.usedMib - startMib;
}

function heldMib(fates: readonly Fate[]): number {
  return fates.reduce((sum, { racer }) => sum + racer.usedMib, 0);
}

/** The first clause of the contract that is broken, with the scene and its story; undefined if all hold. */
export async function play(scene: Scene): Promise<string | undefined> {
  const game = new Play(scene);
  await game.node.runUntil(() => game.step());
  return (
    game.broken &&
    `${game.broken}\n${JSON.stringify(scene)}\n${game.node.story}; ends at ${game.node.clock.nowMs()}`
  );
}
