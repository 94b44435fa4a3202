import { type TolerationEntry, tolerationEntry } from '#agent/decide/taints/tolerations.ts';
import type {
  AllocatedDevice,
  Device,
  DeviceName,
  DeviceSnapshot,
  DeviceTaint,
  ResourceClaim,
} from '#agent/model/device.ts';
import type { Pod } from '#agent/model/pod.ts';
import { byText } from '#agent/text/ordered-by.ts';
import { BY_NAME } from '../preempt/units.ts';
import {
  claimEviction,
  type DeviceEviction,
  earliest,
  taintsOfDevice,
  untoleratedOfDevice,
} from './device-taints.ts';

/** A device's taint in a document; `timeAdded` in RFC 3339, null if it is not known. */
export interface DeviceTaintEntry {
  readonly key: string;
  readonly value: string;
  readonly effect: string;
  readonly timeAdded: string | null;
}

/** A tainted device; `allocatable` says whether a request without tolerations could get it. */
interface DeviceEntry extends DeviceName {
  readonly taints: readonly DeviceTaintEntry[];
  readonly allocatable: boolean;
}

/** An allocated claim: whether it can be reserved for another pod, or which taint prevents that. */
interface ClaimEntry {
  readonly namespace: string;
  readonly name: string;
  readonly reservable: boolean;
  readonly firstUntolerated: (DeviceName & { readonly taint: DeviceTaintEntry }) | null;
}

/** A request of an unallocated claim, with the node's devices whose taints it tolerates and those whose taints it does not. */
export interface PendingClaimEntry {
  readonly namespace: string;
  readonly name: string;
  readonly request: string;
  readonly tolerated: readonly DeviceName[];
  readonly untolerated: readonly (DeviceName & { readonly taint: DeviceTaintEntry })[];
}

/** The effect that the taints of a pod's devices have on the pod. */
export interface DevicePodEntry {
  readonly namespace: string;
  readonly name: string;
  readonly noExecute: 'stay' | 'evict';
  /** Set if the pod is already deleted. It then has no `evictAt` and no `evictAfterSeconds`. */
  readonly terminating?: true;
  /** RFC 3339; null with stay, or if the taint has no timeAdded. */
  readonly evictAt: string | null;
  /** The delay after the taint was added; null with stay. */
  readonly evictAfterSeconds: bigint | null;
  readonly decidedBy:
    | (DeviceName & {
        readonly claim: string;
        readonly taint: DeviceTaintEntry;
        readonly toleration: TolerationEntry | null;
      })
    | null;
}

/** The part of a TaintReport that covers device taints. */
export interface DeviceReport {
  readonly devices: readonly DeviceEntry[];
  readonly claims: readonly ClaimEntry[];
  readonly pendingClaims: readonly PendingClaimEntry[];
  readonly devicePods: readonly DevicePodEntry[];
}

/**
 * Reports on a node's tainted devices (shared ones included), every claim, and the given pods that claims are
 * reserved for. Each list is sorted by name.
 */
export function deviceReport(snapshot: DeviceSnapshot, nodeName: string, pods: readonly Pod[]): DeviceReport {
  const rules = snapshot.rules.toSorted(byText(({ name }) => name));
  const known = new Map(snapshot.devices.map((device) => [keyOf(device), device]));
  // A rule also taints a device that is no longer in any slice.
  const taintsOf = (name: DeviceName): readonly DeviceTaint[] =>
    taintsOfDevice({ ...name, taints: known.get(keyOf(name))?.taints ?? [] }, rules);
  const isHere = (device: Device): boolean => device.nodeName === undefined || device.nodeName === nodeName;
  const claims = snapshot.claims.filter(({ devices }) => devices.length > 0).toSorted(BY_NAME);
  const devicesHere = snapshot.devices.filter(isHere).toSorted(byText(keyOf));
  const allocated = new Set(claims.flatMap(({ devices }) => devices.map(keyOf)));
  const free = devicesHere.filter((device) => !allocated.has(keyOf(device)));
  return {
    devices: devicesHere
      .map((device) => deviceEntry(device, taintsOf(device)))
      .filter(({ taints }) => taints.length > 0),
    claims: claims.map((claim) => claimEntry(claim, taintsOf)),
    pendingClaims: snapshot.claims
      .filter(({ devices }) => devices.length === 0)
      .toSorted(BY_NAME)
      .flatMap((claim) => pendingClaimEntries(claim, free, taintsOf)),
    devicePods: pods.toSorted(BY_NAME).flatMap((pod) => devicePodEntry(pod, claims, taintsOf) ?? []),
  };
}

