// Whether a node's reservations, thresholds and profile fit what runs on it.

import type { UselessThreshold } from '#agent/decide/node/behind-kubelet.ts';
import { headroomRemedy, headroomText, type MemoryHeadroom } from '#agent/decide/node/memory-headroom.ts';
import type { Advice } from '#agent/model/sizing.ts';
import { preciseBytes as size } from '#agent/text/human.ts';
import { MIB } from '#config/numbers/bytes.ts';
import { percentOf, roundedUp } from './amounts.ts';
import { type ReservingNode, raisedReservation } from './reservation.ts';

const RESERVATION_MARGIN_PERCENT = 125n;
const WORTH_RESERVING_BYTES = 64n * MIB;

/** An absent amount is not known. */
export interface NodeSizes extends ReservingNode {
  /** The sum of the peaks that the running containers have held. */
  readonly peaksBytes: bigint;
  /** The anonymous and shared memory of all that is no pod. */
  readonly outsideBytes?: bigint;
  /** As configured; or only what the Node withholds from pods, which includes the hard threshold. */
  readonly reserved?:
    | { readonly kubeReservedBytes: bigint; readonly systemReservedBytes: bigint }
    | { readonly withheldBytes: bigint };
  /** null: there is no hard memory threshold. */
  readonly headroom?: MemoryHeadroom | null;
  readonly uselessThresholds: readonly UselessThreshold[];
  /** What `profile: protect` would bring; absent if it is on. */
  readonly profile?: {
    readonly protectedPods: number;
    readonly protectedBytes: bigint;
    readonly thresholdBytes: bigint;
  };
}

export function nodeAdvice(node: NodeSizes): readonly Advice[] {
  const useless = node.uselessThresholds.map(
    ({ path, message }): Advice => ({
      code: 'threshold-useless',
      severity: 'medium',
      sentence: `In ${path}, ${message}.`,
      evidence: { setting: path },
      suggested: null,
    }),
  );
  return [overcommitted(node), reservation(node), threshold(node), ...useless, profile(node)].filter(
    (one) => one !== undefined,
  );
}

function overcommitted({ peaksBytes, allocatableBytes }: NodeSizes): Advice | undefined {
  if (allocatableBytes === undefined || peaksBytes <= allocatableBytes) return undefined;
  return {
    code: 'overcommitted',
    severity: 'high',
    sentence: `The peaks of its containers add up to ${size(peaksBytes)}, and ${size(allocatableBytes)} is allocatable: a pod will be evicted if they peak at the same time. With the advised requests the scheduler spreads them out.`,
    evidence: { peaksBytes, allocatableBytes },
    suggested: null,
  };
}

function reservation(node: NodeSizes): Advice | undefined {
  const { outsideBytes, reserved } = node;
  if (outsideBytes === undefined || reserved === undefined) return undefined;
  const bothBytes =
    'withheldBytes' in reserved
      ? reserved.withheldBytes
      : reserved.kubeReservedBytes + reserved.systemReservedBytes;
  if (outsideBytes - bothBytes < WORTH_RESERVING_BYTES) return undefined;
  if ('withheldBytes' in reserved)
    return {
      code: 'reservation-too-low',
      severity: 'medium',
      sentence: `Programs outside pods hold at least ${size(outsideBytes)}, and the Node withholds only ${size(bothBytes)} from pods, so they are promised more memory than is available (one reading). The value to set depends on the kubelet's configuration, which is not known.`,
      evidence: { outsideBytes, ...reserved, watchedMs: 0 },
      suggested: null,
    };
  const { kubeReservedBytes, systemReservedBytes } = reserved;
  const reservedBytes = roundedUp(percentOf(outsideBytes, RESERVATION_MARGIN_PERCENT) - kubeReservedBytes);
  const { note, paste } = raisedReservation(node, reservedBytes);
  const reserves = bothBytes === 0n ? 'nothing' : size(bothBytes);
  return {
    code: 'reservation-too-low',
    severity: 'medium',
    sentence: `Programs outside pods hold at least ${size(outsideBytes)}, and the kubelet reserves ${reserves} for them, so pods are promised more memory than is available (one reading). ${note}`,
    evidence: { outsideBytes, kubeReservedBytes, systemReservedBytes, watchedMs: 0 },
    suggested: paste === undefined ? null : { reservedBytes, paste },
  };
}

function threshold({ headroom, profile: protect }: NodeSizes): Advice | undefined {
  const remedy =
    headroom === null
      ? 'set memory.available in eviction.thresholds.hard of nodeqos.yaml'
      : headroom && headroomRemedy(headroom);
  if (headroom === undefined || remedy === undefined) return undefined;
  const fault =
    headroom === null
      ? "there is no hard memory threshold, so the kernel's OOM killer ends every shortage"
      : headroomText(headroom);
  return {
    code: 'threshold-too-low',
    severity: 'medium',
    sentence: `On this node ${fault}. To evict in time, ${protect === undefined ? remedy : 'turn on the profile'}.`,
    evidence: {
      thresholdBytes: headroom?.thresholdBytes,
      kernelBytes: headroom?.kernelBytes,
      roomBytes: headroom?.roomBytes,
    },
    suggested: protect === undefined ? null : PROFILE,
  };
}

const PROFILE = { paste: 'profile: protect' } as const;

function profile({ profile: protect }: NodeSizes): Advice | undefined {
  if (protect === undefined) return undefined;
  const { protectedPods, protectedBytes, thresholdBytes } = protect;
  const protection =
    protectedPods === 0
      ? ''
      : `keep up to ${size(protectedBytes)} of ${protectedPods === 1 ? 'one pod' : `${protectedPods} pods`} from being reclaimed, and `;
  return {
    code: 'profile-off',
    severity: 'low',
    sentence: `The protect profile would ${protection}evict a leaking pod once less than ${size(thresholdBytes)} is available. nodeqos plan --profile protect shows each value. In nodeqos.yaml or the chart's values:`,
    evidence: protect,
    suggested: PROFILE,
  };
}
