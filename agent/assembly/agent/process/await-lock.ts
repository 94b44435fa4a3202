import { readLockStatus } from '#cgroup/disk/lock-owner.ts';
import type { AgentEnvironment } from '../node/inputs.ts';

/** An agent needs up to ten seconds to stop. A pod's liveness probe begins after thirty. */
const WAIT_MS = 15_000;
const POLL_MS = 100;

/**
 * Waits a little until no other process holds the lock. When a node passes from one DaemonSet to another, the new agent can start
 * before the old one has even been told to stop. If it exited, the kubelet's restart backoff would leave the node without an agent
 * for longer. Resolves with whether it has waited, which `--once` never does.
 */
export async function awaitFreeLock(
  stateDirectory: string,
  { clock, io, params }: Pick<AgentEnvironment, 'clock' | 'io' | 'params'>,
): Promise<boolean> {
  const lock = readLockStatus(stateDirectory);
  if (lock.kind !== 'taken' || params.once) return false;
  io.warn(
    `nodeqos ${lock.command} (PID ${lock.pid}) holds the lock; waiting up to ${WAIT_MS / 1000} s for it to end`,
  );
  const untilMs = clock.nowMs() + WAIT_MS;
  while (clock.nowMs() < untilMs && !io.signal.aborted && readLockStatus(stateDirectory).kind === 'taken')
    await clock.sleep(POLL_MS, io.signal);
  return true;
}
