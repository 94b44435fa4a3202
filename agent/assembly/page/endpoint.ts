import type { RequestListener } from 'node:http';
import { countedReadings } from '../../decide/eviction/signals/accounting.ts';
import { type Server, startListener } from '../../report/http/server.ts';
import { CHART_SAMPLES, MemoryHistory, memorySample } from '../../report/page/history.ts';
import { DecisionRecorder } from '../../report/page/recorder.ts';
import type { HttpDependencies, HttpEndpoint } from '../agent/http.ts';

/** With CHART_SAMPLES, a little over six hours. */
const MAX_STEP_MS = 16_000;

/** The agent's page at `listen`. Until the first request it only records, and the rest of its code is not loaded. */
export function preparePage(listen: string, deps: HttpDependencies): HttpEndpoint {
  const history = new MemoryHistory(CHART_SAMPLES, MAX_STEP_MS);
  const recorder = new DecisionRecorder();
  let routes: RequestListener | undefined;
  let server: Server | undefined;
  const onRequest: RequestListener = (request, response) => {
    import('./agent-source.ts')
      .then(({ agentRoutes }) => {
        routes ??= agentRoutes(deps, history, recorder);
        routes(request, response);
      })
      // As when an upgrade has removed the chunk.
      .catch(() => response.destroy());
  };
  return {
    sinks: [
      {
        name: 'page',
        event: (event) => {
          recorder.add(event);
        },
        tick: ({ atMs, readings }) => {
          const { accounting } = deps.agent().config.eviction.policy;
          history.add(memorySample(atMs, countedReadings(readings, accounting)));
        },
      },
    ],
    open: async (reporter) => {
      server = await startListener(listen, 'page.listen or --page', onRequest);
      await reporter.trouble('page', server.kind === 'failed' ? server.sentence : undefined);
    },
    close: async () => {
      if (server?.kind === 'listening') await server.close();
    },
  };
}
