// `fake-tree --reread`: containers lose page cache and read it again in real time, beside an agent in another process.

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
/** The agent takes a sample well within this many steps. */
const STEPS_PER_SAMPLE = 40n;

export interface Rereader {
  /** `namespace/pod/container`. */
  readonly container: string;
  readonly cause: RereadCause;
  /** The usage at which that cause takes page cache. */
  readonly usedBytes: bigint;
  /** What it loses and rereads in each step. */
  readonly stepBytes: bigint;
}

/** Parses `NAME=CAUSE,...`. Throws Failure: 64 for its form, 65 for a container that cannot have that cause. */
export function rereadersOf(
  option: string,
  node: FakeNodeInputs,
  kernel: SimulatedKernel,
): readonly Rereader[] {
  return option.split(',').map((entry) => {
    const [, name = '', stated] = /^(.+)=(.*)$/.exec(entry) ?? [];
    const cause = REREAD_CAUSES.find((one) => one === stated);
    if (cause === undefined)
      throw new Failure(
        EXIT.usage,
        `--reread ${entry}: write POD=CAUSE, with one of ${REREAD_CAUSES.join(', ')}`,
      );
    const container = containerNamed(name, node, '--reread');
    const usedBytes = usageFor(cause, container, node, kernel);
    if (typeof usedBytes === 'string') throw new Failure(EXIT.badData, `--reread ${entry}: ${usedBytes}`);
    // A loss counts as within the request only up to the gap between the usage and 90% of that request.
    const gapBytes = (requestOf(container, node) * 9n) / 10n - usedBytes;
    const fittingBytes = greatest(wholePages(gapBytes / STEPS_PER_SAMPLE), PAGE_BYTES);
    const stepBytes = cause === 'within-request' ? least(fittingBytes, BYTES_PER_STEP) : BYTES_PER_STEP;
    return { container, cause, usedBytes: wholePages(usedBytes), stepBytes };
  });
}

/** The usage that goes with a cause, or why the container cannot have that cause. */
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
  if (cause === 'beyond-request') return greatest(currentBytes, requestBytes);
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

/** Lets the containers reread until a signal. They then get their former usage back, and keep their counters. Throws system errors. */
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

/** At least half of the new usage is page cache, so that the container has something to lose, and does not stall. */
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
  return { ...NO_USAGE, reclaims: { pages, highEvents: events('throttled'), maxEvents: events('limit') } };
}
