import { setTimeout as sleep } from 'node:timers/promises';
import type { Usage } from '../bench-agent.ts';

/** An agent does extra work in its first two minutes, while it gets to know the containers. */
const WARM_UP_SECONDS = 150;
/** The DaemonSet's probes, and a usual interval of Prometheus. */
const ASKED_EVERY_SECONDS = { '/healthz': 10, '/readyz': 10, '/metrics': 30 };

export interface MeasuredAgent {
  usage(): Usage;
  ask(path: string): Promise<{ readonly text: string } | undefined>;
}

export interface Cost extends Usage {
  readonly cpuPercent: number;
  /** Below 1, the agent was short of CPU and left work undone, so its cost is understated. */
  readonly ticksPerSecond: number;
}

async function tickCount(agent: MeasuredAgent): Promise<{ readonly ticks: number; readonly atMs: number }> {
  const { text = '' } = (await agent.ask('/metrics')) ?? {};
  const ticks = Number(/^nodeqos_tick_duration_seconds_count (\d+)/m.exec(text)?.[1]);
  return { ticks, atMs: performance.now() };
}

/** Measures agents at the same time, so that other work on the host affects them alike. `move` is called every second. */
export async function compare(
  agents: readonly MeasuredAgent[],
  seconds: number,
  move?: () => void,
): Promise<readonly Cost[]> {
  const play = async (count: number): Promise<number> => {
    const startMs = performance.now();
    for (let second = 0; second < count && performance.now() - startMs < count * 1000; second += 1) {
      move?.();
      for (const [path, every] of Object.entries(ASKED_EVERY_SECONDS))
        if (second % every === 0) for (const agent of agents) void agent.ask(path);
      await sleep(Math.max(0, startMs + (second + 1) * 1000 - performance.now()));
    }
    return performance.now() - startMs;
  };
  await play(WARM_UP_SECONDS);
  const counted = await Promise.all(agents.map(async (agent) => ({ agent, first: await tickCount(agent) })));
  const started = counted.map((one) => ({ ...one, before: one.agent.usage() }));
  const tookMs = await play(seconds);
  const costs = started.map(async ({ agent, first, before }) => {
    const [after, last] = [agent.usage(), await tickCount(agent)];
    return {
      ...after,
      cpuPercent: (100 * (after.cpuMs - before.cpuMs)) / tookMs,
      ticksPerSecond: (1000 * (last.ticks - first.ticks)) / (last.atMs - first.atMs),
    };
  });
  return await Promise.all(costs);
}
