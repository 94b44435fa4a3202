import { priorityClassRefusal } from '#agent/decide/pods/priority-class.ts';
import type { PriorityClass } from '#agent/model/cluster.ts';
import { InvalidFieldError, type ObjectFields } from '../files/fields.ts';
import { requiredName } from '../files/manifest-objects.ts';

/** Reads a scheduling.k8s.io PriorityClass. Throws InvalidFieldError, also for one that the API would reject. */
export function readPriorityClass(object: ObjectFields): PriorityClass {
  const priorityClass: PriorityClass = {
    name: requiredName(object, 'PriorityClass'),
    value: Number(object.integer('value', 32) ?? 0n),
    globalDefault: object.flag('globalDefault') ?? false,
    // An empty policy is not an absent one: the API rejects it.
    ...(object.has('preemptionPolicy') ? { preemptionPolicy: object.text('preemptionPolicy') ?? '' } : {}),
  };
  const refusal = priorityClassRefusal(priorityClass);
  if (refusal === undefined) return priorityClass;
  throw new InvalidFieldError(
    [...object.path, ...refusal.field.split('.')],
    `the API would reject it: ${refusal.message}`,
  );
}
