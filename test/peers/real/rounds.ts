import type { Api } from '#test/cluster/api.ts';
import {
  bestNodes,
  type CasePod,
  type GroupAnswer,
  isPending,
  isPendingMember,
  type Manifest,
  nameOf,
  podManifest,
} from '../case.ts';
import type { ComponentLog, LogEntry } from './component-log.ts';
import { create, remove } from './objects.ts';
import { ATTEMPT, BOUND, FINAL_SCORE, UNSCHEDULABLE } from './scheduler-answer.ts';
import { PAUSE_POD } from './scheduler-pause.ts';

const GROUP_ATTEMPT = 'Attempting to schedule pod group';
const GROUP_SCHEDULED = 'Successfully scheduled a pod group';
const ERROR = 'Error scheduling pod; retrying';
const PREEMPTED = 'Preemptor Pod preempted victim Pod';
const ALREADY_TERMINATING = 'Victim Pod is already being deleted, skipping the API call for it';

/** Waits until every pod that has got a node is bound, which happens outside the scheduling loop. */
export async function bindings(log: ComponentLog): Promise<void> {
  const logged = (wanted: string): LogEntry['fields'][] =>
    log.entries.filter(({ message }) => message === wanted).map(({ fields }) => fields);
  const failed = [...logged(UNSCHEDULABLE), ...logged(ERROR)].map(({ pod }) => pod);
  const singles = logged(ATTEMPT).filter(({ pod = '' }) => pod !== PAUSE_POD && !failed.includes(pod));
  const count = logged(GROUP_SCHEDULED).reduce(
    (sum, { scheduledPods }) => sum + Number(scheduledPods),
    singles.length,
  );
  await log.find('the last binding', () => logged(BOUND).length >= count);
}

/**
 * Lets the scheduler settle on a group. In a round, the group and every other pending pod take their turn in the queue. Between
 * rounds the scheduler is paused, and this class plays the kubelets.
 */
export class Rounds {
  readonly #api: Api;
  readonly #group: string;
  readonly #pods: readonly CasePod[];
  readonly #victims = new Set<string>();
  readonly #placement = new Map<string, string>();
  readonly #details: string[] = [];
  #wasIdle = false;

  constructor(api: Api, group: string, pods: readonly CasePod[]) {
    this.#api = api;
    this.#group = group;
    this.#pods = pods;
  }

