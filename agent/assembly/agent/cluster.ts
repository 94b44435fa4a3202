import type { ApiClient } from '#agent/peers/api/api-client.ts';
import type { ClosableSink } from '#agent/report/cluster/cluster-events.ts';
import { pressureTransitionPeriodMs } from '#config/policy.ts';
import type { Daemon } from './daemon.ts';

/** Reports Events and node conditions to the API server, as configured at startup. The returned function waits briefly for queued requests. */
export async function attachCluster(daemon: Daemon): Promise<() => Promise<void>> {
  const { reporter, stateDirectory, env } = daemon;
  const { events, conditions, taints } = daemon.inputs.settings.api;
  // It is created on first use: credentials may appear after the agent has started.
  const client: ApiClient = {
    name: 'the API server',
    identity: 'the credentials of nodeqos',
    request: async (...params) => await (await daemon.inputs.peers.api()).request(...params),
    watch: async (...params) => await (await daemon.inputs.peers.api()).watch(...params),
  };
  const common = { client, nodeName: daemon.inputs.peers.nodeName, clock: env.clock };
  const sinks: ClosableSink[] = [];
  let hasEventSink = false;
  await daemon.onEachLoad(async ({ peers, settings }) => {
    const isNamed = [peers.options.source.kind, settings.eviction.evictor].includes('api');
    const mayUseApiServer =
      peers.unavailableReasons.api === undefined || isNamed || settings.api.conditions || settings.api.taints;
    if (!events || hasEventSink || !mayUseApiServer) return;
    const { clusterEvents } = await import('#agent/report/cluster/cluster-events.ts');
    hasEventSink = true;
    const sink = clusterEvents({
      ...common,
      reportFailure: (message) => void reporter.reportFailure('events', message),
    });
    sinks.push(sink);
    reporter.add({
      name: sink.name,
      event: (event) => (usesApiServer(daemon) ? sink.event(event) : undefined),
      tick: (record) => {
        if (usesApiServer(daemon)) sink.tick?.(record);
      },
    });
  });
  // A single tick would mark the Node and unmark it at once.
  if ((conditions || taints) && !env.params.once) {
    const { nodeStatus } = await import('#agent/report/cluster/node-status.ts');
    const sink = nodeStatus({
      ...common,
      conditions,
      taints,
      stateDirectory,
      transitionPeriodMs: () =>
        pressureTransitionPeriodMs(daemon.inputs.node.kubelet, daemon.inputs.settings),
      reportFailure: (message) => reporter.reportFailure('node', message),
    });
    sinks.push(sink);
    reporter.add(sink);
  }
  return async () => {
    await Promise.all(sinks.map((sink) => sink.close()));
  };
}

/** Events are sent only if it is in use anyway: for pods, for evictions, for the Node, or because a kubeconfig is configured. */
function usesApiServer({ inputs: { settings, resolvedMode } }: Daemon): boolean {
  const { kubeconfig, conditions, taints } = settings.api;
  return (
    kubeconfig !== undefined ||
    conditions ||
    taints ||
    [resolvedMode.podSource, resolvedMode.evictor].includes('api')
  );
}
