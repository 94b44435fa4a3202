import { podName } from '#agent/decide/pods/pod.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { isEmptySelector, type LabelSelector } from '#agent/model/selector.ts';
import type { Cluster } from '../fit/cluster.ts';
import { keyOf } from '../fit/filter.ts';
import { matchesLabelSelector } from '../fit/selectors.ts';

/** Sorts the members of a group into classes that the filters cannot tell apart, so that each class needs one set of filters. */
export class EquivalentMembers {
  readonly #classByName = new Map<string, SchedulingPod>();
  /** One member of each class. */
  readonly #classes: readonly SchedulingPod[];
  readonly #selectors: readonly LabelSelector[];
  /** The affinities of other pods that may rule out a member. */
  readonly #repelling: ReadonlySet<SchedulingPod['podAffinity']>;
  readonly #hasVolumes: boolean;

  constructor(members: readonly SchedulingPod[], { snapshot, usage }: Cluster) {
    const withAntiAffinity = snapshot.pods.filter(
      ({ podAffinity }) => (podAffinity?.requiredAnti.length ?? 0) > 0,
    );
    // A label that no selector reads, such as the index in a Job, does not make a new class.
    const labelKeys = keysIn([...withAntiAffinity.flatMap(antiSelectorsOf), ...members.flatMap(selectorsOf)]);
    const firstByKey = new Map<string, SchedulingPod>();
    for (const pod of members) {
      const key = keyOf(
        canShareFilters(pod) ? '' : pod.name,
        [...pod.labels].filter(([name]) => labelKeys.has(name)),
        usage.loads.of(pod),
        [pod.priority, pod.podAffinity, pod.spreadConstraints, pod.tolerations],
        [
          pod.nodeSelector,
          pod.requiredNodeTerms,
          pod.nodeFeatures,
          pod.runtimeClassUnknown,
          pod.swapAndPidLimits,
        ],
      );
      const first = firstByKey.get(key) ?? pod;
      firstByKey.set(key, first);
      this.#classByName.set(podName(pod), first);
    }
    this.#classes = [...firstByKey.values()];
    this.#selectors = this.#classes.flatMap(selectorsOf);
    const repels = (pod: SchedulingPod): boolean =>
      this.#classes.some((member) => selects(antiSelectorsOf(pod), member));
    this.#repelling = new Set(withAntiAffinity.filter(repels).map(({ podAffinity }) => podAffinity));
    this.#hasVolumes = members.some(({ volumeClaims }) => volumeClaims !== undefined);
  }

  has(pod: SchedulingPod): boolean {
    return this.#classByName.has(podName(pod));
  }

  /** The member that represents a pod's class. */
  classOf(pod: SchedulingPod): SchedulingPod {
    return this.#classByName.get(podName(pod)) ?? pod;
  }

  /** Whether the members take nothing from each other but the resources of a node. */
  get areIndependent(): boolean {
    return this.#selectors.length === 0 && this.#classes.every(canShareFilters);
  }

  /** Whether a pod could matter to the affinity or spread of a member, on whatever node. */
  affectsTopology(other: SchedulingPod): boolean {
    return this.#repelling.has(other.podAffinity) || selects(this.#selectors, other);
  }

  /** Whether a pod could be in a member's way by more than the resources and ports that it uses on its own node. */
  interactsWith(other: SchedulingPod): boolean {
    return (this.#hasVolumes && other.volumeClaims !== undefined) || this.affectsTopology(other);
  }
}

/**
 * Whether a pod's filters can be brought up to date by adding the members that were placed since. That fails for claims, which
 * each placed member takes, and for an empty spread selector, which before 1.38 counts added pods but no others.
 */
export function canShareFilters({
  volumeClaims,
  resourceClaims,
  spreadConstraints = [],
}: SchedulingPod): boolean {
  return (
    volumeClaims === undefined &&
    resourceClaims === undefined &&
    !spreadConstraints.some(({ selector }) => selector !== undefined && isEmptySelector(selector))
  );
}

function keysIn(selectors: readonly LabelSelector[]): ReadonlySet<string> {
  const keys = new Set<string>();
  for (const { matchLabels, matchExpressions } of selectors) {
    for (const key of matchLabels.keys()) keys.add(key);
    for (const { key } of matchExpressions) keys.add(key);
  }
  return keys;
}

function selects(selectors: readonly LabelSelector[], { labels }: SchedulingPod): boolean {
  return selectors.some((selector) => matchesLabelSelector(selector, labels));
}

function antiSelectorsOf({ podAffinity }: SchedulingPod): readonly LabelSelector[] {
  return podAffinity?.requiredAnti.map(({ selector }) => selector).filter((one) => one !== undefined) ?? [];
}

function selectorsOf({ podAffinity, spreadConstraints = [] }: SchedulingPod): readonly LabelSelector[] {
  const spread = spreadConstraints.filter(({ isRequired }) => isRequired);
  const terms = [...(podAffinity?.required ?? []), ...(podAffinity?.requiredAnti ?? []), ...spread];
  return terms.flatMap(({ selector }) => selector ?? []);
}
