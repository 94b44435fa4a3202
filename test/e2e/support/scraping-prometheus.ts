import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { agentsJob, RealPrometheus } from '#test/fakes/peers/real-prometheus.ts';
import { answerOf } from './http-answer.ts';

interface Scraping {
  readonly prometheus: RealPrometheus;
  /** Replaces the agents' pods that Prometheus discovers. */
  readonly discover: (targets: readonly object[]) => void;
}

/** Scrapes the agents as the shipped PodMonitor does. */
export async function prometheusFor(
  nodes: readonly { readonly socket: string }[],
  rules: object = {},
): Promise<RealPrometheus> {
  const targets = await Promise.all(
    nodes.map(({ socket }, index) => agentTarget(socket, `node-${index}`, `nodeqos-${index}`)),
  );
  return (await startScraping(targets, rules)).prometheus;
}

/** An agent's pod as service discovery reports it. Each call gives a new address, as a new pod has one. */
export async function agentTarget(socket: string, node: string, pod: string): Promise<object> {
  const address = await serve((_, response) => {
    answerOf({ socketPath: socket }, '/metrics').then(
      ({ status, text }) => response.writeHead(status).end(text),
      () => response.writeHead(503).end(),
    );
  });
  const labels = { namespace: 'nodeqos', pod, container: 'nodeqos', __meta_kubernetes_pod_node_name: node };
  return { targets: [address], labels };
}

/** The job of a stand-in for kube-state-metrics, which exports the nodes that are in the set at each scrape. */
export async function kubeStateMetricsJob(nodes: ReadonlySet<string>): Promise<object> {
  const address = await serve((_, response) => {
    const lines = Array.from(nodes, (node) => `kube_node_info{node="${node}"} 1\n`);
    response.writeHead(200, { 'content-type': 'text/plain' }).end(lines.join(''));
  });
  return { job_name: 'kube-state-metrics', static_configs: [{ targets: [address] }] };
}

export async function startScraping(
  targets: readonly object[],
  rules: object,
  otherJobs: readonly object[] = [],
): Promise<Scraping> {
  const place = new TempFolder();
  const discover = (all: readonly object[]): string => place.write('targets.json', JSON.stringify(all));
  const prometheus = await RealPrometheus.start(place.path('prometheus'), {
    global: { scrape_interval: '500ms', evaluation_interval: '500ms' },
    rule_files: [place.write('rules.yaml', JSON.stringify(rules))],
    scrape_configs: [agentsJob(discover(targets)), ...otherJobs],
  });
  onTestFinished(async () => {
    await prometheus.stop();
    place.remove();
  });
  return { prometheus, discover };
}

/** Listens on the loopback until the test ends, and returns the address. */
async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close().closeAllConnections();
  });
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}
