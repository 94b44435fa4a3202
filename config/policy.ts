import { derivedThresholds, type NodeFacts, underLimit } from './eviction/derived.ts';
import { FORMER_THROTTLING_FACTOR } from './kubelet/defaults.ts';
import { hasOwnReservation, writesMemoryQos } from './kubelet/memory-qos.ts';
import type { KubeletSettings, MemoryReservationPolicy, UnmodelledFiles } from './kubelet/settings.ts';
import { DEFAULT_MINOR, FIRST_TIERED_MINOR, rulesMinor } from './kubelet/version.ts';
import type { OverrideSettings } from './nodeqos/overrides.ts';
import { PROTECT } from './nodeqos/profile.ts';
import type { NodeQosSettings, SwapBehavior } from './nodeqos/settings.ts';
import {
  protectsRequests,
  resolveScheme,
  type Scheme,
  type SchemeSettings,
  type Surroundings,
} from './scheme.ts';
import type { Threshold } from './signal.ts';

/** Command-line overrides, which take precedence over both configurations. */
export interface WhatIf {
  readonly throttlingFactor?: number;
  readonly reservationPolicy?: MemoryReservationPolicy;
  readonly protection?: 'kubelet' | 'safe';
  /** The values are written once, by `apply` or by the script of `plan`, and no agent looks after them. */
  readonly withoutAgent?: true;
}

/** The effective Memory QoS settings. The names of the policy and the protection are for messages; code reads `scheme`. */
export interface MemoryQosPolicy extends SchemeSettings {
  readonly scheme: Scheme;
  /** null: no memory.high. */
  readonly memoryThrottlingFactor: number | null;
  /** A share of the limit that `safe` leaves unprotected. */
  readonly headroom: number;
  /** Absent: memory.swap.max is left to the runtime. */
  readonly swap?: SwapBehavior;
  readonly overrides?: OverrideSettings;
  /** Files that get no value, although they would by these settings. Absent if there are none. */
  readonly leftToKubelet?: readonly UnmodelledFiles[];
}

/**
 * The policy in force: the command line, then nodeqos.yaml, then KubeletConfiguration, then the defaults of the profile and of
 * the release. The profile's reservation policy goes before the kubelet's None, which every /configz shows, but not before
 * any other: that kubelet would undo another layout every minute.
 */
export function memoryQosPolicy(
  kubelet: KubeletSettings,
  nodeqos: NodeQosSettings,
  whatIf: WhatIf = {},
): MemoryQosPolicy {
  const own = nodeqos.memoryQos;
  const protection = whatIf.protection ?? own.protection;
  const ownReservation = whatIf.reservationPolicy ?? reservationOf(kubelet, nodeqos, protection);
  const memoryReservationPolicy = ownReservation ?? kubelet.memoryReservationPolicy;
  const leftToKubelet = (kubelet.unmodelled ?? []).filter((files) =>
    files === 'swap' ? own.swap !== undefined : ownReservation === undefined,
  );
  const kubeletMinor = memoryQosMinor(kubelet, nodeqos.profile);
  const settings: SchemeSettings = {
    memoryReservationPolicy,
    protection,
    ...(kubeletMinor < FIRST_TIERED_MINOR && ownReservation !== 'None' && { protectsByDefault: true }),
    ...(kubeletMinor !== DEFAULT_MINOR && { kubeletMinor }),
  };
  const scheme = resolveScheme(settings, {
    profile: nodeqos.profile,
    protectServices: own.protectServices,
    keepFree: own.keepFree,
    kubeletsRootLow: kubeletsRootLow(kubelet),
  });
  return {
    ...settings,
    protection: scheme.isSafe ? 'safe' : 'kubelet',
    scheme,
    memoryThrottlingFactor: throttlingFactor(kubelet, nodeqos, whatIf),
    headroom: own.headroom,
    ...(own.swap === undefined || leftToKubelet.includes('swap') ? {} : { swap: own.swap }),
    ...(leftToKubelet.length > 0 && { leftToKubelet }),
    overrides: nodeqos.overrides,
  };
}

/** The policy by which the kubelet keeps rewriting the memory.low of kubepods; undefined if it does not. */
function kubeletsRootLow(kubelet: KubeletSettings): Surroundings['kubeletsRootLow'] {
  const { memoryReservationPolicy, unmodelled, version } = kubelet;
  if (memoryReservationPolicy === 'Soft') return 'Soft';
  const own = resolveScheme({
    memoryReservationPolicy,
    protection: 'kubelet',
    kubeletMinor: rulesMinor(version),
  });
  const mayHaveRootLow = own.hasRootLow || unmodelled?.includes('protection') === true;
  return mayHaveRootLow && writesMemoryQos(kubelet) ? 'other' : undefined;
}

function reservationOf(
  kubelet: KubeletSettings,
  { profile, memoryQos }: NodeQosSettings,
  protection: MemoryQosPolicy['protection'],
): MemoryReservationPolicy | undefined {
  if (
    memoryQos.reservationPolicy !== undefined ||
    profile !== 'protect' ||
    protection !== 'safe' ||
    hasOwnReservation(kubelet)
  )
    return memoryQos.reservationPolicy;
  // Such a release has only memory.min.
  return memoryQosMinor(kubelet, profile) < FIRST_TIERED_MINOR
    ? 'TieredReservation'
    : PROTECT.memoryQos.reservationPolicy;
}

