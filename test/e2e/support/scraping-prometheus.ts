import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { agentsJob, RealPrometheus } from '#test/fakes/peers/real-prometheus.ts';
import { answerOf } from './http-answer.ts';

/** Scrapes the agents as the shipped PodMonitor does. Each socket gets a port, since Prometheus needs one. */
export async function prometheusFor(
  nodes: readonly { readonly socket: string }[],
  rules: object = {},
): Promise<RealPrometheus> {
  const place = new TempFolder();
  const targets: object[] = [];
  for (const [index, { socket }] of nodes.entries()) {
    const server = createServer((_, response) => {
      answerOf({ socketPath: socket }, '/metrics').then(
        ({ status, text }) => response.writeHead(status).end(text),
        () => response.writeHead(503).end(),
      );
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => {
      server.close().closeAllConnections();
    });
    const own = { namespace: 'nodeqos', pod: `nodeqos-${index}`, container: 'nodeqos' };
    targets.push({
      targets: [`127.0.0.1:${(server.address() as AddressInfo).port}`],
      labels: { ...own, __meta_kubernetes_pod_node_name: `node-${index}` },
    });
  }
  const prometheus = await RealPrometheus.start(place.path('prometheus'), {
    global: { scrape_interval: '500ms', evaluation_interval: '500ms' },
    rule_files: [place.write('rules.yaml', JSON.stringify(rules))],
    scrape_configs: [agentsJob(place.write('targets.json', JSON.stringify(targets)))],
  });
  onTestFinished(async () => {
    await prometheus.stop();
    place.remove();
  });
  return prometheus;
}
