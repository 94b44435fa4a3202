import type { SchedulingPod } from '#agent/model/cluster.ts';
import type { ObjectFields } from '#agent/observe/files/fields.ts';
import { namespacedName } from '#agent/observe/files/manifest-objects.ts';
import { type Quotas, type ResourceQuota, withUsage } from '../rules/quota.ts';

/** The cluster's version and the manifest's version of one quota. */
export interface QuotaVersions {
  readonly installed?: ResourceQuota;
  readonly applied?: ResourceQuota;
  /** Set if the manifest's quota is itself a pre-hook, and so may replace the cluster's before another hook runs. */
  readonly isPreHook?: boolean;
}

/** Once the manifest is applied, a quota has the limits of the manifest and the usage of the cluster. */
export function quotasOf(versions: readonly QuotaVersions[], pods: readonly SchedulingPod[]): Quotas {
  const existing = pods.filter(({ nodeName, phase }) => (nodeName ?? phase) !== undefined);
  return {
    quotas: versions.flatMap(({ installed, applied }) =>
      applied === undefined
        ? (installed ?? [])
        : withUsage({ ...applied, used: (installed ?? applied).used }, existing),
    ),
    earlierQuotas: versions.flatMap(({ installed, isPreHook }) =>
      isPreHook === true ? [] : (installed ?? []),
    ),
  };
}

/** Reads a v1 ResourceQuota. Throws InvalidFieldError. */
export function readQuota(object: ObjectFields): ResourceQuota {
  const spec = object.map('spec');
  const selected = spec.map('scopeSelector').maps('matchExpressions');
  return {
    ...namespacedName(object, 'ResourceQuota'),
    hard: spec.quantities('hard'),
    used: object.map('status').quantities('used'),
    scopes: [
      ...spec.textItems('scopes').map((name) => ({ name, operator: 'Exists', values: [] })),
      ...selected.map((one) => ({
        name: one.text('scopeName') ?? '',
        operator: one.text('operator') ?? '',
        values: one.textItems('values'),
      })),
    ],
  };
}
