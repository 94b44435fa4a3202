// Whether the ResourceQuotas of a namespace admit new pods. A pod that they refuse is never created, so it preempts nobody.

import { isFinished, podName } from '#agent/decide/pods/pod.ts';
import { computeQosClass } from '#agent/decide/pods/qos-class.ts';
import {
  aggregateResource,
  isHugePages,
  podRequest,
  type ResourceKind,
} from '#agent/decide/pods/resources.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import type { Resources } from '#agent/model/pod.ts';
import { greatest, sumOf } from '#config/numbers/bytes.ts';
import { ZERO } from '#config/numbers/quantity.ts';
import { toAmount } from './fit/load.ts';
import { amountText, fromAmount } from './fit/node-resources.ts';

export interface ResourceQuota {
  readonly namespace: string;
  readonly name: string;
  readonly hard: Resources;
  readonly used: Resources;
  /** The quota covers a pod only if the pod matches all scopes. */
  readonly scopes: readonly Scope[];
}

/** The quotas at two moments of applying a manifest. */
export interface Quotas {
  readonly quotas: readonly ResourceQuota[];
  /** The quotas that apply to Helm's pre-hooks: the cluster's, before the release changes them. */
  readonly earlierQuotas: readonly ResourceQuota[];
}

interface Scope {
  readonly name: string;
  readonly operator: string;
  readonly values: readonly string[];
}

/** `count` pods of one template. */
export interface NewPods {
  readonly template: SchedulingPod;
  readonly count: number;
}

/** A new quota, or a new key of one, has no status yet. Its usage is then that of the `existing` pods. */
export function withUsage(quota: ResourceQuota, existing: readonly SchedulingPod[]): ResourceQuota {
  const used = new Map(quota.used);
  for (const key of [...quota.hard.keys()].filter((one) => !used.has(one))) {
    const { resource, amountOf } = meterOf(key);
    const counted = existing.filter((pod) => !isFinished(pod) && isCovered(pod, quota));
    used.set(key, fromAmount(resource, sumOf(counted, amountOf)));
  }
  return { ...quota, used };
}

/** The object-count quota keys that each kind of workload uses up before it can create pods. */
const OBJECT_COUNTS: Readonly<Record<string, readonly string[]>> = {
  CronJob: ['count/cronjobs.batch', 'count/jobs.batch'],
  DaemonSet: ['count/daemonsets.apps'],
  Deployment: ['count/deployments.apps', 'count/replicasets.apps'],
  Job: ['count/jobs.batch'],
  ReplicaSet: ['count/replicasets.apps'],
  ReplicationController: ['count/replicationcontrollers', 'replicationcontrollers'],
  StatefulSet: ['count/statefulsets.apps'],
};

/** Describes each object-count limit that does not allow one more object per workload. */
export function exhaustedObjectQuotas(
  quotas: readonly ResourceQuota[],
  pods: readonly NewPods[],
): readonly string[] {
  return quotas.flatMap((quota) => {
    const needed = pods
      .filter(({ template, count }) => count > 0 && template.namespace === quota.namespace)
      .flatMap(({ template }) => OBJECT_COUNTS[template.controllerKind ?? ''] ?? []);
    return [...quota.hard.keys()]
      .filter((key) => needed.filter((one) => one === key).length > leftOf(quota, key))
      .map((key) => `${key} of ResourceQuota ${podName(quota)}`);
  });
}

function leftOf({ hard, used }: ResourceQuota, key: string): bigint {
  const { resource } = meterOf(key);
  return greatest(toAmount(resource, hard.get(key) ?? ZERO) - toAmount(resource, used.get(key) ?? ZERO), 0n);
}

/** The first limit that these pods together would exceed, in words; undefined if there is none. */
export function exceededQuota(
  quotas: readonly ResourceQuota[],
  pods: readonly NewPods[],
): string | undefined {
  for (const quota of quotas) {
    const counted = pods.filter(({ template }) => isCovered(template, quota));
    for (const key of quota.hard.keys()) {
      const { resource, amountOf } = meterOf(key);
      const needed = sumOf(counted, ({ template, count }) => amountOf(template) * BigInt(count));
      const left = leftOf(quota, key);
      if (needed > left)
        return `ResourceQuota ${podName(quota)}, ${key}: ${amountText(resource, needed)} needed, ${amountText(resource, left)} left`;
    }
  }
  return undefined;
}

/** Describes a missing request or limit. A quota on cpu or memory refuses a pod unless each container declares that amount. */
export function missingAmountForQuota(
  quotas: readonly ResourceQuota[],
  pod: SchedulingPod,
): string | undefined {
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

const COMPUTE_RESOURCES: readonly string[] = ['cpu', 'memory', 'ephemeral-storage'];

/**
 * How a pod is measured for a quota key. A key without a prefix means requests. An extended resource counts only under `requests.`,
 * and huge pages not under `limits.`. Any other key, such as `services`, is 0 for every pod.
 */
function meterOf(key: string): Meter {
  if (key === 'pods' || key === 'count/pods')
    return { kind: 'requests', resource: 'pods', amountOf: () => 1n };
  const resource = key.replace(/^(?:requests|limits)\./, '');
  if (!COMPUTE_RESOURCES.includes(resource) && !key.startsWith('requests.') && !isHugePages(key))
    return { kind: 'requests', resource, amountOf: () => 0n };
  if (!key.startsWith('limits.'))
    return { kind: 'requests', resource, amountOf: (pod) => toAmount(resource, podRequest(pod, resource)) };
  const amountOf = ({ podLevel, containers, overhead }: SchedulingPod): bigint => {
    const limit = toAmount(
      resource,
      podLevel?.limits.get(resource) ?? aggregateResource(containers, 'limits', resource),
    );
    return limit === 0n ? 0n : limit + toAmount(resource, overhead.get(resource) ?? ZERO);
  };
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
    case 'CrossNamespacePodAffinity':
      return hasCrossNamespaceTerm(pod);
    default:
      return false;
  }
}

function hasCrossNamespaceTerm({ podAffinity }: SchedulingPod): boolean {
  const { required = [], requiredAnti = [], preferred = [] } = podAffinity ?? {};
  return [...required, ...requiredAnti, ...preferred.map(({ term }) => term)].some(
    ({ namespaces, namespaceSelector }) => namespaces.length > 0 || namespaceSelector !== undefined,
  );
}
