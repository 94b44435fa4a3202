import { sortBytewise } from '../byte-order.ts';
import {
  compareLimits,
  isOptionalFile,
  type Limit,
  type MemoryFile,
  WRITABLE_FILES,
} from '../tree/memory-files.ts';

/** One change of one file. */
export interface LimitChange {
  /** Null if it is unknown; such changes come last within their phase. */
  readonly cgroup: string | null;
  readonly file: MemoryFile;
  /** The current value, or the kernel's default if that is unknown. */
  readonly from: Limit;
  readonly to: Limit;
}

const PHASES = { protect: 0, throttle: 1, release: 2, optional: 3 } as const;
/** Exceeds any real cgroup depth, given the kernel's default bound and the maximum path length. */
const MAX_DEPTH = 4096;

/**
 * Sorts changes into a safe write order: first raises of min and low, parents before children; then memory.high; then lowerings of
 * min and low, children before parents. A parent then never stops covering children that it covered before. Ties are sorted
 * bytewise by cgroup path, and then as min, low, high. An unchanged value sorts as a raise, and optional files come last. The sort
 * is stable.
 */
export function inWriteOrder<T>(items: readonly T[], changeOf: (item: T) => LimitChange): readonly T[] {
  const changes = items.map(changeOf);
  const places = pathPlaces(changes);
  const keyed = items.map((item, index) => ({ item, key: sortKey(changes[index], places) }));
  // Array.prototype.sort is stable, so equal keys keep their order.
  return keyed.sort((a, b) => a.key - b.key).map(({ item }) => item);
}

interface PathPlace {
  /** In bytewise order. */
  readonly rank: number;
  readonly depth: number;
}

/** Examines each path once per cgroup rather than once per file. */
function pathPlaces(changes: readonly LimitChange[]): ReadonlyMap<string | null, PathPlace> {
  const paths = new Set<string>();
  for (const { cgroup } of changes) {
    if (cgroup !== null) {
      paths.add(cgroup);
    }
  }
  const places = new Map<string, PathPlace>();
  for (const path of sortBytewise([...paths])) {
    places.set(path, { rank: places.size, depth: depthOf(path) });
  }
  return places;
}

function depthOf(cgroup: string): number {
  let depth = 0;
  for (let index = cgroup.indexOf('/'); index >= 0; index = cgroup.indexOf('/', index + 1)) {
    depth += 1;
  }
  return depth;
}

/** Phase, depth, path and file as one number: below 2^53 for as many cgroups as a kernel can hold. */
function sortKey(change: LimitChange | undefined, places: ReadonlyMap<string | null, PathPlace>): number {
  if (change === undefined) return 0;
  const phase = phaseOf(change);
  const path = places.get(change.cgroup);
  const place = (phase * MAX_DEPTH + depthKey(phase, path?.depth)) * (places.size + 1) + (path?.rank ?? 0);
  return place * WRITABLE_FILES.length + WRITABLE_FILES.indexOf(change.file);
}

function phaseOf(change: LimitChange): number {
  if (isOptionalFile(change.file)) return PHASES.optional;
  if (change.file === 'memory.high') return PHASES.throttle;
  return compareLimits(change.to, change.from) < 0 ? PHASES.release : PHASES.protect;
}

function depthKey(phase: number, depth: number | undefined): number {
  if (depth === undefined) return MAX_DEPTH - 1;
  if (phase === PHASES.throttle) return 0;
  return phase === PHASES.release ? MAX_DEPTH - 2 - depth : depth;
}