  /** Takes the log of a round, and prepares the next one. If there is no need for one, it removes all pods and returns true. */
  async finishRound(entries: readonly LogEntry[]): Promise<boolean> {
    this.#read(entries);
    const names = this.#pods.map(({ name }) => name);
    const stored = (await this.#api.list<Manifest>('/api/v1/pods'))
      .map((pod) => ({ ...pod, apiVersion: 'v1', kind: 'Pod' }))
      .filter((pod) => names.includes(nameOf(pod)));
    const waiting = stored.filter(({ spec }) => spec?.['nodeName'] === undefined);
    const nominations = new Map(
      waiting.map((pod) => [nameOf(pod), pod.status?.['nominatedNodeName'] as string | undefined]),
    );
    this.#note(
      'nominated',
      [...nominations].flatMap(([name, node]) => (node === undefined ? [] : `${name}=${node}`)),
    );
    const hasActed = entries.some(({ message }) => [BOUND, PREEMPTED].includes(message));
    // A preemption without victims only nominates. That counts once, since the scheduler may repeat it for ever.
    const isTerminating = stored.some(({ metadata }) => 'deletionTimestamp' in metadata);
    const isNominated = !isTerminating && [...nominations.values()].some((node) => node !== undefined);
    const hasMoved = hasActed || (isNominated && !this.#wasIdle);
    this.#wasIdle = !hasActed && !isTerminating;
    const ending = hasMoved ? [] : stored.filter(({ metadata }) => 'deletionTimestamp' in metadata);
    const next = this.#pods.filter((pod) => isPending(pod) && nominations.has(pod.name));
    if (!next.some(isPendingMember) || (!hasMoved && ending.length === 0)) {
      await remove(this.#api, stored);
      return true;
    }
    this.#note('gone', ending.map(nameOf));
    // A pod that is created again has no backoff, so the order of the next round does not depend on the clock.
    await remove(this.#api, [...ending, ...waiting]);
    for (const pod of next)
      await create(
        this.#api,
        podManifest({ ...pod, status: { nominatedNodeName: nominations.get(pod.name) } }),
      );
    return false;
  }

  answer(): GroupAnswer {
    const withoutVictims = this.#placement.size > 0 ? 'not-needed' : 'not-placed';
    return {
      outcome: this.#victims.size > 0 ? 'planned' : withoutVictims,
      victims: [...this.#victims].sort(),
      placement: Object.fromEntries([...this.#placement].sort()),
      details: this.#details,
    };
  }

  /** Bindings are logged after their cycle, so they are listed for the whole round. */
  #read(entries: readonly LogEntry[]): void {
    const members = this.#pods.filter(isPendingMember).map(({ name }) => name);
    const bound = entries.flatMap(({ message, fields: { pod = '', node = '' } }) =>
      message === BOUND ? [{ pod, node }] : [],
    );
    for (const { pod, node } of bound.filter((one) => members.includes(one.pod)))
      this.#placement.set(pod, node);
    for (const cycle of cyclesIn(entries)) {
      const { pod, podGroup } = cycle[0]?.fields ?? {};
      const victims = cycle.flatMap(({ message, fields: { victim = '' } }) =>
        [PREEMPTED, ALREADY_TERMINATING].includes(message) ? [victim] : [],
      );
      if (podGroup === this.#group) for (const victim of victims) this.#victims.add(victim);
      const placed = cycle.flatMap(({ message, fields }) =>
        message === GROUP_SCHEDULED
          ? [`${fields['scheduledPods'] ?? ''} of ${fields['podGroup'] ?? ''}`]
          : [],
      );
      this.#note('equal scores', [...new Set(drawsIn(cycle))]);
      this.#note(`${podGroup ?? pod ?? ''} places`, placed);
      this.#note(`${podGroup ?? pod ?? ''} preempts`, victims);
    }
    this.#note(
      'bound',
      bound.map(({ pod, node }) => `${pod}=${node}`),
    );
    const errors = entries.flatMap(({ message, fields: { pod, err = '' } }) =>
      message.startsWith('Error scheduling') && pod !== PAUSE_POD ? [err.replaceAll('\\"', "'")] : [],
    );
    this.#note('errors', [...new Set(errors)]);
  }

  /** Leaves out what says nothing, or only repeats the line before it. */
  #note(what: string, items: readonly string[]): void {
    const line = `${what}: ${items.toSorted().join(', ')}`;
    if (items.length > 0 && line !== this.#details.at(-1)) this.#details.push(line);
  }
}

/** The pods for which several nodes had the best score, also in placements that were only tried. */
function drawsIn(cycle: readonly LogEntry[]): readonly string[] {
  let scores: Record<string, number> = {};
  return cycle.flatMap(({ message, fields: { pod = '', node = '', score } }, index) => {
    if (message !== FINAL_SCORE) return [];
    scores[node] = Number(score);
    if (cycle[index + 1]?.message === FINAL_SCORE) return [];
    const best = bestNodes(scores);
    scores = {};
    return best.length > 1 ? [`${pod}=${best.join('|')}`] : [];
  });
}

function cyclesIn(entries: readonly LogEntry[]): readonly (readonly LogEntry[])[] {
  const starts = entries.flatMap(({ message }, index) =>
    [ATTEMPT, GROUP_ATTEMPT].includes(message) ? [index] : [],
  );
  return starts.map((start, index) => entries.slice(start, starts[index + 1]));
}
