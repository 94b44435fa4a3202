// The agent with the recommended setup, as the chart ships it: on the packaged Node.js, with pods from an API server.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { QosClass } from '#cgroup/tree/layout.ts';
import { recommendedSettings } from '#config/nodeqos/recommended.ts';
import { nodeRuntime } from '#systemd/deb/runtime.ts';
import { AGENT, kubeconfigOf, SECRET_TOKEN } from '../fakes/api-server/agent-client.ts';
import { ApiServer } from '../fakes/api-server/api-server.ts';
import { EventWrites } from '../fakes/api-server/events.ts';
import { BenchAgent } from './bench-agent.ts';
import { type BenchNode, NODE_NAME } from './fake-node.ts';
import { servedPod } from './served-pod.ts';

const { binary } = nodeRuntime(process.arch === 'arm64' ? 'arm64' : 'amd64');
// A file that has just been written is cached in huge pages, which would add 21 MB to the resident memory.
execFileSync('sync', [binary]);
execFileSync('dd', [`if=${binary}`, 'iflag=nocache', 'count=0', 'status=none']);

const SETTINGS = `
pods: {source: api}
api: {kubeconfig: /kubeconfig}
page: {listen: "127.0.0.1:0"}
`;

interface ListedPod {
  readonly metadata: { name: string; uid: string; readonly namespace: string };
  readonly spec: { readonly containers: readonly object[] };
  readonly status: { readonly qosClass: QosClass };
}

function podsOf({ pods }: BenchNode): readonly ListedPod[] {
  return (JSON.parse(readFileSync(pods, 'utf8')) as { readonly items: readonly ListedPod[] }).items;
}

export async function servePods(node: BenchNode): Promise<ApiServer> {
  const server = new ApiServer();
  new EventWrites(server);
  server.tokens.set(SECRET_TOKEN, AGENT);
  for (const pod of podsOf(node)) server.store.put('pods', servedPod(pod));
  await server.start();
  return server;
}

/** The setup that a build recommends, as the README of its checkout has it. */
function recommendedBy(entry: string): string {
  const readme = readFileSync(join(dirname(entry), '../README.md'), 'utf8');
  return /^memoryQos:\n(?: {2}.*\n)+/m.exec(readme)?.[0] ?? recommendedSettings();
}

export function shippedAgent(node: BenchNode, server: ApiServer, entry: string): BenchAgent {
  writeFileSync(`${node.root}/kubeconfig`, JSON.stringify(kubeconfigOf(server)));
  return new BenchAgent(node, ['--node-name', NODE_NAME], recommendedBy(entry) + SETTINGS, {
    binary,
    entry,
  });
}
