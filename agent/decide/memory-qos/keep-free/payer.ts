// Who gives up page cache. A request to kubepods takes a share from every unprotected pod, however much that pod needs it.
// So the agent asks the workload that causes the shortage, and the top-level cgroups only for the rest.

import type { ReclaimReason } from '#agent/model/agent-state.ts';
import { byNumber, byText, orderedBy } from '#agent/text/ordered-by.ts';
import type { PageCache } from '#cgroup/tree/reclaimable.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import {
  type Intake,
  type Intakes,
  isHurt,
  nextIntakes,
  type WorkloadSample,
  withRequest,
} from './intake.ts';
import { nextTurn, type Room, withWorkloadAsked } from './room.ts';

/** What is paid for a workload's intake is limited, so that nobody pays for other pods' allocations. */
const MOST_OF_INTAKE = 1.5;
/** A workload keeps an eighth of the room. It needs room to read, and the kernel has to be able to notice its rereads. */
const KEPT_DIVISOR = 8n;
/** Idle cache and that of ended pods must leave in the end, so the top-level cgroups replace the room in this time. */
const TURNOVER_MS = 600_000;
/** A new flood has to be noticed before it has replaced much of the room. */
const INTAKES_STAND = { mostMs: 500, leastMs: 20, roomDivisor: 16n } as const;

/** A pod with this much inherited cache is kept this far within its protection, since a flood goes on between two requests. */
const INHERITED = { leastBytes: 64n * MIB, marginBytes: 64n * MIB } as const;

/** What a workload holds right now. */
export interface Holding extends PageCache {
  /** Its usage less its protection, and the same for its parent. Negative within the protection. */
  readonly excessBytes: bigint;
  readonly parentExcessBytes: bigint;
}

/** Readings that cost time, so they are taken only when the choice depends on them. */
export interface WorkloadReadings {
  workloads(): readonly WorkloadSample[];
  /** Undefined if the workload has ended. */
  holding(cgroup: string): Holding | undefined;
}

/** What one choice leaves to the next. */
export interface Payers {
  readonly intakes: Intakes;
  /** When the top-level cgroups get their next turn, even if a workload could pay. */
  readonly topLevelDueAtMs: number;
}

export interface Shortage {
  readonly atMs: number;
  readonly room: Room;
  readonly wantedBytes: bigint;
  readonly mayAsk: (cgroup: string) => boolean;
}

export interface Payment {
  readonly cgroup: string;
  readonly bytes: bigint;
  /** Absent for a top-level cgroup. */
  readonly reason?: ReclaimReason;
}

interface Choice {
  readonly payers: Payers;
  readonly room: Room;
  /** Absent if nobody can pay. */
  readonly payment?: Payment;
}

/** Chooses the workload or the top-level cgroup that is asked next. */
export function choosePayer(before: Payers | undefined, shortage: Shortage, read: WorkloadReadings): Choice {
  const { atMs, room, wantedBytes, mayAsk } = shortage;
  const topLevelDueAtMs = before?.topLevelDueAtMs ?? atMs;
  const turn = nextTurn(room, wantedBytes, mayAsk);
  const firstAble = (payments: readonly Payment[]): Payment | undefined =>
    turn !== undefined && atMs >= topLevelDueAtMs
      ? undefined
      : payments.find(
          ({ cgroup, bytes }) => mayAsk(cgroup) && spareBytes(read.holding(cgroup), room) >= bytes,
        );
  const ableDebtor = (intakes: Intakes): Payment | undefined => {
    const payments = debtors(intakes, shortage);
    const isUrgent = (payment: Payment): boolean =>
      mayAsk(payment.cgroup) && endangersInheritedCache(payment, intakes, read);
    return payments.find(isUrgent) ?? firstAble(payments);
  };

  let intakes = before?.intakes;
  if (intakes === undefined || atMs - intakes.atMs >= INTAKES_STAND.mostMs)
    intakes = nextIntakes(intakes, read.workloads(), atMs);
  let payment = ableDebtor(intakes);
  if (payment === undefined && mayHideFlood(intakes, shortage)) {
    intakes = nextIntakes(intakes, read.workloads(), atMs);
    payment = ableDebtor(intakes);
  }
  payment ??= firstAble(bystanders(intakes, shortage));

  if (payment !== undefined) {
    const { cgroup, bytes } = payment;
    const paidFor = payment.reason === 'making-room' ? busiest(intakes)?.sample.cgroup : cgroup;
    const payers = { intakes: withRequest(intakes, paidFor, bytes), topLevelDueAtMs };
    return { payers, room: withWorkloadAsked(room, cgroup, bytes), payment };
  }
  if (turn === undefined) return { payers: { intakes, topLevelDueAtMs }, room };
  const { cgroup, bytes } = turn;
  const payers = {
    intakes: withRequest(intakes, undefined, bytes),
    topLevelDueAtMs: atMs + (TURNOVER_MS * Number(bytes)) / Number(greatest(room.totalBytes, bytes)),
  };
  return { payers, room: turn.room, payment: { cgroup, bytes } };
}

