// Plays a scene, and notes what the node sees of the agent. guarantees.ts judges that at each request and after each step.
import type { ApiClient } from '#agent/peers/api/api-client.ts';
import type { Racer, RacingNode } from '#test/fakes/eviction/racing-node.ts';
import {
  aFreezeEnds,
  aKillFollowsTheDeletion,
  aRefusalCostsNoCause,
  type Facts,
  isAgentDown,
  isTerminating,
  isWayClear,
  MAX_FROZEN_MS,
  memoryLasts,
  oneRequestAtATime,
  type Process,
  type Request,
  whoIsSafe,
} from './guarantees.ts';
import { dueMibOf, letHappen, nodeOf, type Scene } from './scenes.ts';

const MIB = 2 ** 20;
/** The longest that a scene is played before its first request, and after it. */
const PLAYED_MS = 22_000;
/** Outlasts the agent's timers: a freeze, and the pause before a refused pod is asked again. */
const QUIET_MS = MAX_FROZEN_MS + 500;

class Referee implements Facts {
  readonly scene: Scene;
  readonly node: RacingNode;
  readonly asked: string[] = [];
  process = newProcess();
  breach: string | undefined;
  #firstRequestAtMs: number | undefined;
  #mishapAtMs: number | undefined;
  #ranOutAtMs: number | undefined;
  #busyAtMs = 0;
  #judgedDeeds = 0;

  constructor(scene: Scene) {
    this.scene = scene;
    this.node = nodeOf(scene);
    const client = this.node.client.bind(this.node);
    this.node.client = (clock) => this.#watched(client(clock));
  }

  get sinceMishapMs(): number | undefined {
    return this.#mishapAtMs === undefined ? undefined : this.#nowMs - this.#mishapAtMs;
  }

  /** Returns whether the scene is over. It goes on for as long as a pod is frozen. */
  step(): boolean {
    const { node } = this;
    const deeds = node.timeline.slice(this.#judgedDeeds);
    this.#judgedDeeds += deeds.length;
    for (const [, deed] of deeds) {
      const [verb, name = ''] = deed.split(/[ /]/);
      if (verb === 'kill') this.breach ??= aKillFollowsTheDeletion(node.pod(name).racer, this);
    }
    const frozen = node.racers.filter(({ name }) => node.isFrozen(name));
    for (const pod of frozen) {
      if (!isAgentDown(this)) this.#countFrozen(pod);
      this.breach ??= aFreezeEnds(pod, this);
    }
    this.breach ??= memoryLasts(this);

    this.#letMishapHappen();
    if (node.leftMib <= 0) this.#ranOutAtMs ??= this.#nowMs;
    if (deeds.length > 0 || this.#hasWork) this.#busyAtMs = this.#nowMs;
    return this.breach !== undefined || (frozen.length === 0 && this.#nowMs > this.#endMs);
  }

  get #nowMs(): number {
    return this.node.clock.nowMs();
  }

  #watched(client: ApiClient): ApiClient {
    const request: ApiClient['request'] = (method, path, ...rest) => {
      const send = () => client.request(method, path, ...rest);
      const isEviction = method === 'POST' || method === 'DELETE';
      return isEviction ? this.#follow(this.#requestTo(path), send) : send();
    };
    return { ...client, request };
  }

  /** A request does not say for which cause it is, or where that one's gain began. Both come from the agent's announcement. */
  #requestTo(path: string): Request {
    const { node } = this;
    const name = path.split('/')[6] ?? '';
    const order = node.orders.findLast(({ pod }) => pod.name === name);
    const cause = node.pod(order?.roomFor?.pod.name ?? name).racer;
    const beforeMib = Number(order?.room?.since.bytes ?? 0n) / MIB;
    return { pod: node.pod(name).racer, cause, gainMib: Math.round(cause.usedMib - beforeMib) };
  }

