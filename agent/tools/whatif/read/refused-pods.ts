import { admitPriority, hasUnresolvedClass } from '#agent/decide/pods/priority.ts';
import { SYSTEM_CLASSES } from '#agent/decide/pods/priority-class.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { PriorityClass, SchedulingPod } from '#agent/model/cluster.ts';
import {
  isFromCluster,
  ManifestCheck,
  mistakeText,
  type PlacedObject,
  possiblyNewFields,
} from '#agent/observe/manifests/manifest-check.ts';
import { templatePod } from '#agent/observe/pods/workloads.ts';

/**
 * Remembers which pods of a snapshot the API would reject. That ends a command only if it asks about such a pod, whereas
 * every answer may rest on a class, a budget or a claim.
 */
export class RefusedPods {
  readonly manifests = new ManifestCheck();
  readonly #refusals = new Map<SchedulingPod, string>();
  /** Manifests whose priority or preemption policy has to agree with a class, which may come later. */
  readonly #withPriority = new Map<SchedulingPod, PlacedObject>();
  /** Manifests that name a class, which may come later. */
  readonly #withClass = new Map<SchedulingPod, PlacedObject>();
  /** The checks that wait for the cluster's release, which the nodes tell. */
  readonly #awaitingRelease: ((isNewer: boolean) => void)[] = [];
  readonly #unknownFields = new Map<SchedulingPod, readonly string[]>();

  /** `pod` is the one that the object is or makes. Throws Failure 65 for an invalid object without one. */
  check(placed: PlacedObject, pod: SchedulingPod | undefined, isManifest: boolean): void {
    const fields = possiblyNewFields(placed);
    const check = (isNewer: boolean): void => {
      if (isNewer && pod !== undefined) this.#unknownFields.set(pod, fields);
      this.#note(this.manifests.check(placed, isNewer), placed, pod, isManifest);
    };
    if (fields.length === 0) check(false);
    else this.#awaitingRelease.push(check);
  }

  /** Checks the objects with fields that a newer release may have. Throws Failure 65 like `check`. */
  checkUnknownFields(isNewer: boolean): void {
    for (const check of this.#awaitingRelease.splice(0)) check(isNewer);
  }

  #note(
    refusal: string | undefined,
    placed: PlacedObject,
    pod: SchedulingPod | undefined,
    isManifest: boolean,
  ): void {
    if (refusal !== undefined) {
      if (pod === undefined) throw new Failure(EXIT.badData, refusal);
      this.#refusals.set(pod, refusal);
    } else if (pod !== undefined && statesPriority(pod) && !isFromCluster(placed.object)) {
      this.#withPriority.set(pod, placed);
    } else if (pod !== undefined && isManifest && hasUnresolvedClass(pod) && !pod.isStatic) {
      this.#withClass.set(pod, placed);
    }
  }

  /** The pod with its `refusal`, if it has one. Without `classes`, a stated priority stands in for them. */
  marked(pod: SchedulingPod, classes: readonly PriorityClass[]): SchedulingPod {
    const refusal =
      this.#refusals.get(pod) ?? this.#priorityRefusal(pod, classes) ?? this.#classRefusal(pod, classes);
    const unknownFields = this.#unknownFields.get(pod);
    return (refusal ?? unknownFields) === undefined ? pod : { ...pod, refusal, unknownFields };
  }

  #classRefusal(pod: SchedulingPod, classes: readonly PriorityClass[]): string | undefined {
    const placed = this.#withClass.get(pod);
    if (
      placed === undefined ||
      [...classes, ...SYSTEM_CLASSES].some(({ name }) => name === pod.priorityClassName)
    )
      return undefined;
    const { path } = templatePod(placed.object) ?? placed.object;
    const message = `there is no PriorityClass ${pod.priorityClassName ?? ''} in the input, and the API refuses a pod whose class does not exist; correct the name, or add what this prints: kubectl get priorityclasses -o yaml`;
    return mistakeText(placed, { path: [...path, 'spec', 'priorityClassName'], message, isAccepted: true });
  }

  #priorityRefusal(pod: SchedulingPod, classes: readonly PriorityClass[]): string | undefined {
    const placed = this.#withPriority.get(pod);
    if (placed === undefined || classes.length === 0) return undefined;
    const admitted = admitPriority(pod, classes);
    if (admitted.ok) return undefined;
    const { path } = templatePod(placed.object) ?? placed.object;
    const field = pod.priority === undefined ? 'preemptionPolicy' : 'priority';
    const message = `${admitted.message}; state only a priorityClassName, and add that class`;
    return mistakeText(placed, { path: [...path, 'spec', field], message });
  }
}

function statesPriority({ uid, nodeName, priority, preemptionPolicy }: SchedulingPod): boolean {
  return uid === undefined && nodeName === undefined && (priority ?? preemptionPolicy) !== undefined;
}
