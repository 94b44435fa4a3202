import type { RequestListener } from 'node:http';
import { countedReadings } from '#agent/decide/signals/accounting.ts';
import { type HttpEndpoint, type Server, startListener } from '#agent/report/http/server.ts';
import { CHART_SAMPLES, MemorySampleHistory, memorySample } from '#agent/report/page/history.ts';
import { DecisionRecorder } from '#agent/report/page/recorder.ts';
import type { Daemon } from '../agent/daemon.ts';
import type { OverviewReader } from '../overview/agent-view.ts';

/** The longest interval between two points of the chart. CHART_SAMPLES of them cover a little over six hours. */
const MAX_STEP_MS = 16_000;

/** The agent's page at `listen`. Until the first request it only records, and the rest of its code is not loaded. */
export function attachPage(listen: string, daemon: Daemon, readOverview: OverviewReader): HttpEndpoint {
  const history = new MemorySampleHistory(CHART_SAMPLES, MAX_STEP_MS);
  const recorder = new DecisionRecorder();
  let routes: RequestListener | undefined;
  let server: Server | undefined;
  const onRequest: RequestListener = (request, response) => {
    import('./agent-source.ts')
      .then(({ agentRoutes }) => {
        routes ??= agentRoutes(daemon, readOverview, history, recorder);
        routes(request, response);
      })
      // The import can fail, for example when an upgrade has removed the chunk.
      .catch(() => response.destroy());
  };
  daemon.reporter.add({
    name: 'page',
    event: (event) => {
      recorder.add(event);
    },
    tick: ({ atMs, readings }) => {
      const { accounting } = daemon.agent.config.eviction.policy;
      history.add(memorySample(atMs, countedReadings(readings, accounting)));
    },
  });
  return {
    open: async () => {
      server = await startListener(listen, 'page.listen or --page', onRequest);
      await daemon.reporter.reportFailure('page', server.kind === 'failed' ? server.message : undefined);
    },
    close: async () => {
      if (server?.kind === 'listening') await server.close();
    },
  };
}
