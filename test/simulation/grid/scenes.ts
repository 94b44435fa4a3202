// Every combination of what can happen while pods of high priority grow beside lower ones.
import { derivedThresholds } from '#config/eviction/derived.ts';
import { TAINT_ANSWERS } from '#test/fakes/api-server/node-object.ts';
import { refusal } from '#test/fakes/api-server/scripted-api.ts';
import { BUDGET, BUSY } from '#test/fakes/api-server/scripted-eviction.ts';
import { hard, soft } from '#test/fakes/eviction/eviction.ts';
import { type Racer, RacingNode } from '#test/fakes/eviction/racing-node.ts';
import { SimRandom } from '#test/fakes/simulation/sim-random.ts';

const SIGNAL = 'memory.available';
const HONEST = { availability: 'honest', swap: 'ignore', stall: { share: 0.1, durationMs: 5000 } } as const;

/** A pace, and what a cause has gained at that pace when the first eviction is due. */
const PACES = {
  slow: { mibPerSecond: 10, gainMib: 120 },
  fast: { mibPerSecond: 200, gainMib: 240 },
} as const;
/** A cause that stops takes this much more, which does not fit. */
const PEAK_MIB = 160;
const SMALL = { usedMib: 150 } as const;
const LOWER = {
  none: [],
  large: [{ usedMib: 700 }],
  small: [SMALL, SMALL, SMALL],
  levels: [
    SMALL,
    SMALL,
    { usedMib: 12, priority: -5 },
    { ...SMALL, priority: 100 },
    { ...SMALL, priority: 100 },
  ],
} as const;
/**
 * Pods that are never evicted. Each holds enough to make room for any cause. An agent that overlooked the label or the request would
 * ask for that pod first, and for the critical one once the others are refused at a stated threshold.
 */
const SAFE = {
  critical: { priority: 2_000_000_000 },
  exempt: { priority: -10, labels: { exempt: 'yes' } },
  'within-request': { priority: -10, requestMib: 1100 },
} as const;
const SAFE_MIB = 1000;
/** When the kubelet ends a pod of low priority. One that is `stuck` survives SIGKILL too. */
const EXITS = { 'at once': 200, late: 4500, never: Infinity, stuck: Infinity } as const;
const ANSWERS = {
  'at once': [20],
  late: [4000],
  budget: [20, BUDGET],
  never: [60_000, BUSY],
  'after 2 s': [2000],
  'put off': [20, { ...BUDGET, retryAfterMs: 10_000 }],
  busy: [100, BUSY],
  forbidden: [
    20,
    refusal(403, { message: 'pods is forbidden: User "nodeqos" cannot create resource "pods/eviction"' }),
  ],
} as const;

type Answer = keyof typeof ANSWERS;

interface Cause {
  readonly pace: keyof typeof PACES;
  readonly stops: boolean;
}

export interface Scene {
  readonly causes: readonly Cause[];
  readonly lower: keyof typeof LOWER;
  /** A scene has only one of them, since each pod makes every tick slower. */
  readonly safe: keyof typeof SAFE;
  readonly hasVolume: boolean;
  readonly exit: keyof typeof EXITS;
  /** What the API server answers for the first pod of low priority, and for every other pod. */
  readonly answers: readonly [first: Answer, others: Answer];
  /** What becomes of the taint that keeps room free. */
  readonly taint: (typeof TAINT_ANSWERS)[number];
  readonly hasKubeletThreshold: boolean;
  readonly mishap: 'nothing' | 'stop file' | 'reload' | 'kill' | 'restart' | 'dry-run' | 'cause ends';
  /** The mishap comes this long after the first request. */
  readonly mishapAfterMs: number;
  /** `api` and `lookahead` have `evictor: api`, which neither freezes nor kills. `stated` and `soft` have the user's thresholds. */
  readonly setup: 'protect' | 'api' | 'lookahead' | 'stated' | 'soft';
  readonly budgetRefused: RacingNode['budgetRefused'];
}

type Choices<T> = { readonly [K in keyof T]: readonly T[K][] };

function combinations<T extends object>(choices: Choices<T>): readonly T[] {
  return Object.entries<readonly unknown[]>(choices).reduce<object[]>(
    (all, [name, values]) => all.flatMap((one) => values.map((value) => ({ ...one, [name]: value }))),
    [{}],
  ) as T[];
}

const CAUSES = combinations<Cause>({ pace: ['slow', 'fast'], stops: [true, false] });
const GRID_ANSWERS = ['at once', 'late', 'budget', 'never'] as const;

function inTurn<T>(choices: readonly T[], turn: number): T {
  return choices[Math.floor(turn) % choices.length] as T;
}

