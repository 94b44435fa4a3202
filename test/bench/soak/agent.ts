// The daemon in a process of its own. It ticks when its parent asks, and its clock skips ahead while its timers keep their pace.
import { on } from 'node:events';
import { SystemBus } from '#agent/act/systemd/system-bus.ts';
import { UnitLimits } from '#agent/act/systemd/unit-limits.ts';
import { unitManager } from '#agent/act/systemd/unit-manager.ts';
import { betweenTicks } from '#agent/assembly/agent/between-ticks.ts';
import type { Daemon } from '#agent/assembly/agent/daemon.ts';
import { startWakeSources } from '#agent/assembly/agent/process/wake.ts';
import { runDaemon } from '#agent/assembly/agent/run-agent.ts';
import { createDaemon } from '#agent/assembly/agent/startup.ts';
import { onNodeParams } from '#agent/cli/parse-params.ts';
import type { Io } from '#agent/io.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import type { Clock } from '#agent/ports.ts';

/** The answer to each is the size of the heap in bytes. */
export type Request = { readonly kind: 'tick'; readonly afterMs: number } | { readonly kind: 'collect' };

/** Sources poll every few seconds, and have to keep up with the skipped time. */
const POLL = { upToMs: 2000, takesMs: 40 };

const [root = '', nodeName = '', busSocket = ''] = process.argv.slice(2);
let skippedMs = 0;
const clock: Clock = {
  nowMs: () => systemClock.nowMs() + skippedMs,
  wallMs: () => systemClock.wallMs() + skippedMs,
  sleep: (ms, signal) => systemClock.sleep(ms <= POLL.upToMs ? Math.min(ms, POLL.takesMs) : ms, signal),
};
const io: Io = {
  out: (text) => process.stdout.write(text),
  err: (text) => process.stdout.write(text),
  warn: (message) => process.stdout.write(`warning: ${message}\n`),
  isTerminal: false,
  columns: 100,
  env: {},
  signal: new AbortController().signal,
};

/** The agent never contacts systemd for a fake node, so its writer is replaced with the one that a host gets. */
function writeThroughBus({ access: { limits }, env, inputs }: Daemon): void {
  if (limits === undefined) throw new Error('the agent cannot write limits');
  const files = new UnitLimits({
    direct: limits.files,
    units: unitManager(new SystemBus(busSocket)),
    tree: env.root.cgroups,
    pageSizeBytes: inputs.node.machine.pageSizeBytes,
    clock,
    writer: () => 'auto',
  });
  Object.assign(limits, { files });
}

process.on('disconnect', () => process.exit());
const requests = on(process, 'message') as AsyncIterable<[Request]>;
const params = { ...onNodeParams({ root, nodeName }), listen: `unix:${root}/agent.sock`, once: false };
const daemon = await createDaemon(params, io, clock);
await runDaemon(daemon, async () => {
  writeThroughBus(daemon);
  await startWakeSources(daemon, undefined);
  const beforeTick = betweenTicks(daemon);
  for await (const [request] of requests) {
    if (request.kind === 'tick') {
      skippedMs += request.afterMs;
      await beforeTick();
      await daemon.agent.tick();
      await daemon.agent.writeAll();
    } else {
      // The second collection frees what finalizers have released.
      gc?.();
      gc?.();
    }
    process.send?.(process.memoryUsage().heapUsed);
  }
});
