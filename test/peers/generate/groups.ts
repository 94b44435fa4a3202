// Pod groups: the pending one that a case asks about, and those of the victims.
import type { SchedulerRelease } from '#agent/tools/whatif/rules/releases.ts';
import { type CasePod, container, HOSTNAME, type Labels, type Manifest } from '../case.ts';
import { PREFERRED, REQUIRED, setAffinity } from './constraints.ts';
import { APPS, type Dice, Draft, specify, timestamp, ZONE, ZONES } from './draft.ts';
import { terminate } from './pod-states.ts';

const ROOT = 'job';
export const GROUP = `a/${ROOT}`;
const RACK = 'example.com/rack';

/** A PodGroup, or a CompositePodGroup if it has children. */
interface Group {
  readonly name: string;
  readonly parent?: Group | undefined;
  readonly isComposite?: boolean;
  priority: number;
  /** The fewest pods or children of a gang. A basic group has none. */
  minimum?: number | undefined;
  isDisruptedAsWhole: boolean;
  topologyKey?: string | undefined;
  workload?: string;
  preemptionPolicy?: string;
}

function workloadOf({ name, parent, workload }: Group): string {
  return workload ?? (parent === undefined ? name : workloadOf(parent));
}

function groupManifest(group: Group, release: SchedulerRelease): Manifest {
  const { name, parent, isComposite = false, priority, minimum, topologyKey, preemptionPolicy } = group;
  const gang = { [isComposite ? 'minGroupCount' : 'minCount']: minimum };
  return {
    apiVersion: `scheduling.k8s.io/${isComposite && release === '1.37' ? 'v1alpha3' : 'v1beta1'}`,
    kind: isComposite ? 'CompositePodGroup' : 'PodGroup',
    metadata: { namespace: 'a', name, creationTimestamp: timestamp(0) },
    spec: {
      parentCompositePodGroupName: parent?.name,
      ...((isComposite || parent !== undefined) && {
        workloadRef: { workloadName: workloadOf(group), templateName: name },
      }),
      schedulingPolicy: minimum === undefined ? { basic: {} } : { gang },
      ...(topologyKey !== undefined && { schedulingConstraints: { topology: [{ key: topologyKey }] } }),
      disruptionMode: group.isDisruptedAsWhole ? { all: {} } : { single: {} },
      priority,
      preemptionPolicy,
    },
  };
}

function join(pod: CasePod, { name, priority }: Group): void {
  pod.priority = priority;
  specify(pod, { schedulingGroup: { podGroupName: name } });
}

/** The running pods that are in no group yet, and could join one. */
function loners({ running, wanted }: Draft): readonly CasePod[] {
  return running.filter(
    (pod) => pod !== wanted && pod.name.startsWith('a/') && pod.spec?.['schedulingGroup'] === undefined,
  );
}

export interface Shape {
  /** The depth of the hierarchy is one of these. */
  readonly levels: readonly number[];
  /** The shares of the groups that are gangs, and that have a topology constraint. */
  readonly gangShare: number;
  readonly topologyShare: number;
}

/** A random cluster with a valid hierarchy of pending pods, instead of one pending pod. */
export class GroupDraft extends Draft {
  readonly release: SchedulerRelease;
  readonly priority: number;
  /** Parents come before their children, and siblings are sorted by name. */
  readonly groups: Group[] = [];
  /** The pods of each PodGroup. */
  readonly members = new Map<Group, CasePod[]>();
  readonly #shape: Shape;

  constructor(dice: Dice, release: SchedulerRelease, shape: Shape) {
    const levels = dice.one(shape.levels);
    const hasDomains = levels > 1 || shape.topologyShare === 1;
    super(dice, { nodes: hasDomains ? [4, 6] : [2, 5], podsPerNode: [1, 4], fullShare: 1 });
    this.release = release;
    this.priority = dice.one([50, 100, 1000, 1000]);
    this.#shape = shape;
    this.#varyNodes();
    this.#addGroup(ROOT, levels);
    const pods = [...this.members.values()].flat();
    this.pending.splice(0, 1, ...(dice.chance(0.5) ? pods : dice.some(pods, pods.length)));
  }

