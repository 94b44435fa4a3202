// `fake-tree --reread`: containers lose page cache and read it again in real time, while an agent in another process watches.

import { podName } from '#agent/decide/pods/pod.ts';
import { coveringRequestBytes } from '#agent/decide/rereads/cause.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { Io } from '#agent/io.ts';
import { REREAD_CAUSES, type RereadCause } from '#agent/model/rereads.ts';
import type { Clock } from '#agent/ports.ts';
import { visible } from '#agent/text/visible.ts';
import { greatest, humanBytes, least, MIB } from '#config/numbers/bytes.ts';
import type { FakeNodeInputs } from './fake-node.ts';
import { containerNamed } from './grow.ts';
import { addUsage, type MemoryUsage, NO_USAGE, PAGE_BYTES, wholePages } from './memory-usage.ts';
import type { SimulatedKernel } from './simulated-kernel.ts';

const STEP_MS = 500;
const BYTES_PER_STEP = 10n * MIB;
/** An upper bound on the number of steps between two of the agent's samples. */
const STEPS_PER_SAMPLE = 40n;

export interface Rereader {
  /** `namespace/pod/container`. */
  readonly container: string;
  readonly cause: RereadCause;
  /** The usage at which the container loses page cache for that cause. */
  readonly usedBytes: bigint;
  /** The page cache that the container loses and rereads in each step. */
  readonly stepBytes: bigint;
}

/** Parses `NAME=CAUSE,...`. Throws Failure: 64 for invalid syntax, 65 for a container that cannot have that cause. */
export function rereadersOf(
  option: string,
  node: FakeNodeInputs,
  kernel: SimulatedKernel,
): readonly Rereader[] {
  return option.split(',').map((entry) => {
    const [, name = '', causeText] = /^(.+)=(.*)$/.exec(entry) ?? [];
    const cause = REREAD_CAUSES.find((one) => one === causeText);
    if (cause === undefined)
      throw new Failure(
        EXIT.usage,
        `--reread ${entry}: write POD=CAUSE, with one of ${REREAD_CAUSES.join(', ')}`,
      );
    const container = containerNamed(name, node, '--reread');
    const usedBytes = usageFor(cause, container, node, kernel);
    if (typeof usedBytes === 'string') throw new Failure(EXIT.badData, `--reread ${entry}: ${usedBytes}`);
    // Keep the steps small for `within-request`: the agent counts lost cache as within the request only up to the gap between the
    // usage and 90% of the request.
    const gapBytes = (requestOf(container, node) * 9n) / 10n - usedBytes;
    const fittingBytes = greatest(wholePages(gapBytes / STEPS_PER_SAMPLE), PAGE_BYTES);
    const stepBytes = cause === 'within-request' ? least(fittingBytes, BYTES_PER_STEP) : BYTES_PER_STEP;
    return { container, cause, usedBytes: wholePages(usedBytes), stepBytes };
  });
}

/** Returns the usage that produces `cause`, or a message that says why the container cannot have that cause. */
function usageFor(
  cause: RereadCause,
  container: string,
  node: FakeNodeInputs,
  kernel: SimulatedKernel,
): bigint | string {
  const maxBytes = kernel.limitOf(container, 'memory.max');
  if (cause === 'limit') return maxBytes ?? 'it has no memory limit; give it one, or choose another cause';
  if (cause === 'throttled')
    return (
      kernel.limitOf(container, 'memory.high') ??
      'it has no memory.high; let an enforcing agent write one first'
    );
  const requestBytes = requestOf(container, node);
  const { currentBytes } = kernel.usageOf(container);
  if (cause === 'beyond-request') {
    const beyondBytes = greatest(currentBytes, requestBytes + MIB);
    const usedBytes = least(beyondBytes, maxBytes ?? beyondBytes);
    return usedBytes > requestBytes
      ? usedBytes
      : 'its memory limit keeps it within its request; raise the limit, or choose another cause';
  }
  return requestBytes === 0n
    ? 'it has no memory request; give it one, or choose beyond-request'
    : least(currentBytes, (requestBytes * 3n) / 4n);
}

function requestOf(name: string, { running }: FakeNodeInputs): bigint {
  for (const pod of running) {
    const container = pod.containers.find((one) => `${podName(pod)}/${one.name}` === name);
    if (container !== undefined) return coveringRequestBytes(pod, container);
  }
  return 0n;
}

/**
 * Makes the containers reread until a signal arrives. Their former usage is then restored, but their reclaim counters are kept.
 * Throws system errors.
 */
export async function rereadUntilStopped(
  kernel: SimulatedKernel,
  rereaders: readonly Rereader[],
  io: Pick<Io, 'out' | 'signal'>,
  clock: Pick<Clock, 'sleep'>,
): Promise<void> {
  const before = new Map(rereaders.map(({ container }) => [container, kernel.usageOf(container)]));
  for (const { container, cause, usedBytes, stepBytes } of rereaders) {
    const rate = humanBytes((stepBytes * 1000n) / BigInt(STEP_MS));
    kernel.setUsage(container, resized(kernel.usageOf(container), usedBytes));
    io.out(
      `${visible(container)} uses ${humanBytes(usedBytes)}, and rereads ${rate} a second (${cause}) until you stop this.\n`,
    );
  }
  while (!io.signal.aborted) {
    kernel.removeKilledPods();
    for (const { container, cause, stepBytes } of rereaders)
      kernel.setUsage(container, addUsage(kernel.usageOf(container), stepOf(cause, stepBytes)));
    await clock.sleep(STEP_MS, io.signal);
  }
  for (const [container, usage] of before)
    kernel.setUsage(container, { ...usage, reclaims: kernel.usageOf(container).reclaims });
}

/** Resizes a usage so that at least half of it is page cache. The container then has cache to lose, and does not stall. */
function resized({ anonBytes, reclaims }: MemoryUsage, currentBytes: bigint): MemoryUsage {
  const kept = least(anonBytes, wholePages(currentBytes / 2n));
  const fileBytes = currentBytes - kept;
  return {
    currentBytes,
    anonBytes: kept,
    fileBytes,
    inactiveFileBytes: wholePages(fileBytes / 2n),
    reclaims,
  };
}

function stepOf(cause: RereadCause, bytes: bigint): MemoryUsage {
  const events = (wanted: RereadCause): bigint => (cause === wanted ? 1n : 0n);
  const pages = bytes / PAGE_BYTES;
  return {
    ...NO_USAGE,
    reclaims: {
      pages,
      refaultedPages: pages,
      lowEvents: events('within-request'),
      highEvents: events('throttled'),
      maxEvents: events('limit'),
    },
  };
}
