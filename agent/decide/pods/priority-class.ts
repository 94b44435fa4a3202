import type { PreemptionPolicy, PriorityClass } from '#agent/model/cluster.ts';
import { isDnsSubdomain } from '#agent/text/dns-subdomain.ts';

/** The highest value that is not reserved for the two system classes. */
export const HIGHEST_USER_PRIORITY = 1_000_000_000;
export const HIGHEST_PRIORITY = 2_000_001_000;

const SYSTEM_PREFIX = 'system-';

/** The classes that every cluster has. */
export const SYSTEM_CLASSES: readonly PriorityClass[] = [
  { name: 'system-cluster-critical', value: 2_000_000_000, globalDefault: false },
  { name: 'system-node-critical', value: HIGHEST_PRIORITY, globalDefault: false },
];

/** The built-in class with this name. It exists whether or not the input contains it. */
export function systemClass(name: string | undefined): PriorityClass | undefined {
  return SYSTEM_CLASSES.find((one) => one.name === name);
}

/** An API validation error for a PriorityClass. */
export interface PriorityClassRefusal {
  readonly field: 'metadata.name' | 'value' | 'preemptionPolicy';
  readonly reason: 'Invalid' | 'Forbidden' | 'NotSupported';
  readonly message: string;
}

/**
 * Validates a new class as the API does (ValidatePriorityClass); undefined if it is valid. A name starting with system-
 * must match one of the two system classes exactly. The only lower bound is that of int32.
 */
export function priorityClassRefusal(candidate: PriorityClass): PriorityClassRefusal | undefined {
  return nameRefusal(candidate) ?? valueRefusal(candidate) ?? policyRefusal(candidate);
}

/** A class's preemption policy; the default is PreemptLowerPriority. */
export function policyOf({ preemptionPolicy }: PriorityClass): PreemptionPolicy {
  return preemptionPolicy === 'Never' ? 'Never' : 'PreemptLowerPriority';
}

function refusal(
  field: PriorityClassRefusal['field'],
  reason: PriorityClassRefusal['reason'],
  message: string,
): PriorityClassRefusal {
  return { field, reason, message };
}

function nameRefusal({ name, value, globalDefault }: PriorityClass): PriorityClassRefusal | undefined {
  if (!isDnsSubdomain(name)) {
    const message = `${JSON.stringify(name)} is not a name: small letters, digits, - and . make one, at most 253 of them`;
    return refusal('metadata.name', 'Invalid', message);
  }
  if (!name.startsWith(SYSTEM_PREFIX)) return undefined;
  const known = systemClass(name);
  if (known === undefined) {
    return refusal('metadata.name', 'Forbidden', `names that begin with ${SYSTEM_PREFIX} are reserved`);
  }
  return known.value === value && !globalDefault
    ? undefined
    : refusal(
        'metadata.name',
        'Forbidden',
        `${name} has the value ${known.value} and is no global default; no other class may have its name`,
      );
}

function valueRefusal({ name, value }: PriorityClass): PriorityClassRefusal | undefined {
  return name.startsWith(SYSTEM_PREFIX) || value <= HIGHEST_USER_PRIORITY
    ? undefined
    : refusal(
        'value',
        'Forbidden',
        `${value} is above ${HIGHEST_USER_PRIORITY}, the highest that users may give`,
      );
}

function policyRefusal({ preemptionPolicy }: PriorityClass): PriorityClassRefusal | undefined {
  return ['PreemptLowerPriority', 'Never', undefined].includes(preemptionPolicy)
    ? undefined
    : refusal(
        'preemptionPolicy',
        'NotSupported',
        `${JSON.stringify(preemptionPolicy)} is not a preemption policy; write PreemptLowerPriority or Never`,
      );
}
