import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { AgentEnvironment } from '../node/inputs.ts';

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
  // For `discardStartupCode` and the HTTP thread.
  '--expose-gc',
];

/** Whether the agent has this process to itself and runs for more than one tick. */
export function ownsProcess({ params, io }: Pick<AgentEnvironment, 'params' | 'io'>): boolean {
  return !params.once && io.signals !== undefined;
}

/** Trades speed for a small, stable memory footprint, for the rest of this process. */
export function tuneV8ForDaemon(): void {
  setFlags();
  // Creating a thread's heap resets the growth factor for all threads.
  process.on('worker', (worker) => worker.once('online', setFlags));
}

/**
 * Frees the bytecode of all that has run so far: loading, the command line and the configuration. Whatever runs again is compiled
 * again and then stays, so call this before the first record is written and the eviction is rehearsed.
 */
export function discardStartupCode(): void {
  // The main context was created before --expose-gc.
  const collect = runInNewContext('gc') as () => void;
  setFlagsFromString('--flush-bytecode --stress-flush-code');
  collect();
  setFlagsFromString('--no-flush-bytecode --no-stress-flush-code');
}

function setFlags(): void {
  for (const flag of FLAGS) setFlagsFromString(flag);
}
