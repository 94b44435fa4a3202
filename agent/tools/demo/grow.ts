// `fake-tree --grow`: one container leaks memory in real time, while an agent in another process watches the fake node.

import { podName } from '#agent/decide/pods/pod.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { Io } from '#agent/io.ts';
import type { Clock } from '#agent/ports.ts';
import { visible } from '#agent/text/visible.ts';
import { greatest, humanBytes, MIB } from '#config/numbers/bytes.ts';
import { containerCgroups } from './fake-cgroups.ts';
import type { FakeNodeInputs } from './fake-node.ts';
import type { SimulatedKernel } from './simulated-kernel.ts';

const STEPS_PER_SECOND = 10;
/** The container uses up its headroom in this time, whatever the size of the node. */
const GROWTH_SECONDS = 12;
/** How long to wait for the agent to evict a pod, or a further pod, once the node has stopped changing. */
const EVICTION_WAIT_SECONDS = 3;

/** Resolves `NAMESPACE/POD/CONTAINER`, or `[NAMESPACE/]POD` to the pod's first regular container. Throws Failure 65. */
export function containerNamed(name: string, { running, layout }: FakeNodeInputs, option = '--grow'): string {
  const containers = [...containerCgroups(running, layout).keys()];
  if (containers.includes(name)) return name;
  const pods = running.filter((pod) => pod.name === name || podName(pod) === name);
  const first = pods
    .flatMap((pod) =>
      pod.containers.flatMap((one) => (one.type === 'regular' ? `${podName(pod)}/${one.name}` : [])),
    )
    .find((container) => containers.includes(container));
  if (first !== undefined && pods.length === 1) return first;
  const why =
    pods.length > 1
      ? `several pods have that name; give one of ${pods.map(podName).join(', ')}`
      : 'no such pod runs on the fake node; nodeqos rank lists its pods, and --pods brings back an evicted one';
  throw new Failure(EXIT.badData, `${option} ${name}: ${why}`);
}

/** Lets the container grow until a pod is evicted. If none is, the container gets its former usage back. Throws system errors. */
export async function growUntilEviction(
  kernel: SimulatedKernel,
  container: string,
  io: Pick<Io, 'out' | 'signal'>,
  clock: Pick<Clock, 'sleep'>,
): Promise<void> {
  const say = (line: string): void => {
    io.out(`${visible(line)}\n`);
  };
  const before = kernel.usageOf(container);
  const headroom = kernel.headroomOf(container);
  const bytesPerSecond = greatest(headroom.bytes / BigInt(GROWTH_SECONDS) / MIB, 1n) * MIB;
  say(
    `${container} uses ${humanBytes(before.currentBytes)}, and grows by ${humanBytes(bytesPerSecond)} a second.`,
  );
  let hasEvicted = false;
  let idleSteps = 0;
  while (idleSteps < EVICTION_WAIT_SECONDS * STEPS_PER_SECOND && !io.signal.aborted) {
    const killed = kernel.removeKilledPods();
    for (const pod of killed)
      say(`${podName(pod)} is gone, and ${humanBytes(kernel.availableBytes)} of memory is available again.`);
    hasEvicted ||= killed.length > 0;
    // An agent that counts page cache as available sees no shortage until that cache is gone too.
    const { bytes, isOwnLimit } = kernel.headroomOf(container);
    if (!hasEvicted && bytes === 0n && !isOwnLimit) kernel.setCacheReclaimed(true);
    const hasGrown = !hasEvicted && kernel.grow(container, bytesPerSecond / BigInt(STEPS_PER_SECOND));
    idleSteps = hasGrown || killed.length > 0 ? 0 : idleSteps + 1;
    await clock.sleep(1000 / STEPS_PER_SECOND, io.signal);
  }
  if (hasEvicted) return;
  if (!io.signal.aborted) say(whyNotEvicted(headroom.isOwnLimit, kernel.availableBytes));
  kernel.setUsage(container, before);
  kernel.setCacheReclaimed(false);
  say(`No pod was evicted, and ${container} is back at ${humanBytes(before.currentBytes)}.`);
}

function whyNotEvicted(isOwnLimit: boolean, availableBytes: bigint): string {
  return isOwnLimit
    ? `It reached its memory limit with ${humanBytes(availableBytes)} still available. For a shortage, grow a pod without a limit, or add a smaller --memory-capacity.`
    : 'Memory ran out. An agent in dry-run evicts nothing, and by default neither does one beside a kubelet; its log says what it decided.';
}
