import { GroupTree } from '#agent/decide/pods/group-tree.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { whyCreationIsRefused } from '#agent/decide/pods/priority.ts';
import { type ClusterSnapshot, DEFAULT_SCHEDULER, type SchedulingPod } from '#agent/model/cluster.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';
import { defined } from '#config/text/defined.ts';
import { featureGatesOf } from '../feature-gates.ts';
import { clusterOf } from '../fit/cluster.ts';
import { Caveats, podList } from '../fit/filter.ts';
import type { PodReference } from '../preempt/pending-pod.ts';
import {
  inputWarnings,
  MIN_SCHEDULER_SAMPLE_SIZE,
  queueAssumptions,
  SAMPLE_ASSUMPTION,
  unmodelledIn,
} from '../preempt/plan-pod.ts';
import { queueOf, runQueue } from '../preempt/queue.ts';
import { SCHEDULER_RULES, type SchedulerRelease } from '../releases.ts';
import { groupBlockers } from './blockers.ts';
import { cheaperPlacement } from './cheaper-placement.ts';
import { type GroupContext, groupContext } from './context.ts';
import { withEachDraw } from './draws.ts';
import { explainRun, outcomeOf } from './explain-run.ts';
import { checkPlacement, type GivenPlacement } from './given-placement.ts';
import { type GroupRun, type OtherPods, runGroupCycles } from './group-cycles.ts';
import {
  emptyGroupPlan,
  type GroupPlanCore,
  type GroupPreemptionPlan,
  type GroupResult,
} from './group-plan.ts';
import {
  branchesOf,
  findPreemptorGroup,
  type GroupBranch,
  groupLabel,
  hierarchyOf,
  pendingMembersOf,
  tooDeepText,
} from './hierarchy.ts';

/** The group to plan for, and how. */
export interface GroupParams {
  readonly group: PodReference;
  readonly release: SchedulerRelease;
  /** Node names by member name; absent means the scheduler's choice. Members not listed are not placed. */
  readonly placement?: ReadonlyMap<string, string>;
  /** The name of a scheduler that is known to follow the default rules. */
  readonly schedulerName?: string;
}

type Answer = Omit<GroupPreemptionPlan, 'warnings'>;

/**
 * Plans workload-aware preemption for a group with pending pods: no victims if enough members fit or the group may not
 * preempt, otherwise the victims across the cluster. Only the root of a hierarchy preempts. The plan covers all
 * cycles until nothing moves. Rejects an unknown group, one without pending pods, a placement of other pods, and a snapshot
 * without nodes.
 */
export function planGroupPreemption(
  whole: ClusterSnapshot,
  params: GroupParams,
): Parsed<GroupPreemptionPlan> {
  const rules = SCHEDULER_RULES[params.release].groups;
  const snapshot = rules.maxDepth === 1 ? { ...whole, compositePodGroups: [] } : whole;
  const tree = new GroupTree(snapshot, rules.maxScheduledDepth);
  const wanted = findPreemptorGroup(whole, params.group, tree);
  if (!wanted.ok) return wanted;
  const top = tree.withAncestors(wanted.value).at(-1) ?? wanted.value;
  const maxDepth = top.topologyKey === undefined ? rules.maxScheduledDepth : rules.maxDepth;
  const root = hierarchyOf(top, snapshot, maxDepth);
  const pending = pendingMembersOf(root);
  const rejection =
    tooDeepText(root, maxDepth) ?? pending.flatMap((pod) => whyCreationIsRefused(pod) ?? [])[0];
  if (rejection !== undefined) return refused(rejection);
  const answer =
    top === wanted.value
      ? planForRoot(root, snapshot, params)
      : notTried(
          `it belongs to the ${groupLabel(top)}, which preempts as a whole; use --group ${podName(top)}`,
        );
  if (!answer.ok) return answer;
  const { assumptions = [], notModelled, ...plan } = answer.value;
  const members = new Map(pending.map((pod) => [pod.name, pod]));
  const placed = plan.placement.flatMap(({ name, node }) => {
    const pod = members.get(name);
    return pod === undefined ? [] : { pod, node };
  });
  const blockers = groupBlockers(root, snapshot, rules);
  return parsed({
    ...plan,
    placed,
    featureGates: featureGatesOf(root, snapshot, rules),
    assumptions,
    notModelled,
    warnings: [...blockers, ...inputWarnings(pending, snapshot)],
  });
}

function notTried(reason: string): Parsed<Answer> {
  return parsed({ ...emptyGroupPlan('not-eligible', reason), notModelled: [] });
}

function planForRoot(root: GroupBranch, snapshot: ClusterSnapshot, params: GroupParams): Parsed<Answer> {
  const pending = pendingMembersOf(root);
  const [first] = pending;
  if (first === undefined) {
    return branchesOf(root).some(({ gated }) => gated.length > 0)
      ? notTried('its pods are blocked by scheduling gates')
      : refused(`no pod of ${groupLabel(root.group)} is pending; choose a group with pending pods`);
  }
  const given = params.placement && checkPlacement(params.placement, root.group.namespace, pending, snapshot);
  if (given?.ok === false) return given;
  const odd = pending.find(({ schedulerName }) => schedulerName !== first.schedulerName);
  if (odd !== undefined) return notTried(`its pods ${first.name} and ${odd.name} use different schedulers`);
  return parsed(planAfterQueue({ root, first, given: given?.value }, snapshot, params));
}

interface Preemptor {
  readonly root: GroupBranch;
  /** The member that gives the group its place in the queue. */
  readonly first: SchedulingPod;
  readonly given: GivenPlacement | undefined;
}