/** The parts that come into play in nearly every scene. The time of the mishap, the safe pod and the taint take turns. */
const OPENINGS = combinations<
  Omit<Scene, 'exit' | 'answers' | 'mishapAfterMs' | 'safe' | 'taint'> & { first: Answer }
>({
  causes: CAUSES.flatMap((one, at) => [[one], ...CAUSES.slice(at).map((other) => [one, other])]),
  lower: ['none', 'large', 'small'],
  hasVolume: [false, true],
  first: GRID_ANSWERS,
  hasKubeletThreshold: [true, false],
  mishap: ['nothing', 'stop file', 'reload', 'kill'],
  setup: ['protect'],
  budgetRefused: ['pass-over'],
})
  .filter(({ lower, hasVolume, first }) => lower !== 'none' || (!hasVolume && first === 'at once'))
  .map((one, at) => ({
    ...one,
    mishapAfterMs: inTurn([0, 300, 1500], at),
    safe: inTurn(Object.keys(SAFE) as Scene['safe'][], at / 3),
    taint: inTurn(TAINT_ANSWERS, at / 9),
  }));

const GRID: readonly Scene[] = OPENINGS.flatMap(({ first, ...opening }) =>
  combinations<Pick<Scene, 'exit' | 'answers'>>({
    exit: opening.lower === 'none' ? ['at once'] : ['at once', 'late', 'never'],
    answers: GRID_ANSWERS.map((others) => [first, others] as const),
  }).map((ending) => ({ ...opening, ...ending })),
);

/** A scene of the grid. A varied one also has settings, answers or mishaps that are too many to combine with all the rest. */
function sceneOf(seed: number, isVaried: boolean): Scene {
  const random = new SimRandom(Math.imul(seed, 0x85ebca6b));
  const oneOf = <T>(choices: readonly T[]): T => random.pick(choices) as T;
  const scene = oneOf(GRID);
  if (!isVaried) return scene;
  const answer = (): Answer => (random.chance(0.4) ? 'at once' : oneOf(Object.keys(ANSWERS) as Answer[]));
  return {
    ...scene,
    exit: random.chance(0.15) ? 'stuck' : scene.exit,
    answers: [answer(), answer()],
    mishap: oneOf([scene.mishap, scene.mishap, 'nothing', 'restart', 'dry-run', 'cause ends']),
    mishapAfterMs: random.whole(0, 40) * 100,
    setup: oneOf(['protect', 'protect', 'protect', 'api', 'lookahead', 'stated', 'soft']),
    budgetRefused: oneOf(['pass-over', 'pass-over', 'retry', 'delete']),
    lower: scene.lower === 'small' && random.chance(0.5) ? 'levels' : scene.lower,
  };
}

/** Where memory has to last, the wait for the taint could use it up. */
function withEachTaint(scene: Scene): readonly Scene[] {
  return scene.lower !== 'none' && hasToLast(scene)
    ? TAINT_ANSWERS.map((taint) => ({ ...scene, taint }))
    : [scene];
}

/** The scenes that are played: a sample, or the full size. */
export function scenesOf(isFull: boolean): {
  readonly grid: readonly Scene[];
  readonly varied: readonly Scene[];
} {
  const drawn = (count: number, isVaried: boolean) =>
    Array.from({ length: count }, (_, at) => sceneOf(at + 1, isVaried));
  return {
    grid: isFull ? GRID.flatMap(withEachTaint) : drawn(100, false),
    varied: drawn(isFull ? 4000 : 100, true),
  };
}

/**
 * Whether memory has to last: the agent may evict, freeze and kill, stays up, and every request is accepted at once. Without the
 * names of the pods that it has asked for, this says whether that holds for any that it may choose.
 */
export function hasToLast(scene: Scene, asked: readonly string[] = evictableIn(scene)): boolean {
  const isUndisturbed = ['nothing', 'reload', 'cause ends'].includes(scene.mishap);
  return canKillIn(scene) && isUndisturbed && asked.every((name) => answerFor(name, scene) === 'at once');
}

function evictableIn({ causes, lower }: Scene): readonly string[] {
  return [...causes.map((_, at) => `cause-${at}`), ...LOWER[lower].map((_, at) => `low-${at}`)];
}

function mayKillIn({ setup }: Scene): boolean {
  return setup !== 'api' && setup !== 'lookahead';
}

/**
 * Whether freezing and killing are allowed, and can work. Nothing ends a pod that survives SIGKILL. At a soft threshold nothing may
 * be frozen, so nothing holds a cause while a victim's volume is unmounted.
 */
