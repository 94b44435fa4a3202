// Features of the other pods: budgets, resizes, terminations, nominations and the queue.
import { type CasePod, container, HOSTNAME, type Labels, referenceOf } from '../case.ts';
import { antiAffinity, labelSelector } from './constraints.ts';
import { APPS, type Dice, type Draft, specify, timestamp } from './draft.ts';

export function budgets({ dice, objects, running }: Draft): void {
  const made = dice.times(2, 4, (index) => ({
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { namespace: 'a', name: `budget-${index + 1}` },
    spec: {
      minAvailable: 1,
      selector: dice.chance(0.4)
        ? { matchLabels: { rev: dice.one(['1', '2']) } }
        : labelSelector(dice, dice.one(APPS)),
    },
    status: {
      disruptionsAllowed: dice.one([0, 1, 1, 2]),
      ...(dice.chance(0.15) && {
        disruptedPods: { [referenceOf(dice.one(running).name).name]: timestamp(50) },
      }),
    },
  }));
  objects.push(...made);
}

function randomRequests(dice: Dice): Labels {
  return {
    ...(dice.chance(0.9) && { cpu: dice.one(['250m', '500m', '1', '1500m']) }),
    ...(dice.chance(0.5) && { memory: dice.one(['256Mi', '1Gi']) }),
  };
}

export function resizes({ dice, running }: Draft): void {
  const statuses = (containers: readonly Record<string, unknown>[]): object[] =>
    containers
      .filter(() => dice.chance(0.85))
      .map(({ name }) => ({
        name,
        ...(dice.chance(0.8) && { resources: dice.chance(0.9) ? { requests: randomRequests(dice) } : {} }),
        ...(dice.chance(0.7) && { allocatedResources: randomRequests(dice) }),
      }));
  for (const pod of dice.some(running, 2, 4)) {
    const containers = dice.times(1, 2, (index) => container(`c${index}`, randomRequests(dice)));
    const initContainers = dice.times(0, dice.whole(0, 2), (index) => ({
      ...container(`init${index}`, randomRequests(dice)),
      ...(dice.chance(0.6) && { restartPolicy: 'Always' }),
    }));
    const reason = dice.one(['Infeasible', 'Infeasible', 'Deferred']);
    delete pod.requests;
    specify(pod, { containers, initContainers });
    pod.status = {
      containerStatuses: statuses(containers),
      initContainerStatuses: statuses(initContainers),
      ...(dice.chance(0.5) && { conditions: [{ type: 'PodResizePending', status: 'True', reason }] }),
    };
  }
}

export function terminate(pod: CasePod, isPreempted: boolean): void {
  pod.metadata = { deletionTimestamp: timestamp(120) };
  const conditions = [{ type: 'DisruptionTarget', status: 'True', reason: 'PreemptionByScheduler' }];
  pod.status = isPreempted ? { conditions } : {};
}

export function endingPods({ dice, running }: Draft): void {
  for (const pod of dice.some(running, 1, 2)) {
    if (dice.chance(0.75)) terminate(pod, false);
    else pod.status = { phase: dice.one(['Succeeded', 'Failed']) };
  }
}

/** A running pod that asks for more than it has been given. */
function grow(dice: Dice, pod: CasePod, condition: object): void {
  const given = pod.requests;
  const status = { name: 'c', resources: { requests: given }, allocatedResources: given };
  pod.requests = {
    ...given,
    cpu: String(Number(given?.['cpu']) + dice.one([0.5, 1, 1, 2, 3])),
    ...(given?.['memory'] !== undefined && dice.chance(0.3) && { memory: dice.one(['3Gi', '6Gi']) }),
  };
  pod.status = {
    containerStatuses: [status],
    conditions: [{ status: 'True', lastTransitionTime: timestamp(50), ...condition }],
  };
}

const DEFERRED = { type: 'PodResizePending', reason: 'Deferred' };

/** Turns the pending pod into one that runs on the first node, and whose resize was deferred before any pending pod arrived. */
export function deferredResize({ dice, nodes, wanted, running, pending }: Draft): void {
  for (const { name, allocatable } of nodes.slice(0, 1)) {
    Object.assign(wanted, {
      node: name,
      start: timestamp(30),
      metadata: { creationTimestamp: timestamp(30) },
    });
    const cpu = Number(allocatable['cpu']) + Number(wanted.requests?.['cpu']);
    Object.assign(allocatable, { cpu: String(cpu), pods: '110' });
  }
  grow(dice, wanted, DEFERRED);
  running.push(...pending.splice(0));
}

