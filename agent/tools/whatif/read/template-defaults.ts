// Normalises a pod template as the API server stores it: adds defaults (core/v1 SetDefaults_*), and drops the values that its Go
// types cannot tell from an absent field.

import {
  asList,
  asRecord,
  asString,
  type PlainRecord,
  type PlainValue,
  valueAt,
} from '#config/text/plain-value.ts';

function words(text: string): ReadonlySet<string> {
  return new Set(text.split(/\s+/));
}

/** Maps of strings or quantities, whose keys are not fields. */
const MAPS = words(
  'annotations labels limits matchLabels nodeSelector options overhead requests volumeAttributes',
);

/** Non-pointer fields in Go, for which false, 0 or an empty map equals an absent field. An empty list always does. */
const OMITTED_WHEN_ZERO = words(
  `failureThreshold hostIPC hostNetwork hostPID hostPort initialDelaySeconds lun metadata partition periodSeconds readOnly
  resources stdin stdinOnce successThreshold timeoutSeconds tty`,
);

/** The exceptions, as `parent.field`: pointers whose zero value (for a string, the empty one) is kept. */
const POINTERS = words('csi.readOnly csi.fsType spec.resources spec.storageClassName');

type Defaults = (declared: PlainRecord) => PlainRecord;

const CONTAINER: Defaults = (container) => ({
  imagePullPolicy: pullPolicyOf(valueAt(container, 'image')),
  terminationMessagePath: '/dev/termination-log',
  terminationMessagePolicy: 'File',
});
const PROBE: Defaults = () => ({
  timeoutSeconds: 1,
  periodSeconds: 10,
  successThreshold: 1,
  failureThreshold: 3,
});
const FILES: Defaults = () => ({ defaultMode: 0o644 });

/**
 * The API server's defaults, by field name. If the field is an object, such as `httpGet`, they apply to that object. If it is a list,
 * such as `ports`, they apply to each item.
 */
const DEFAULTS: ReadonlyMap<string, Defaults> = new Map<string, Defaults>([
  ['spec', (spec) => (Object.hasOwn(spec, 'containers') ? POD_SPEC : { volumeMode: 'Filesystem' })],
  ['containers', CONTAINER],
  ['initContainers', CONTAINER],
  ['ports', () => ({ protocol: 'TCP' })],
  ['livenessProbe', PROBE],
  ['readinessProbe', PROBE],
  ['startupProbe', PROBE],
  ['httpGet', () => ({ path: '/', scheme: 'HTTP' })],
  ['fieldRef', () => ({ apiVersion: 'v1' })],
  ['resourceFieldRef', () => ({ divisor: '0' })],
  ['fileKeyRef', () => ({ optional: false })],
  ['volumes', (volume): PlainRecord => (Object.keys(volume).length === 1 ? { emptyDir: {} } : {})],
  ['configMap', FILES],
  ['secret', FILES],
  ['downwardAPI', FILES],
  ['projected', FILES],
  ['serviceAccountToken', () => ({ expirationSeconds: 3600 })],
  ['podCertificate', () => ({ maxExpirationSeconds: 86_400 })],
  ['image', (image) => ({ pullPolicy: pullPolicyOf(valueAt(image, 'reference')) })],
  ['iscsi', () => ({ iscsiInterface: 'default' })],
  ['rbd', () => ({ pool: 'rbd', user: 'admin', keyring: '/etc/ceph/keyring' })],
  ['azureDisk', () => ({ cachingMode: 'ReadWrite', fsType: 'ext4', kind: 'Shared' })],
  ['scaleIO', () => ({ storageMode: 'ThinProvisioned', fsType: 'xfs' })],
]);

const POD_SPEC: PlainRecord = {
  dnsPolicy: 'ClusterFirst',
  restartPolicy: 'Always',
  schedulerName: 'default-scheduler',
  securityContext: {},
  terminationGracePeriodSeconds: 30,
};

/** An image with neither tag nor digest is `latest`. */
function pullPolicyOf(image: PlainValue | undefined): string {
  const [name = '', digest] = (asString(image) ?? '').split('@');
  const tag = /:([^:/]+)$/.exec(name)?.[1] ?? (digest === undefined ? 'latest' : undefined);
  return tag === 'latest' ? 'Always' : 'IfNotPresent';
}

/** Returns a value as the API server would store it, so a stored value is unchanged. `name` is the field that contains `value`. */
export function asStored(value: PlainValue, name = 'template'): PlainValue {
  const list = asList(value);
  if (list !== undefined) return list.map((item) => asStored(item, name));
  const record = asRecord(value);
  if (record === undefined || MAPS.has(name)) return value;
  const declared = Object.fromEntries(
    Object.entries(record)
      .map(([key, field]) => [key, asStored(field, key)] as const)
      .filter(([key, field]) => !isOmitted(name, key, field)),
  );
  return { ...DEFAULTS.get(name)?.(declared), ...declared };
}

/** Replaces each empty value that the API server defaults, such as `imagePullPolicy: ""`, with that default. Adds and drops no field. */
export function withEmptyValuesDefaulted(
  value: PlainValue,
  stored: PlainValue = asStored(value),
): PlainValue {
  const list = asList(value);
  if (list !== undefined)
    return list.map((item, at) => withEmptyValuesDefaulted(item, asList(stored)?.[at] ?? item));
  const record = asRecord(value);
  if (record === undefined) return stored;
  return Object.fromEntries(
    Object.entries(record).map(([key, field]) => [
      key,
      field === null ? null : withEmptyValuesDefaulted(field, valueAt(asRecord(stored), key) ?? field),
    ]),
  );
}

function isOmitted(parent: string, key: string, value: PlainValue): boolean {
  if (value === null || asList(value)?.length === 0) return true;
  if (POINTERS.has(`${parent}.${key}`)) return false;
  if (typeof value === 'object')
    return Object.keys(value).length === 0 && (MAPS.has(key) || OMITTED_WHEN_ZERO.has(key));
  return value === '' || (OMITTED_WHEN_ZERO.has(key) && (value === false || String(value) === '0'));
}
