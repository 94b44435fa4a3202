import type { Fields } from '#agent/observe/files/fields.ts';
import { namespacedName } from '#agent/observe/files/manifest-objects.ts';
import type { ResourceQuota } from '../rules/quota.ts';

/**
 * Reads a v1 ResourceQuota. `other` is another version of it: the limits are then those of the manifest, and the usage is the
 * cluster's. Throws FieldFault.
 */
export function readQuota(object: Fields, isManifest: boolean, other?: ResourceQuota): ResourceQuota {
  const spec = object.map('spec');
  const selected = spec.map('scopeSelector').maps('matchExpressions');
  const read: ResourceQuota = {
    ...namespacedName(object, 'ResourceQuota'),
    hard: spec.quantities('hard'),
    used: new Map([...(other?.used ?? []), ...object.map('status').quantities('used')]),
    isNew: isManifest && (other?.isNew ?? true),
    scopes: [
      ...spec.textItems('scopes').map((name) => ({ name, operator: 'Exists', values: [] })),
      ...selected.map((one) => ({
        name: one.text('scopeName') ?? '',
        operator: one.text('operator') ?? '',
        values: one.textItems('values'),
      })),
    ],
  };
  return other === undefined || isManifest ? read : { ...other, used: read.used, isNew: false };
}
