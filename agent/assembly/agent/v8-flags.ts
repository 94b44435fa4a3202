import { setFlagsFromString } from 'node:v8';

/** NODE_OPTIONS rejects most of these, so the service and the DaemonSet cannot set them. */
const FLAGS = [
  // The compilers' own pages and their output cost about 30 MiB, and grow for hours as more functions become hot.
  '--no-opt',
  '--no-maglev',
  '--no-sparkplug',
  // A tick's garbage would grow the young generation to 32 MiB.
  '--semi-space-growth-factor=1',
  // Collects the old generation sooner, and compacts it.
  '--optimize-for-size',
  // On a busy node, waiting for helper threads takes longer than collecting a heap this small.
  '--no-parallel-scavenge',
  '--no-concurrent-array-buffer-sweeping',
  '--no-parallel-compaction',
  '--no-parallel-pointer-update',
  // V8 discards the bytecode of functions that have not run for a while, and the first eviction may be weeks away.
  '--no-flush-bytecode',
  // For the HTTP thread, which is started afterwards.
  '--expose-gc',
];

/** Trades speed for a small footprint that stays the same, for the rest of this process. */
export function tuneV8ForDaemon(): void {
  setFlags();
  // Creating a thread's heap resets the growth factor for all threads.
  process.on('worker', (worker) => worker.once('online', setFlags));
}

function setFlags(): void {
  for (const flag of FLAGS) setFlagsFromString(flag);
}
