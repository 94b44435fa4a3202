import { setTimeout as sleep } from 'node:timers/promises';
import { it } from 'vitest';
import { AGENT, kubeconfigOf, SECRET_TOKEN } from '#test/fakes/api-server/agent-client.ts';
import { ApiServer } from '#test/fakes/api-server/api-server.ts';
import { NodePatches } from '#test/fakes/api-server/node-status.ts';
import { onCalmNode } from '../support/agent-on-node.ts';

/** Longer than an agent without a taint takes to exit. */
const SLOW_PATCH_MS = 1200;

/** The `api.taints` and the content of conditions.json with which an agent restores each taint at its start. */
const TAINTS = {
  pressure: (now: string) => ({ taints: true, stored: { lastMet: { MemoryPressure: now } } }),
  room: (now: string) => ({
    taints: undefined,
    stored: { lastMet: {}, room: { pod: 'shop/batch', cause: 'shop/db', requestedAt: now } },
  }),
};

it.concurrent.for([
  ['pressure', 'is set'],
  ['pressure', 'is being set'],
  ['room', 'is set'],
  ['room', 'is being set'],
] as const)(
  'a stop waits for a slow API server while the taint for %s %s',
  async ([kind, moment], { expect, onTestFinished }) => {
    const server = new ApiServer();
    await server.start();
    onTestFinished(() => server.stop());
    server.tokens.set(SECRET_TOKEN, AGENT);
    server.store.put('nodes', { metadata: { name: 'mill-1' }, spec: {}, status: {} });
    const patches = { received: 0, applied: 0 };
    new NodePatches(server).onPatch = () => {
      patches.applied += 1;
    };
    server.route(async ({ info }) => {
      if (info.verb !== 'patch') return false;
      patches.received += 1;
      await sleep(SLOW_PATCH_MS);
      return false;
    });

    await onCalmNode(async (on) => {
      const { taints, stored } = TAINTS[kind](new Date().toISOString());
      const api = { kubeconfig: '/etc/nodeqos/kubeconfig', events: false, conditions: false, taints };
      on.node.write('etc/nodeqos/kubeconfig', JSON.stringify(kubeconfigOf(server)));
      on.node.write('var/lib/nodeqos/conditions.json', JSON.stringify({ schemaVersion: 1, ...stored }));
      on.configure('profile: protect', `api: ${JSON.stringify(api)}`);
      const agent = on.start(['--enforce', '--node-name', 'mill-1']);
      await agent.until(
        () => patches[moment === 'is set' ? 'applied' : 'received'] > 0,
        `the taint ${moment}`,
      );

      expect(await agent.kill('SIGTERM')).toEqual({ code: 0, signal: null });
      expect(patches).toEqual({ received: 2, applied: 2 });
      expect(server.store.get('nodes', 'mill-1')).toHaveProperty('spec', {});
    })();
  },
);