type TaintsOf = (name: DeviceName) => readonly DeviceTaint[];

function keyOf({ driver, pool, device }: DeviceName): string {
  return `${driver}\n${pool}\n${device}`;
}

function nameOf({ driver, pool, device }: DeviceName): DeviceName {
  return { driver, pool, device };
}

function deviceEntry(device: Device, taints: readonly DeviceTaint[]): DeviceEntry {
  return {
    ...nameOf(device),
    taints: taints.map(taintEntry),
    allocatable: untoleratedOfDevice(taints, []) === undefined,
  };
}

function claimEntry(claim: ResourceClaim, taintsOf: TaintsOf): ClaimEntry {
  const [first] = claim.devices.flatMap((device) => {
    const taint = untoleratedOfDevice(taintsOf(device), device.tolerations);
    return taint === undefined ? [] : [{ ...nameOf(device), taint: taintEntry(taint) }];
  });
  const { namespace, name } = claim;
  return { namespace, name, reservable: first === undefined, firstUntolerated: first ?? null };
}

function pendingClaimEntries(
  { namespace, name, requests }: ResourceClaim,
  free: readonly Device[],
  taintsOf: TaintsOf,
): readonly PendingClaimEntry[] {
  return requests.map(({ name: request, tolerations }) => {
    const verdicts = free.map((device) => ({
      device: nameOf(device),
      taint: untoleratedOfDevice(taintsOf(device), tolerations),
    }));
    return {
      namespace,
      name,
      request,
      tolerated: verdicts.filter(({ taint }) => taint === undefined).map(({ device }) => device),
      untolerated: verdicts.flatMap(({ device, taint }) =>
        taint === undefined ? [] : [{ ...device, taint: taintEntry(taint) }],
      ),
    };
  });
}

/** Undefined for a pod without a reserved claim or without a node: the controller skips it. */
function devicePodEntry(
  pod: Pod,
  claims: readonly ResourceClaim[],
  taintsOf: TaintsOf,
): DevicePodEntry | undefined {
  const own = claims.filter((claim) => isReservedFor(claim, pod));
  if (own.length === 0 || pod.nodeName === undefined) return undefined;
  const evictions = own.flatMap((claim) => {
    const eviction = claimEviction(claim, taintsOf);
    return eviction === undefined ? [] : [{ ...eviction, claim: claim.name }];
  });
  const first = earliest(evictions);
  const { namespace, name } = pod;
  const entry: DevicePodEntry =
    first === undefined
      ? { namespace, name, noExecute: 'stay', evictAt: null, evictAfterSeconds: null, decidedBy: null }
      : { namespace, name, noExecute: 'evict', ...outcomeOf(first) };
  return pod.terminating ? { ...entry, terminating: true, evictAt: null, evictAfterSeconds: null } : entry;
}

function isReservedFor(claim: ResourceClaim, pod: Pod): boolean {
  return (
    claim.namespace === pod.namespace &&
    claim.reservedFor.some(({ name, uid }) => name === pod.name && (pod.uid === undefined || uid === pod.uid))
  );
}

function outcomeOf(
  eviction: DeviceEviction & { readonly claim: string },
): Omit<DevicePodEntry, 'namespace' | 'name' | 'noExecute'> {
  const { device, taint, toleration, claim, afterSeconds, atMs } = eviction;
  return {
    evictAt: timeText(atMs),
    evictAfterSeconds: afterSeconds,
    decidedBy: {
      ...device,
      claim,
      taint: taintEntry(taint),
      toleration: toleration === undefined ? null : tolerationEntry(toleration),
    },
  };
}

function taintEntry({ key, value, effect, timeAddedMs }: DeviceTaint): DeviceTaintEntry {
  return { key, value, effect, timeAdded: timeText(timeAddedMs) };
}

/** null for times outside the range of Date; the seconds carry the same information. */
function timeText(ms: number | undefined): string | null {
  const time = new Date(ms ?? Number.NaN);
  return Number.isNaN(time.getTime()) ? null : time.toISOString().replace('.000Z', 'Z');
}

/** From 1.38, a toleration without an effect also keeps a pod from being evicted for a device's taint. */
export function withNewerControllerRules(snapshot: DeviceSnapshot): DeviceSnapshot {
  const widened = (device: AllocatedDevice): AllocatedDevice => ({
    ...device,
    tolerations: device.tolerations.flatMap((one) =>
      one.effect === '' ? [one, { ...one, effect: 'NoExecute' }] : one,
    ),
  });
  return {
    ...snapshot,
    claims: snapshot.claims.map((claim) => ({ ...claim, devices: claim.devices.map(widened) })),
  };
}
