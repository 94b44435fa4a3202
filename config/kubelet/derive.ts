import type { ConfigProblems } from '../diagnostic.ts';
import { parseDuration } from '../numbers/duration.ts';
import { ZERO } from '../numbers/quantity.ts';
import { defined } from '../text/defined.ts';
import { asInteger, asList, asRecord, asString, type PlainRecord, valueAt } from '../text/plain-value.ts';
import { readEviction } from './eviction.ts';
import { addedAfter, withoutLaterFields } from './fields.ts';
import { configuredGate, isGateOn } from './gates.ts';
import { checkRules, enforcedKeys, readReserved } from './rules/node.ts';
import type { KubeletSettings, UnmodelledFiles } from './settings.ts';
import { asQuantity, entriesAt, listAt, numberAt, textAt } from './values.ts';

export interface Derived extends ConfigProblems {
  readonly settings: KubeletSettings;
}

/**
 * The settings of a merged configuration, with the problems that every release rejects. `explicit` has its layers before
 * defaulting.
 */
export function deriveSettings(
  configuration: PlainRecord,
  explicit: readonly PlainRecord[],
  minor: number,
): Derived {
  const eviction = readEviction(configuration);
  const kubeReserved = readReserved(configuration, 'kubeReserved', minor);
  const systemReserved = readReserved(configuration, 'systemReserved', minor);
  const rules = checkRules(withoutLaterFields(configuration, minor));
  const text = (field: string): string => asString(configuration[field]) ?? '';
  const number = (field: string): number | undefined =>
    typeof configuration[field] === 'number' ? configuration[field] : undefined;
  const period = parseDuration(text('evictionPressureTransitionPeriod'));
  return {
    errors: [...eviction.errors, ...kubeReserved.errors, ...systemReserved.errors, ...rules.errors],
    warnings: [...eviction.warnings, ...rules.warnings],
    settings: {
      evictionThresholds: eviction.thresholds,
      evictionPressureTransitionPeriodMs: period.ok ? period.value : 0,
      evictionMaxPodGracePeriodSeconds: number('evictionMaxPodGracePeriod') ?? 0,
      memoryThrottlingFactor: number('memoryThrottlingFactor') ?? null,
      ...reservationAndSwap(configuration, minor),
      ...gateSettings(configuration, minor),
      ...podLimitGates(configuration, minor),
      ...(configuration['localStorageCapacityIsolation'] === false ? { isStorageIsolationOff: true } : {}),
      cgroupDriver: text('cgroupDriver') === 'systemd' ? 'systemd' : 'cgroupfs',
      isCgroupDriverExplicit: explicit.some((record) => textAt(record, 'cgroupDriver') !== ''),
      cgroupRoot: text('cgroupRoot') || '/',
      ...(configuration['cgroupsPerQOS'] === false && { hasNoPodCgroups: true }),
      kubeReserved: kubeReserved.amounts,
      systemReserved: systemReserved.amounts,
      ...reservedMemory(configuration),
      enforceNodeAllocatable: enforcedKeys(configuration),
      staticPodPath: text('staticPodPath') || null,
      ...shutdownGrace(configuration),
      // The empty string and 0 mean unset.
      ...defined({
        kubeReservedCgroup: text('kubeReservedCgroup') || undefined,
        systemReservedCgroup: text('systemReservedCgroup') || undefined,
        containerRuntimeEndpoint: text('containerRuntimeEndpoint') || undefined,
        port: number('port') || undefined,
        readOnlyPort: number('readOnlyPort') || undefined,
      }),
    },
  };
}

const RESERVATION_POLICIES = ['None', 'TieredReservation', 'Soft', 'Hard'] as const;

function reservationAndSwap(
  configuration: PlainRecord,
  minor: number,
): Pick<KubeletSettings, 'memoryReservationPolicy' | 'unmodelled' | 'podsMaySwap'> {
  const explicit = textAt(configuration, 'memoryReservationPolicy');
  // A kubelet too old for this field ignores it. TieredReservation is kept anyway, as a request to nodeqos.
  const isDropped =
    addedAfter('memoryReservationPolicy', minor) !== undefined && explicit !== 'TieredReservation';
  const policy = isDropped ? 'None' : RESERVATION_POLICIES.find((known) => known === explicit);
  const swap = textAt(configuration, 'memorySwap.swapBehavior');
  const unmodelled: UnmodelledFiles[] = [];
  if (policy === undefined && explicit !== '') unmodelled.push('protection');
  if (!['', 'NoSwap', 'LimitedSwap'].includes(swap)) unmodelled.push('swap');
  return {
    memoryReservationPolicy: policy ?? 'None',
    ...(!['', 'NoSwap'].includes(swap) && { podsMaySwap: true }),
    ...(unmodelled.length > 0 && { unmodelled }),
  };
}

function reservedMemory(configuration: PlainRecord): Pick<KubeletSettings, 'reservedMemory'> {
  const entries = listAt(configuration, 'reservedMemory').map((entry) => ({
    numaNode: numberAt(entry, 'numaNode') ?? 0,
    limits: new Map(entriesAt(entry, 'limits').map(([name, amount]) => [name, asQuantity(amount) ?? ZERO])),
  }));
  return entries.length === 0 ? {} : { reservedMemory: entries };
}

/** Periods beyond 2^53 seconds lose precision, which is harmless. */
function shutdownGrace(configuration: PlainRecord): Pick<KubeletSettings, 'shutdownGraceByPriority'> {
  const explicit = asList(configuration['shutdownGracePeriodByPodPriority']) ?? [];
  const ranges = explicit.map(asRecord).map((range) => ({
    priority: Number(asInteger(valueAt(range, 'priority')) ?? 0n),
    seconds: Number(asInteger(valueAt(range, 'shutdownGracePeriodSeconds')) ?? 0n),
  }));
  return ranges.length === 0 ? {} : { shutdownGraceByPriority: ranges };
}

function podLimitGates(
  configuration: PlainRecord,
  minor: number,
): Pick<KubeletSettings, 'appliesSwapLimits' | 'appliesPidLimits'> {
  return {
    ...(isGateOn(configuration, 'WorkloadControlledSwap', minor) && { appliesSwapLimits: true }),
    ...(isGateOn(configuration, 'PerPodPIDLimit', minor) && { appliesPidLimits: true }),
  };
}

function gateSettings(
  configuration: PlainRecord,
  minor: number,
): Pick<
  KubeletSettings,
  'memoryQosGate' | 'isMemoryQosExplicitlyOff' | 'isMemoryQosExplicitlyOn' | 'isHugepageGateExplicitlyOff'
> {
  const memoryQos = configuredGate(configuration, 'MemoryQoS', minor);
  return {
    memoryQosGate: memoryQos ?? true,
    isMemoryQosExplicitlyOff: memoryQos === false,
    ...(memoryQos === true ? { isMemoryQosExplicitlyOn: true } : {}),
    ...(configuredGate(configuration, 'HugepageAwareEviction', minor) === false
      ? { isHugepageGateExplicitlyOff: true }
      : {}),
  };
}
