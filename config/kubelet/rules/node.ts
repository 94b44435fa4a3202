import { type ConfigProblem, type ConfigProblems, problemIf } from '#config/diagnostic.ts';
import { sizeWarnings } from '#config/numbers/missing-unit.ts';
import { isPositive, parseQuantity, type Quantity, quantityToInteger } from '#config/numbers/quantity.ts';
import { type Parsed, refused } from '#config/result.ts';
import { asList, asRecord, type PlainRecord, type PlainValue } from '#config/text/plain-value.ts';
import { textAt } from '../values.ts';
import { numberProblems } from './numbers.ts';
import { choiceProblems } from './rule.ts';

/** Enum fields; the empty string means the default. */
const CHOICES: Readonly<Record<string, readonly string[]>> = {
  cgroupDriver: ['cgroupfs', 'systemd'],
  configMapAndSecretChangeDetectionStrategy: ['Get', 'Cache', 'Watch'],
  hairpinMode: ['none', 'hairpin-veth', 'promiscuous-bridge'],
  topologyManagerPolicy: ['none', 'best-effort', 'restricted', 'single-numa-node'],
  topologyManagerScope: ['container', 'pod'],
};

/** The rules for numbers, cgroups and node allocatable, which are the same in every release. */
export function checkRules(configuration: PlainRecord): ConfigProblems {
  return {
    errors: [
      ...numberProblems(configuration),
      ...allocatableProblems(configuration),
      ...choiceProblems(configuration, CHOICES),
      ...cgroupProblems(configuration),
    ],
    warnings: [
      ...unitWarnings(configuration),
      ...rootWarnings(configuration),
      ...reservationWarnings(configuration),
      ...graceWarnings(configuration),
    ],
  };
}

function cgroupProblems(configuration: PlainRecord): readonly ConfigProblem[] {
  const isEmpty = (value: PlainValue | undefined): boolean => (value ?? '') === '';
  return !isEmpty(configuration['systemCgroups']) && isEmpty(configuration['cgroupRoot'])
    ? [{ path: ['systemCgroups'], message: 'needs cgroupRoot; set that too', needs: ['cgroupRoot'] }]
    : [];
}

/** Warns of a reserved cgroup that is a service or scope: the systemd driver takes the last part of the path as a slice's name. */
function unitWarnings(configuration: PlainRecord): readonly ConfigProblem[] {
  return ['kubeReservedCgroup', 'systemReservedCgroup'].flatMap((field) => {
    const unit =
      textAt(configuration, field)
        .split('/')
        .findLast((part) => part !== '') ?? '';
    return problemIf(
      configuration['cgroupDriver'] === 'systemd' && /\.(?:service|scope)$/.test(unit),
      field,
      `with the systemd driver the kubelet looks for ${unit}.slice, and cannot enforce the reservation without it; move ${unit} into a slice (Slice=) and use that slice here`,
    );
  });
}

/** Warns of `.slice` in cgroupRoot: the systemd driver appends `.slice` to every part, even to one that already has it. */
function rootWarnings(configuration: PlainRecord): readonly ConfigProblem[] {
  const root = textAt(configuration, 'cgroupRoot');
  // A slice's name repeats its parents: /a.slice/a-b.slice is the kubelet's /a/b.
  const bare = root.replace(
    /^(?:.*\/)?([^/]+)\.slice(?=\/|$)/,
    (_path, slice: string) => `/${slice.replaceAll('-', '/')}`,
  );
  return problemIf(
    configuration['cgroupDriver'] === 'systemd' && bare !== root,
    'cgroupRoot',
    `with the systemd driver the kubelet adds .slice itself, so it will not find this cgroup and will fail to start; write ${bare}`,
  );
}

function reservationWarnings(configuration: PlainRecord): readonly ConfigProblem[] {
  return ['kubeReserved', 'systemReserved'].flatMap((field) =>
    ['memory', 'ephemeral-storage'].flatMap((resource) =>
      sizeWarnings([field, resource], textAt(configuration, `${field}.${resource}`)),
    ),
  );
}

