/** The number of segments into which a window is divided. */
export const SEGMENTS = 6;
/** The window slides forward one bucket at a time. */
const BUCKETS_PER_SEGMENT = 5;
export const BUCKETS_PER_WINDOW = SEGMENTS * BUCKETS_PER_SEGMENT;
/**
 * The lengths of the windows that are searched, as multiples of the configured one. Longer windows find a leak that noise hides in
 * the shortest.
 */
const SCALES = [1, 3, 9, 27];
/** A segment counts as a pause in the decline if it falls by less than this share of the typical fall. */
const STEADY_SHARE = 0.25;
/** The segments that lie wholly within a decline, counted back from the newest. */
const SETTLED_AGES = [2, 3, 4];

interface Sample {
  readonly atMs: number;
  readonly value: number;
}

interface Extremes {
  high: Sample;
  low: Sample;
}

/** The highest and lowest samples of one window's recent buckets, keyed by each bucket's index since time 0. */
interface Scale {
  readonly multiple: number;
  readonly bucketMs: number;
  readonly buckets: Map<number, Extremes>;
}

export interface Decline {
  /** The rate of decline, always above 0. */
  readonly perMs: number;
  /**
   * The level to which the series' recurring dips would reach now, by extrapolation. The dips cross a threshold before the average
   * does.
   */
  readonly level: number;
  /** The length of the window in which the decline was found, as a multiple of the configured window. */
  readonly multiple: number;
}

/**
 * Finds a steady decline in a series, in constant memory. It tracks the peaks, because garbage collection and short jobs give back
 * the memory that they took, while a leak does not. Every segment must peak below the one before, which rules out a step and a
 * sawtooth.
 */
export class Trend {
  readonly #scales: readonly Scale[];
  #last: Sample | undefined;

