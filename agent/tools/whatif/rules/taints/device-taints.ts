import { tolerates } from '#agent/decide/taints/tolerations.ts';
import type {
  AllocatedDevice,
  DeviceName,
  DeviceTaint,
  DeviceTaintEffect,
  DeviceTaintRule,
  ResourceClaim,
} from '#agent/model/device.ts';
import type { Toleration } from '#agent/model/pod.ts';
import { byNumber, type Comparator, orderedBy, whereFirst } from '#agent/text/ordered-by.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';

/**
 * Parses a device taint's effect. PreferNoSchedule is rejected, as by the API; an unknown effect does nothing, as in
 * the scheduler (KEP-5055).
 */
export function deviceTaintEffect(text: string): Parsed<DeviceTaintEffect> {
  switch (text) {
    case '':
    case 'PreferNoSchedule':
      return refused(
        `${text === '' ? 'an empty effect' : text} is not valid for a device taint; use None, NoSchedule or NoExecute`,
      );
    case 'NoSchedule':
    case 'NoExecute':
      return parsed(text);
    default:
      return parsed('None');
  }
}

/** A device's own taints, then those of the matching rules, in order. Taints with the same key and effect are all kept. */
export function taintsOfDevice(
  device: DeviceName & { readonly taints: readonly DeviceTaint[] },
  rules: readonly DeviceTaintRule[],
): readonly DeviceTaint[] {
  return [...device.taints, ...rules.filter((rule) => selects(rule, device)).map(({ taint }) => taint)];
}

/** Whether a rule selects a device. No selector matches nothing; an empty one matches everything. */
export function selects({ selector }: DeviceTaintRule, name: DeviceName): boolean {
  if (selector === undefined) return false;
  return (['driver', 'pool', 'device'] as const).every(
    (part) => selector[part] === undefined || selector[part] === name[part],
  );
}

/**
 * Whether a toleration in a claim's request matches a device's taint. The rules are those for nodes, without Gt and Lt. Its seconds
 * do not matter here, and are ignored with any effect other than NoExecute (KEP-5055).
 */
export function toleratesDevice(toleration: Toleration, taint: DeviceTaint): boolean {
  const { key, operator, value, effect } = toleration;
  return operator !== 'Gt' && operator !== 'Lt' && tolerates({ key, operator, value, effect }, taint);
}

/**
 * The first taint that keeps a device from being allocated, and a claim that holds it from being reserved for another pod;
 * undefined if there is none.
 */
export function untoleratedOfDevice(
  taints: readonly DeviceTaint[],
  tolerations: readonly Toleration[],
): DeviceTaint | undefined {
  return taints.find(
    (taint) => taint.effect !== 'None' && !tolerations.some((one) => toleratesDevice(one, taint)),
  );
}

/** When one device taint evicts the pods of a claim. */
export interface DeviceEviction {
  readonly device: DeviceName;
  readonly taint: DeviceTaint;
  /** The toleration that sets the delay; absent if the taint is not tolerated. */
  readonly toleration?: Toleration;
  /** The delay after the taint was added; never negative. */
  readonly afterSeconds: bigint;
  /** Unix milliseconds; absent if the taint has no timeAdded. */
  readonly atMs?: number;
}

const MS_PER_SECOND = 1000;

/**
 * When a device's taints evict the pods using it; undefined if never (device-taint-eviction-controller). Time runs from
 * timeAdded. All tolerations with the explicit effect NoExecute count, and no others: one without seconds prevents the
 * eviction, else the shortest applies, negative as 0. The earliest taint wins.
 */
export function deviceEviction(
  device: AllocatedDevice,
  taints: readonly DeviceTaint[],
): DeviceEviction | undefined {
  const { driver, pool, device: name, tolerations } = device;
  return earliest(
    taints.flatMap((taint) => {
      const eviction = taint.effect === 'NoExecute' ? taintEviction(taint, tolerations) : undefined;
      return eviction === undefined ? [] : [{ device: { driver, pool, device: name }, ...eviction }];
    }),
  );
}

/** The earliest eviction for any device of a claim; `taintsOf` returns all taints of a device. */
export function claimEviction(
  claim: ResourceClaim,
  taintsOf: (name: DeviceName) => readonly DeviceTaint[],
): DeviceEviction | undefined {
  return earliest(claim.devices.flatMap((device) => deviceEviction(device, taintsOf(device)) ?? []));
}

/** The earliest eviction: known times first, then the shorter delay, then input order. */
export function earliest<T extends DeviceEviction>(evictions: readonly T[]): T | undefined {
  return evictions.toSorted(EARLIEST_FIRST)[0];
}

const EARLIEST_FIRST: Comparator<DeviceEviction> = orderedBy<DeviceEviction>(
  whereFirst(({ atMs }) => atMs !== undefined),
  byNumber(({ atMs }) => atMs ?? 0),
  byNumber(({ afterSeconds }) => afterSeconds),
);

function taintEviction(
  taint: DeviceTaint,
  tolerations: readonly Toleration[],
): Omit<DeviceEviction, 'device'> | undefined {
  const used = tolerations.filter((one) => one.effect === 'NoExecute' && toleratesDevice(one, taint));
  if (used.some(({ tolerationSeconds }) => tolerationSeconds === undefined)) return undefined;
  const shortest = used.reduce<Toleration | undefined>(
    (least, one) => (least === undefined || secondsOf(one) < secondsOf(least) ? one : least),
    undefined,
  );
  const afterSeconds = shortest === undefined ? 0n : secondsOf(shortest);
  return {
    taint,
    toleration: shortest,
    afterSeconds,
    atMs:
      taint.timeAddedMs === undefined ? undefined : taint.timeAddedMs + Number(afterSeconds) * MS_PER_SECOND,
  };
}

function secondsOf({ tolerationSeconds = 0n }: Toleration): bigint {
  return tolerationSeconds > 0n ? tolerationSeconds : 0n;
}