/** Bounds the time for the other pending pods between a group's cycles. This allows 3 of them at 30,000 pods. */
const MAX_POD_VISITS_PER_TURN = 100_000;

const QUEUE = 'pods ahead in the queue';

function planAfterQueue(
  { root, first, given }: Preemptor,
  snapshot: ClusterSnapshot,
  { release, schedulerName = DEFAULT_SCHEDULER }: GroupParams,
): Answer {
  const caveats = new Caveats();
  const start = clusterOf(snapshot, release, first.schedulerName);
  const members = new Set(pendingMembersOf(root));
  const queued = start.rules.groups.validatesMembers
    ? { ...first, priority: root.group.priority ?? 0 }
    : first;
  const ahead = queueOf(queued, start).ahead.filter((pod) => !members.has(pod));
  const limit = Math.floor(MAX_POD_VISITS_PER_TURN / snapshot.pods.length);
  const wholeQueue = queueOf({ ...first, priority: Number.NEGATIVE_INFINITY }, start).ahead;
  const behind = wholeQueue
    .filter((pod) => pod.podGroupName === undefined && !ahead.includes(pod))
    .slice(0, limit);
  const queue = runQueue(ahead, start);
  const { entries, uncertain, untried, ambiguous } = queue;
  const context = { ...groupContext(root, queue.cluster, caveats), given };
  const plan = planWithDraws(context, { ahead: ahead.slice(0, Math.min(entries.length, limit)), behind });
  if (uncertain.length > 0) {
    const certain = ahead.filter((pod) => pod.podGroupName === undefined && !uncertain.includes(pod));
    const { cluster } = runQueue(certain, start);
    const without = runGroupCycles(
      { ...context, cluster, draw: (options) => options[0] },
      { ahead: certain.slice(0, limit), behind },
    );
    if (resultKey(resultOf(without)) !== resultKey({ ...plan, victims: plan.victims.map(podName).sort() })) {
      caveats.unknown(
        QUEUE,
        `the result depends on ${podList(uncertain)}, ahead in the queue (simulate those first)`,
        'either',
      );
    }
  }
  if (untried > 0)
    caveats.unknown(QUEUE, `the queue is too long to simulate, and ${untried} more pods are ahead of it`);
  for (const assumption of queueAssumptions(queue)) caveats.assumptions.add(assumption);
  for (const { subject, detail } of unmodelledIn(first, schedulerName))
    caveats.unknown(subject, detail, 'either');
  const isRandom = ambiguous.length > 0 && plan.placement.length > 0;
  return { ...withCaveats(isRandom ? { ...plan, isPlacementRandom: true } : plan, caveats), queue: entries };
}

/** Bounds the time for trying the scheduler's other choices to a fraction of a second. A large cluster uses this up in one run. */
const MAX_DRAW_STEPS = 100_000;
/** What a run costs in a cluster of any size. */
const STEPS_PER_RUN = 200;

/** The plan for the first of the scheduler's equally good choices, with the results of the others. */
function planWithDraws(context: GroupContext, queue: OtherPods): GroupPlanCore {
  const { effort, caveats, rules, given, pending, cluster } = context;
  const { first, others, isRandom, isComplete } = withEachDraw(
    (draw) => runGroupCycles({ ...context, draw }, queue),
    () => (effort.steps += STEPS_PER_RUN) < MAX_DRAW_STEPS,
  );
  const results = new Map(others.map(resultOf).map((result) => [resultKey(result), result]));
  results.delete(resultKey(resultOf(first)));
  if (!isComplete && results.size === 0 && (first.victims.length > 0 || first.bound.length < pending.length))
    caveats.assumptions.add(
      'of equally good nodes, the scheduler picks those shown; another choice may have other victims',
    );
  if (given === undefined && cluster.nodes.size > MIN_SCHEDULER_SAMPLE_SIZE)
    caveats.assumptions.add(SAMPLE_ASSUMPTION);
  const isSearched = given === undefined && !rules.movesMembersToReprieve;
  return {
    ...explainRun(first, context),
    ...defined({
      isPlacementRandom: isRandom || undefined,
      otherResults: results.size > 0 ? [...results.values()] : undefined,
      cheaperPlacement: isSearched ? cheaperPlacement(context, queue, first) : undefined,
    }),
  };
}

function resultOf(run: GroupRun): GroupResult {
  return { outcome: outcomeOf(run), victims: run.victims };
}

function resultKey({ outcome, victims }: GroupResult): string {
  return [outcome, ...victims].join();
}

/** Only the first few unknowns are listed, since each member may have its own. */
const MAX_DETAILS = 3;

/** Withholds the placement and the victims if something unknown could change them. */
function withCaveats(plan: GroupPlanCore, { unknowns, assumptions }: Caveats): Answer {
  const isPlaced = plan.placement.length > 0;
  const matters = { either: true, restricts: isPlaced, helps: plan.outcome !== 'not-needed' };
  const details = unknowns.filter(({ effect }) => matters[effect]).map(({ detail }) => detail);
  const more = details.length > MAX_DETAILS ? [`and ${details.length - MAX_DETAILS} more`] : [];
  const ifPlaced = plan.outcome === 'planned' ? 'it would have to preempt' : 'it would fit';
  const otherwise = `apart from that, ${isPlaced ? ifPlaced : 'it would not be placed'}`;
  return {
    ...(details.length === 0
      ? plan
      : emptyGroupPlan('not-known', [...details.slice(0, MAX_DETAILS), ...more, otherwise].join('; '))),
    assumptions: [...assumptions],
    notModelled: [...new Set(unknowns.map(({ subject }) => subject))],
  };
}
