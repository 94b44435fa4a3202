import { type Fault, type Faults, faultIf } from '#config/finding.ts';
import { sizeWarnings } from '#config/numbers/missing-unit.ts';
import { parseQuantity, type Quantity } from '#config/numbers/quantity.ts';
import { asList, asRecord, type PlainRecord, type PlainValue } from '#config/text/plain-value.ts';
import { textAt } from '../values.ts';
import { NEWEST_MINOR } from '../version.ts';
import { numberFaults } from './numbers.ts';
import { choiceFaults } from './rule.ts';

/** Enum fields; the empty string means the default. */
const CHOICES: Readonly<Record<string, readonly string[]>> = {
  cgroupDriver: ['cgroupfs', 'systemd'],
  configMapAndSecretChangeDetectionStrategy: ['Get', 'Cache', 'Watch'],
  hairpinMode: ['none', 'hairpin-veth', 'promiscuous-bridge'],
  topologyManagerPolicy: ['none', 'best-effort', 'restricted', 'single-numa-node'],
  topologyManagerScope: ['container', 'pod'],
};

/** The rules for numbers, cgroups and node allocatable, which are the same in every release. */
export function checkRules(configuration: PlainRecord): Faults {
  return {
    errors: [
      ...numberFaults(configuration),
      ...allocatableFaults(configuration),
      ...choiceFaults(configuration, CHOICES),
      ...cgroupFaults(configuration),
    ],
    warnings: [
      ...unitWarnings(configuration),
      ...rootWarnings(configuration),
      ...reservationWarnings(configuration),
      ...graceWarnings(configuration),
    ],
  };
}

function cgroupFaults(configuration: PlainRecord): readonly Fault[] {
  const isEmpty = (value: PlainValue | undefined): boolean => (value ?? '') === '';
  return !isEmpty(configuration['systemCgroups']) && isEmpty(configuration['cgroupRoot'])
    ? [{ path: ['systemCgroups'], message: 'needs cgroupRoot; set that too', needs: ['cgroupRoot'] }]
    : [];
}

/** The systemd driver takes the last part of a reserved cgroup's path as the name of a slice. */
function unitWarnings(configuration: PlainRecord): readonly Fault[] {
  return ['kubeReservedCgroup', 'systemReservedCgroup'].flatMap((field) => {
    const unit =
      textAt(configuration, field)
        .split('/')
        .findLast((part) => part !== '') ?? '';
    return faultIf(
      configuration['cgroupDriver'] === 'systemd' && /\.(?:service|scope)$/.test(unit),
      field,
      `with the systemd driver the kubelet looks for ${unit}.slice, and cannot enforce the reservation without it; move ${unit} into a slice (Slice=) and use that slice here`,
    );
  });
}

/** The systemd driver appends `.slice` to every part of cgroupRoot, also to one that has it. */
function rootWarnings(configuration: PlainRecord): readonly Fault[] {
  const root = textAt(configuration, 'cgroupRoot');
  // A slice's name repeats its parents: /a.slice/a-b.slice is the kubelet's /a/b.
  const bare = root.replace(
    /^(?:.*\/)?([^/]+)\.slice(?=\/|$)/,
    (_path, slice: string) => `/${slice.replaceAll('-', '/')}`,
  );
  return faultIf(
    configuration['cgroupDriver'] === 'systemd' && bare !== root,
    'cgroupRoot',
    `with the systemd driver the kubelet adds .slice itself, so it will not find this cgroup and will fail to start; write ${bare}`,
  );
}

function reservationWarnings(configuration: PlainRecord): readonly Fault[] {
  return ['kubeReserved', 'systemReserved'].flatMap((field) =>
    ['memory', 'ephemeral-storage'].flatMap((resource) =>
      sizeWarnings([field, resource], textAt(configuration, `${field}.${resource}`)),
    ),
  );
}

function graceWarnings(configuration: PlainRecord): readonly Fault[] {
  const grace = configuration['evictionMaxPodGracePeriod'];
  return faultIf(
    typeof grace === 'number' && grace < 0,
    'evictionMaxPodGracePeriod',
    "a negative number is read as the pod's own grace period, but some kubelets kill the pod immediately; write 0 or more",
  );
}

const KEYS = [
  'pods',
  'system-reserved',
  'system-reserved-compressible',
  'kube-reserved',
  'kube-reserved-compressible',
  'none',
];

