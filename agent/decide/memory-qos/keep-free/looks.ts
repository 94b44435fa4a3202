// When the agent looks at free memory. It has to look before a flood has used up what is free, because kswapd would then run.

const GIB_PER_SECOND = 2 ** 30 / 1000;
/** A flood can begin at any time, so every look allows for one of 2 GiB/s. */
const AT_REST = { bytesPerMs: 2 * GIB_PER_SECOND, minIntervalMs: 50 } as const;
/** A flood that has been seen may speed up, or return as a burst. A look averages over its interval, and so underrates a burst. */
const IN_FLOOD = { factor: 4, memoryMs: 15_000, minIntervalMs: 10 } as const;
/** However much is free, the settings may change, and `status` shows the last look. */
const MAX_INTERVAL_MS = 1000;

export const MIN_LOOK_INTERVAL_MS = IN_FLOOD.minIntervalMs;

export interface Look {
  readonly atMs: number;
  readonly freeBytes: bigint;
  /** All that the agent had reclaimed by then. */
  readonly reclaimedBytes: bigint;
}

/** The last look, and how fast free memory has fallen before it. */
export interface Looks {
  readonly last: Look;
  /** The recent falls that no later one has outdone, so the fastest is the first. */
  readonly falls: readonly { readonly atMs: number; readonly bytesPerMs: number }[];
}

/** Adds a look. What the agent has reclaimed since the last one was taken too, so it counts as a fall. */
export function withLook(before: Looks | undefined, look: Look): Looks {
  if (before === undefined) return { last: look, falls: [] };
  const { last, falls } = before;
  if (look.atMs <= last.atMs) return before;
  const takenBytes = last.freeBytes - look.freeBytes + look.reclaimedBytes - last.reclaimedBytes;
  const fall = { atMs: look.atMs, bytesPerMs: Number(takenBytes) / (look.atMs - last.atMs) };
  const faster = falls.filter(
    ({ atMs, bytesPerMs }) => look.atMs - atMs < IN_FLOOD.memoryMs && bytesPerMs > fall.bytesPerMs,
  );
  return { last: look, falls: [...faster, fall] };
}

/** How long `freeBytes` can be trusted to last. */
export function lookIntervalMs({ falls }: Looks, freeBytes: bigint): number {
  const fallBytesPerMs = falls[0]?.bytesPerMs ?? 0;
  const atRestMs = Math.max(AT_REST.minIntervalMs, Number(freeBytes) / AT_REST.bytesPerMs);
  const inFloodMs =
    fallBytesPerMs > 0
      ? Math.max(IN_FLOOD.minIntervalMs, Number(freeBytes) / (IN_FLOOD.factor * fallBytesPerMs))
      : Infinity;
  return Math.floor(Math.min(atRestMs, inFloodMs, MAX_INTERVAL_MS));
}