  override finish(): ReturnType<Draft['finish']> {
    this.objects.push(...this.groups.map((group) => groupManifest(group, this.release)));
    return super.finish();
  }

  /** Nodes of different sizes rarely have equal scores. Some have room for a member or two. */
  #varyNodes(): void {
    const { dice, nodes } = this;
    const sizesGi = dice.some([7, 9, 12, 16, 23, 36], nodes.length);
    for (const [index, node] of nodes.entries()) {
      const cpu = Number(node.allocatable['cpu']) + dice.one([0, 0, 0, 0, 1, 2]);
      node.allocatable = { cpu: `${cpu * 1000 + 70 * index}m`, memory: `${sizesGi[index]}Gi`, pods: '110' };
      const zone = dice.one(ZONES.slice(0, nodes.length > 4 ? 3 : 2));
      node.labels = dice.chance(0.95) ? { [ZONE]: zone, [RACK]: `${zone}-r${dice.whole(1, 2)}` } : {};
    }
  }

  #addGroup(name: string, levels: number, parent?: Group): void {
    const { dice, priority } = this;
    const isComposite = levels > 1;
    const leafSize = parent === undefined ? dice.whole(2, 5) : dice.one([1, 1, 2, 2, 3]);
    const size = isComposite ? dice.one(levels > 3 ? [1, 2] : [2, 2, 2, 3]) : leafSize;
    const isGang = parent?.minimum !== undefined || dice.chance(this.#shape.gangShare);
    const keys = isComposite ? [ZONE, ZONE, RACK] : [ZONE, ZONE, RACK, RACK, HOSTNAME];
    const group: Group = {
      name,
      parent,
      isComposite,
      priority,
      minimum: isGang ? dice.one([size, dice.whole(1, size)]) : undefined,
      isDisruptedAsWhole: parent?.isDisruptedAsWhole === true || (isGang && dice.chance(0.3)),
      topologyKey: dice.chance(this.#shape.topologyShare) ? dice.one(keys) : undefined,
    };
    this.groups.push(group);
    if (!isComposite) this.#addMembers(group, size);
    // Only the first child is sure to be deep, which keeps the case small.
    for (let index = 1; isComposite && index <= size; index += 1)
      this.#addGroup(
        `${name}-${index}`,
        index === 1 ? levels - 1 : dice.one([1, 1, Math.min(2, levels - 1)]),
        group,
      );
  }

  #addMembers(group: Group, size: number): void {
    const requests = memberRequests(this.dice);
    const labels = { app: this.app, role: group.name };
    const pods = Array.from({ length: size }, (_, index) => ({
      name: `a/${group.name}-m${index + 1}`,
      labels,
      requests,
    }));
    for (const pod of pods) join(pod, group);
    this.members.set(group, pods);
  }
}

function memberRequests(dice: Dice): Labels {
  return { cpu: dice.one(['1', '1', '1', '1500m', '2', '2']), memory: dice.one(['1Gi', '1536Mi', '2Gi']) };
}

export function differentSizes({ dice, pending }: GroupDraft): void {
  for (const pod of dice.some(pending, 1, 3)) pod.requests = memberRequests(dice);
}

/** They are usually on one node, so that they are in one topology domain. */
export function runningMembers(draft: GroupDraft): void {
  const { dice } = draft;
  const node = dice.chance(0.7) ? dice.one(draft.nodes).name : undefined;
  const [group, members] = dice.one([...draft.members]);
  for (const pod of dice.some(
    loners(draft).filter((one) => node === undefined || one.node === node),
    1,
    2,
  )) {
    pod.labels = { app: draft.app, role: group.name };
    join(pod, group);
    members.push(pod);
    if (group.minimum !== undefined && dice.chance(0.6)) group.minimum += 1;
  }
}

