import { podRules } from '#agent/decide/pods/releases.ts';
import {
  aggregateResource,
  isExtendedResource,
  isLimitOnly,
  isPodLevelResource,
} from '#agent/decide/pods/resources.ts';
import {
  compareQuantities,
  formatQuantity,
  parseQuantity,
  type Quantity,
  quantityToInteger,
  quantityToMilli,
  ZERO,
} from '#config/numbers/quantity.ts';
import { qualifiedNameProblem } from '#config/taints/taint.ts';
import { ObjectFields } from '../files/fields.ts';
import { readContainers } from '../pods/container-spec.ts';
import {
  likely,
  type ManifestFieldCheck,
  type ManifestProblem,
  type ManifestSchema,
  manifestError,
  manifestWarning,
  repeated,
} from './manifest-schema.ts';

const STANDARD_RESOURCES = ['cpu', 'memory', 'ephemeral-storage'];
const HUGE_PAGES = 'hugepages-';
const MEBIBYTE = 1n << 20n;

/** Warns of an amount of bytes below 1Mi. If the amount has a unit, it warns only for memory. */
export const BYTES = (owner: ObjectFields, key: string): readonly ManifestProblem[] => {
  const bytes = quantityToInteger(owner.quantity(key) ?? ZERO);
  const value = owner.plain(key);
  if (bytes === 0n || bytes >= MEBIBYTE || typeof value === 'object') return [];
  const typed = String(value).trim();
  const [, number, milli] = /^([\d.]+)(m?)$/.exec(typed) ?? [];
  if (number === undefined)
    return manifestWarning(owner, key, key === 'memory' && `${typed} is less than 1Mi`);
  const amount = milli === '' ? 'in bytes' : `${Number(number) / 1000} bytes, since m means thousandths`;
  return manifestWarning(
    owner,
    key,
    `${typed} is ${amount}; did you mean ${number}${Number(number) < 16 ? 'Gi' : 'Mi'}?`,
  );
};

/** Requests, limits or overhead. */
export const AMOUNTS: ManifestFieldCheck = (owner, key, minor) => {
  const amounts = owner.map(key);
  return [...owner.quantities(key)].flatMap(([name, amount]) => {
    if (name === 'memory' || name === 'ephemeral-storage') return BYTES(amounts, name);
    if (name === 'cpu') return manifestWarning(amounts, name, cpuAmountWarning(amount));
    if (key === 'limits' && isLimitOnly(name))
      return manifestWarning(amounts, name, gateWarning(name, minor));
    const meant = name.includes('/') ? undefined : likely(name, STANDARD_RESOURCES);
    return manifestError(amounts, name, nameProblem(name) ?? amountProblem(name, amount)).map((one) => ({
      ...one,
      meant,
    }));
  });
};

/** A manifest does not show which feature gates the API server has. */
function gateWarning(name: string, minor: number): string {
  const gate = name === 'swap' ? 'WorkloadControlledSwap' : 'PerPodPIDLimit';
  return podRules(minor).hasSwapAndPidLimits
    ? `the API accepts this limit only with the alpha feature gate ${gate}`
    : 'this limit needs Kubernetes 1.38 with an alpha feature, and earlier releases reject it';
}

const FEWEST_PIDS = 128n;
const MOST_PIDS = 16_384n;

function pidLimitProblems(
  resources: ObjectFields,
  owner: 'pod' | 'container',
  minor: number,
): readonly ManifestProblem[] {
  const limits = resources.map('limits');
  const limit = limits.quantity('pids');
  if (limit === undefined || !podRules(minor).hasSwapAndPidLimits) return [];
  if (owner === 'container')
    return manifestError(limits, 'pids', "only a pod takes this limit; move it to the pod's resources");
  const count = quantityToInteger(limit);
  return manifestError(
    limits,
    'pids',
    (count < FEWEST_PIDS || count > MOST_PIDS) && `write a number from ${FEWEST_PIDS} to ${MOST_PIDS}`,
  );
}

/** Hardly any machine has this many cores, so such an amount probably lacks its `m`. */
const IMPLAUSIBLE_CORES = 450n;

function cpuAmountWarning(amount: Quantity): string | undefined {
  const cores = quantityToInteger(amount);
  const typed = formatQuantity(amount);
  return cores < IMPLAUSIBLE_CORES
    ? undefined
    : `${typed} is ${cores} cores; for thousandths of a core write m, as in 500m`;
}

function nameProblem(name: string): string | undefined {
  if (name.startsWith(HUGE_PAGES)) return undefined;
  if (name.includes('/')) return qualifiedNameProblem(name);
  const meant = /gpu/i.test(name)
    ? 'nvidia.com/gpu'
    : likely(name, [...STANDARD_RESOURCES, 'hugepages-2Mi', 'hugepages-1Gi']);
  return meant === undefined
    ? `unknown resource; there are ${STANDARD_RESOURCES.join(', ')}, hugepages-SIZE and DOMAIN/NAME`
    : `unknown resource; did you mean ${meant}?`;
}

function amountProblem(name: string, amount: Quantity): string | undefined {
  if (isExtendedResource(name))
    return quantityToMilli(amount) % 1000n === 0n ? undefined : 'an extended resource takes a whole number';
  if (!name.startsWith(HUGE_PAGES)) return undefined;
  const size = parseQuantity(name.slice(HUGE_PAGES.length));
  if (!size.ok || size.value.unscaled <= 0n || quantityToMilli(size.value) % 1000n !== 0n)
    return 'this is no page size; did you mean hugepages-2Mi or hugepages-1Gi?';
  return quantityToInteger(amount) % quantityToInteger(size.value) === 0n
    ? undefined
    : `${formatQuantity(amount)} is not a multiple of the page size`;
}

