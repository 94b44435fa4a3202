import { podName } from '#agent/decide/pods/pod.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import type { ObstacleKind, SchedulingObstacle } from '../fit/filter.ts';
import type { NodeVictims } from './node-victims.ts';
import type { ExplainedPod, VictimCriterion } from './preemption-plan.ts';
import { BY_IMPORTANCE, type PreemptionUnit, priorityIn } from './units.ts';

const DEFAULT_GRACE_SECONDS = 30;

/** A pod's grace period. The API server turns a negative one into one second. */
function gracePeriodSecondsOf({
  terminationGracePeriodSeconds: seconds = DEFAULT_GRACE_SECONDS,
}: SchedulingPod): number {
  return seconds < 0 ? 1 : seconds;
}

/** The longest that these pods may take to terminate, all at once. */
export function roomFreeAfterSeconds(pods: readonly SchedulingPod[]): number {
  return pods.reduce((longest, pod) => Math.max(longest, gracePeriodSecondsOf(pod)), 0);
}

/** The pod or group that the victims make room for. */
export interface Preemptor {
  readonly priority: number;
  /** The nodes that the preemptor gets. */
  readonly nodes: ReadonlySet<string>;
  /** For each victim, what would block the preemptor if that victim stayed. */
  readonly conflicts?: ReadonlyMap<PreemptionUnit, readonly SchedulingObstacle[]>;
}

type Reason = readonly [VictimCriterion, string];

/** The victims' pods, most important first, each with the reason why it was chosen. */
export function explainVictims(found: NodeVictims, preemptor: Preemptor): readonly ExplainedPod[] {
  const sparedByNode = new Map<string | undefined, PreemptionUnit[]>();
  for (const unit of found.spared) {
    for (const { nodeName } of unit.pods)
      sparedByNode.set(nodeName, [...(sparedByNode.get(nodeName) ?? []), unit]);
  }
  const isInTheWay = ({ nodeName = '' }: SchedulingPod): boolean => preemptor.nodes.has(nodeName);
  return found.victims.flatMap((unit) => {
    const cause = unit.pods.find(isInTheWay);
    const ownReason = reasonFor(unit, sparedByNode.get(cause?.nodeName) ?? [], found, preemptor);
    return unit.pods.map((pod) => {
      const facts = factsOf(pod, unit, found);
      const [decidedBy, why]: Reason =
        cause === undefined || isInTheWay(pod)
          ? ownReason
          : [
              'whole-group',
              `its group ${podName(unit)} is disrupted as a whole, and ${podName(cause)} has to be preempted`,
            ];
      const broken = facts.violatesPdb
        ? `; this violates the disruption budget ${facts.budgets.join(', ')}`
        : '';
      return {
        ...facts,
        decidedBy,
        why: `${why}${broken}${pod.terminating ? '; it is already terminating' : ''}`,
      };
    });
  });
}

/** The reprieved pods, in the order tried. */
export function explainReprieved(found: NodeVictims): readonly ExplainedPod[] {
  return found.spared.flatMap((unit) => {
    const why = `the preemptor still fits${isViolating(unit, found) ? '; it was tried first because of its PDB' : ''}`;
    return unit.pods.map((pod) => ({ ...factsOf(pod, unit, found), why }));
  });
}

function factsOf(
  pod: SchedulingPod,
  unit: PreemptionUnit,
  { violatingPods }: NodeVictims,
): Omit<ExplainedPod, 'why'> {
  const disruptedAsWhole = unit.isWhole === true;
  const groupName = disruptedAsWhole ? unit.name : pod.podGroupName;
  return {
    namespace: pod.namespace,
    name: pod.name,
    node: pod.nodeName ?? '',
    priority: priorityIn(pod, unit),
    violatesPdb: violatingPods.has(pod),
    budgets: violatingPods.get(pod)?.map(({ budget }) => podName(budget)) ?? [],
    group: groupName === undefined ? null : `${pod.namespace}/${groupName}`,
    disruptedAsWhole,
    size: unit.pods.length,
    startTime: pod.startTime ?? null,
    gracePeriodSeconds: gracePeriodSecondsOf(pod),
  };
}

/** Shortages that another victim could relieve just as well. */
const SHORTAGES: readonly ObstacleKind[] = ['resource', 'pods'];

function reasonFor(
  unit: PreemptionUnit,
  spared: readonly PreemptionUnit[],
  found: NodeVictims,
  preemptor: Preemptor,
): Reason {
  const conflicts = preemptor.conflicts?.get(unit) ?? [];
  const own =
    unit.isMixed === true
      ? `its group counts with the priority ${unit.priority} of one of its pods, which`
      : `its priority ${unit.priority}`;
  const lower = `${own} is below ${preemptor.priority}`;
  const text =
    conflicts.length === 0
      ? `${lower}, and its resources are needed`
      : `${lower}, and if it stayed: ${conflicts.map(({ message }) => message).join('; ')}`;
  if (conflicts.some(({ kind }) => !SHORTAGES.includes(kind))) return ['conflict', text];
  const mayOutrank = isViolating(unit, found) ? spared.filter((other) => isViolating(other, found)) : spared;
  // The least important of the units that were reprieved before this one.
  const rival = mayOutrank
    .filter(
      (other) => BY_IMPORTANCE(other, unit) < 0 || isViolating(other, found) !== isViolating(unit, found),
    )
    .sort(BY_IMPORTANCE)
    .at(-1);
  if (rival === undefined) return ['room', text];
  const [criterion, because] = advantageOf(rival, unit);
  return [criterion, `${text}; ${podName(rival)} is reprieved first, because ${because}`];
}

function isViolating({ pods }: PreemptionUnit, { violatingPods }: NodeVictims): boolean {
  return pods.some((pod) => violatingPods.has(pod));
}

const RANK_NAMES = { 1: 'a single pod', 2: 'a group', 3: 'a composite group' } as const;

/** The criterion by which a reprieved unit outranks a victim, checked in the order of BY_IMPORTANCE. */
function advantageOf(rival: PreemptionUnit, victim: PreemptionUnit): Reason {
  if (BY_IMPORTANCE(rival, victim) > 0) return ['budget', 'a disruption budget protects it'];
  if (rival.priority !== victim.priority) return ['priority', `its priority ${rival.priority} is higher`];
  if (rival.rank !== victim.rank)
    return ['group', `at equal priority ${RANK_NAMES[rival.rank]} comes before ${RANK_NAMES[victim.rank]}`];
  if (rival.pods.length !== victim.pods.length)
    return ['size', `it is larger (${rival.pods.length} pods, compared with ${victim.pods.length})`];
  if (rival.startedAt !== victim.startedAt) return ['start', 'it started earlier'];
  if (rival.uid === undefined)
    return ['tie', 'they are equal and its name comes first; the scheduler may pick either'];
  // The scheduler takes any pod of a group for the comparison, and a pod that is yet to be created may get any UID.
  const { uid: lowest = '' } = victim;
  return rival.pods.every(({ uid }) => uid !== undefined && uid < lowest)
    ? ['uid', 'they are otherwise equal and its UID is lower']
    : ['tie', 'they are equal apart from their UIDs; the scheduler may pick either'];
}
