import { type ConfigProblem, problemIf } from '#config/diagnostic.ts';
import {
  addQuantities,
  compareQuantities,
  formatQuantity,
  isPositive,
  type Quantity,
  ZERO,
} from '#config/numbers/quantity.ts';
import { qualifiedNameProblem } from '#config/taints/taint.ts';
import { asRecord, asString, type PlainRecord, type PlainValue } from '#config/text/plain-value.ts';
import { asQuantity, entriesAt, fieldAt, listAt, numberAt, parseBoolean, textAt } from '../values.ts';
import { HUGE_PAGES } from './node.ts';
import { choiceProblems, needsGate } from './rule.ts';

/** A policy option, with the minor releases from which it exists, is beta and is stable. */
interface PolicyOption {
  readonly added?: number;
  readonly beta?: number;
  readonly stable?: number;
  /** What is wrong with a value. Options without it are booleans. */
  readonly valueProblem?: (text: string) => string | undefined;
}

interface Manager {
  readonly field: string;
  readonly gatePrefix: string;
  readonly options: ReadonlyMap<string, PolicyOption>;
}

const CPU_MANAGER: Manager = {
  field: 'cpuManagerPolicyOptions',
  gatePrefix: 'CPUManagerPolicy',
  options: new Map([
    ['align-by-socket', {}],
    ['distribute-cpus-across-cores', {}],
    ['distribute-cpus-across-numa', { beta: 33 }],
    ['full-pcpus-only', { stable: 33 }],
    ['prefer-align-cpus-by-uncorecache', { beta: 34, stable: 36 }],
    ['strict-cpu-reservation', { beta: 33, stable: 35 }],
  ]),
};
const TOPOLOGY_MANAGER: Manager = {
  field: 'topologyManagerPolicyOptions',
  gatePrefix: 'TopologyManagerPolicy',
  options: new Map([
    ['max-allowable-numa-nodes', { beta: 33, stable: 35, valueProblem: nodeLimitProblem }],
    ['numa-allocation-strategy', { added: 38, valueProblem: strategyProblem }],
    ['numa-score-weights', { added: 38, valueProblem: weightsProblem }],
    ['prefer-closest-numa-nodes', { stable: 33 }],
  ]),
};
const NUMA_STRATEGIES = ['none', 'most-allocated', 'least-allocated'];
const EXCLUSIVE_CPU_OPTIONS = [
  ['distribute-cpus-across-cores', 'full-pcpus-only'],
  ['distribute-cpus-across-cores', 'distribute-cpus-across-numa'],
  ['distribute-cpus-across-cores', 'prefer-align-cpus-by-uncorecache'],
  ['distribute-cpus-across-numa', 'prefer-align-cpus-by-uncorecache'],
] as const;

/** What the CPU, memory, topology and QoS managers reject at startup, as far as it does not depend on the hardware. */
export function managerProblems(configuration: PlainRecord, minor: number): readonly ConfigProblem[] {
  const cpus = textAt(configuration, 'reservedSystemCPUs');
  const isStatic = configuration['memoryManagerPolicy'] === 'Static';
  return [
    ...choiceProblems(configuration, {
      cpuManagerPolicy: ['none', 'static'],
      memoryManagerPolicy: ['None', 'Static'],
    }),
    ...problemIf(
      cpus !== '' && !cpus.split(',').every(isCpuRange),
      'reservedSystemCPUs',
      `${JSON.stringify(cpus)} is not a CPU set; write one such as 0-1,4`,
    ),
    ...cpuManagerProblems(configuration, minor),
    ...(configuration['topologyManagerPolicy'] === 'none'
      ? []
      : optionProblems(configuration, minor, TOPOLOGY_MANAGER)),
    ...reservedMemoryProblems(configuration, minor),
    ...(isStatic ? staticMemoryProblems(configuration) : []),
    ...(isStatic && minor >= 38 ? staticHugePageProblems(configuration) : []),
    ...entriesAt(configuration, 'qosReserved').flatMap(([resource, share]) =>
      problemIf(
        resource !== 'memory' || !/^\+?0*(?:100|[0-9]{1,2})%+$/.test(asString(share) ?? ''),
        ['qosReserved', resource],
        'only a whole percentage of memory can be reserved; write for example memory: 50%',
      ),
    ),
  ];
}