function graceWarnings(configuration: PlainRecord): readonly ConfigProblem[] {
  const grace = configuration['evictionMaxPodGracePeriod'];
  return problemIf(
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
function allocatableProblems(configuration: PlainRecord): readonly ConfigProblem[] {
  const list = asList(configuration['enforceNodeAllocatable']) ?? [];
  const keys = enforcedKeys(configuration);
  const problems = list.flatMap((key, index): ConfigProblem[] => {
    if (typeof key !== 'string') return [];
    const message = keyProblem(key, index, keys, configuration);
    const problem = message === undefined ? cgroupProblem(key, configuration) : { message };
    return problem === undefined
      ? []
      : [{ ...problem, path: ['enforceNodeAllocatable', index], cause: ['cgroupsPerQOS'] }];
  });
  return [...problems, ...cpuSetProblems(configuration)];
}

function keyProblem(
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
  return compressibleProblem(key, keys);
}

function compressibleProblem(key: string, keys: readonly string[]): string | undefined {
  return keys.includes(`${key}-compressible`)
    ? `${key} and ${key}-compressible are mutually exclusive; remove one`
    : undefined;
}

function cgroupProblem(key: string, configuration: PlainRecord): Omit<ConfigProblem, 'path'> | undefined {
  const field = key.startsWith('system') ? 'systemReservedCgroup' : 'kubeReservedCgroup';
  return key.includes('reserved') && (configuration[field] ?? '') === ''
    ? { message: `${key} needs ${field}; set that field or remove ${key}`, needs: [field] }
    : undefined;
}

function cpuSetProblems(configuration: PlainRecord): readonly ConfigProblem[] {
  const cpus = configuration['reservedSystemCPUs'] ?? '';
  if (cpus === '') return [];
  return ['systemReservedCgroup', 'kubeReservedCgroup']
    .filter((field) => (configuration[field] ?? '') !== '')
    .map((field) => ({
      path: ['reservedSystemCPUs'],
      message: `cannot be combined with ${field}; remove one of them`,
    }));
}

/** The prefix of a resource such as hugepages-2Mi. */
export const HUGE_PAGES = 'hugepages-';
const RESERVABLE = ['cpu', 'memory', 'ephemeral-storage', 'pid'];

export interface ReservedReading {
  readonly amounts: ReadonlyMap<string, Quantity>;
  readonly errors: readonly ConfigProblem[];
}

/** Reads kubeReserved or systemReserved: exact amounts that are not negative (kubelet: parseResourceList). */
export function readReserved(
  configuration: PlainRecord,
  field: 'kubeReserved' | 'systemReserved',
  minor: number,
): ReservedReading {
  const amounts = new Map<string, Quantity>();
  const errors: ConfigProblem[] = [];
  const supported = minor < 38 ? RESERVABLE : [...RESERVABLE, `${HUGE_PAGES}SIZE`];
  for (const [resource, value] of Object.entries(asRecord(configuration[field]) ?? {})) {
    const path = [field, resource];
    const isHugePages = resource.startsWith(HUGE_PAGES);
    if (isHugePages && minor < 38) {
      const message = 'huge pages can only be reserved from 1.38; remove it or upgrade the kubelet';
      errors.push({ path, message, mayBeValidLater: true });
    } else if (!isHugePages && !RESERVABLE.includes(resource)) {
      const message = `cannot reserve ${JSON.stringify(resource)}; the supported resources are ${supported.join(', ')}`;
      errors.push({ path, message });
    } else if (typeof value === 'string' || value === null) {
      const amount = reservedAmount(resource, value ?? '');
      if (amount.ok) amounts.set(resource, amount.value);
      else errors.push({ path, message: amount.message });
    }
  }
  return { amounts, errors };
}

function reservedAmount(resource: string, text: string): Parsed<Quantity> {
  const amount = parseQuantity(text);
  if (!amount.ok) return amount;
  if (amount.value.unscaled < 0n) return refused(`${text} is negative; reserve 0 or more`);
  if (!resource.startsWith(HUGE_PAGES)) return amount;
  const size = resource.slice(HUGE_PAGES.length);
  const page = parseQuantity(size);
  if (!page.ok || !isPositive(page.value))
    return refused(`${JSON.stringify(size)} is not a page size; write a name such as hugepages-2Mi`);
  return quantityToInteger(amount.value) % quantityToInteger(page.value) === 0n
    ? amount
    : refused(`${text} is not a whole number of pages; reserve a multiple of ${size}`);
}