/** No release has ever accepted a request above its limit. */
function requestsAboveLimits(resources: ObjectFields): readonly ManifestProblem[] {
  const limits = resources.quantities('limits');
  return [...resources.quantities('requests')].flatMap(([name, request]) => {
    const limit = limits.get(name) ?? request;
    return manifestError(
      resources.map('requests'),
      name,
      compareQuantities(request, limit) > 0 &&
        `the request of ${formatQuantity(request)} is above the limit of ${formatQuantity(limit)}; lower it, or raise the limit`,
    );
  });
}

/** Huge pages and extended resources cannot be overcommitted. */
function overcommitted(resources: ObjectFields): readonly ManifestProblem[] {
  const limits = resources.quantities('limits');
  return [...resources.quantities('requests')].flatMap(([name, request]) => {
    if (!isExtendedResource(name) && !name.startsWith(HUGE_PAGES)) return [];
    const limit = limits.get(name);
    return manifestError(
      resources.map('requests'),
      name,
      (limit === undefined || compareQuantities(request, limit) < 0) &&
        'this resource needs a limit equal to its request; state the limit alone',
    );
  });
}

function hugePagesAlone(resources: ObjectFields): readonly ManifestProblem[] {
  const names = [...resources.map('limits').keys(), ...resources.map('requests').keys()];
  const isAlone =
    names.some((name) => name.startsWith(HUGE_PAGES)) && !names.includes('cpu') && !names.includes('memory');
  return manifestError(resources, 'limits', isAlone && 'huge pages need cpu or memory beside them; add one');
}

const MEANT = { memory: 'requests.memory', cpu: 'requests.cpu' };

export const CONTAINER_RESOURCES: ManifestSchema = {
  fields: {
    requests: AMOUNTS,
    limits: AMOUNTS,
    claims: [{ fields: {}, others: 'name request', required: ['name'] }],
  },
  meant: MEANT,
  rule: (resources, minor) => [
    ...requestsAboveLimits(resources),
    ...pidLimitProblems(resources, 'container', minor),
    ...overcommitted(resources),
    ...hugePagesAlone(resources),
    ...repeated(
      resources.maps('claims').filter((claim) => !claim.has('request')),
      'name',
    ),
  ],
};

const POD_AMOUNTS: ManifestFieldCheck = (owner, key, minor) => {
  const found = AMOUNTS(owner, key, minor);
  if (found.some(({ isAccepted }) => isAccepted !== true)) return found;
  const misplaced = owner
    .map(key)
    .keys()
    .find((name) => !isPodLevelResource(name) && !(key === 'limits' && isLimitOnly(name)));
  return misplaced === undefined
    ? found
    : manifestError(
        owner.map(key),
        misplaced,
        'a pod takes only cpu, memory and huge pages; move it to a container',
      );
};

export const POD_RESOURCES: ManifestSchema = {
  fields: { requests: POD_AMOUNTS, limits: POD_AMOUNTS },
  meant: MEANT,
  rule: (resources, minor) => [
    ...requestsAboveLimits(resources),
    ...pidLimitProblems(resources, 'pod', minor),
  ],
};

/** Pod-level resources must cover those of the containers (KEP-2837). Throws InvalidFieldError. */
export function podLevelProblems(spec: ObjectFields, minor: number): readonly ManifestProblem[] {
  if (!spec.has('resources')) return [];
  const { checksInitLimits, hasSwapAndPidLimits } = podRules(minor);
  const resources = spec.map('resources');
  const containers = readContainers(spec, new ObjectFields(undefined)).map((container) => ({
    ...container,
    requests: new Map([...container.limits, ...container.requests]),
  }));
  const below = (
    kind: 'requests' | 'limits',
    what: string,
    needed: (name: string) => Quantity,
  ): ManifestProblem[] =>
    [...resources.quantities(kind)].flatMap(([name, amount]) =>
      manifestError(
        resources.map(kind),
        name,
        compareQuantities(amount, needed(name)) < 0 &&
          `${formatQuantity(amount)} is less than ${what}, ${formatQuantity(needed(name))}; raise it`,
      ),
    );
  const requested = (name: string): Quantity =>
    hasSwapAndPidLimits && isLimitOnly(name) ? ZERO : aggregateResource(containers, 'requests', name);
  return [
    ...below('requests', 'what the containers request', requested),
    ...below('limits', 'what the containers request', requested),
    ...containers
      .filter(({ type }) => type === 'regular' || checksInitLimits)
      .flatMap(({ name, limits }) =>
        below('limits', `the limit of container ${name}`, (resource) => limits.get(resource) ?? ZERO),
      ),
  ].slice(0, 1);
}

/** The mistakes that apply in every release. They are checked for an object that was saved from a cluster and may have been edited. */
export function versionIndependentErrors(spec: ObjectFields): readonly ManifestProblem[] {
  return [...spec.maps('initContainers'), ...spec.maps('containers'), spec].flatMap((owner) => {
    const resources = owner.map('resources');
    return [
      ...requestsAboveLimits(resources),
      ...BYTES(resources.map('requests'), 'memory'),
      ...BYTES(resources.map('limits'), 'memory'),
    ];
  });
}