function canKillIn(scene: Scene): boolean {
  return mayKillIn(scene) && scene.exit !== 'stuck' && !(scene.setup === 'soft' && scene.hasVolume);
}

export function hasStatedThresholds({ setup }: Scene): boolean {
  return setup === 'stated' || setup === 'soft';
}

/** The available memory below which an eviction is due in this scene, while every cause grows. */
export function dueMibOf({ causes, hasKubeletThreshold, setup }: Scene): number {
  const mibPerSecond = causes.reduce((sum, { pace }) => sum + PACES[pace].mibPerSecond, 0);
  const ownMib = Math.max(hasKubeletThreshold ? 132 : 0, 50 + 0.2 * mibPerSecond);
  return { protect: ownMib, api: ownMib, lookahead: 300 + 5 * mibPerSecond, stated: 200, soft: 500 }[setup];
}

/** The node, with the shipped intervals. Its causes start so that they have all gained enough when the first eviction is due. */
export function nodeOf(scene: Scene): RacingNode {
  const { setup, budgetRefused } = scene;
  const paces = scene.causes.map(({ pace, stops }) => ({ ...PACES[pace], stops }));
  const dueAtMs = Math.max(...paces.map(({ gainMib, mibPerSecond }) => (1000 * gainMib) / mibPerSecond));
  const causes = paces.map(
    ({ mibPerSecond, gainMib, stops }, at): Racer => ({
      ...{ name: `cause-${at}`, usedMib: 500, requestMib: 500, priority: 1000, mibPerSecond },
      growsFromMs: 1000 + dueAtMs - (1000 * gainMib) / mibPerSecond,
      peakMib: stops ? 500 + gainMib + PEAK_MIB : undefined,
    }),
  );
  const lower = LOWER[scene.lower].map(
    (pod, at): Racer => ({
      ...{ name: `low-${at}`, ...pod, mibPerSecond: 0, hasVolume: scene.hasVolume },
      ...{ kubeletMs: EXITS[scene.exit], isStuck: scene.exit === 'stuck' },
    }),
  );
  const safe = { name: scene.safe, usedMib: SAFE_MIB, mibPerSecond: 0, ...SAFE[scene.safe] };
  const node = new RacingNode(
    paces.reduce((sum, { gainMib }) => sum + gainMib, dueMibOf(scene)),
    [...causes, ...lower, safe],
  );
  const mayKill = mayKillIn(scene);
  const intervals = { intervalMs: 1000, minIntervalMs: 100, pollMemory: true };
  Object.assign(node, { budgetRefused, mayKill, intervals, kubeletMs: 2000, stepMs: 20 });
  node.object.answer = scene.taint;
  node.policy = {
    ...node.policy,
    evictsGrowingPod: true,
    protected: { namespaces: [], labels: new Map(Object.entries(SAFE.exempt.labels)) },
    thresholds: thresholdsOf(scene),
    maxPodGracePeriodSeconds: 30,
    retriesBudgets: budgetRefused === 'retry' || undefined,
    neverKills: mayKill ? undefined : true,
    accounting: hasStatedThresholds(scene) ? undefined : HONEST,
    lookaheadMs: setup === 'lookahead' ? 5000 : undefined,
  };
  for (const { name } of [...causes, ...lower]) node.webhooks.set(name, ANSWERS[answerFor(name, scene)]);
  return node;
}

function answerFor(name: string, { answers: [first, others] }: Scene): Answer {
  return name === 'low-0' ? first : others;
}

function thresholdsOf({ setup, hasKubeletThreshold }: Scene): RacingNode['policy']['thresholds'] {
  if (setup === 'stated') return [hard(SIGNAL, '200Mi')];
  if (setup === 'soft') return [soft(SIGNAL, '500Mi', 1), hard(SIGNAL, '200Mi')];
  const ofKubelet = hasKubeletThreshold ? [hard(SIGNAL, '100Mi')] : [];
  return derivedThresholds(ofKubelet, { hasKubelet: true, capacityBytes: 8n << 30n }, 'honest');
}

export const DOWN_MS = 1000;

export function letHappen({ mishap }: Scene, node: RacingNode): void {
  if (mishap === 'stop file') node.stopFile = '/var/lib/nodeqos/stop-evictions';
  if (mishap === 'dry-run') node.evictions = 'dry';
  if (mishap === 'reload' || mishap === 'dry-run') node.agent.reload();
  if (mishap === 'kill') node.restart('SIGKILL', DOWN_MS);
  if (mishap === 'restart') node.restart('SIGTERM', DOWN_MS);
  if (mishap === 'cause ends') node.pod('cause-0').racer.endsAtMs ??= node.clock.nowMs();
}
