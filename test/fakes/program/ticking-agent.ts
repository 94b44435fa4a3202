import { betweenTicks } from '#agent/assembly/agent/between-ticks.ts';
import type { Daemon } from '#agent/assembly/agent/daemon.ts';
import { runDaemon } from '#agent/assembly/agent/run-agent.ts';
import { createDaemon } from '#agent/assembly/agent/startup.ts';
import { onNodeParams } from '#agent/cli/parse-params.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import type { BuiltNode } from '../node/built-node.ts';
import { RecordingIo } from './recording-io.ts';

/** Runs the agent through two ticks, a minute apart, after its start and after each change. Returns its log. */
export async function logOf(
  node: BuiltNode,
  ...changes: readonly ((daemon: Daemon) => unknown)[]
): Promise<string> {
  const io = new RecordingIo();
  io.err = io.out.bind(io);
  let skippedMs = 0;
  const clock = { ...systemClock, nowMs: () => systemClock.nowMs() + skippedMs };
  const unset = { intervalMs: undefined, auditLog: undefined, page: undefined };
  const params = { ...onNodeParams({ root: node.root }), ...unset, listen: 'none', once: false };
  const daemon = await createDaemon({ ...params, mode: 'enforce' }, io, clock);
  await runDaemon(daemon, async () => {
    const beforeTick = betweenTicks(daemon);
    for (const change of [undefined, ...changes].flatMap((one) => [one, undefined])) {
      await change?.(daemon);
      await beforeTick();
      await daemon.agent.tick();
      skippedMs += 60_000;
    }
  });
  return io.stdout;
}
