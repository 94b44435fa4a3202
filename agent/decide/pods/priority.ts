import type { PreemptionPolicy, PriorityClass, SchedulingPod } from '#agent/model/cluster.ts';
import type { Pod } from '#agent/model/pod.ts';
import { byNumber, byText, orderedBy } from '#agent/text/ordered-by.ts';
import { podWarning, type Warning, warning } from '#cgroup/warning.ts';
import type { ShutdownGrace } from '#config/kubelet/settings.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';
import { podName } from './pod.ts';
import { policyOf, SYSTEM_CLASSES, systemClass } from './priority-class.ts';

/** The priority fields of a pod or group spec. */
export interface DeclaredPriority {
  readonly priorityClassName?: string;
  readonly priority?: number;
  readonly preemptionPolicy?: PreemptionPolicy;
}

/** The priority fields after admission. */
export interface AdmittedPriority {
  /** Absent if the spec names no class and there is no global default. */
  readonly priorityClassName?: string;
  readonly priority: number;
  readonly preemptionPolicy: PreemptionPolicy;
}

/**
 * The priority of a new pod or group (admission plugin Priority): that of its class, else the global default, else 0.
 * Rejects an unknown class, and a conflicting priority or policy. `classes` must be complete.
 */
export function admitPriority(
  declared: DeclaredPriority,
  classes: readonly PriorityClass[],
): Parsed<AdmittedPriority> {
  const { priorityClassName: wanted } = declared;
  const found = wanted === undefined ? globalDefault(classes) : classes.find(({ name }) => name === wanted);
  if (wanted !== undefined && found === undefined) {
    return refused(`there is no PriorityClass ${wanted}`);
  }
  const admitted: AdmittedPriority =
    found === undefined
      ? { priority: 0, preemptionPolicy: 'PreemptLowerPriority' }
      : { priorityClassName: found.name, priority: found.value, preemptionPolicy: policyOf(found) };
  const conflict = conflictOf(declared, admitted);
  return conflict === undefined ? parsed(admitted) : refused(conflict);
}

function conflictOf(declared: DeclaredPriority, admitted: AdmittedPriority): string | undefined {
  const by =
    admitted.priorityClassName === undefined
      ? 'without a PriorityClass'
      : `by the PriorityClass ${admitted.priorityClassName}`;
  if (declared.priority !== undefined && declared.priority !== admitted.priority) {
    return `it states the priority ${declared.priority}, and ${by} it is ${admitted.priority}`;
  }
  return declared.preemptionPolicy === undefined || declared.preemptionPolicy === admitted.preemptionPolicy
    ? undefined
    : `it states the preemption policy ${declared.preemptionPolicy}, and ${by} it is ${admitted.preemptionPolicy}`;
}

/** The global default class. If a race created several, the lowest value wins. */
function globalDefault(classes: readonly PriorityClass[]): PriorityClass | undefined {
  return classes
    .filter((one) => one.globalDefault)
    .toSorted(
      orderedBy(
        byNumber(({ value }) => value),
        byText(({ name }) => name),
      ),
    )[0];
}

/**
 * Warns if several classes are the global default. It is not an error: admission allows only one, but concurrent creation can leave
 * several.
 */
export function defaultClassWarnings(classes: readonly PriorityClass[]): readonly Warning[] {
  const names = classes.filter((one) => one.globalDefault).map(({ name }) => name);
  const used = globalDefault(classes);
  if (used === undefined || names.length === 1) return [];
  const message = `the PriorityClasses ${names.sort().join(', ')} each set globalDefault, which the API allows for only one; as in a cluster, the lowest counts: ${used.name} (${used.value})`;
  return [warning('several-default-classes', message)];
}

/** Adds the two system classes, unless the input has no classes at all. */
export function knownClasses(classes: readonly PriorityClass[]): readonly PriorityClass[] {
  const missing = SYSTEM_CLASSES.filter(({ name }) => !classes.some((one) => one.name === name));
  return classes.length === 0 ? classes : [...classes, ...missing];
}

/** A pod's priority as the scheduler reads it; the default is 0. */
export function priorityOf({ priority }: Pick<Pod, 'priority'>): number {
  return priority ?? 0;
}

/** Whether a pod names a class that is missing from the input, so that its priority is unknown. */
export function hasUnresolvedClass({ priority, priorityClassName }: DeclaredPriority): boolean {
  return priority === undefined && priorityClassName !== undefined;
}

