import type { OverviewReader } from '#agent/assembly/overview/agent-view.ts';
import { allocatableBytesOf } from '#agent/decide/sizing/allocatable.ts';
import { readLru } from '#agent/observe/node/lru.ts';
import { readServiceRefaults } from '#agent/observe/node/service-refaults.ts';
import { type HealthInput, health, readiness } from '#agent/report/http/health.ts';
import {
  type HttpEndpoint,
  type RouteHandlers,
  type Server,
  startServer,
} from '#agent/report/http/server.ts';
import type { Heartbeat, ServerThread } from '#agent/report/http/server-thread.ts';
import { stateDocument } from '#agent/report/http/state-document.ts';
import { createMetrics } from '#agent/report/metrics/metrics.ts';
import { jsonText } from '#agent/text/json-text.ts';
import { visibleJson } from '#agent/text/visible.ts';
import { VERSION } from '#agent/version.ts';
import { API_VERSION } from '#config/api-version.ts';
import { formatDiagnostic } from '#config/diagnostic.ts';
import type { Daemon } from '../daemon.ts';
import { memoryQosOutcome } from './memory-qos-outcome.ts';

/** The current inputs of the health and readiness checks. */
export function healthInput({
  env,
  createdAtMs,
  inputs,
  access,
  agent: { last, config },
}: Daemon): HealthInput {
  const [missing] = inputs.missing;
  return {
    record: last,
    startedAtMs: createdAtMs,
    nowMs: env.clock.nowMs(),
    intervalMs: config.intervals.intervalMs,
    whyNotReady:
      (missing && `on hold: ${formatDiagnostic(missing.diagnostic)}`) ??
      (config.mode === 'enforce' ? access.lockFailure : undefined),
  };
}

/** The endpoints that are configured. Without `listen`, metrics are not even collected. */
export async function attachEndpoints(daemon: Daemon): Promise<readonly HttpEndpoint[]> {
  const { listen, page } = daemon.inputs.settings;
  // The overview's code is loaded for its first viewer.
  let read: OverviewReader | undefined;
  const readOverview: OverviewReader = async () => {
    const { agentOverviews } = await import('#agent/assembly/overview/agent-view.ts');
    read ??= agentOverviews(daemon);
    return await read();
  };
  const endpoints = listen === 'none' ? [] : [await attachHttp(listen, daemon, readOverview)];
  if (page.listen === 'none' || daemon.env.params.once) return endpoints;
  const { attachPage } = await import('#agent/assembly/page/endpoint.ts');
  return [...endpoints, attachPage(page.listen, daemon, readOverview)];
}

async function attachHttp(
  listen: string,
  daemon: Daemon,
  readOverview: OverviewReader,
): Promise<HttpEndpoint> {
  const { agent, reporter, containers, stateDirectory: stateDir } = daemon;
  const metrics = await createMetrics(VERSION, {
    containers: () => containers.all,
    protection: () => ({ ...daemon.protectionSettings, outcome: daemon.protection.outcome }),
    serviceRefaults: () => readServiceRefaults(daemon.env.root.cgroups, daemon.inputs.node),
    profile: () => daemon.inputs.settings.profile,
    lru: () => readLru(daemon.env.root.files),
    workloads: () => daemon.history?.recent(allocatableBytesOf(daemon.inputs.node)),
  });
  const overviewTexts = new WeakMap<object, string>();
  const handlers: RouteHandlers = {
    metrics: async () => ({ text: await metrics.text(), contentType: metrics.contentType }),
    state: () => {
      const { last } = agent;
      return Promise.resolve(
        last && jsonText(stateDocument(last, { stateDir }, memoryQosOutcome(daemon, last)), 0),
      );
    },
    overview: async () => {
      const overview = await readOverview();
      if (overview === undefined) return undefined;
      // An overview contains no bigint, so it does not need the slow replacer of jsonText.
      const text =
        overviewTexts.get(overview) ??
        visibleJson(JSON.stringify({ apiVersion: API_VERSION, kind: 'NodeOverview', ...overview }));
      overviewTexts.set(overview, text);
      return text;
    },
    health: () => health(healthInput(daemon)),
    ready: () => readiness(healthInput(daemon)),
  };
  let server: Server | undefined;
  let thread: ServerThread | undefined;
  reporter.add(metrics, {
    name: 'health',
    event: () => undefined,
    tick: () => thread?.beat(heartbeat(daemon)),
  });
  return {
    open: async () => {
      const use = async (started: Server, drawback?: string): Promise<void> => {
        server = started;
        await reporter.reportFailure('listen', started.kind === 'failed' ? started.message : drawback);
      };
      const fallBack = async (error: unknown): Promise<undefined> => {
        const why = error instanceof Error ? error.message : String(error);
        const drawback = `the thread that serves ${listen} failed (${why}); until a restart, probes are answered between ticks only`;
        await use(await startServer(listen, handlers), drawback);
      };
      // A single tick is not probed, so it needs no thread.
      if (daemon.env.params.once) {
        await use(await startServer(listen, handlers));
        return;
      }
      const { startServerThread } = await import('#agent/report/http/server-thread.ts');
      const data = { listen, heartbeat: heartbeat(daemon) };
      thread = await startServerThread(data, handlers, (error) => void fallBack(error)).catch(fallBack);
      if (thread !== undefined) await use(thread.server);
    },
    close: async () => {
      if (server?.kind === 'listening') await server.close();
    },
  };
}

/** The heartbeat is copied to another thread, so it omits the pods of the tick record. */
function heartbeat(daemon: Daemon): Heartbeat {
  const { record, startedAtMs, intervalMs, whyNotReady } = healthInput(daemon);
  return {
    record: record && { atMs: record.atMs, tookMs: record.tookMs, agent: record.agent },
    startedAtMs,
    intervalMs,
    whyNotReady,
  };
}
