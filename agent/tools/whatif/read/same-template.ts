import { compareQuantities, parseQuantity } from '#config/numbers/quantity.ts';
import { asList, asRecord, type PlainValue, valueAt } from '#config/text/plain-value.ts';

/** What the API server fills in, and what `kubectl rollout restart` leaves. */
const ADDED: ReadonlySet<string> = new Set(
  `apiVersion defaultMode divisor dnsPolicy expirationSeconds failureThreshold imagePullPolicy periodSeconds protocol
  restartPolicy schedulerName scheme serviceAccount successThreshold terminationGracePeriodSeconds terminationMessagePath
  terminationMessagePolicy timeoutSeconds volumeMode kubectl.kubernetes.io/restartedAt`.split(/\s+/),
);

/** What it does not store if it is false or 0. */
const DROPPED: ReadonlySet<string> = new Set(
  'hostIPC hostNetwork hostPID initialDelaySeconds readOnly stdin tty'.split(' '),
);

/** Whether applying a pod template leaves the stored one as it is, and so starts no rollout. */
export function isSameTemplate(
  stated: PlainValue | undefined,
  stored: PlainValue | undefined,
  key = '',
): boolean {
  if (isEmpty(stated) && (isEmpty(stored) || ADDED.has(key))) return true;
  if (stored === undefined && DROPPED.has(key)) return ['false', '0'].includes(scalarText(stated));
  const [ours, theirs] = [asList(stated), asList(stored)];
  if (ours !== undefined || theirs !== undefined)
    return (
      ours?.length === theirs?.length && (ours ?? []).every((one, at) => isSameTemplate(one, theirs?.[at]))
    );
  const [own, other] = [asRecord(stated), asRecord(stored)];
  if (own === undefined && other === undefined) return isSameScalar(scalarText(stated), scalarText(stored));
  return Object.keys({ ...own, ...other }).every((name) =>
    isSameTemplate(valueAt(own, name), valueAt(other, name), name),
  );
}

function isEmpty(value: PlainValue | undefined): boolean {
  return (value ?? '') === '' || (typeof value === 'object' && Object.keys(value ?? {}).length === 0);
}

function scalarText(value: PlainValue | undefined): string {
  return value === undefined || typeof value === 'object' ? '' : String(value);
}

/** Quantities are stored in their shortest form. */
function isSameScalar(stated: string, stored: string): boolean {
  if (stated === stored) return true;
  const [ours, theirs] = [parseQuantity(stated), parseQuantity(stored)];
  return ours.ok && theirs.ok && compareQuantities(ours.value, theirs.value) === 0;
}
