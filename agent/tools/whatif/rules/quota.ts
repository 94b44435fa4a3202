// Whether the ResourceQuotas of a namespace admit new pods. A pod that they refuse is never created, so it preempts nobody.

import { podName } from '#agent/decide/pods/pod.ts';
import { computeQosClass } from '#agent/decide/pods/qos-class.ts';
import { aggregateResource, podRequest, type ResourceKind } from '#agent/decide/pods/resources.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import type { Resources } from '#agent/model/pod.ts';
import { greatest, sumOf } from '#config/numbers/bytes.ts';
import { ZERO } from '#config/numbers/quantity.ts';
import { toAmount } from './fit/load.ts';
import { amountText } from './fit/node-resources.ts';

export interface ResourceQuota {
  readonly namespace: string;
  readonly name: string;
  readonly hard: Resources;
  readonly used: Resources;
  /** Only the manifest has it. */
  readonly isNew: boolean;
  /** A pod counts if it is in all of them. */
  readonly scopes: readonly Scope[];
}

interface Scope {
  readonly name: string;
  readonly operator: string;
  readonly values: readonly string[];
}

/** So many pods of one template. */
export interface NewPods {
  readonly template: SchedulingPod;
  readonly count: number;
}

/** The first limit that these pods together would exceed, in words; undefined if there is none. */
export function exceededQuota(
  quotas: readonly ResourceQuota[],
  pods: readonly NewPods[],
): string | undefined {
  for (const quota of quotas) {
    const counted = pods.filter(({ template }) => isCovered(template, quota));
    for (const [key, hard] of quota.hard) {
      const { resource, amountOf } = meterOf(key);
      const needed = sumOf(counted, ({ template, count }) => amountOf(template) * BigInt(count));
      const left = greatest(toAmount(resource, hard) - toAmount(resource, quota.used.get(key) ?? ZERO), 0n);
      if (needed > left)
        return `ResourceQuota ${podName(quota)}, ${key}: ${amountText(resource, needed)} needed, ${amountText(resource, left)} left`;
    }
  }
  return undefined;
}

/** A quota on cpu or memory refuses a pod unless each container states that amount. Says which one is missing. */
export function unstatedForQuota(quotas: readonly ResourceQuota[], pod: SchedulingPod): string | undefined {
  if (pod.podLevel !== undefined) return undefined;
  for (const quota of quotas.filter((one) => isCovered(pod, one)))
    for (const key of quota.hard.keys()) {
      const { kind, resource } = meterOf(key);
      const lacking = pod.containers.find((container) => !container[kind].has(resource));
      if (lacking !== undefined && (resource === 'cpu' || resource === 'memory'))
        return `ResourceQuota ${podName(quota)} requires ${kind}.${resource}, which container ${lacking.name} does not state`;
    }
  return undefined;
}

interface Meter {
  readonly kind: ResourceKind;
  readonly resource: string;
  readonly amountOf: (pod: SchedulingPod) => bigint;
}

/** A key without a prefix means requests. One that counts other objects, such as `services`, is 0 for every pod. */
function meterOf(key: string): Meter {
  if (key === 'pods' || key === 'count/pods')
    return { kind: 'requests', resource: 'pods', amountOf: () => 1n };
  const resource = key.replace(/^(?:requests|limits)\./, '');
  if (!key.startsWith('limits.'))
    return { kind: 'requests', resource, amountOf: (pod) => toAmount(resource, podRequest(pod, resource)) };
  const amountOf = ({ podLevel, containers }: SchedulingPod): bigint =>
    toAmount(resource, podLevel?.limits.get(resource) ?? aggregateResource(containers, 'limits', resource));
  return { kind: 'limits', resource, amountOf };
}

function isCovered(pod: SchedulingPod, { namespace, scopes }: ResourceQuota): boolean {
  return pod.namespace === namespace && scopes.every((scope) => isInScope(pod, scope));
}

/** A scope that is not modelled covers no pod. */
function isInScope(pod: SchedulingPod, { name, operator, values }: Scope): boolean {
  const { priorityClassName = '', hasDeadline = false } = pod;
  switch (name) {
    case 'PriorityClass':
      return operator === 'In' || operator === 'NotIn'
        ? values.includes(priorityClassName) === (operator === 'In')
        : (priorityClassName !== '') === (operator === 'Exists');
    case 'BestEffort':
    case 'NotBestEffort':
      return (computeQosClass(pod) === 'BestEffort') === (name === 'BestEffort');
    case 'Terminating':
    case 'NotTerminating':
      return hasDeadline === (name === 'Terminating');
    default:
      return false;
  }
}
