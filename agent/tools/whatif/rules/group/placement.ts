import { podName } from '#agent/decide/pods/pod.ts';
import { priorityOf } from '#agent/decide/pods/priority.ts';
import type { ClusterNode, SchedulingPod } from '#agent/model/cluster.ts';
import { memoized } from '#agent/text/grouped-by.ts';
import { type Cluster, withPodBound } from '../fit/cluster.ts';
import { PodFilters } from '../fit/pod-filters.ts';
import { bestScored } from '../score/score-nodes.ts';
import type { GroupContext } from './context.ts';
import { canShareFilters } from './equivalent-members.ts';
import { MemberFilters, type Placing, withAdded } from './member-filters.ts';
import type { VictimRanking } from './victim-ranking.ts';

/** A member and its node. */
export interface PlacedMember {
  readonly pod: SchedulingPod;
  /** The copy of the pod that names its node. */
  readonly bound: SchedulingPod;
  readonly node: ClusterNode;
  readonly filters: MemberFilters;
  /** Whether the scheduler found no use for the filter InterPodAffinity when it placed the member, and goes on without. */
  readonly skipsPodAffinity: boolean;
}

/** Places members on a cluster one by one, with the filters and scores of a single pod. */
export class MemberPlacer {
  readonly context: GroupContext;
  /** The cluster before any member is placed. */
  readonly start: Placing;
  readonly #ranking: VictimRanking | undefined;
  readonly #shared = memoized((pod: SchedulingPod) => this.#newFilters(pod, this.start));

  /** With a `ranking`, only the nodes with the cheapest possible victims are scored. */
  constructor(context: GroupContext, cluster: Cluster, ranking?: VictimRanking) {
    this.context = context;
    this.start = { cluster, added: undefined };
    this.#ranking = ranking;
  }

  /** Places a member on its given node, or else on its nominated one or the best that fits, all among `within`. */
  place(
    pod: SchedulingPod,
    placing: Placing,
    within: readonly ClusterNode[],
  ): { readonly member: PlacedMember; readonly after: Placing } | undefined {
    const filters = this.#memberFilters(pod, placing);
    const current = filters.with(placing.added);
    const node = this.#nodeFor(pod, current, placing, within);
    if (node === undefined) return undefined;
    const cluster = withPodBound(placing.cluster, pod, node.name);
    const bound = cluster.assumed.at(-1) ?? pod;
    return {
      member: {
        pod,
        bound,
        node,
        filters,
        skipsPodAffinity: current.skipsPodAffinity && !this.context.rules.movesMembersToReprieve,
      },
      after: { cluster, added: withAdded(placing.added, bound, node) },
    };
  }

  filtersFor(pod: SchedulingPod, placing: Placing): PodFilters {
    return this.#memberFilters(pod, placing).with(placing.added);
  }

  #memberFilters(pod: SchedulingPod, placing: Placing): MemberFilters {
    return canShareFilters(pod)
      ? this.#shared(this.context.members.classOf(pod))
      : this.#newFilters(pod, placing);
  }

  #newFilters(pod: SchedulingPod, placing: Placing): MemberFilters {
    const { effort, caveats, members } = this.context;
    effort.steps += placing.cluster.snapshot.pods.length;
    // During the cycle of a group, the nominations of its own members reserve nothing.
    const reservesCapacity = (other: SchedulingPod): boolean =>
      priorityOf(other) >= priorityOf(pod) && !members.has(other);
    return new MemberFilters(new PodFilters(pod, placing.cluster, reservesCapacity, caveats), placing.added);
  }

  #nodeFor(
    pod: SchedulingPod,
    filters: PodFilters,
    { cluster, added }: Placing,
    within: readonly ClusterNode[],
  ): ClusterNode | undefined {
    const { given, draw, effort, caveats } = this.context;
    const wanted = given === undefined ? pod.nominatedNodeName : given.get(podName(pod));
    const named = cluster.nodes.get(wanted ?? '')?.node;
    if (named !== undefined && within.includes(named) && filters.fits(named)) return named;
    if (given !== undefined) return undefined;
    effort.steps += within.length;
    if (draw === undefined) return within.find((node) => filters.fits(node));
    const fits = (node: ClusterNode): boolean => filters.fits(node);
    const fitting = this.#ranking?.cheapest(within, added, fits) ?? within.filter(fits);
    if (fitting.length < 2) return fitting[0];
    const nodes = fitting.flatMap(({ name }) => cluster.nodes.get(name) ?? []);
    return draw(bestScored({ pod, nodes, cluster, caveats }))?.node;
  }
}