function isCpuRange(text: string): boolean {
  const [, first, last = first] = /^\+?([0-9]+)(?:-\+?([0-9]+))?$/.exec(text) ?? [];
  return Number(first) <= Number(last);
}

function optionProblems(
  configuration: PlainRecord,
  minor: number,
  { field, gatePrefix, options }: Manager,
): readonly ConfigProblem[] {
  return entriesAt(configuration, field).flatMap(([name, value]) => {
    const path = [field, name];
    const option = options.get(name);
    if (option === undefined) {
      const known = [...options].filter(([, { added = minor }]) => added <= minor).map(([other]) => other);
      const message = `is not a policy option; the options are ${known.join(', ')}`;
      return [{ path, message, mayBeValidLater: true }];
    }
    const { added = minor, beta = Infinity, stable = Infinity, valueProblem = booleanProblem } = option;
    if (added > minor) {
      const message = `is new in 1.${added}; remove it or upgrade the kubelet`;
      return [{ path, message, mayBeValidLater: true }];
    }
    const message = valueProblem(asString(value) ?? '');
    const gate = `${gatePrefix}${minor < beta ? 'Alpha' : 'Beta'}Options`;
    return [
      ...(minor < stable ? needsGate(configuration, minor, path.join('.'), gate) : []),
      ...(message === undefined ? [] : [{ path, message }]),
    ];
  });
}

function booleanProblem(text: string): string | undefined {
  return parseBoolean(text) === undefined ? 'is not a boolean; write "true" or "false"' : undefined;
}

function nodeLimitProblem(text: string): string | undefined {
  return /^\+?[0-9]+$/.test(text) && Number(text) >= 8
    ? undefined
    : 'is out of range; use a number of 8 or more';
}

function strategyProblem(text: string): string | undefined {
  return NUMA_STRATEGIES.includes(text)
    ? undefined
    : `${JSON.stringify(text)} is not supported; write ${NUMA_STRATEGIES.join(' or ')}`;
}

/** Checks a list such as `cpu=3, memory=1`, which may have empty entries. */
function weightsProblem(text: string): string | undefined {
  const seen = new Set<string>();
  for (const entry of text.split(',').filter((part) => part.trim() !== '')) {
    const [resource = '', weight = ''] = entry.split(/=(.*)/s).map((part) => part.trim());
    if (!/^[-+]?[0-9]+$/.test(weight) || Number(weight) < 0 || Number(weight) > 100)
      return `${JSON.stringify(entry.trim())} needs a whole weight from 0 to 100; write for example cpu=3,memory=1`;
    if (!canBeWeighted(resource))
      return `${JSON.stringify(resource)} cannot have a weight; write cpu, memory, ${HUGE_PAGES}SIZE or an extended resource`;
    if (seen.has(resource)) return `${resource} appears twice; remove one`;
    seen.add(resource);
  }
  return undefined;
}

function canBeWeighted(resource: string): boolean {
  if (resource === 'cpu' || resource === 'memory' || resource.startsWith(HUGE_PAGES)) return true;
  // An extended resource has a domain other than Kubernetes' own, and its name in a quota must be valid too.
  return (
    resource.includes('/') &&
    !/^requests\.|kubernetes\.io\//.test(resource) &&
    qualifiedNameProblem(`requests.${resource}`) === undefined
  );
}

function cpuManagerProblems(configuration: PlainRecord, minor: number): readonly ConfigProblem[] {
  const { field } = CPU_MANAGER;
  if (configuration['cpuManagerPolicy'] !== 'static') {
    return problemIf(
      entriesAt(configuration, field).length > 0,
      field,
      'needs cpuManagerPolicy: static; set that or remove the options',
      ['cpuManagerPolicy'],
    );
  }
  const isOn = (option: string): boolean =>
    parseBoolean(textAt(configuration, `${field}.${option}`)) === true;
  const isReserved =
    textAt(configuration, 'reservedSystemCPUs') !== '' || isPositive(sum(reservations(configuration, 'cpu')));
  return [
    ...problemIf(
      !isReserved,
      'cpuManagerPolicy',
      'static needs reserved CPU; set reservedSystemCPUs, or cpu in kubeReserved or systemReserved',
      ['reservedSystemCPUs', 'kubeReserved.cpu', 'systemReserved.cpu'],
    ),
    ...optionProblems(configuration, minor, CPU_MANAGER),
    ...EXCLUSIVE_CPU_OPTIONS.flatMap(([one, other]) =>
      problemIf(
        isOn(one) && isOn(other),
        [field, one],
        `cannot be combined with ${other}; remove one of them`,
      ),
    ),
    ...problemIf(
      isOn('align-by-socket') && configuration['topologyManagerPolicy'] === 'single-numa-node',
      [field, 'align-by-socket'],
      'cannot be combined with topologyManagerPolicy: single-numa-node; remove one of them',
    ),
  ];
}

