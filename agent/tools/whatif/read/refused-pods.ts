import { admitPriority, hasUnresolvedClass } from '#agent/decide/pods/priority.ts';
import { SYSTEM_CLASSES } from '#agent/decide/pods/priority-class.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { PriorityClass, SchedulingPod } from '#agent/model/cluster.ts';
import {
  dependsOnRelease,
  isFromCluster,
  ManifestCheck,
  type PlacedObject,
  problemText,
  unmodelledFields,
} from '#agent/observe/manifests/manifest-check.ts';
import { templatePod } from '#agent/observe/pods/workloads.ts';

/**
 * Remembers which pods of a snapshot the API would reject. Such a pod fails a command only if the command asks about it. An invalid
 * class, budget or claim always fails it, since any answer may depend on those.
 */
export class RefusedPods {
  readonly manifests = new ManifestCheck();
  readonly #refusals = new Map<SchedulingPod, string>();
  /** Manifests whose priority or preemption policy has to agree with a PriorityClass, which may be read later. */
  readonly #withPriority = new Map<SchedulingPod, PlacedObject>();
  /** Manifests that name a PriorityClass, which may be read later. */
  readonly #withClass = new Map<SchedulingPod, PlacedObject>();
  /** Checks that are postponed until the nodes have been read, since they depend on the cluster's release. */
  readonly #awaitingRelease: ((minor: number) => void)[] = [];
  readonly #unknownFields = new Map<SchedulingPod, readonly string[]>();

  /** `pod` is the object itself, or the pod that it creates. Throws Failure 65 for an invalid object that has no pod. */
  check(placed: PlacedObject, pod: SchedulingPod | undefined, isManifest: boolean): void {
    if (!dependsOnRelease(placed)) {
      this.#note(this.manifests.check(placed), placed, pod, isManifest);
      return;
    }
    this.#awaitingRelease.push((minor) => {
      const refusal = this.manifests.check(placed, minor);
      const fields = refusal === undefined ? unmodelledFields(placed, minor) : [];
      if (pod !== undefined && fields.length > 0) this.#unknownFields.set(pod, fields);
      this.#note(refusal, placed, pod, isManifest);
    });
  }

  /** Runs the postponed checks of objects whose mistakes depend on the release. Throws Failure 65 like `check`. */
  checkForRelease(minor: number): void {
    for (const check of this.#awaitingRelease.splice(0)) check(minor);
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
    } else if (pod !== undefined && declaresPriority(pod) && !isFromCluster(placed.object)) {
      this.#withPriority.set(pod, placed);
    } else if (pod !== undefined && isManifest && hasUnresolvedClass(pod) && !pod.isStatic) {
      this.#withClass.set(pod, placed);
    }
  }

  /** The pod with its `refusal`, if it has one. If `classes` is empty, the pod's own priority is trusted. */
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
    return problemText(placed, { path: [...path, 'spec', 'priorityClassName'], message, isAccepted: true });
  }

  #priorityRefusal(pod: SchedulingPod, classes: readonly PriorityClass[]): string | undefined {
    const placed = this.#withPriority.get(pod);
    if (placed === undefined || classes.length === 0) return undefined;
    const admitted = admitPriority(pod, classes);
    if (admitted.ok) return undefined;
    const { path } = templatePod(placed.object) ?? placed.object;
    const field = pod.priority === undefined ? 'preemptionPolicy' : 'priority';
    const message = `${admitted.message}; state only a priorityClassName, and add that class`;
    return problemText(placed, { path: [...path, 'spec', field], message });
  }
}

function declaresPriority({ uid, nodeName, priority, preemptionPolicy }: SchedulingPod): boolean {
  return uid === undefined && nodeName === undefined && (priority ?? preemptionPolicy) !== undefined;
}