/** Why the API would not create a pod: its manifest is invalid, or its PriorityClass does not exist. A static pod needs no class. */
export function whyCreationIsRefused(pod: SchedulingPod): string | undefined {
  if (pod.refusal !== undefined) return pod.refusal;
  return hasUnresolvedClass(pod) && !pod.isStatic
    ? `pod ${podName(pod)}: there is no PriorityClass ${pod.priorityClassName ?? ''} in the input, and the API refuses a pod whose class does not exist; add what this prints: kubectl get priorityclasses -o yaml`
    : undefined;
}

/** An object with its priority resolved as far as the input allows. */
export interface Resolved<T> {
  readonly value: T;
  readonly warnings: readonly Warning[];
}

/** The facts about a pod or group that `resolvePriority` needs besides its priority fields. */
export interface PriorityHolder {
  /** The object's name for messages, such as `pod team/web`. */
  readonly called: () => string;
  /** Whether the API has not seen it yet, so that admission is still to come. */
  readonly isNew: boolean;
}

/**
 * Fills in the priority of a pod or group. A new object passes through admission. An admitted one keeps its priority,
 * or has its class looked up without the global default. If that fails it is returned unchanged, with a warning.
 * `classes` come from `knownClasses`; an empty list means they are unknown.
 */
export function resolvePriority<T extends DeclaredPriority>(
  holder: T,
  { called, isNew }: PriorityHolder,
  classes: readonly PriorityClass[],
): Resolved<T> {
  if (isNew && classes.length > 0) {
    const admitted = admitPriority(holder, classes);
    return admitted.ok
      ? { value: { ...holder, ...admitted.value }, warnings: [] }
      : { value: holder, warnings: [notAdmitted(called(), admitted.message)] };
  }
  if (holder.priority !== undefined || holder.priorityClassName === undefined) {
    return { value: holder, warnings: [] };
  }
  const found =
    systemClass(holder.priorityClassName) ?? classes.find(({ name }) => name === holder.priorityClassName);
  return found === undefined
    ? { value: holder, warnings: [notResolved(called(), holder.priorityClassName)] }
    : { value: { preemptionPolicy: policyOf(found), ...holder, priority: found.value }, warnings: [] };
}

/**
 * Resolves a pod's priority. An unbound pod counts as new if it has no UID, or has neither a class nor a priority, since admission
 * always sets a priority. The global default then applies, with a warning if the pod seems to be admitted. A bound pod keeps its
 * priority: classes created later do not change it. A static pod never passes through admission.
 */
export function resolvedPod<P extends Pod>(pod: P, classes: readonly PriorityClass[]): Resolved<P> {
  const { nodeName, uid, priority, priorityClassName } = pod;
  const isUnresolved = priority === undefined && priorityClassName === undefined;
  const isNew = !pod.isStatic && nodeName === undefined && (uid === undefined || isUnresolved);
  const resolved = resolvePriority(pod, { called: () => `pod ${podName(pod)}`, isNew }, classes);
  const given = resolved.value.priorityClassName;
  if (!isUnresolved || uid === undefined || given === undefined) return resolved;
  const message = `pod ${podName(pod)}: it states no priority, so that of the global default counts (${resolved.value.priority}, PriorityClass ${given}), as admission gives it`;
  return {
    ...resolved,
    warnings: [...resolved.warnings, podWarning('priority-by-default', podName(pod), message)],
  };
}

function notAdmitted(called: string, why: string): Warning {
  const message = `${called}: the API would not admit it, because ${why}; the plan uses its spec`;
  return warning('priority-not-admitted', message);
}

function notResolved(called: string, className: string): Warning {
  const message = `${called}: no priority is given for its priority class ${className}, so 0 is assumed; add the PriorityClass objects to have it resolved`;
  return warning('priority-not-resolved', message);
}

/**
 * A pod's grace period in a graceful node shutdown (KEP-2712): the entry with the highest priority not above its own,
 * else the lowest entry. Undefined if there are no entries.
 */
export function shutdownGraceSeconds(
  priority: number,
  declared: readonly ShutdownGrace[],
): number | undefined {
  const ascending = declared.toSorted(byNumber((one) => one.priority));
  return (ascending.findLast((one) => one.priority <= priority) ?? ascending[0])?.seconds;
}
