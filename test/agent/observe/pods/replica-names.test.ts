import { expect, it } from 'vitest';
import { replicaName } from '#agent/observe/pods/workloads.ts';

it.each([
  [{}, 'db-1'],
  [{ ordinals: { start: 5n } }, 'db-6'],
])("a StatefulSet's second pod is named by its ordinal, with the spec %o", (spec, name) => {
  expect(replicaName({ kind: 'StatefulSet', path: '', value: { metadata: { name: 'db' }, spec } }, 1)).toBe(
    name,
  );
});
