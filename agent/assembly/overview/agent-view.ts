import { isEvictionStarting } from '#agent/decide/overview/eviction-progress.ts';
import type { OverviewInputs } from '#agent/decide/overview/overview.ts';
import type { NodeOverview } from '#agent/model/overview.ts';
import type { Pod, PodUsage, UsageByUid } from '#agent/model/pod.ts';
import type { Clock, NodeReader } from '#agent/ports.ts';
import { componentFailureText } from '#agent/text/component-failure.ts';
import type { Daemon } from '../agent/daemon.ts';
import { OverviewSeries } from './series.ts';

/** The work runs for this long, and then sleeps for the same time. */
const SLICE_MS = 2;
const BUSY_POLL_MS = 10;
/** The longest that one result waits for a busy agent, so that viewers stay current during a series of evictions. */
const MAX_BUSY_WAIT_MS = 1000;
/** A result is reused for this multiple of the time that it took to compute, within the bounds below. */
const REUSE_FACTOR = 10;
const MIN_REUSE_MS = 400;
const MAX_REUSE_MS = 5000;

/** Resolves with undefined before the first tick. */
export type OverviewReader = () => Promise<NodeOverview | undefined>;

/** After this long without a viewer, the samples and the last overview are dropped. */
const FORGET_AFTER_MS = 120_000;

/** The agent's view of its node: the last tick, and the pods' usage, which a quiet tick does not read. */
export function agentOverviews(daemon: Daemon): OverviewReader {
  let read: OverviewReader | undefined;
  const forget = setTimeout(() => {
    read = undefined;
  }, FORGET_AFTER_MS).unref();
  return () => {
    forget.refresh();
    daemon.containers.noteViewer(daemon.env.clock.nowMs());
    if (daemon.agent.last === undefined) return Promise.resolve(undefined);
    if (read === undefined) {
      const series = new OverviewSeries();
      read = inAgentSpareTime(daemon, async (pause) => {
        const inputs = await measuredInputs(daemon, pause);
        const files = { node: daemon.inputs.node, auditFile: daemon.sinks.auditFile };
        return inputs && (await series.next(inputs, files, pause));
      });
    }
    return read();
  };
}

/** Like `inSpareTime`, and pauses while an eviction is starting. */
export function inAgentSpareTime<T>(
  daemon: Daemon,
  work: (pause: () => Promise<void>) => Promise<T>,
): () => Promise<T> {
  const { evictions, env, stopping } = daemon;
  const isBusy = (): boolean => isEvictionStarting(evictions.state, env.clock.nowMs());
  return inSpareTime(work, { clock: env.clock, isBusy, signal: stopping.signal });
}

/** The last tick with the present usage of all pods; undefined before the first tick. */
export async function measuredInputs(
  daemon: Daemon,
  pause: () => Promise<void>,
): Promise<OverviewInputs | undefined> {
  const { last, config } = daemon.agent;
  const { state, observation } = daemon.evictions;
  if (last === undefined || observation === undefined) return undefined;
  const { reader } = config;
  const { pods } = observation;
  const { node } = daemon.inputs;
  const usage = node.stats.kind === 'cgroup' ? await usageInSteps(reader, pods, pause) : reader.usage(pods);
  const { pid, mode, evictions, evictionsBecause = null, failures, configurationError } = last.agent;
  const rejected =
    configurationError === undefined
      ? []
      : [`the configuration on disk is not in effect: ${configurationError}`];
  return {
    observation: {
      ...observation,
      usage: daemon.throttles.relief.markStuck(usage),
      unlistedPods: reader.unlistedPods?.(pods) ?? 0,
    },
    policy: config.eviction.policy,
    wallMs: last.wallMs,
    state,
    withheld: last.decision.withheld,
    agent: { pid, mode, evictions, evictionsBecause },
    psi: last.psi,
    containers: daemon.containers.all,
    forecasts: last.forecasts ?? [],
    warnings: [...failures.map(componentFailureText), ...rejected],
  };
}

async function usageInSteps(
  reader: NodeReader,
  pods: readonly Pod[],
  pause: () => Promise<void>,
): Promise<UsageByUid> {
  const usage = new Map<string, PodUsage>();
  for (const pod of pods) {
    for (const [uid, ofPod] of reader.usage([pod])) usage.set(uid, ofPod);
    await pause();
  }
  return usage;
}

/**
 * Runs work for viewers on the agent's thread without delaying the agent: in short slices, and only once for requests that arrive
 * at about the same time. The work awaits `pause` between small steps, which waits for a limited time while `isBusy`.
 */
export function inSpareTime<T>(
  work: (pause: () => Promise<void>) => Promise<T>,
  {
    clock,
    isBusy,
    signal,
  }: { readonly clock: Clock; readonly isBusy: () => boolean; readonly signal: AbortSignal },
): () => Promise<T> {
  let result: Promise<T> | undefined;
  let reusedUntilMs = Infinity;
  const run = async (): Promise<T> => {
    let sliceFromMs = clock.nowMs();
    let spentMs = 0;
    let waitedMs = 0;
    const mustWait = (): boolean => waitedMs < MAX_BUSY_WAIT_MS && isBusy() && !signal.aborted;
    const pause = async (): Promise<void> => {
      const sliceMs = clock.nowMs() - sliceFromMs;
      if (sliceMs < SLICE_MS && !mustWait()) return;
      spentMs += sliceMs;
      await clock.sleep(SLICE_MS, signal);
      while (mustWait()) {
        await clock.sleep(BUSY_POLL_MS, signal);
        waitedMs += BUSY_POLL_MS;
      }
      sliceFromMs = clock.nowMs();
    };
    reusedUntilMs = Infinity;
    try {
      await pause();
      return await work(pause);
    } finally {
      const costMs = spentMs + clock.nowMs() - sliceFromMs;
      reusedUntilMs = clock.nowMs() + Math.min(MAX_REUSE_MS, Math.max(MIN_REUSE_MS, costMs * REUSE_FACTOR));
    }
  };
  return () => {
    if (result === undefined || clock.nowMs() >= reusedUntilMs) result = run();
    return result;
  };
}
