// Places the new pods of several workloads on one cluster, in one order.

import { podName } from '#agent/decide/pods/pod.ts';
import { priorityOf } from '#agent/decide/pods/priority.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { byNumber, reversed } from '#agent/text/ordered-by.ts';
import { type Cluster, withNomination, withPodBound, withPodsGone, withPreemption } from '../fit/cluster.ts';
import { type Cycle, runCycle, victimsOf } from '../preempt/cycle.ts';
import { withAlternatives, withCurrentNomination } from '../preempt/queue.ts';
import { type ArrivalStep, type Arrivals, HOOK_ORDER } from './arrivals.ts';
import type { Order } from './order.ts';

/** The scheduling cycles of each new pod, by name. A pod whose predecessor stays pending has none. */
export type Cycles = ReadonlyMap<string, readonly Cycle[]>;

interface Sequence {
  readonly steps: readonly ArrivalStep[];
  /** Set if placing may end before this sequence has run. */
  readonly isOptional?: true;
  /** This sequence's pods keep running until the listed sequences have created every pod that does not wait for an earlier one. */
  readonly outlasts?: readonly Sequence[];
  done: number;
}

interface WaitingPod {
  readonly pod: SchedulingPod;
  readonly sequence: Sequence;
}

/** A pseudo-sequence for the event that the victims' grace periods end. */
const VICTIMS_END: Sequence = { steps: [], done: 0 };

/** Schedules all new pods in one order. Helm's pre-hooks come first, and the rest of the release follows only if they have all run. */
export function placeAll(workloads: readonly Arrivals[], start: Cluster, order: Order): Cycles {
  const placing = new Placing(start, order);
  const before = hooksAt(workloads, 'pre');
  const running: Sequence[] = [];
  for (const one of before) {
    if (isAwaited(one)) {
      const awaited = { ...sequenceOf(awaitedHookSteps(one)), outlasts: running };
      placing.run([...running, awaited], []);
      if (awaited.done < awaited.steps.length) return placing.cycles;
    } else running.push(...one.sequences.map(sequenceOf));
  }
  const rest = workloads.filter((one) => !isAwaited(one) && !before.includes(one));
  const others = [...running, ...rest.flatMap(({ sequences }) => sequences.map(sequenceOf))];
  const after = hooksAt(workloads, 'post').filter(isAwaited).flatMap(awaitedHookSteps);
  // Helm does not wait for the release's pods before it creates the post-hooks.
  placing.run(
    [...others, { ...sequenceOf(after), outlasts: others }],
    workloads.flatMap(({ mayLeave }) => mayLeave),
  );
  return placing.cycles;
}

function sequenceOf(steps: readonly ArrivalStep[]): Sequence {
  return { steps, done: 0 };
}

function isStarting({ steps, done }: Sequence): boolean {
  const next = steps[done];
  return next !== undefined && (done === 0 || next.waits !== true);
}

function hooksAt(workloads: readonly Arrivals[], time: 'pre' | 'post'): readonly Arrivals[] {
  return workloads
    .flatMap((one) => (one.hook?.times.includes(time) === true ? { ...one.hook, one } : []))
    .sort(HOOK_ORDER)
    .map(({ one }) => one);
}

function isAwaited({ hook }: Arrivals): boolean {
  return hook?.isAwaited === true;
}

/** The pods of an awaited hook arrive, run and end before those of the next. */
function awaitedHookSteps({ sequences, newPods }: Arrivals): readonly ArrivalStep[] {
  return [...sequences.flat(), { leave: newPods, waits: true }];
}

class Placing {
  readonly cycles = new Map<string, readonly Cycle[]>();
  readonly #order: Order;
  #cluster: Cluster;
  #waiting: WaitingPod[] = [];
  #terminating: SchedulingPod[] = [];
  /** One sequence for each old pod that may terminate at any time. */
  readonly #optional: Sequence[] = [];
  /** Whether anything has happened since the waiting pods were last tried. */
  #hasChanged = false;

  constructor(start: Cluster, order: Order) {
    this.#cluster = start;
    this.#order = order;
  }

