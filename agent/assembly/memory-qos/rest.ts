// One reading of a parent tells whether its pods or services need to be read at all.
import { type CacheUse, parseCacheUse } from '#cgroup/memory-qos/need.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { greatest, MIB } from '#config/numbers/bytes.ts';

/** Ignore changes below 1/256 of a cgroup's usage or 4Mi, whichever is larger. */
const NOISE_DIVISOR = 256n;
export const MIN_NOISE_BYTES = 4n * MIB;
/** Protection matters only to reclaim. While there is none and the node has room, usage may change by this much more. */
const CALM_FACTOR = 8n;

export function readCacheUse(tree: FileTree, cgroup: string, pageSizeBytes: number): CacheUse | undefined {
  const text = (file: string): string => textOf(tree, `${cgroup}/${file}`);
  return parseCacheUse(text('memory.current'), text('memory.stat'), pageSizeBytes);
}

/** Usage alone cannot tell: on a full node it stays the same while reclaim moves memory from one child to another. */
export function isAtRest(
  then: CacheUse | undefined,
  now: CacheUse | undefined,
  isFarFromThresholds = false,
): boolean {
  if (then === undefined || now === undefined) return false;
  const noiseBytes = greatest(now.currentBytes / NOISE_DIVISOR, MIN_NOISE_BYTES);
  const isCalm = isFarFromThresholds && now.reclaimedBytes === then.reclaimedBytes;
  return [
    (now.currentBytes - then.currentBytes) / (isCalm ? CALM_FACTOR : 1n),
    now.activeBytes - then.activeBytes,
    now.reclaimedBytes - then.reclaimedBytes,
  ].every((bytes) => bytes < noiseBytes && -bytes < noiseBytes);
}
