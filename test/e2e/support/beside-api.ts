import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { AGENT, kubeconfigOf, SECRET_TOKEN } from '#test/fakes/api-server/agent-client.ts';
import { ApiServer } from '#test/fakes/api-server/api-server.ts';
import { EventWrites } from '#test/fakes/api-server/events.ts';
import { Evictions } from '#test/fakes/api-server/eviction.ts';
import { type AgentOnNode, onCalmNode } from './agent-on-node.ts';

export interface PodDocument {
  readonly metadata: { readonly namespace: string; readonly name: string; readonly uid: string };
  readonly [field: string]: unknown;
}

/** The pods of the fixture, as documents. */
export const PODS = (
  parse(readFileSync('test/fixtures/node/pods.yaml', 'utf8')) as { readonly items: readonly PodDocument[] }
).items;

/** A test with a node, and an API server that knows the fixture's pods. */
export function besideApi(
  test: (on: AgentOnNode, server: ApiServer, evictions: Evictions) => Promise<void>,
): () => Promise<void> {
  return onCalmNode(async (on) => {
    const server = new ApiServer();
    await server.start();
    try {
      const evictions = new Evictions(server);
      new EventWrites(server);
      for (const pod of PODS) server.store.put('pods', pod);
      server.tokens.set(SECRET_TOKEN, AGENT);
      on.node.write('etc/nodeqos/kubeconfig', JSON.stringify(kubeconfigOf(server)));
      await test(on, server, evictions);
    } finally {
      await server.stop();
    }
  });
}

/** The lines of nodeqos.yaml with which the agent uses that server. */
export const FROM_API = ['pods: {source: api}', 'api: {kubeconfig: /etc/nodeqos/kubeconfig, deadline: 20s}'];
