// Checks whether a node's reservations and eviction thresholds suit what runs on it.

import type { UselessThreshold } from '#agent/decide/node/behind-kubelet.ts';
import { headroomRemedy, headroomText, type MemoryHeadroom } from '#agent/decide/node/memory-headroom.ts';
import type { SizingAdvice } from '#agent/model/sizing.ts';
import { preciseBytes as size } from '#agent/text/human.ts';
import {
  consumerText,
  isContainerEngineCgroup,
  type OutsidePods,
  unaccountedText,
} from '#agent/tools/shared/outside-containers.rules.ts';
import { MIB } from '#config/numbers/bytes.ts';
import { percentOf, roundedUp } from './amounts.ts';
import { type ReservationInputs, raisedReservation } from './reservation.ts';

const RESERVATION_MARGIN_PERCENT = 125n;
const WORTH_RESERVING_BYTES = 64n * MIB;

/** The inputs of the advice about a node. An absent amount is unknown. */
export interface NodeSizes extends ReservationInputs, OutsidePods {
  /** The sum of the running containers' peak unreclaimable memory, plus what their pods use outside the containers. */
  readonly peaksBytes: bigint;
  /**
   * The configured reservations or, if those are unknown, the Node's capacity minus allocatable, which includes the hard threshold.
   */
  readonly reserved?:
    | { readonly kubeReservedBytes: bigint; readonly systemReservedBytes: bigint }
    | { readonly withheldBytes: bigint };
  /** null: there is no hard memory threshold. */
  readonly headroom?: MemoryHeadroom | null;
  readonly uselessThresholds: readonly UselessThreshold[];
}

export function nodeAdvice(node: NodeSizes): readonly SizingAdvice[] {
  const useless = node.uselessThresholds.map(
    ({ path, message }): SizingAdvice => ({
      code: 'threshold-useless',
      severity: 'medium',
      sentence: `In ${path}, ${message}.`,
      evidence: { setting: path },
      suggested: null,
    }),
  );
  return [overcommitted(node), reservation(node), unaccounted(node), threshold(node), ...useless].filter(
    (one) => one !== undefined,
  );
}

function overcommitted({ peaksBytes, allocatableBytes }: NodeSizes): SizingAdvice | undefined {
  if (allocatableBytes === undefined || peaksBytes <= allocatableBytes) return undefined;
  return {
    code: 'overcommitted',
    severity: 'high',
    sentence: `The peaks of its containers add up to ${size(peaksBytes)}, and ${size(allocatableBytes)} is allocatable: a pod will be evicted if they peak at the same time. With the advised requests the scheduler spreads them out.`,
    evidence: { peaksBytes, allocatableBytes },
    suggested: null,
  };
}

function reservedInAll(reserved: NonNullable<NodeSizes['reserved']>): bigint {
  return 'withheldBytes' in reserved
    ? reserved.withheldBytes
    : reserved.kubeReservedBytes + reserved.systemReservedBytes;
}

function reservation(node: NodeSizes): SizingAdvice | undefined {
  const { outsideBytes, holder, reserved } = node;
  if (outsideBytes === undefined || reserved === undefined) return undefined;
  const bothBytes = reservedInAll(reserved);
  if (outsideBytes - bothBytes < WORTH_RESERVING_BYTES) return undefined;
  const entry = (
    reserves: string,
    note: string,
    suggested: SizingAdvice['suggested'] = null,
  ): SizingAdvice => ({
    code: 'reservation-too-low',
    severity: 'medium',
    sentence: [
      `Programs outside pods hold at least ${size(outsideBytes)}, and ${reserves} are promised more memory than is available (one reading).`,
      ...(holder === undefined ? [] : [consumerText(holder)]),
      note,
    ].join(' '),
    evidence: {
      outsideBytes,
      cgroup: holder?.cgroup,
      cgroupBytes: holder?.heldBytes,
      ...reserved,
      watchedMs: 0,
    },
    suggested,
  });
  if ('withheldBytes' in reserved)
    return entry(
      `the Node withholds only ${size(bothBytes)} from pods, so they`,
      "The value to set depends on the kubelet's configuration, which is not known.",
    );
  const reserves = `the kubelet reserves ${bothBytes === 0n ? 'nothing' : size(bothBytes)} for them, so pods`;
  if (holder !== undefined && isContainerEngineCgroup(holder))
    return entry(reserves, 'Reserve memory for them only if they are meant to run beside the pods.');
  const reservedBytes = roundedUp(
    percentOf(outsideBytes, RESERVATION_MARGIN_PERCENT) - reserved.kubeReservedBytes,
  );
  const { note, paste } = raisedReservation(node, reservedBytes);
  return entry(reserves, note, paste === undefined ? null : { reservedBytes, paste });
}

/**
 * Reports memory that the kernel does not account for. It suggests no value, since a driver may have allocated the memory on behalf
 * of a pod, in which case it moves with that pod.
 */
function unaccounted({ unaccountedBytes, outsideBytes = 0n, reserved }: NodeSizes): SizingAdvice | undefined {
  if (unaccountedBytes === undefined) return undefined;
  const bothBytes = reserved === undefined ? 0n : reservedInAll(reserved);
  if (outsideBytes + unaccountedBytes - bothBytes < WORTH_RESERVING_BYTES) return undefined;
  return {
    code: 'reservation-too-low',
    severity: 'medium',
    sentence: `${unaccountedText(unaccountedBytes)} The kubelet's reservations do not cover it (one reading). If a pod causes it, make sure that the pod's request includes it; otherwise add it to systemReserved.`,
    evidence: { unaccountedBytes, ...reserved, watchedMs: 0 },
    suggested: null,
  };
}

function threshold({ headroom }: NodeSizes): SizingAdvice | undefined {
  const remedy =
    headroom === null
      ? "set memory.available in the kubelet's evictionHard, or in eviction.thresholds.hard of nodeqos.yaml if nodeqos does the evicting"
      : headroom && headroomRemedy(headroom);
  if (headroom === undefined || remedy === undefined) return undefined;
  const problem =
    headroom === null
      ? "there is no hard memory threshold, so the kernel's OOM killer ends every shortage"
      : headroomText(headroom);
  return {
    code: 'threshold-too-low',
    severity: 'medium',
    sentence: `On this node ${problem}. To evict in time, ${remedy}.`,
    evidence: {
      thresholdBytes: headroom?.thresholdBytes,
      kernelBytes: headroom?.kernelBytes,
      roomBytes: headroom?.roomBytes,
    },
    suggested: null,
  };
}