  async #follow<Answer>(request: Request, send: () => Promise<Answer>): Promise<Answer> {
    const { node, process } = this;
    for (const check of [whoIsSafe, oneRequestAtATime, aRefusalCostsNoCause])
      this.breach ??= check(request, this);
    this.asked.push(request.pod.name);
    this.#firstRequestAtMs ??= this.#nowMs;
    process.unanswered.add(request);
    try {
      return await send();
    } finally {
      process.unanswered.delete(request);
      const standing = node.racers.filter((pod) => !isTerminating(pod));
      const heldMib = new Map(standing.map((pod) => [pod, pod.usedMib]));
      if (!isTerminating(request.pod)) process.refusals.push({ ...request, heldMib });
    }
  }

  #countFrozen(pod: Racer): void {
    const { node, process } = this;
    const isVictim = isTerminating(pod) || node.orders.at(-1)?.pod.name === pod.name;
    const frozenMs = process.frozenMs[isVictim ? 'for its own eviction' : 'for other pods'];
    frozenMs.set(pod, (frozenMs.get(pod) ?? 0) + node.stepMs);
  }

  #letMishapHappen(): void {
    const { scene, node } = this;
    const dueAtMs = (this.#firstRequestAtMs ?? Infinity) + scene.mishapAfterMs;
    if (this.#mishapAtMs === undefined && this.#nowMs >= dueAtMs) {
      this.#mishapAtMs = this.#nowMs;
      letHappen(scene, node);
    }
    if (isAgentDown(this)) this.process = newProcess();
  }

  /** Whether the agent may yet have to act, even if it has long been quiet. */
  get #hasWork(): boolean {
    const { scene, node, process } = this;
    const isHeldBack = node.stopFile !== undefined || node.evictions === 'dry' || process.unanswered.size > 0;
    if (isHeldBack && !isWayClear(this)) return false;
    return node.leftMib < dueMibOf(scene) || node.racers.some(isGrowing);
  }

  /** A scene goes on for a while after memory has run out, since the guarantees hold on a stalled node too. */
  get #endMs(): number {
    const lastMs = (this.#firstRequestAtMs ?? PLAYED_MS) + PLAYED_MS;
    return Math.min(lastMs, this.#busyAtMs + QUIET_MS, (this.#ranOutAtMs ?? Infinity) + QUIET_MS);
  }
}

function newProcess(): Process {
  return {
    unanswered: new Set(),
    refusals: [],
    frozenMs: { 'for other pods': new Map(), 'for its own eviction': new Map() },
  };
}

function isGrowing({ mibPerSecond, usedMib, peakMib = Infinity }: Racer): boolean {
  return mibPerSecond > 0 && usedMib > 0 && usedMib < peakMib;
}

/** Plays scenes. One that differs from an earlier one only in parts that never came into play would repeat it, and is left out. */
export class Player {
  playedCount = 0;
  readonly #passed = new Set<string>();

  /** The first breach, with the scene and its story; undefined if there is none. */
  async breachIn(scene: Scene): Promise<string | undefined> {
    const keys = [false, true].flatMap((hasExit) =>
      [false, true].map((hasOtherAnswer) => keyOf(scene, { hasExit, hasOtherAnswer })),
    );
    if (keys.some((key) => this.#passed.has(key))) return undefined;

    const referee = new Referee(scene);
    await referee.node.runUntil(() => referee.step());
    this.playedCount += 1;
    const { breach, node, asked } = referee;
    if (breach !== undefined)
      return `${breach}, at ${node.clock.nowMs()} ms\n${JSON.stringify(scene)}\n${node.story}`;

    const hasExit = node.evicted.some((name) => name.startsWith('low'));
    const hasOtherAnswer = asked.some((name) => name !== 'low-0');
    this.#passed.add(keyOf(scene, { hasExit, hasOtherAnswer }));
    return undefined;
  }
}

function keyOf(
  { exit, answers: [first, others], ...rest }: Scene,
  played: Record<'hasExit' | 'hasOtherAnswer', boolean>,
): string {
  return JSON.stringify([rest, first, played.hasExit && exit, played.hasOtherAnswer && others]);
}
