// Whether applying a workload leaves the cluster's pod template as it is, and so starts no rollout.

import { formatQuantity, parseQuantity, quantityToMilli } from '#config/numbers/quantity.ts';
import { asList, asRecord, type PlainRecord, type PlainValue, valueAt } from '#config/text/plain-value.ts';
import { asStored } from './template-defaults.ts';

/** `kubectl rollout restart` adds this annotation, and applying a manifest does not remove it. */
const RESTARTED_AT = 'kubectl.kubernetes.io/restartedAt';

const QUANTITY_MAPS: ReadonlySet<string> = new Set(['limits', 'overhead', 'requests']);
const QUANTITY_FIELDS: ReadonlySet<string> = new Set(['divisor', 'sizeLimit']);

/** A Deployment compares the values of quantities. The other controllers compare their text, so 1Gi is not 1073741824. */
export function isSameTemplate(
  declared: PlainValue | undefined,
  stored: PlainValue | undefined,
  kind: string,
): boolean {
  const isSame = (ours: PlainValue | undefined, theirs: PlainValue | undefined, name: string): boolean => {
    const [items, otherItems] = [asList(ours), asList(theirs)];
    if (items !== undefined && otherItems !== undefined)
      return (
        items.length === otherItems.length && items.every((one, at) => isSame(one, otherItems[at], name))
      );
    const [own, other] = [asRecord(ours), asRecord(theirs)];
    if (own === undefined || other === undefined) return isSameScalar(ours, theirs);
    return Object.keys({ ...own, ...other }).every((key) => {
      const [one, another] = [valueAt(own, key), valueAt(other, key)];
      return QUANTITY_MAPS.has(name) || QUANTITY_FIELDS.has(key)
        ? quantityText(one, kind) === quantityText(another, kind)
        : isSame(one, another, key);
    });
  };
  const before = withRetainedFields(stored, undefined);
  return isSame(asStored(withRetainedFields(declared, before)), asStored(before), '');
}

/**
 * Adds to the template the fields of `stored` that applying does not remove. That includes the service account, which the API
 * server restores from the deprecated `serviceAccount`.
 */
function withRetainedFields(template: PlainValue | undefined, stored: PlainRecord | undefined): PlainRecord {
  const below = (record: PlainRecord | undefined, key: string): PlainRecord =>
    asRecord(valueAt(record, key)) ?? {};
  const [metadata, spec] = [below(asRecord(template), 'metadata'), below(asRecord(template), 'spec')];
  const restartedAt = valueAt(below(below(stored, 'metadata'), 'annotations'), RESTARTED_AT);
  const annotations = {
    ...(restartedAt !== undefined && { [RESTARTED_AT]: restartedAt }),
    ...below(metadata, 'annotations'),
  };
  const account = [spec, below(stored, 'spec')]
    .flatMap((one) => [valueAt(one, 'serviceAccountName'), valueAt(one, 'serviceAccount')])
    .find((name) => (name ?? '') !== '');
  return {
    metadata: { ...metadata, annotations },
    spec: { ...spec, serviceAccountName: account ?? null, serviceAccount: null },
  };
}

/** An integer may be a number on one side and a bigint on the other. */
function isSameScalar(ours: PlainValue | undefined, theirs: PlainValue | undefined): boolean {
  const exact = (value: PlainValue | undefined): unknown =>
    typeof value === 'bigint' ? Number(value) : value;
  return exact(ours) === exact(theirs);
}

/** The API server rounds a resource up to a thousandth, and stores it in its shortest form. */
function quantityText(value: PlainValue | undefined, kind: string): string | undefined {
  if (value === undefined || typeof value === 'object') return undefined;
  const quantity = parseQuantity(String(value));
  if (!quantity.ok) return String(value);
  const unscaled = quantityToMilli(quantity.value);
  return kind === 'Deployment'
    ? String(unscaled)
    : formatQuantity({ ...quantity.value, unscaled, exponent: -3 });
}
