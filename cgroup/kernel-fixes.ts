// The faults of the kernel's memory controller that matter to nodeqos, and the releases that fix them.

/** A kernel's major and minor number, and the number of a stable release within that series. */
export type KernelVersion = readonly [major: number, minor: number, stable?: number];

interface KernelFix {
  /** Absent if no fix has been merged. */
  readonly commit?: string;
  /** The first release with the fault; absent if all older ones have it. */
  readonly faultySince?: KernelVersion;
  /** A stable release stands for the rest of its own series, and a mainline release for all later ones. */
  readonly fixedIn: readonly KernelVersion[];
}

/** The manual lists these under "Kernel faults", and a test keeps that table in step. */
export const KERNEL_FIXES = {
  /** memory.high can throttle a process forever. */
  endlessThrottling: { commit: 'b3ff92916af3', fixedIn: [[5, 9]] },
  /** memory.reclaim takes no `swappiness`, so it cannot spare anonymous memory. */
  reclaimSwaps: { commit: '68cd9050d871', fixedIn: [[6, 11]] },
  /** Under the multi-generational LRU, memory.reclaim can take far more than the given amount. */
  reclaimOvershoots: {
    commit: '19999e479c2a',
    fixedIn: [
      [6, 12, 118],
      [6, 18, 64],
      [7, 1],
    ],
  },
  /**
   * Under that LRU, direct reclaim uses outdated values of memory.min and memory.low. The stable series of 7.3 has the fix too, but
   * the number of that release is not known, so no warning should rest on this entry.
   */
  outdatedProtection: {
    commit: '15da1e4978dd',
    fixedIn: [
      [6, 12, 118],
      [6, 18, 64],
    ],
  },
  /** That LRU drops its shadow entries early, and so misses most refaults. */
  missedRefaults: {
    commit: '7404bd37cfbe',
    faultySince: [7, 1],
    fixedIn: [
      [7, 3, 4],
      [7, 4],
    ],
  },
  /** That LRU reclaims from cgroups within their memory.low when the whole node is short of memory. */
  leakingLow: { fixedIn: [] },
} as const satisfies Readonly<Record<string, KernelFix>>;

/** Parses a release such as `6.1.0-25-cloud-amd64`; undefined if it is malformed. */
export function kernelVersion(release: string | undefined): KernelVersion | undefined {
  const [, major, minor, stable = '0'] = /^(\d{1,4})\.(\d{1,4})(?!\d)(?:\.(\d+))?/.exec(release ?? '') ?? [];
  return major === undefined ? undefined : [Number(major), Number(minor), Number(stable)];
}

/** Whether a kernel is of the given series or a later one. */
export function isAtLeast([major, minor]: KernelVersion, [wantedMajor, wantedMinor]: KernelVersion): boolean {
  return major > wantedMajor || (major === wantedMajor && minor >= wantedMinor);
}

/** Whether the upstream kernel of this release has the fault; undefined if the release is not known. */
export function hasKernelFault(
  release: string | undefined,
  fault: keyof typeof KERNEL_FIXES,
): boolean | undefined {
  const version = kernelVersion(release);
  if (version === undefined) return undefined;
  const { faultySince, fixedIn }: KernelFix = KERNEL_FIXES[fault];
  if (faultySince !== undefined && !isAtLeast(version, faultySince)) return false;
  return !fixedIn.some((fixed) => includesRelease(version, fixed));
}

function includesRelease(version: KernelVersion, release: KernelVersion): boolean {
  const [major, minor, stable = 0] = version;
  if (release[2] === undefined) return isAtLeast(version, release);
  return major === release[0] && minor === release[1] && stable >= release[2];
}

/** The oldest release with the fix, such as `7.3.4`. */
export function firstFixedRelease(fault: keyof typeof KERNEL_FIXES): string {
  const { fixedIn }: KernelFix = KERNEL_FIXES[fault];
  return fixedIn[0]?.join('.') ?? 'none';
}