function mayHideFlood(intakes: Intakes, { atMs, room }: Shortage): boolean {
  const { leastMs, roomDivisor } = INTAKES_STAND;
  return atMs - intakes.atMs >= leastMs && intakes.askedBytes > room.totalBytes / roomDivisor;
}

function owedBytes({ bytes, askedBytes }: Intake): number {
  return MOST_OF_INTAKE * bytes - askedBytes;
}

/** The workloads that pay for their own intake. Whoever has most left to pay comes first. */
function debtors(intakes: Intakes, { wantedBytes }: Shortage): readonly Payment[] {
  return intakes.workloads
    .filter((one) => owedBytes(one) >= wantedBytes)
    .sort(mostFirst(owedBytes))
    .flatMap((one) => {
      const reason = ownReason(one, intakes);
      return reason === undefined ? [] : { cgroup: one.sample.cgroup, bytes: wantedBytes, reason };
    });
}

/** Why a workload pays for its own intake; undefined if it does not. */
function ownReason(workload: Intake, intakes: Intakes): ReclaimReason | undefined {
  if (2 * workload.rereadBytes < workload.bytes) return 'streaming';
  const hurtsAnother =
    workload === busiest(intakes) &&
    intakes.workloads.some((other) => other !== workload && isHurt(other, intakes.atMs));
  return hurtsAnother ? 'displacing' : undefined;
}

/** A workload that mostly rereads and hurts nobody is probably warming up. The others pay for it, since their cache may be idle. */
function bystanders(intakes: Intakes, { room, wantedBytes }: Shortage): readonly Payment[] {
  const reader = busiest(intakes);
  if (reader === undefined || owedBytes(reader) < wantedBytes || ownReason(reader, intakes) !== undefined)
    return [];
  const leastCacheBytes = room.totalBytes / KEPT_DIVISOR + wantedBytes;
  return intakes.workloads
    .filter((one) => one !== reader && one.sample.cacheBytes >= leastCacheBytes)
    .sort(mostFirst(({ sample }) => Number(sample.cacheBytes)))
    .map(({ sample }) => ({ cgroup: sample.cgroup, bytes: wantedBytes, reason: 'making-room' }));
}

function busiest({ workloads }: Intakes): Intake | undefined {
  return workloads.reduce((a, b) => (a === undefined || b.bytes > a.bytes ? b : a), workloads[0]);
}

function mostFirst(amount: (one: Intake) => number): (a: Intake, b: Intake) => number {
  return orderedBy<Intake>(
    byNumber((one) => -amount(one)),
    byText(({ sample }) => sample.cgroup),
  );
}

/** The kernel ignores the protection of the cgroup that is asked, so only this check keeps a request out of protected cache. */
function spareBytes(holding: Holding | undefined, room: Room): bigint {
  if (holding === undefined) return 0n;
  const { cleanBytes, dirtyBytes, excessBytes, parentExcessBytes } = holding;
  const keptBytes = greatest(room.totalBytes / KEPT_DIVISOR, 0n);
  return least(least(cleanBytes + dirtyBytes, excessBytes, parentExcessBytes) - keptBytes, cleanBytes);
}

/**
 * The cache of a removed container, such as a database's previous run, has no memory.low of its own. It is safe only while the whole
 * pod is within its protection, and after that one request to kubepods can take all of it. So a container that would push its pod
 * over pays before anybody else, and does not get its eighth of the room.
 */
function endangersInheritedCache(
  { cgroup, bytes }: Payment,
  intakes: Intakes,
  read: WorkloadReadings,
): boolean {
  const { inheritedBytes = 0n } =
    intakes.workloads.find(({ sample }) => sample.cgroup === cgroup)?.sample ?? {};
  const holding = inheritedBytes < INHERITED.leastBytes ? undefined : read.holding(cgroup);
  if (holding === undefined) return false;
  const { cleanBytes, excessBytes, parentExcessBytes } = holding;
  const wouldPodFit = parentExcessBytes < excessBytes;
  // It keeps as much as one request takes, so that it can still read ahead.
  return (
    wouldPodFit && least(cleanBytes - bytes, excessBytes, parentExcessBytes + INHERITED.marginBytes) >= bytes
  );
}
