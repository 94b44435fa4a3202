// What Memory QoS does on a node, as one value. The reservation policy, the protection, the profile and the kubelet's release are
// resolved here, so that the Memory QoS code never has to check them.
//
//                        memory.min              memory.low   memory.low with `safe`
//   None                 -                       -            -
//   Soft                 -                       both         both
//   TieredReservation    Guaranteed              Burstable    both
//   Hard                 both                    -            both
//
// "Both" means Guaranteed and Burstable pods. A kubelet before 1.36 knows only the layout of Hard. `safe` also keeps each memory.min
// below its limit. It adds no memory.low beside a kubelet whose own Memory QoS rewrites the memory.low of kubepods.

import type { MemoryReservationPolicy } from './kubelet/settings.ts';
import { DEFAULT_MINOR, FIRST_TIERED_MINOR } from './kubelet/version.ts';
import type { Profile } from './nodeqos/profile-names.ts';
import type { Amount } from './signal.ts';

/** The QoS classes whose requests are written to memory.min or memory.low, for both pods and containers. */
export type QosClassSet = 'none' | 'Guaranteed' | 'Burstable' | 'both';

export interface Scheme {
  readonly min: QosClassSet;
  readonly low: QosClassSet;
  /** Whether kubepods gets a memory.low. Without one, the pods' memory.low has no effect in node-wide reclaim. */
  readonly hasRootLow: boolean;
  /** A memory.min stays `headroom` below its limit, so that it cannot cause an OOM kill, and huge pages are added to requests. */
  readonly isSafe: boolean;
  /** The agent lowers the memory.min of pods and their parents to what is in use, and to what the node can spare. */
  readonly hasUsageBasedMin: boolean;
  /** The memory.low of kubepods and the Burstable tier tracks how much of their requests the pods use. */
  readonly hasUsageBasedLow: boolean;
  /**
   * The memory.low of kubepods covers every request, so the agent caps it while the requests do not fit on the node. `apply`
   * never caps it, since nothing would remove the cap.
   */
  readonly capsLow: boolean;
  /** The system's services get a memory.low too, since reclaim would otherwise turn from the protected pods to them. */
  readonly protectsServices: boolean;
  /** How much memory the agent keeps free on kernels whose LRU would otherwise ignore memory.low; absent if it never does. */
  readonly keepFree?: Amount | 'default';
  /** The kubelet has Soft too. Both give pods the same values, and the kubelet keeps the sums of kubepods and the Burstable tier. */
  readonly kubeletSetsSums?: true;
  readonly throttleEnd: ThrottleEnd;
  /** The name of the policy or release behind `min` and `low`, for the reasons that users read. */
  readonly name: string;
}

/**
 * When a memory.high that nodeqos wrote is lifted. Protection always stays until `nodeqos reset`.
 *
 * - `reset`: only by that command.
 * - `stop`: also when the agent stops or switches to dry-run, since nobody would relieve a stalled container.
 * - `any-exit`: also at the end of `run --once`.
 */
export type ThrottleEnd = 'reset' | 'stop' | 'any-exit';

/** The settings in force, as policy.ts has chosen them among the command line, nodeqos.yaml and the kubelet's configuration. */
export interface SchemeSettings {
  readonly memoryReservationPolicy: MemoryReservationPolicy;
  readonly protection: 'kubelet' | 'safe';
  /** The kubelet release whose rules apply, 34 for 1.34; absent for the default one. */
  readonly kubeletMinor?: number;
  /** That release protects requests without a memoryReservationPolicy, and nothing has turned it off. */
  readonly protectsByDefault?: true;
}

/** The inputs of the scheme besides the policy. */
export interface SchemeContext {
  readonly profile?: Profile;
  readonly protectServices?: boolean;
  readonly keepFree?: Amount;
  /** The kubelet rewrites the memory.low of kubepods every minute, by this policy. */
  readonly kubeletsRootLow?: 'Soft' | 'other';
}

export function resolveScheme(settings: SchemeSettings, surroundings: SchemeContext = {}): Scheme {
  const { profile = 'kubelet', protectServices = true, keepFree = 'default', kubeletsRootLow } = surroundings;
  const base = kubeletLayout(settings);
  const isWanted = settings.protection === 'safe' && protectsRequests(base);
  const kubeletSetsSums = settings.memoryReservationPolicy === 'Soft' && kubeletsRootLow === 'Soft';
  // That kubelet's values cannot cause an OOM kill, so `safe` changes none of them.
  const isSafe = settings.protection === 'safe' && !kubeletSetsSums;
  // If the kubelet sets the memory.low of kubepods, give no further class a memory.low: it would dilute the Burstable pods'
  // share.
  const getsAllLows = isSafe && isWanted && (kubeletsRootLow === undefined || base.low === 'both');
  const layout = getsAllLows ? { ...base, low: 'both' as const, hasRootLow: true } : base;
  return {
    ...layout,
    isSafe,
    hasUsageBasedMin: isSafe && layout.min !== 'none',
    hasUsageBasedLow: isSafe && layout.low !== 'none',
    capsLow: getsAllLows,
    protectsServices: isWanted && protectServices,
    ...(isWanted && { keepFree }),
    ...(kubeletSetsSums && { kubeletSetsSums }),
    throttleEnd: throttleEnd(profile, settings.protection),
  };
}

/** Which classes a kubelet with these settings would give memory.min and memory.low. */
function kubeletLayout(settings: SchemeSettings): Pick<Scheme, 'min' | 'low' | 'hasRootLow' | 'name'> {
  const { memoryReservationPolicy: name, kubeletMinor = DEFAULT_MINOR, protectsByDefault } = settings;
  const release = `kubelet 1.${kubeletMinor}`;
  if (name === 'None' && protectsByDefault !== true)
    return { min: 'none', low: 'none', hasRootLow: false, name };
  if (name === 'Soft') return { min: 'none', low: 'both', hasRootLow: true, name };
  if (name === 'Hard') return { min: 'both', low: 'none', hasRootLow: false, name };
  if (kubeletMinor < FIRST_TIERED_MINOR)
    return { min: 'both', low: 'none', hasRootLow: false, name: release };
  return {
    min: 'Guaranteed',
    low: 'Burstable',
    hasRootLow: kubeletMinor > FIRST_TIERED_MINOR,
    name: release,
  };
}

export function throttleEnd(profile: Profile, protection: SchemeSettings['protection']): ThrottleEnd {
  if (profile === 'protect') return 'any-exit';
  return protection === 'safe' ? 'stop' : 'reset';
}

export function protectsRequests({ min, low }: Pick<Scheme, 'min' | 'low'>): boolean {
  return min !== 'none' || low !== 'none';
}

/** Whether pods of this class are among `classes`. */
export function covers(classes: QosClassSet, qosClass: string): boolean {
  return classes === 'both' || classes === qosClass;
}
