// Plays a story, and checks the guarantees of making room after every step, from what the node knows and not from the agent's state.
import type { RacingNode } from '#test/fakes/eviction/racing-node.ts';
import { letHappen, nodeOf, type RoomStory } from './story.ts';

const STEP_MS = 10;
/** The agent learns of a change at its next tick. */
const NOTICED_MS = 60;
const AFTER_FIRST_REQUEST_MS = 20_000;
const MAX_FROZEN_MS = 5000;
/** What must be left when a slow cause goes. One that is left to the kubelet may use more of it. */
const MIN_LEFT_MIB = { retry: 40, 'pass-over': 20, delete: 20 } as const;

class Play {
  readonly #story: RoomStory;
  readonly node: RacingNode;
  broken: string | undefined;
  #firstRequestMs = Infinity;
  #mishapAtMs = Infinity;
  /** A pod was asked to go after the second leak had become a cause. */
  #isSecondLeakMet = false;
  #frozenMs = 0;
  readonly #done: string[] = [];

  constructor(story: RoomStory) {
    this.#story = story;
    this.node = nodeOf(story);
  }

  /** Returns whether the story is over. */
  step(): boolean {
    const { node } = this;
    const nowMs = node.clock.nowMs();
    if (this.#mishapAtMs === Infinity && nowMs >= this.#firstRequestMs + this.#story.mishapAfterMs) {
      this.#mishapAtMs = nowMs;
      letHappen(this.#story, node);
    }
    const deeds = node.kernel.log.length > this.#done.length ? node.done.slice(this.#done.length) : [];
    for (const deed of deeds) {
      const [verb, pod = ''] = deed.split(' ');
      if (verb === 'POST' || verb === 'DELETE') {
        this.#firstRequestMs = Math.min(this.#firstRequestMs, nowMs);
        this.#isSecondLeakMet ||= node.pod('second').racer.usedMib >= 600;
        this.broken ??= this.#ofRequest(pod, nowMs);
      }
      this.#done.push(deed);
    }
    if (node.kernel.isFrozen(node.pod('cause').cgroup) && !this.#has('POST cause')) this.#frozenMs += STEP_MS;
    if (this.#frozenMs > MAX_FROZEN_MS) this.broken ??= 'the cause is frozen for more than 5 s';
    if (node.leftMib <= 0) this.broken ??= this.#ofNoMemory();
    return this.#isOver(nowMs);
  }

  #isOver(nowMs: number): boolean {
    const { node } = this;
    const isCalm = ['cause', 'second']
      .map((name) => node.pod(name).racer)
      .every((one) => one.usedMib === 0 || one.mibPerSecond === 0);
    const isOver = nowMs > Math.min(this.#firstRequestMs + AFTER_FIRST_REQUEST_MS, 60_000);
    return (
      this.broken !== undefined || node.leftMib <= 0 || isOver || (isCalm && nowMs > this.#mishapAtMs + 2000)
    );
  }

  #has(deed: string): boolean {
    return this.#done.includes(deed);
  }

  #ofRequest(pod: string, nowMs: number): string | undefined {
    const { mishap, isCauseTerminating, setup, mibPerSecond, victims } = this.#story;
    const isAfterMishap = nowMs > this.#mishapAtMs + NOTICED_MS;
    if (isAfterMishap && ['stop file', 'dry-run', 'cause ends'].includes(mishap))
      return `a request is sent after: ${mishap}`;
    if (pod.startsWith('low') && isCauseTerminating && mishap !== 'second leak')
      return 'a pod is evicted for a cause that is terminating';
    const isInGrace = ({ name }: { name: string }): boolean =>
      name !== pod && this.#has(`accept ${name}`) && !this.#has(`kill ${name}/app`);
    if (setup === 'soft' && mishap !== 'second leak' && victims.some(isInGrace))
      return "a second pod is taken before the victim's grace period is cut";
    const isFirstForCause = pod === 'cause' && !this.#has('POST cause');
    // Where nodeqos may not kill, a kubelet that is late with the victim would be as late with the cause.
    const isKubeletLate = setup === 'api' && victims.some(isInGrace);
    if (
      isFirstForCause &&
      !isKubeletLate &&
      mibPerSecond <= 10 &&
      mishap !== 'second leak' &&
      this.node.leftMib < MIN_LEFT_MIB[this.#story.budgetRefused]
    )
      return 'a slow cause goes after the margin of the rule is used up';
    return undefined;
  }

  /** Room may be made for it too. Once the first cause is evicted, the agent waits for that memory, as after any eviction. */
  #isSecondLeakIgnored(): boolean {
    return (
      this.node.pod('second').racer.usedMib > 610 && !this.#isSecondLeakMet && !this.#has('accept cause')
    );
  }

  /** Memory may run out only if evictions are stopped, or if nodeqos may not kill and has evicted what it could. */
  #ofNoMemory(): string | undefined {
    const { mishap, setup, answer, victims } = this.#story;
    if (this.#mishapAtMs < Infinity && (mishap === 'stop file' || mishap === 'dry-run')) return undefined;
    if (setup === 'api') return this.#isSecondLeakIgnored() ? 'another leak is not stopped' : undefined;
    // The lookahead allows for a prompt answer and the kubelet's two seconds, and no more.
    const isDelayed =
      answer !== 'prompt' || mishap === 'restart' || victims.some(({ hasVolume }) => hasVolume);
    return setup === 'lookahead' && isDelayed ? undefined : `memory runs out under ${setup}`;
  }
}

/** The first guarantee that is broken, with the story; undefined if all hold. */
export async function play(story: RoomStory): Promise<string | undefined> {
  const game = new Play(story);
  await game.node.runUntil(() => game.step());
  game.node.stopping.abort();
  const timeline = game.node.timeline.map(([atMs, deed]) => `${atMs} ${deed}`).join(', ');
  return game.broken && `${game.broken}\n${JSON.stringify(story)}\n${timeline}`;
}