type Amounts = readonly (PlainValue | undefined)[];

function reservations(configuration: PlainRecord, resource: string): Amounts {
  return ['kubeReserved', 'systemReserved'].map((field) => fieldAt(configuration, `${field}.${resource}`));
}

function sum(amounts: Amounts): Quantity {
  return amounts.map((amount) => asQuantity(amount) ?? ZERO).reduce(addQuantities, ZERO);
}

function reservedMemoryProblems(configuration: PlainRecord, minor: number): readonly ConfigProblem[] {
  const seen = new Set<string>();
  const isStatic = configuration['memoryManagerPolicy'] === 'Static';
  return listAt(configuration, 'reservedMemory').flatMap((reservation, index) =>
    entriesAt(reservation, 'limits').flatMap(([resource, amount]) => {
      const path = ['reservedMemory', index, 'limits', resource];
      const what = `${resource} of NUMA node ${numberAt(reservation, 'numaNode') ?? 0}`;
      const isRepeated = seen.has(what);
      const isHugePages = resource.startsWith(HUGE_PAGES);
      seen.add(what);
      return [
        ...problemIf(resource !== 'memory' && !isHugePages, path, 'cannot be reserved; write memory'),
        ...problemIf(
          isStatic && isHugePages && minor < 38,
          path,
          'must equal the sum of kubeReserved and systemReserved, which cannot reserve huge pages; remove it',
        ),
        ...problemIf(asQuantity(amount ?? 0)?.unscaled === 0n, path, 'must not be zero; remove it'),
        ...problemIf(isRepeated, path, `${what} is reserved twice; remove one`),
      ];
    }),
  );
}

function reservedOnNumaNodes(configuration: PlainRecord, resource: string): Quantity {
  return sum(listAt(configuration, 'reservedMemory').map((entry) => fieldAt(entry, `limits.${resource}`)));
}

function staticHugePageProblems(configuration: PlainRecord): readonly ConfigProblem[] {
  const resources = [
    ...['kubeReserved', 'systemReserved'].flatMap((field) => entriesAt(configuration, field)),
    ...listAt(configuration, 'reservedMemory').flatMap((entry) => entriesAt(entry, 'limits')),
  ].map(([resource]) => resource);
  return [...new Set(resources)]
    .filter((resource) => resource.startsWith(HUGE_PAGES))
    .flatMap((resource) => {
      const wanted = sum(reservations(configuration, resource));
      const total = reservedOnNumaNodes(configuration, resource);
      return problemIf(
        compareQuantities(total, wanted) !== 0,
        'reservedMemory',
        `has ${formatQuantity(total)} of ${resource}, but the Static memory manager needs the ${formatQuantity(wanted)} of kubeReserved + systemReserved; make them equal`,
        [`kubeReserved.${resource}`, `systemReserved.${resource}`],
      );
    });
}

function staticMemoryProblems(configuration: PlainRecord): readonly ConfigProblem[] {
  const threshold = asString(asRecord(configuration['evictionHard'])?.['memory.available']) ?? '0%';
  const dependsOnCapacity = threshold.endsWith('%') && threshold !== '0%' && threshold !== '100%';
  const wanted = sum([...reservations(configuration, 'memory'), threshold]);
  const total = reservedOnNumaNodes(configuration, 'memory');
  if (isPositive(total) && (dependsOnCapacity || compareQuantities(total, wanted) === 0)) return [];
  const amount =
    dependsOnCapacity || !isPositive(wanted) ? 'that sum, which must be above 0' : formatQuantity(wanted);
  const message = `adds up to ${formatQuantity(total)}, but the Static memory manager needs kubeReserved + systemReserved + the hard memory.available threshold; reserve ${amount}`;
  const needs = ['kubeReserved.memory', 'systemReserved.memory', 'evictionHard'];
  return [{ path: ['reservedMemory'], message, cause: ['memoryManagerPolicy'], needs }];
}