/** The string entries of enforceNodeAllocatable. */
export function enforcedKeys(configuration: PlainRecord): readonly string[] {
  return (asList(configuration['enforceNodeAllocatable']) ?? []).filter((key) => typeof key === 'string');
}

/** The rules of enforceNodeAllocatable and of the cgroups that it needs (ValidateKubeletConfiguration). */
function allocatableFaults(configuration: PlainRecord): readonly Fault[] {
  const list = asList(configuration['enforceNodeAllocatable']) ?? [];
  const keys = enforcedKeys(configuration);
  const faults = list.flatMap((key, index): Fault[] => {
    if (typeof key !== 'string') return [];
    const message = keyFault(key, index, keys, configuration);
    const fault = message === undefined ? cgroupFault(key, configuration) : { message };
    return fault === undefined
      ? []
      : [{ ...fault, path: ['enforceNodeAllocatable', index], cause: ['cgroupsPerQOS'] }];
  });
  return [...faults, ...cpuSetFaults(configuration)];
}

function keyFault(
  key: string,
  index: number,
  keys: readonly string[],
  configuration: PlainRecord,
): string | undefined {
  if (!KEYS.includes(key)) return `${JSON.stringify(key)} is not supported; write ${KEYS.join(', ')}`;
  if (keys.indexOf(key) !== index) return `${key} appears twice; remove one`;
  if (key === 'none') {
    return keys.length > 1 ? 'none must be the only entry; remove it or the others' : undefined;
  }
  if (configuration['cgroupsPerQOS'] === false) {
    return 'needs cgroupsPerQOS: true; set that, or write ["none"] here';
  }
  return compressibleFault(key, keys);
}

function compressibleFault(key: string, keys: readonly string[]): string | undefined {
  return keys.includes(`${key}-compressible`)
    ? `${key} and ${key}-compressible are mutually exclusive; remove one`
    : undefined;
}

function cgroupFault(key: string, configuration: PlainRecord): Omit<Fault, 'path'> | undefined {
  const field = key.startsWith('system') ? 'systemReservedCgroup' : 'kubeReservedCgroup';
  return key.includes('reserved') && (configuration[field] ?? '') === ''
    ? { message: `${key} needs ${field}; set that field or remove ${key}`, needs: [field] }
    : undefined;
}

function cpuSetFaults(configuration: PlainRecord): readonly Fault[] {
  const cpus = configuration['reservedSystemCPUs'] ?? '';
  if (cpus === '') return [];
  return ['systemReservedCgroup', 'kubeReservedCgroup']
    .filter((field) => (configuration[field] ?? '') !== '')
    .map((field) => ({
      path: ['reservedSystemCPUs'],
      message: `cannot be combined with ${field}; remove one of them`,
    }));
}

const RESERVABLE = ['cpu', 'memory', 'ephemeral-storage', 'pid'];

export interface ReservedReading {
  readonly amounts: ReadonlyMap<string, Quantity>;
  readonly errors: readonly Fault[];
}

/** Reads kubeReserved or systemReserved: four resources, exact amounts that are not negative (kubelet: parseResourceList). */
export function readReserved(
  configuration: PlainRecord,
  field: 'kubeReserved' | 'systemReserved',
): ReservedReading {
  const amounts = new Map<string, Quantity>();
  const errors: Fault[] = [];
  for (const [resource, value] of Object.entries(asRecord(configuration[field]) ?? {})) {
    const path = [field, resource];
    if (!RESERVABLE.includes(resource)) {
      const message = `cannot reserve ${JSON.stringify(resource)}; the supported resources are ${RESERVABLE.join(', ')}`;
      // KEP-6252 adds huge pages, behind a gate that the tables lack.
      errors.push({
        path,
        message,
        unverifiedFromMinor: resource.startsWith('hugepages-') ? NEWEST_MINOR : undefined,
      });
    } else if (typeof value === 'string' || value === null) {
      const quantity = parseQuantity(value ?? '');
      if (!quantity.ok) {
        errors.push({ path, message: quantity.message });
      } else if (quantity.value.unscaled < 0n) {
        errors.push({ path, message: `${value ?? ''} is negative; reserve 0 or more` });
      } else {
        amounts.set(resource, quantity.value);
      }
    }
  }
  return { amounts, errors };
}
