import { API_VERSION } from '../../../config/api-version.ts';
import type { Clock, EventSink } from '../../ports.ts';
import { type HealthInput, health, readiness } from '../../report/http/health.ts';
import { type RouteHandlers, type Server, startServer } from '../../report/http/server.ts';
import type { Heartbeat, ServerThread } from '../../report/http/server-thread.ts';
import { stateDocument } from '../../report/http/state-document.ts';
import { createMetrics } from '../../report/metrics/metrics.ts';
import type { Agent } from '../../run/agent.ts';
import type { EventReporter } from '../../run/event-reporter.ts';
import { jsonText } from '../../text/json-text.ts';
import { visibleJson } from '../../text/visible.ts';
import { VERSION } from '../../version.ts';
import type { AgentParts, OverviewReader } from '../overview/agent-view.ts';

/** What HTTP responses are built from. */
export interface HttpDependencies {
  /** As a path of this machine. */
  readonly stateDir: string;
  readonly clock: Clock;
  readonly startedAtMs: number;
  readonly agent: () => Agent;
  readonly parts: () => AgentParts;
  readonly overview: OverviewReader;
}

/** The agent's HTTP endpoint, and the sinks that feed it. */
export interface HttpEndpoint {
  readonly sinks: readonly EventSink[];
  open(reporter: EventReporter): Promise<void>;
  close(): Promise<void>;
}

/** What health is judged by at this moment. */
export function healthInput({ clock, startedAtMs, agent }: HttpDependencies): HealthInput {
  const { last, config } = agent();
  return { record: last, startedAtMs, nowMs: clock.nowMs(), intervalMs: config.intervals.intervalMs };
}

/** The overview's code is loaded for its first viewer. */
export function lazyOverviews(parts: () => AgentParts): OverviewReader {
  let read: OverviewReader | undefined;
  return async () => {
    const { agentOverviews } = await import('../overview/agent-view.ts');
    read ??= agentOverviews(parts());
    return await read();
  };
}

/** Prepares the endpoint at `listen` without opening it. With `none`, metrics are not even collected. */
export async function prepareHttp(
  listen: string,
  deps: HttpDependencies,
  isOnce: boolean,
): Promise<HttpEndpoint> {
  if (listen === 'none') {
    return { sinks: [], open: () => Promise.resolve(), close: () => Promise.resolve() };
  }
  const metrics = await createMetrics(VERSION, { containers: () => deps.parts().containers.all });
  const overviewTexts = new WeakMap<object, string>();
  const handlers: RouteHandlers = {
    metrics: async () => ({ text: await metrics.text(), contentType: metrics.contentType }),
    state: () => {
      const { last } = deps.agent();
      return Promise.resolve(last && jsonText(stateDocument(last, { stateDir: deps.stateDir }), 0));
    },
    overview: async () => {
      const overview = await deps.overview();
      if (overview === undefined) return undefined;
      // It has no bigint, so it does without the slow replacer of jsonText.
      const text =
        overviewTexts.get(overview) ??
        visibleJson(JSON.stringify({ apiVersion: API_VERSION, kind: 'NodeOverview', ...overview }));
      overviewTexts.set(overview, text);
      return text;
    },
    health: () => health(healthInput(deps)),
    ready: () => readiness(healthInput(deps)),
  };
  let server: Server | undefined;
  let thread: ServerThread | undefined;
  const heartbeats: EventSink = {
    name: 'health',
    event: () => undefined,
    tick: () => thread?.beat(heartbeat(deps)),
  };
  return {
    sinks: [metrics, heartbeats],
    open: async (reporter) => {
      const use = async (started: Server, drawback?: string): Promise<void> => {
        server = started;
        await reporter.trouble('listen', started.kind === 'failed' ? started.sentence : drawback);
      };
      const fallBack = async (error: unknown): Promise<undefined> => {
        const why = error instanceof Error ? error.message : String(error);
        const drawback = `the thread that serves ${listen} failed (${why}); until a restart, probes are answered between ticks only`;
        await use(await startServer(listen, handlers), drawback);
      };
      // A single tick is not probed, so it needs no thread.
      if (isOnce) {
        await use(await startServer(listen, handlers));
        return;
      }
      const { startServerThread } = await import('../../report/http/server-thread.ts');
      const data = { listen, heartbeat: heartbeat(deps) };
      thread = await startServerThread(data, handlers, (error) => void fallBack(error)).catch(fallBack);
      if (thread !== undefined) await use(thread.server);
    },
    close: async () => {
      if (server?.kind === 'listening') await server.close();
    },
  };
}

/** Copied to another thread, so without the pods of the record. */
function heartbeat(deps: HttpDependencies): Heartbeat {
  const { record, startedAtMs, intervalMs } = healthInput(deps);
  return {
    record: record && { atMs: record.atMs, tookMs: record.tookMs, agent: record.agent },
    startedAtMs,
    intervalMs,
  };
}