/** Has no namespace selector, so that no term keeps the pod that pauses the scheduler off the nodes. */
function memberTerm({ dice, app, members }: GroupDraft, own: Group): object {
  const { name } = dice.one([own, ...members.keys()]);
  const matchLabels = dice.one([{ role: name }, { role: name }, { app }, { app: dice.one(APPS) }]);
  return {
    topologyKey: dice.one([HOSTNAME, HOSTNAME, ZONE, RACK]),
    labelSelector: dice.chance(0.1) ? {} : { matchLabels },
  };
}

/** Gives `add` the pods of one or two groups: usually all of a group, as its template would. */
function forSomeGroups(
  { dice, members }: GroupDraft,
  add: (pods: readonly CasePod[], group: Group) => void,
): void {
  for (const [group, pods] of dice.some([...members], 1, 2))
    add(dice.chance(0.85) ? pods : dice.some(pods, 1, 2), group);
}

export function memberAffinity(draft: GroupDraft): void {
  const { dice } = draft;
  forSomeGroups(draft, (pods, group) => {
    for (const kind of dice.some(['podAffinity', 'podAntiAffinity'], 1, dice.whole(1, 2))) {
      const term = memberTerm(draft, group);
      const rules = dice.chance(0.6)
        ? { [REQUIRED]: [term] }
        : { [PREFERRED]: [{ weight: dice.whole(1, 100), podAffinityTerm: term }] };
      for (const pod of pods) setAffinity(pod, kind, rules);
    }
  });
}

/** Running pods that keep the members of a group away, whether or not those have an affinity of their own. */
export function repellingPods(draft: GroupDraft): void {
  const { dice } = draft;
  const [group] = dice.one([...draft.members]);
  for (const pod of dice.some(loners(draft), 1, 3)) {
    const labelSelector = { matchLabels: { role: group.name } };
    setAffinity(pod, 'podAntiAffinity', {
      [REQUIRED]: [{ labelSelector, topologyKey: dice.one([HOSTNAME, ZONE]) }],
    });
  }
}

export function memberSpread(draft: GroupDraft): void {
  const { dice } = draft;
  forSomeGroups(draft, (pods, group) => {
    const constraint = {
      ...memberTerm(draft, group),
      ...(dice.chance(0.15) && { labelSelector: {} }),
      maxSkew: dice.one([1, 1, 2]),
      whenUnsatisfiable: dice.one(['DoNotSchedule', 'DoNotSchedule', 'ScheduleAnyway']),
    };
    for (const pod of pods) specify(pod, { topologySpreadConstraints: [constraint] });
  });
}

export function memberPorts(draft: GroupDraft): void {
  const ports = [{ hostPort: 8080, containerPort: 8080 }];
  const listen = (pod: CasePod): void => {
    specify(pod, { containers: [{ ...container('c', pod.requests), ports }] });
  };
  forSomeGroups(draft, (pods) => {
    pods.filter(({ node }) => node === undefined).forEach(listen);
  });
  for (const { name } of draft.dice.some(draft.nodes, 0, 2)) draft.podsOn(name).slice(0, 1).forEach(listen);
}

/** An earlier cycle has nominated some members, and one of its victims may still be terminating. */
export function nominatedMembers(draft: GroupDraft): void {
  const { dice } = draft;
  const members = [...draft.members.values()].flat().filter(({ node }) => node === undefined);
  for (const [index, pod] of dice.some(members, 1, members.length).entries()) {
    const node = dice.one(draft.nodes).name;
    pod.status = { nominatedNodeName: node };
    const victim = loners(draft).find((one) => one.node === node && (one.priority ?? 0) < draft.priority);
    if (index === 0 && victim !== undefined && dice.chance(0.3)) terminate(victim, true);
  }
}

