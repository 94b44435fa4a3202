import { least, MIB } from '../../../config/numbers/bytes.ts';
import { MINUTE_MS } from '../../../config/numbers/duration.ts';
import { heldBytes, nextMinute, riseBetween } from '../../decide/sizing/samples.ts';
import type { Pod } from '../../model/pod.ts';
import type { ContainerSample, WatchedContainer } from '../../model/sizing.ts';
import {
  firstReading,
  type PlacedContainer,
  placedContainers,
  readCurrentBytes,
  readInheritedBytes,
  readPeakBytes,
  readSample,
  type SampledNode,
} from './read-sample.ts';

/** Faster ticks are those of a shortage, and have better things to do. */
const SCAN_EVERY_MS = 900;
const MOVED_BYTES = 2n * MIB;
const STALLED_US = 10_000n;

/** What kubepods has done since the containers were last looked at, and how old their samples may get meanwhile. */
const MAX_AGE_MS = {
  resting: 15 * MINUTE_MS,
  moving: MINUTE_MS,
  activating: 15_000,
  struggling: 5000,
} as const;
type Activity = keyof typeof MAX_AGE_MS;

/**
 * Follows the memory of every container, second by second. The counters of kubepods include all below it, so while they rest
 * nothing else is read. Otherwise each container costs one small file, and its statistics only if it has moved.
 */
export class ContainerWatch {
  /** Both by the first name that a container's cgroup may have. */
  readonly #watched = new Map<string, WatchedContainer>();
  #listed: ReadonlyMap<string, PlacedContainer> = new Map();
  #pods: readonly Pod[] = [];
  #kubepods: ContainerSample | undefined;
  #scannedAtMs = Number.NEGATIVE_INFINITY;
  #struggledAtMs = Number.NEGATIVE_INFINITY;
  #activatedAtMs = Number.NEGATIVE_INFINITY;
  #sweptAtMs = Number.NEGATIVE_INFINITY;

  /** The containers that run, and those that ended within the last minute or two. */
  get all(): readonly WatchedContainer[] {
    return [...this.#watched.values()];
  }

  /** Returns whether it has looked at the containers. Throws nothing. */
  update(node: SampledNode, pods: readonly Pod[], atMs: number): boolean {
    if (atMs - this.#scannedAtMs < SCAN_EVERY_MS) return false;
    this.#scannedAtMs = atMs;
    const kubepods = readSample(node, node.layout.kubepods, atMs);
    const seen = activityOf(this.#kubepods, kubepods);
    const [before, now] = [this.#kubepods?.activeCacheBytes, kubepods?.activeCacheBytes];
    if (before !== undefined && now !== undefined && now - before >= MOVED_BYTES) this.#activatedAtMs = atMs;
    if (seen !== 'resting') this.#kubepods = kubepods;
    if (seen === 'struggling') this.#struggledAtMs = atMs;
    // The end of a stall has to be read too. So has page cache that turned active, which moves no memory.current.
    const calm =
      atMs - this.#activatedAtMs <= MAX_AGE_MS.activating + 2 * SCAN_EVERY_MS ? 'activating' : seen;
    const activity =
      atMs - this.#struggledAtMs <= MAX_AGE_MS.struggling + SCAN_EVERY_MS ? 'struggling' : calm;
    if (activity === 'resting' && pods === this.#pods && atMs - this.#sweptAtMs < MINUTE_MS) return false;
    if (pods !== this.#pods) this.#list(node, pods);
    const isNew = this.#sweptAtMs > Number.NEGATIVE_INFINITY;
    this.#sweptAtMs = atMs;
    for (const [key, known] of this.#watched) {
      if (atMs - (known.endedAtMs ?? atMs) > MINUTE_MS) this.#watched.delete(key);
      else if (!this.#listed.has(key)) this.#watched.set(key, ended(known, atMs));
    }
    for (const [key, placed] of this.#listed) {
      const known = this.#watched.get(key);
      const first = known === undefined ? firstReading(node, placed, atMs) : undefined;
      const next = known === undefined ? first && { ...first, isNew } : followed(node, known, activity, atMs);
      if (next !== undefined)
        this.#watched.set(
          key,
          next.pod === placed.pod ? next : { ...next, pod: placed.pod, container: placed.container },
        );
    }
    return true;
  }

  #list({ layout }: SampledNode, pods: readonly Pod[]): void {
    this.#pods = pods;
    const placed = pods.flatMap((pod) => placedContainers(pod, layout));
    this.#listed = new Map(placed.map((one) => [one.cgroups[0] ?? '', one]));
  }
}

function activityOf(before: ContainerSample | undefined, now: ContainerSample | undefined): Activity {
  if (before === undefined || now === undefined) return 'moving';
  const { refaultedBytes, reclaimedBytes, stalledUs = 0n, highEvents = 0n } = riseBetween(before, now);
  if (refaultedBytes >= MOVED_BYTES || stalledUs >= STALLED_US || highEvents > 0n) return 'struggling';
  const changes = [
    reclaimedBytes,
    now.currentBytes - before.currentBytes,
    now.activeCacheBytes - before.activeCacheBytes,
    heldBytes(now) - heldBytes(before),
  ];
  return changes.some(hasMoved) ? 'moving' : 'resting';
}

function hasMoved(bytes: bigint): boolean {
  return bytes >= MOVED_BYTES || -bytes >= MOVED_BYTES;
}

function followed(
  node: SampledNode,
  known: WatchedContainer,
  activity: Activity,
  atMs: number,
): WatchedContainer {
  const { pod, container, cgroup, latest, minute, isNew, inheritedBytes = 0n } = known;
  const isCurrent = (): boolean => {
    // At a limit, memory.current stands still while anonymous memory takes the place of page cache.
    if ((latest.highEvents ?? 0n) + (latest.maxEvents ?? 0n) > 0n) return false;
    const currentBytes = readCurrentBytes(node, cgroup);
    return currentBytes !== undefined && !hasMoved(currentBytes - latest.currentBytes);
  };
  const isFresh = known.endedAtMs === undefined && atMs - latest.atMs < MAX_AGE_MS[activity];
  if (isFresh && (activity === 'resting' || isCurrent())) return known;
  const sample = readSample(node, cgroup, atMs);
  if (sample === undefined) return ended(known, atMs);
  return {
    pod,
    container,
    cgroup,
    isNew,
    latest: sample,
    minute: nextMinute(minute, sample),
    peakBytes: readPeakBytes(node, cgroup),
    // It can only shrink. What a sibling leaves behind is inherited by that one's next run.
    inheritedBytes: hasMoved(inheritedBytes)
      ? least(inheritedBytes, readInheritedBytes(node, cgroup))
      : inheritedBytes,
  };
}

function ended(known: WatchedContainer, atMs: number): WatchedContainer {
  return known.endedAtMs === undefined ? { ...known, endedAtMs: atMs } : known;
}
