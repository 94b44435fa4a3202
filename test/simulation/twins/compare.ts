import { Judge, type Verdict, WRONG } from './judge.ts';
import type { Life, LifePod, LifeStep } from './life.ts';
import { playProtected } from './protect.ts';
import { type Death, Twin } from './twin.ts';

/** A pod that is worse off under `protect`. */
export interface Loss {
  readonly name: string;
  readonly verdict: Verdict;
  /** The agent ended it, and what was growing would have stopped above the floor. */
  readonly wouldHaveFitted?: boolean;
}

export interface Comparison {
  readonly life: Life;
  readonly alone: Twin;
  readonly protect: Twin;
  readonly losses: readonly Loss[];
}

/** Plays a story with the kubelet alone and with the agent, and compares the dead. */
export async function compareTwins(life: Life): Promise<Comparison> {
  const alone = new Twin(life);
  while (!alone.isOver) alone.time.next();
  const byKubelet = new Map<string, Verdict>();
  const protect: Twin = new Twin(life, (pod) => {
    byKubelet.set(pod.spec.name, new Judge(protect).verdictOn(pod));
  });
  const judge = new Judge(protect);
  const chosen = new Map<string, Loss>();
  const ended = new Set<string>();
  const losses: Loss[] = [];
  await playProtected(protect, {
    // The node can change before the API server has answered, so a choice is judged when it is made.
    chooses: (pod) => {
      const { name } = pod.spec;
      if (ended.has(name)) return;
      chosen.set(name, { name, verdict: judge.verdictOn(pod), wouldHaveFitted: judge.wouldFit });
    },
    ends: (pod) => {
      const { name } = pod.spec;
      if (ended.has(name)) return;
      ended.add(name);
      protect.dies(pod, 'agent');
    },
    freezes: (pod) => {
      const { name } = pod.spec;
      protect.say(`${name} is frozen`);
      if (!judge.isGrowing(pod)) losses.push({ name, verdict: 'frozen though it was not growing' });
    },
  });
  for (const death of firstDeaths(protect).filter(({ name }) => !hasLost(alone, name))) {
    const loss = death.by === 'agent' ? chosen.get(death.name) : undefined;
    const { name } = death;
    losses.push(loss ?? { name, verdict: verdictOnOthers(death, byKubelet.get(name), alone, protect) });
  }
  return { life, alone, protect, losses };
}

export function isWrong({ verdict }: Loss): boolean {
  return WRONG.some((wrong) => wrong === verdict);
}

/** How many pods other than its leaker a twin lost, in a story with a leak. */
export function bystandersOfLeak(twin: Twin): number {
  const leak = twin.life.steps.find((step) => step.kind === 'leak');
  if (leak === undefined) return 0;
  return firstDeaths(twin).filter(({ name, atMs }) => name !== leak.name && atMs >= leak.atSeconds * 1000)
    .length;
}

export function firstDeaths({ deaths }: Twin): readonly Death[] {
  return deaths.filter((death) => deaths.find(({ name }) => name === death.name) === death);
}

function hasLost({ deaths }: Twin, name: string, byMs = Infinity): boolean {
  return deaths.some((death) => death.name === name && death.atMs <= byMs);
}

/** Once the twins have lost different pods, the next shortage meets two different nodes. */
function verdictOnOthers(
  { name, atMs, by, leftMi }: Death,
  ofKubelet: Verdict | undefined,
  alone: Twin,
  protect: Twin,
): Verdict {
  const hasLostMore = (one: Twin, other: Twin): boolean =>
    one.deaths.some(
      (death) => death.name !== name && death.atMs <= atMs && !hasLost(other, death.name, atMs),
    );
  if (by === 'kubelet' && ofKubelet === 'case 1: growth into a request' && hasLostMore(alone, protect))
    return 'case 1, by the kubelet, where another pod was saved';
  // A file that thrashes on the fuller node becomes active on this one, and the kubelet counts that as used.
  const isForCache = by === 'kubelet' && leftMi > protect.life.node.thresholdMi;
  return isForCache && hasLostMore(protect, alone)
    ? 'by the kubelet, for page cache that an earlier eviction made room for'
    : 'by the kubelet or the kernel';
}

/** The story and what became of it, for a person. */
export function accountOf({ life, alone, protect, losses }: Comparison): string {
  const { capacityMi, reservedMi, thresholdMi, systemMi } = life.node;
  const section = (title: string, lines: readonly string[]) => [
    `  ${title}`,
    ...lines.map((line) => `    ${line}`),
  ];
  return [
    `Seed ${life.seed}: ${losses.map(({ name, verdict }) => `${name} (${verdict})`).join(', ') || 'no loss'}`,
    `  ${capacityMi}Mi, ${reservedMi}Mi reserved, ${systemMi}Mi outside the pods, ${life.leftMi}Mi left, threshold ${thresholdMi}Mi`,
    ...section(
      'Pods',
      life.pods.map((pod) => podText(pod, life)),
    ),
    ...section(
      'Steps',
      life.steps.map((step) => `${step.atSeconds} s: ${stepText(step, life)}`),
    ),
    ...section('With the kubelet alone', alone.account),
    ...section('Under protect', protect.account),
  ].join('\n');
}

function podText({ name, owner, usedMi, requestMi, limitMi, priority }: LifePod, { budgets }: Life): string {
  const limit = limitMi === undefined ? '' : `, limit ${limitMi}Mi`;
  return `${name} uses ${usedMi}Mi, request ${requestMi}Mi${limit}, priority ${priority}${budgets.includes(owner) ? ', budget' : ''}`;
}

function stepText(step: LifeStep, life: Life): string {
  switch (step.kind) {
    case 'start':
      return `${podText(step.pod, life)}, starts at ${step.pod.startMiPerSecond}Mi/s`;
    case 'delete':
      return `${step.name} is deleted`;
    case 'burst':
      return `${step.name} takes ${step.mi}Mi at ${step.miPerSecond}Mi/s${step.holdSeconds === undefined ? '' : ` for ${step.holdSeconds} s`}`;
    case 'leak':
      return `${step.name} leaks ${step.miPerSecond}Mi/s`;
    case 'file':
      return `${step.name} has a file of ${step.mi}Mi to ${step.use}`;
    case 'service':
      return `a service takes ${step.mi}Mi at ${step.miPerSecond}Mi/s`;
  }
}
