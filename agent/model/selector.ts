export type Labels = ReadonlyMap<string, string>;

/** One requirement on labels or fields. The operator is kept as written; an unknown one matches nothing. */
export interface SelectorRequirement {
  readonly key: string;
  readonly operator: string;
  readonly values: readonly string[];
}

/** All requirements must match, so an empty selector matches everything. */
export interface LabelSelector {
  readonly matchLabels: Labels;
  readonly matchExpressions: readonly SelectorRequirement[];
}

/** One term of a node selector; all requirements must match. An empty term matches no node. */
export interface NodeSelectorTerm {
  readonly matchExpressions: readonly SelectorRequirement[];
  /** Requirements on Node fields; only metadata.name is supported. */
  readonly matchFields: readonly SelectorRequirement[];
}

/** Selects the pods to run near, or away from. Without namespaces and their selector, the owner's namespace applies. */
export interface PodAffinityTerm {
  readonly topologyKey: string;
  /** With matchLabelKeys and mismatchLabelKeys merged in. Undefined matches no pod. */
  readonly selector: LabelSelector | undefined;
  readonly namespaces: readonly string[];
  readonly namespaceSelector: LabelSelector | undefined;
}

export interface Weighted<Term> {
  readonly term: Term;
  readonly weight: number;
}

/** A pod's affinity and anti-affinity to other pods. */
export interface PodAffinity {
  readonly required: readonly PodAffinityTerm[];
  readonly requiredAnti: readonly PodAffinityTerm[];
  /** Anti-affinity has negative weights. */
  readonly preferred: readonly Weighted<PodAffinityTerm>[];
}

/** One of a pod's topologySpreadConstraints. */
export interface SpreadConstraint {
  readonly topologyKey: string;
  readonly maxSkew: number;
  /** DoNotSchedule, as opposed to ScheduleAnyway. */
  readonly isRequired: boolean;
  /** With matchLabelKeys merged in. Undefined matches no pod. */
  readonly selector: LabelSelector | undefined;
  readonly minDomains: number;
  readonly honorsNodeAffinity: boolean;
  readonly honorsTaints: boolean;
}

/** The API server gives every namespace this label, so it is known without the Namespace object. */
export const NAMESPACE_NAME_LABEL = 'kubernetes.io/metadata.name';

export function isEmptySelector({ matchLabels, matchExpressions }: LabelSelector): boolean {
  return matchLabels.size + matchExpressions.length === 0;
}
