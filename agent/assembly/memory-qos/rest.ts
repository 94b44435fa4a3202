// One reading of a parent tells whether its pods or services need to be read at all.
import { type CacheUse, parseCacheUse } from '../../../cgroup/memory-qos/need.ts';
import { type FileTree, textOf } from '../../../cgroup/tree/file-tree.ts';
import { greatest, MIB } from '../../../config/numbers/bytes.ts';

/** Ignore changes below 1/256 of a cgroup's usage or 4Mi, whichever is larger. */
const NOISE_DIVISOR = 256n;
export const MIN_NOISE_BYTES = 4n * MIB;

export function readCacheUse(tree: FileTree, cgroup: string, pageSizeBytes: number): CacheUse | undefined {
  const text = (file: string): string => textOf(tree, `${cgroup}/${file}`);
  return parseCacheUse(text('memory.current'), text('memory.stat'), pageSizeBytes);
}

/** Usage alone cannot tell: on a full node it stays the same while reclaim moves memory from one child to another. */
export function isAtRest(then: CacheUse | undefined, now: CacheUse | undefined): boolean {
  if (then === undefined || now === undefined) return false;
  const noiseBytes = greatest(now.currentBytes / NOISE_DIVISOR, MIN_NOISE_BYTES);
  return [
    now.currentBytes - then.currentBytes,
    now.activeBytes - then.activeBytes,
    now.reclaimedBytes - then.reclaimedBytes,
  ].every((bytes) => bytes < noiseBytes && -bytes < noiseBytes);
}