/**
 * `protect` supplies no factor. It keeps the default of an older kubelet that throttles by itself, which would undo any other
 * value, but only where an agent stays to relieve the containers.
 */
function throttlingFactor(kubelet: KubeletSettings, nodeqos: NodeQosSettings, whatIf: WhatIf): number | null {
  const own = whatIf.throttlingFactor ?? nodeqos.memoryQos.throttlingFactor;
  if (own !== undefined) return own;
  const ofRelease =
    memoryQosMinor(kubelet, nodeqos.profile) >= DEFAULT_MINOR ? null : FORMER_THROTTLING_FACTOR;
  if (nodeqos.profile !== 'protect') return kubelet.memoryThrottlingFactor ?? ofRelease;
  const stated = kubelet.memoryThrottlingFactorMayBeDefault === true ? null : kubelet.memoryThrottlingFactor;
  return stated ?? (whatIf.withoutAgent === true ? null : ofRelease);
}

/**
 * An older release's rules apply if that kubelet writes the files itself, or if `profile: kubelet` is asked for them. With its gate
 * off there is nothing to agree with, and its defaults would turn on throttling and hard protection that nobody configured.
 */
function memoryQosMinor(
  { version, memoryQosGateStatedTrue }: KubeletSettings,
  profile: NodeQosSettings['profile'],
): number {
  const minor = rulesMinor(version);
  return (version?.source === 'option' && profile !== 'protect') || memoryQosGateStatedTrue === true
    ? minor
    : Math.max(minor, DEFAULT_MINOR);
}

/** Whether the settings give containers any swap, apart from overrides. */
export function podsMaySwap(kubelet: KubeletSettings, { swap }: NodeQosSettings['memoryQos']): boolean {
  return swap === undefined ? kubelet.podsMaySwap === true : swap !== 'NoSwap';
}

/** Whether `protect` would evict a pod that the kernel is about to swap out. */
export function ignoresUsableSwap(
  kubelet: KubeletSettings,
  { profile, eviction, memoryQos }: NodeQosSettings,
): boolean {
  return (
    podsMaySwap(kubelet, memoryQos) && profile === 'protect' && eviction.enabled && eviction.swap !== 'count'
  );
}

/** The thresholds in force on a node. */
export function evictionThresholds(
  kubelet: KubeletSettings,
  nodeqos: NodeQosSettings,
  node: NodeFacts,
): readonly Threshold[] {
  const { availability } = nodeqos.eviction;
  return derivesThresholds(nodeqos)
    ? derivedThresholds(kubelet.evictionThresholds, node, availability)
    : underLimit(statedThresholds(kubelet, nodeqos), availability === 'honest' ? node.limitBytes : undefined);
}

/** Whether the profile supplies the thresholds. */
export function derivesThresholds({
  profile,
  eviction,
}: Pick<NodeQosSettings, 'profile' | 'eviction'>): boolean {
  return profile === 'protect' && eviction.thresholds === undefined;
}

/**
 * The thresholds of the two configurations: nodeqos' own replace all of the kubelet's. Their copies on allocatableMemory.available count where
 * the kubelet enforces allocatable on pods, as its own do.
 */
export function statedThresholds(kubelet: KubeletSettings, nodeqos: NodeQosSettings): readonly Threshold[] {
  const own = nodeqos.eviction.thresholds;
  if (own === undefined) return kubelet.evictionThresholds;
  return own.filter(({ derived }) => !derived || kubelet.enforceNodeAllocatable.includes('pods'));
}

/** How long a node condition lasts after its cause, in milliseconds: nodeqos.yaml wins, and may set 0. */
export function pressureTransitionPeriodMs(kubelet: KubeletSettings, nodeqos: NodeQosSettings): number {
  return nodeqos.eviction.pressureTransitionPeriodMs ?? kubelet.evictionPressureTransitionPeriodMs;
}

/**
 * How long the Node is tainted after a pod was asked to make room; 0 if it never is. In the default profile, `api.taints: true`
 * replaces this taint with those of the pressure conditions.
 */
export function roomTaintMs(kubelet: KubeletSettings, nodeqos: NodeQosSettings): number {
  const { taints } = nodeqos.api;
  const isOn = nodeqos.profile === 'protect' ? taints !== false : taints === undefined;
  return isOn ? pressureTransitionPeriodMs(kubelet, nodeqos) : 0;
}

/** The maximum grace period of a soft eviction, in seconds; negative: the pod's own. */
export function maxPodGracePeriodSeconds(kubelet: KubeletSettings, nodeqos: NodeQosSettings): number {
  return nodeqos.eviction.maxPodGracePeriodSeconds ?? kubelet.evictionMaxPodGracePeriodSeconds;
}

/** Nothing is throttled or protected, and neither swap nor an override can give a pod a value. */
export function isMemoryQosOff(policy: MemoryQosPolicy): boolean {
  if (policy.memoryThrottlingFactor !== null || protectsRequests(policy.scheme)) return false;
  return policy.swap === undefined && policy.overrides === undefined;
}