  /** Runs the sequences until every pod has a node or nothing changes any more. */
  run(sequences: readonly Sequence[], mayLeave: readonly SchedulingPod[]): void {
    this.#letGo(mayLeave);
    for (;;) {
      const ready = [...sequences, VICTIMS_END, ...this.#optional].filter((one) => this.#isReady(one));
      const next = ready.every(({ isOptional }) => isOptional) ? undefined : this.#order.next(ready);
      if (next === undefined) return;
      if (next === VICTIMS_END) this.#retry();
      else this.#advance(next);
    }
  }

  #letGo(pods: readonly SchedulingPod[]): void {
    for (const pod of pods) this.#optional.push({ ...sequenceOf([{ leave: [pod] }]), isOptional: true });
  }

  #isReady(sequence: Sequence): boolean {
    if (sequence === VICTIMS_END) return this.#hasChanged && this.#waiting.length > 0;
    const step = sequence.steps[sequence.done];
    if (step?.waits !== true) return step !== undefined;
    if (step.leave !== undefined && sequence.outlasts?.some(isStarting) === true) return false;
    return !this.#waiting.some((one) => one.sequence === sequence);
  }

  #advance(sequence: Sequence): void {
    const { arrives, leave = [], mayLeave = [] } = sequence.steps[sequence.done] ?? {};
    sequence.done += 1;
    this.#remove(leave);
    this.#letGo(mayLeave);
    if (arrives !== undefined) this.#schedule({ pod: arrives, sequence });
  }

  /** Removes the victims, and gives each waiting pod another scheduling cycle. */
  #retry(): void {
    this.#remove(this.#terminating.splice(0));
    this.#hasChanged = false;
    const queue = this.#waiting.splice(0).sort(reversed(byNumber(({ pod }) => priorityOf(pod))));
    for (let [first] = queue; first !== undefined; [first] = queue) {
      const priority = priorityOf(first.pod);
      const next = this.#order.pick(queue.filter(({ pod }) => priorityOf(pod) === priority)) ?? first;
      queue.splice(queue.indexOf(next), 1);
      this.#schedule(next);
    }
  }

  /** Removes pods from their nodes. It matches by name, since a pod is copied when it is bound or becomes a victim. */
  #remove(pods: readonly SchedulingPod[]): void {
    const { nodes, assumed } = this.#cluster;
    const gone = pods.flatMap((pod) => {
      const isSame = (one: SchedulingPod): boolean => podName(one) === podName(pod);
      return nodes.get(pod.nodeName ?? assumed.find(isSame)?.nodeName ?? '')?.pods.filter(isSame) ?? [];
    });
    const left = withPodsGone(this.#cluster, gone);
    this.#cluster =
      gone.length === 0 ? left : { ...left, assumed: assumed.filter((one) => !gone.includes(one)) };
    this.#hasChanged ||= gone.length > 0;
  }

  #schedule({ pod: queued, sequence }: WaitingPod): void {
    const pod = withCurrentNomination(queued, this.#cluster);
    const cycle = this.#cycleOf(pod);
    this.cycles.set(podName(pod), [...(this.cycles.get(podName(pod)) ?? []), cycle]);
    if (cycle.outcome === 'not-needed') {
      this.#cluster = withPodBound(this.#cluster, pod, cycle.node.name);
      this.#hasChanged = true;
    } else if (cycle.outcome === 'planned') {
      const nominee = { ...pod, nominatedNodeName: cycle.node.name };
      const cleared = withNomination(this.#cluster, pod, undefined);
      this.#cluster = withPreemption(cleared, nominee, cycle.node.name, victimsOf(cycle));
      this.#terminating.push(...victimsOf(cycle));
      this.#waiting.push({ pod: nominee, sequence });
      this.#hasChanged = true;
    } else {
      if (cycle.outcome === 'no-candidate') this.#cluster = withNomination(this.#cluster, pod, undefined);
      this.#waiting.push({ pod, sequence });
    }
  }

  /** Where the scheduler would pick among equal nodes at random, `order` picks. */
  #cycleOf(pod: SchedulingPod): Cycle {
    const { cycle, alternatives } = withAlternatives(runCycle(pod, this.#cluster));
    const node = this.#cluster.nodes.get(this.#order.pick(alternatives) ?? '')?.node;
    if (node === undefined) return cycle;
    if (cycle.outcome === 'planned')
      return { ...cycle, node, found: cycle.search.victimsOn(node) ?? cycle.found };
    return cycle.outcome === 'not-needed' ? { ...cycle, node } : cycle;
  }
}
