// Who is filling the page cache. A workload is a container, or a direct child of a top-level cgroup such as a service.
// Its intake is the page cache that it has brought in lately.

import { greatest, MIB } from '#config/numbers/bytes.ts';

/** Long enough to remember a reader between its bursts. */
const INTAKE_FADES_MS = 5000;
/** A workload is hurt for a minute after it has reread a tenth of its page cache, and at least 4Mi, within about a minute. */
const HURT = { forMs: 60_000, divisor: 10n, minBytes: 4n * MIB } as const;

/** A workload's counters at one moment. */
export interface WorkloadSample {
  readonly cgroup: string;
  readonly cacheBytes: bigint;
  readonly reclaimedBytes: bigint;
  readonly rereadBytes: bigint;
  /** How often the workload or its pod has met its own memory.max or memory.high. */
  readonly limitEvents: bigint;
  /** For a container, the page cache that removed containers have left in its pod. */
  readonly inheritedBytes?: bigint;
}

/** The amounts are estimates that fade with time, so they need not be whole numbers. */
export interface Intake {
  readonly sample: WorkloadSample;
  readonly bytes: number;
  /** The part of the intake that the workload had read before. */
  readonly rereadBytes: number;
  /** What has been asked for to make up for the intake, from the workload itself or from others. */
  readonly askedBytes: number;
  readonly minuteRereadBytes: number;
  readonly hurtUntilMs?: number;
}

export interface Intakes {
  readonly atMs: number;
  readonly workloads: readonly Intake[];
  /** What any cgroup has been asked for since these were read. */
  readonly askedBytes: bigint;
}

/** The first samples only set a starting point. A workload that appears later has brought in all the cache that it holds. */
export function nextIntakes(
  before: Intakes | undefined,
  samples: readonly WorkloadSample[],
  atMs: number,
): Intakes {
  const known = new Map(before?.workloads.map((one) => [one.sample.cgroup, one]));
  const workloads = samples.map((sample) => {
    if (before === undefined) return withoutIntake(sample);
    const last = known.get(sample.cgroup) ?? withoutIntake({ ...sample, cacheBytes: 0n });
    return nextIntake(last, sample, atMs - before.atMs, atMs);
  });
  return { atMs, workloads, askedBytes: 0n };
}

export function isHurt({ hurtUntilMs }: Intake, atMs: number): boolean {
  return hurtUntilMs !== undefined && atMs < hurtUntilMs;
}

/** Notes a request, and the workload whose intake it pays for, if any. */
export function withRequest(intakes: Intakes, paidFor: string | undefined, bytes: bigint): Intakes {
  return {
    ...intakes,
    askedBytes: intakes.askedBytes + bytes,
    workloads: intakes.workloads.map((one) =>
      one.sample.cgroup === paidFor ? { ...one, askedBytes: one.askedBytes + Number(bytes) } : one,
    ),
  };
}

function withoutIntake(sample: WorkloadSample): Intake {
  return { sample, bytes: 0, rereadBytes: 0, askedBytes: 0, minuteRereadBytes: 0 };
}

function nextIntake(last: Intake, sample: WorkloadSample, elapsedMs: number, atMs: number): Intake {
  // At its own limit, a workload replaces its own cache and takes nothing from the node.
  const wasAtLimit = sample.limitEvents > last.sample.limitEvents;
  const rise = (counter: (one: WorkloadSample) => bigint): number =>
    wasAtLimit ? 0 : Math.max(Number(counter(sample) - counter(last.sample)), 0);
  const broughtInBytes = rise((one) => one.cacheBytes + one.reclaimedBytes);
  const rereadBytes = rise((one) => one.rereadBytes);
  const minuteRereadBytes = faded(last.minuteRereadBytes, rereadBytes, elapsedMs / HURT.forMs);
  const isHurtNow =
    rereadBytes > 0 && minuteRereadBytes >= greatest(sample.cacheBytes / HURT.divisor, HURT.minBytes);
  const periods = elapsedMs / INTAKE_FADES_MS;
  return {
    sample,
    bytes: faded(last.bytes, broughtInBytes, periods),
    rereadBytes: faded(last.rereadBytes, rereadBytes, periods),
    askedBytes: faded(last.askedBytes, 0, periods),
    minuteRereadBytes,
    hurtUntilMs: isHurtNow ? atMs + HURT.forMs : last.hurtUntilMs,
  };
}

/**
 * A sum after it has faded exponentially for so many periods. What was added counts as spread evenly over them, so a database
 * that warmed up an hour ago, while nobody was reading the workloads, does not look like a flood.
 */
function faded(sum: number, added: number, periods: number): number {
  const left = Math.exp(-periods);
  return sum * left + (periods > 0 ? (added * (1 - left)) / periods : added);
}
