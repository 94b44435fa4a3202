import { derivedThresholds, type NodeFacts, underLimit } from './eviction/derived.ts';
import { FORMER_THROTTLING_FACTOR } from './kubelet/defaults.ts';
import type { KubeletSettings, MemoryReservationPolicy, UnmodelledFiles } from './kubelet/settings.ts';
import { DEFAULT_MINOR, rulesMinor } from './kubelet/version.ts';
import type { OverrideSettings } from './nodeqos/overrides.ts';
import { PROTECT } from './nodeqos/profile.ts';
import type { NodeQosSettings, SwapBehavior } from './nodeqos/settings.ts';
import type { Amount, Threshold } from './signal.ts';

/** The first kubelet with memoryReservationPolicy. Earlier ones protect every request by memory.min. */
export const FIRST_TIERED_MINOR = 36;

/** Command-line overrides, which take precedence over both configurations. */
export interface WhatIf {
  readonly throttlingFactor?: number;
  readonly reservationPolicy?: MemoryReservationPolicy;
  readonly protection?: 'kubelet' | 'safe';
  /** The values are written once, by `apply` or by the script of `plan`, and no agent looks after them. */
  readonly withoutAgent?: true;
}

/** The effective Memory QoS settings. */
export interface MemoryQosPolicy {
  /** null: no memory.high. */
  readonly memoryThrottlingFactor: number | null;
  readonly memoryReservationPolicy: MemoryReservationPolicy;
  readonly protection: 'kubelet' | 'safe';
  /** A share of the limit that `safe` leaves unprotected. */
  readonly headroom: number;
  /** The system's services get a memory.low too, since reclaim would otherwise turn from the protected pods to them. */
  readonly protectsServices?: true;
  /** How much memory the agent keeps free where the LRU calls for it. Absent unless requests are protected with `safe`. */
  readonly keepFree?: Amount | 'default';
  /** Absent: memory.swap.max is left to the runtime. */
  readonly swap?: SwapBehavior;
  readonly overrides?: OverrideSettings;
  /** The kubelet release whose rules apply, 34 for 1.34; absent for the default one. */
  readonly kubeletMinor?: number;
  /** That release protects requests without a memoryReservationPolicy, and nothing has turned it off. */
  readonly protectsByDefault?: true;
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
  const reservation: Reservation = {
    memoryReservationPolicy,
    ...(kubeletMinor < FIRST_TIERED_MINOR && ownReservation !== 'None' && { protectsByDefault: true }),
  };
  const isSafe = protection === 'safe' && protectsRequests(reservation);
  return {
    memoryThrottlingFactor: throttlingFactor(kubelet, nodeqos, whatIf),
    ...reservation,
    // A kubelet with Soft writes its own sums every minute, and they cannot kill.
    protection:
      memoryReservationPolicy === 'Soft' && kubelet.memoryReservationPolicy === 'Soft'
        ? 'kubelet'
        : protection,
    headroom: own.headroom,
    ...(isSafe && safeguards(own)),
    ...(own.swap === undefined || leftToKubelet.includes('swap') ? {} : { swap: own.swap }),
    ...(leftToKubelet.length > 0 && { leftToKubelet }),
    overrides: nodeqos.overrides,
    ...(kubeletMinor !== DEFAULT_MINOR && { kubeletMinor }),
  };
}

/** What `safe` does besides protecting the pods' requests. */
function safeguards({
  protectServices,
  keepFree,
}: NodeQosSettings['memoryQos']): Pick<MemoryQosPolicy, 'protectsServices' | 'keepFree'> {
  return { ...(protectServices && { protectsServices: true }), keepFree: keepFree ?? 'default' };
}

/** Whether the kubelet's own configuration protects requests. */
export function hasOwnReservation({ memoryReservationPolicy, unmodelled }: KubeletSettings): boolean {
  return memoryReservationPolicy !== 'None' || unmodelled?.includes('protection') === true;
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

/** The part of a policy that turns protection on. */
export type Reservation = Pick<MemoryQosPolicy, 'memoryReservationPolicy' | 'protectsByDefault'>;

/** Whether requests get a memory.min or memory.low. */
export function protectsRequests(policy: Reservation): boolean {
  return policy.memoryReservationPolicy !== 'None' || policy.protectsByDefault === true;
}

/** Whether the running agent makes protection follow usage, and keeps the pods' memory.min within what the node can spare. */
export function followsUsage(policy: Reservation & Pick<MemoryQosPolicy, 'protection'>): boolean {
  return policy.protection === 'safe' && protectsRequests(policy);
}

/** Whether pods have the recommended protection, as under `protect`: a memory.low of their requests, under parents that follow their usage. */
export function isSafeSoft(policy: Pick<MemoryQosPolicy, 'protection' | 'memoryReservationPolicy'>): boolean {
  return policy.protection === 'safe' && policy.memoryReservationPolicy === 'Soft';
}

/** Whether nodeqos' values of memory.high go when an agent with these settings stops enforcing, since its relief ends then. */
export function liftsThrottles(
  { mode, profile, memoryQos }: NodeQosSettings,
  protection: MemoryQosPolicy['protection'] = memoryQos.protection,
): boolean {
  return mode === 'enforce' && (profile === 'protect' || protection === 'safe');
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
  if (policy.memoryThrottlingFactor !== null || protectsRequests(policy)) return false;
  return policy.swap === undefined && policy.overrides === undefined;
}
