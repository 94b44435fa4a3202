import type { Container } from '#agent/model/pod.ts';
import { asList, type PlainValue, valueIn } from '#config/text/plain-value.ts';

/**
 * The names of the containers that a pod was created with; undefined if its managedFields do not say. The API server records
 * field ownership before admission runs, so an injected container has no manager. The creator's own name varies by distribution.
 */
export function readTemplateContainers(
  managedFields: PlainValue | undefined,
  containers: readonly Container[],
): readonly string[] | undefined {
  const entries = asList(managedFields);
  if (entries === undefined) return undefined;
  const managed = containers.filter(({ name, type }) => {
    const list = type === 'regular' ? 'f:containers' : 'f:initContainers';
    const path = ['fieldsV1', 'f:spec', list, `k:${JSON.stringify({ name })}`, 'f:name'];
    return entries.some((entry) => valueIn(entry, path) !== undefined);
  });
  return managed.some(({ type }) => type === 'regular') ? managed.map(({ name }) => name) : undefined;
}