export function resizePreemptionPolicy({ dice, nodes }: Draft): void {
  const disableResizePreemption = dice.chance(0.8) ? ['example.com/autoscaler'] : [];
  specify(dice.one(nodes), { podPreemptionPolicy: { disableResizePreemption } });
}

function neighbours(draft: Draft): readonly CasePod[] {
  return draft.podsOn(draft.wanted.node).filter((pod) => pod !== draft.wanted);
}

export function terminatingNeighbour(draft: Draft): void {
  terminate(draft.dice.one(neighbours(draft)), draft.dice.chance(0.6));
}

/** If one of them preempted first, the next cycle would race with the news that its victims are terminating. */
export function resizingNeighbours(draft: Draft): void {
  const { dice, wanted } = draft;
  const states = [DEFERRED, DEFERRED, { ...DEFERRED, reason: 'Infeasible' }, { type: 'PodResizeInProgress' }];
  for (const pod of dice.some(neighbours(draft), 1, 2)) {
    grow(dice, pod, dice.one(states));
    if ((pod.priority ?? 0) >= (wanted.priority ?? 0)) specify(pod, { preemptionPolicy: 'Never' });
  }
}

/** For the same reason, this pod does not preempt if it is ahead in the queue. */
export function nominatedNeighbour(draft: Draft): void {
  const { dice, wanted } = draft;
  const pod = draft.pod('a/nominated', dice.one([2, wanted.priority ?? 0, 2000]));
  pod.status = { nominatedNodeName: wanted.node };
  specify(pod, {
    nodeSelector: { [HOSTNAME]: wanted.node },
    ...(pod.priority === 2000 && { preemptionPolicy: 'Never' }),
  });
  draft.pending.push(pod);
}

export function withoutRequests({ dice, running, wanted }: Draft): void {
  for (const pod of dice.some([...running, wanted], 1, 3)) delete pod.requests;
}

/** Pods of equal priority and start: either on one node, whose victims are then a tie, or one per node. */
export function equalPods(draft: Draft): void {
  const { dice, nodes } = draft;
  const pods = dice.chance(0.5)
    ? dice.some(draft.podsOn(dice.one(nodes).name), 2, 3)
    : nodes.flatMap(({ name }) => draft.podsOn(name).slice(0, 1));
  for (const pod of pods) Object.assign(pod, { priority: -10, start: timestamp(40) });
}

export function ownNomination({ dice, running, wanted }: Draft): void {
  const neighbour = dice.one(running);
  wanted.status = { nominatedNodeName: neighbour.node };
  if (dice.chance(0.4)) terminate(neighbour, dice.chance(0.75));
}

export function neverPreempts({ wanted }: Draft): void {
  specify(wanted, { preemptionPolicy: 'Never' });
}

/** Another pod has preempted, and its victim is still terminating. */
export function otherNomination(draft: Draft): void {
  const { dice, wanted } = draft;
  const victim = dice.one(draft.running);
  victim.priority = -10;
  terminate(victim, true);
  const pod = draft.pod('a/nominated', dice.one([2, wanted.priority ?? 0, 2000]));
  pod.status = { nominatedNodeName: victim.node };
  specify(pod, {
    nodeSelector: { [HOSTNAME]: victim.node },
    ...(dice.chance(0.15) && { schedulerName: 'other' }),
  });
  if (dice.chance(0.25)) antiAffinity(draft, pod);
  draft.pending.splice(dice.whole(0, 1), 0, pod);
}

export function queuedPods(draft: Draft): void {
  const { dice, wanted, pending } = draft;
  const own = wanted.priority ?? 0;
  for (const pod of dice.times(1, 3, (index) =>
    draft.pod(`a/q${index + 1}`, dice.one([1, own, own, 2000])),
  )) {
    const oddity = dice.one([
      { preemptionPolicy: 'Never' },
      { schedulerName: 'other' },
      { schedulingGates: [{ name: 'example.com/wait' }] },
    ]);
    if (dice.chance(0.25)) specify(pod, oddity);
    if (dice.chance(0.2)) antiAffinity(draft, pod);
    pending.splice(dice.whole(0, pending.length), 0, pod);
  }
}