  constructor(windowMs: number) {
    this.#scales = SCALES.map((multiple) => ({
      multiple,
      bucketMs: (windowMs * multiple) / BUCKETS_PER_WINDOW,
      buckets: new Map(),
    }));
  }

  /** Samples come in chronological order, at any intervals. */
  add(atMs: number, value: number): void {
    const sample = { atMs, value };
    this.#last = sample;
    for (const { bucketMs, buckets } of this.#scales) {
      const index = Math.floor(atMs / bucketMs);
      const bucket = buckets.get(index);
      if (bucket !== undefined) {
        widen(bucket, sample);
        continue;
      }
      buckets.set(index, { high: sample, low: sample });
      for (const old of buckets.keys()) if (old <= index - BUCKETS_PER_WINDOW) buckets.delete(old);
    }
  }

  /**
   * Returns the decline from the shortest window that shows one larger than `noise`. It examines the last `count` segments, or as
   * few as `fewest` if the series is too young to have more.
   */
  decline(noise: number, count: number, fewest = count): Decline | undefined {
    const last = this.#last;
    if (last === undefined) return undefined;
    for (const scale of this.#scales) {
      const segments = lastSegments(scale, last.atMs, count);
      if (segments.length < fewest) continue;
      // Leave out the oldest segment if there are enough others, since it may be incomplete or predate the decline.
      const decline = declineOf(segments.slice(0, Math.max(fewest, segments.length - 1)), last, noise);
      if (decline !== undefined) return { ...decline, multiple: scale.multiple };
    }
    return undefined;
  }

  /**
   * Whether a decline has ended. The segments would take minutes to show that, and meanwhile the forecast would count down to the
   * threshold. A decline has ended if the series is no longer falling, and is further above its trend than it strayed in the
   * earlier segments.
   */
  hasEnded({ perMs, multiple }: Decline, noise: number): boolean {
    const [last, finest] = [this.#last, this.#scales[0]];
    const scale = this.#scales.find((one) => one.multiple === multiple);
    if (last === undefined || finest === undefined || scale === undefined) return false;
    const previous = [...finest.buckets.values()].at(-2)?.low ?? last;
    if (previous.value - last.value > STEADY_SHARE * perMs * (last.atMs - previous.atMs)) return false;
    const newest = Math.floor(last.atMs / scale.bucketMs);
    const levels = [...scale.buckets]
      .filter(([index]) => SETTLED_AGES.includes(Math.floor((newest - index) / BUCKETS_PER_SEGMENT)))
      .flatMap(([, { high, low }]) => [high, low])
      .map(({ atMs, value }) => value - perMs * (last.atMs - atMs));
    if (levels.length === 0) return false;
    const [top, bottom] = [Math.max(...levels), Math.min(...levels)];
    return last.value - top > Math.max(noise, top - bottom);
  }

  /** This series' median rate of fall, steady or not, during another series' decline; 0 if it is unknown. */
  rateDuring({ multiple }: Decline): number {
    const scale = this.#scales.find((one) => one.multiple === multiple);
    if (scale === undefined || this.#last === undefined) return 0;
    const newest = Math.floor(this.#last.atMs / scale.bucketMs);
    const segments = Array.from({ length: SEGMENTS }, (_, age) =>
      segmentUpTo(scale, newest - age * BUCKETS_PER_SEGMENT),
    );
    return medianRate(dropsOf(segments.filter((one) => one !== undefined)));
  }
}

function widen(extremes: Extremes, sample: Sample): void {
  if (sample.value > extremes.high.value) extremes.high = sample;
  if (sample.value < extremes.low.value) extremes.low = sample;
}

/**
 * The latest segments, newest first, up to the first one without a sample. Empty unless the newest has fallen, which keeps a quiet
 * series cheap.
 */
function lastSegments(scale: Scale, nowMs: number, count: number): readonly Extremes[] {
  const newest = Math.floor(nowMs / scale.bucketMs);
  const segments: Extremes[] = [];
  for (let age = 0; age < count; age += 1) {
    const segment = segmentUpTo(scale, newest - age * BUCKETS_PER_SEGMENT);
    if (segment === undefined) break;
    if (age === 1 && segments.some(({ high }) => high.value >= segment.high.value)) return [];
    segments.push(segment);
  }
  return segments;
}

function segmentUpTo({ buckets }: Scale, lastIndex: number): Extremes | undefined {
  let segment: Extremes | undefined;
  for (let index = lastIndex - BUCKETS_PER_SEGMENT + 1; index <= lastIndex; index += 1) {
    const bucket = buckets.get(index);
    if (bucket === undefined) continue;
    segment ??= { high: bucket.high, low: bucket.low };
    widen(segment, bucket.high);
    widen(segment, bucket.low);
  }
  return segment;
}

interface Drop {
  readonly by: number;
  readonly inMs: number;
}

/** How far, and in what time, the series fell from each segment's peak to the next. */
function dropsOf(segments: readonly Extremes[]): readonly Drop[] {
  return segments.flatMap(({ high }, age) => {
    const before = segments[age + 1]?.high;
    return before === undefined ? [] : [{ by: before.value - high.value, inMs: high.atMs - before.atMs }];
  });
}

function medianRate(drops: readonly Drop[]): number {
  return median(drops.map(({ by, inMs }) => by / inMs));
}

/** The steady decline in these segments, if there is one. It uses medians, so that a step or a spike does not distort a leak's rate. */
function declineOf(
  segments: readonly Extremes[],
  last: Sample,
  noise: number,
): Omit<Decline, 'multiple'> | undefined {
  const drops = dropsOf(segments);
  const typical = median(drops.map(({ by }) => by));
  // Noise can produce falling peaks by chance, but their total fall stays below the usual swing within a segment.
  const swing = median(segments.map(({ high, low }) => high.value - low.value));
  if (
    typical * (SEGMENTS - 1) <= Math.max(noise, swing) ||
    drops.some(({ by }) => by < typical * STEADY_SHARE)
  )
    return undefined;
  const perMs = medianRate(drops);
  const byNow = ({ atMs, value }: Sample): number => value - perMs * (last.atMs - atMs);
  const dips = median(segments.map(({ low }) => byNow(low)));
  // Use the newest peak if it is lower than the earlier dips, as it is after a step down.
  return { perMs, level: Math.min(dips, byNow(segments[0]?.high ?? last)) };
}

/** The median, or the lower of the two middle values; 0 for an empty list. */
function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[(values.length - 1) >> 1] ?? 0;
}