/** In 1.37, a group has a policy of its own only with another gate. */
export function neverPreemptingGroup({ members, groups, release }: GroupDraft): void {
  for (const pod of [...members.values()].flat()) specify(pod, { preemptionPolicy: 'Never' });
  if (release !== '1.37') for (const group of groups) group.preemptionPolicy = 'Never';
}

/** Their priorities differ, since those that are bound have no start time by which to rank them as victims. */
export function otherPendingPods(draft: GroupDraft): void {
  const { dice, pending, priority } = draft;
  for (const [index, own] of dice.some([1, 20, priority, 2000, 3000], 1, 3).entries()) {
    const pod = draft.pod(`a/q${index + 1}`, own);
    if (dice.chance(0.15)) specify(pod, { preemptionPolicy: 'Never' });
    if (dice.chance(0.2)) pod.status = { nominatedNodeName: dice.one(draft.nodes).name };
    pending.splice(dice.one([0, pending.length]), 0, pod);
  }
}

/** The API server accepts each of these, and at least one release of the scheduler refuses it. */
export function invalidHierarchy({ dice, groups, members }: GroupDraft): void {
  const [leaf, pods] = dice.one([...members]);
  const flaw = dice.one([
    'basic child',
    'single child',
    'workload',
    'group priority',
    'pod priority',
    'pod policy',
  ]);
  if (flaw === 'workload') leaf.workload = 'other';
  else if (flaw === 'group priority') leaf.priority += 1;
  else if (flaw === 'pod priority') dice.one(pods).priority = leaf.priority + 1;
  else if (flaw === 'pod policy') specify(dice.one(pods), { preemptionPolicy: 'Never' });
  else {
    for (const group of groups)
      Object.assign(group, { minimum: group.minimum ?? 1, isDisruptedAsWhole: flaw === 'single child' });
    Object.assign(leaf, { isDisruptedAsWhole: false }, flaw === 'basic child' && { minimum: undefined });
  }
}

/**
 * Puts running pods into groups, some of them with a parent. The pods of one hierarchy share a priority, which need not be that of
 * their group. If they did not, 1.38 would take that of whichever pod it happens to see first.
 */
export function victimGroups(draft: Draft, release: SchedulerRelease): void {
  const { dice } = draft;
  const priorities = [-10, 0, 0, 10, 50, 100];
  for (const name of dice.times(1, 3, (index) => `v${index + 1}`)) {
    const [priority, isComposite] = [dice.one(priorities), dice.chance(0.25)];
    const ofPods = dice.chance(0.25) ? dice.one(priorities) : priority;
    const root: Group = { name, isComposite, priority, minimum: 1, isDisruptedAsWhole: dice.chance(0.55) };
    const children = (isComposite ? [1, 2] : []).map((index) => ({
      name: `${name}-${index}`,
      parent: root,
      priority,
      minimum: 1,
      isDisruptedAsWhole: root.isDisruptedAsWhole || dice.chance(0.5),
    }));
    if (!root.isDisruptedAsWhole && dice.chance(0.4)) root.minimum = undefined;
    for (const leaf of isComposite ? children : [root]) {
      for (const pod of dice.some(loners(draft), 1, isComposite ? 2 : 3))
        join(pod, { ...leaf, priority: ofPods });
    }
    draft.objects.push(...[root, ...children].map((group) => groupManifest(group, release)));
  }
}

/** Only of pods outside groups, because 1.38 ranks a whole group by the UID of any one of its pods. */
export function equalStarts(draft: Draft): void {
  const { dice } = draft;
  const node = dice.chance(0.6) ? dice.one(draft.nodes).name : undefined;
  const pods = loners(draft).filter((pod) => node === undefined || pod.node === node);
  for (const pod of dice.some(pods, 2, 3)) Object.assign(pod, { priority: -10, start: timestamp(40) });
}
