// A seeded story of making room: a pod of high priority grows beside lower ones, and things go wrong meanwhile.
import { derivedThresholds } from '#config/eviction/derived.ts';
import { refusal } from '#test/fakes/api-server/scripted-api.ts';
import { BUDGET, BUSY } from '#test/fakes/api-server/scripted-eviction.ts';
import { hard, soft } from '#test/fakes/eviction/eviction.ts';
import { type Racer, RacingNode } from '#test/fakes/eviction/racing-node.ts';
import { SimRandom } from '#test/fakes/simulation/sim-random.ts';

const SIGNAL = 'memory.available';
const NODE = { hasKubelet: true, capacityBytes: 8n << 30n };
const HONEST = { availability: 'honest', swap: 'ignore', stall: { share: 0.1, durationMs: 5000 } } as const;
const FAILED = refusal(500, { message: 'the webhook failed' });

const SETUPS = ['auto', 'auto', 'auto', 'api', 'lookahead', 'soft'] as const;
/** How the API server answers for the pods of low priority. */
const ANSWERS = {
  prompt: undefined,
  budget: [100, BUDGET],
  'put off': [20, { ...BUDGET, retryAfterMs: 10_000 }],
  busy: [100, BUSY],
  failing: [100, FAILED],
  hanging: [10_000, FAILED],
} as const;
const MISHAPS = [
  'none',
  'none',
  'stop file',
  'dry-run',
  'reload',
  'restart',
  'cause ends',
  'second leak',
] as const;

export interface RoomStory {
  /** `api` and `lookahead` have `evictor: api`, which neither freezes nor kills. `soft` has a soft and a hard threshold. */
  readonly setup: (typeof SETUPS)[number];
  readonly mibPerSecond: number;
  readonly victims: readonly Racer[];
  readonly answer: keyof typeof ANSWERS;
  readonly answerMs: number;
  readonly budgetRefused: RacingNode['budgetRefused'];
  readonly kubeletMs: number;
  readonly isCauseTerminating: boolean;
  /** It happens this long after the first request. */
  readonly mishap: (typeof MISHAPS)[number];
  readonly mishapAfterMs: number;
}

export function storyOf(seed: number): RoomStory {
  const random = new SimRandom(Math.imul(seed, 0x85ebca6b));
  const oneOf = <T>(choices: readonly T[]): T => random.pick(choices) as T;
  const setup = oneOf(SETUPS);
  const victims = Array.from({ length: oneOf([1, 1, 4]) }, (_, at) => ({
    name: `low-${at}`,
    usedMib: setup === 'soft' ? 600 : oneOf([120, 2000, 2000]),
    mibPerSecond: 0,
    hasVolume: random.chance(0.3),
  }));
  const isPrompt = random.chance(setup === 'auto' ? 0.4 : 0.85);
  return {
    setup,
    mibPerSecond: oneOf({ auto: [10, 40, 200], api: [10], lookahead: [150], soft: [100] }[setup]),
    victims,
    answer: isPrompt ? 'prompt' : oneOf(Object.keys(ANSWERS) as RoomStory['answer'][]),
    answerMs: oneOf([20, 100, 300]),
    budgetRefused: oneOf(['pass-over', 'retry', 'retry', 'delete']),
    kubeletMs: {
      auto: oneOf([500, 2000, 25_000]),
      api: oneOf([2000, 25_000]),
      lookahead: 2000,
      soft: 30_000,
    }[setup],
    isCauseTerminating: setup === 'auto' && random.chance(0.1),
    mishap: setup === 'api' && random.chance(0.5) ? 'second leak' : oneOf(MISHAPS),
    mishapAfterMs: random.whole(1, 15) * 100,
  };
}

/** The node, about a second before its cause has gained enough to count. */
export function nodeOf(story: RoomStory): RacingNode {
  const { setup, mibPerSecond, victims, answerMs, budgetRefused, kubeletMs } = story;
  const leftMib = { auto: 250 + mibPerSecond, api: 250, lookahead: 1500, soft: 1200 }[setup];
  const important = { usedMib: 500, requestMib: 500, priority: 1000 };
  const node = new RacingNode(leftMib, [
    { ...important, name: 'cause', mibPerSecond, endsAtMs: story.isCauseTerminating ? 100_000 : undefined },
    { ...important, name: 'second', mibPerSecond: 0 },
    ...victims,
  ]);
  Object.assign(node, { answerMs, budgetRefused, kubeletMs, mayKill: setup === 'auto' || setup === 'soft' });
  node.policy = {
    ...node.policy,
    evictsCause: true,
    thresholds:
      setup === 'soft'
        ? [soft(SIGNAL, '1000Mi', 1), hard(SIGNAL, '200Mi')]
        : derivedThresholds([hard(SIGNAL, '100Mi')], NODE, 'kubelet'),
    maxPodGracePeriodSeconds: 30,
    retriesBudgets: budgetRefused === 'retry' || undefined,
    neverKills: node.mayKill ? undefined : true,
    ...(setup === 'lookahead' && { accounting: HONEST, lookaheadMs: 5000 }),
  };
  const answer = ANSWERS[story.answer];
  for (const { name } of victims) if (answer !== undefined) node.webhooks.set(name, answer);
  return node;
}

export function letHappen({ mishap }: RoomStory, node: RacingNode): void {
  const cause = node.pod('cause').racer;
  if (mishap === 'stop file') node.stopFile = '/var/lib/nodeqos/stop-evictions';
  if (mishap === 'dry-run') node.evictions = 'dry';
  if (mishap === 'reload' || mishap === 'dry-run') node.step.thaw();
  if (mishap === 'restart') node.restart(100);
  if (mishap === 'cause ends') cause.endsAtMs = node.clock.nowMs();
  if (mishap !== 'second leak') return;
  cause.mibPerSecond = 0;
  node.pod('second').racer.mibPerSecond = 20;
}
