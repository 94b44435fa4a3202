import type { ApiClient } from '#agent/peers/api/api-client.ts';
import type { ClosableSink } from '#agent/report/cluster/cluster-events.ts';
import type { MarkSettings } from '#agent/report/cluster/node-marker.ts';
import type { NodeWriterDependencies } from '#agent/report/cluster/node-writer.ts';
import { makeRoomTaintMs, pressureTransitionPeriodMs } from '#config/policy.ts';
import type { Daemon } from '../daemon.ts';

/** Reports Events, conditions and taints to the API server, once one is known. The returned function waits briefly for queued requests. */
export async function attachCluster(daemon: Daemon): Promise<() => Promise<void>> {
  const { events, conditions } = daemon.inputs.settings.api;
  // The real client is created on first use, since credentials may appear after the agent has started.
  const client: ApiClient = {
    name: 'the API server',
    identity: 'the credentials of nodeqos',
    request: async (...params) => await (await daemon.inputs.peers.api()).request(...params),
    watch: async (...params) => await (await daemon.inputs.peers.api()).watch(...params),
  };
  // The name is looked up on each use, since the certificate that contains it may also appear later.
  const nodeName = (): string => daemon.inputs.nodeName;
  const access = { client, nodeName, clock: daemon.env.clock, conditions };
  let eventSink: ClosableSink | undefined;
  await daemon.onEachLoad(async ({ peers, settings }) => {
    const isNamed = [peers.options.source.kind, settings.eviction.evictor].includes('api');
    const marksNode = settings.api.conditions || settings.api.taints === true;
    if (!peers.knowsApi && !isNamed && !marksNode) return;
    if (events) eventSink ??= await attachEvents(daemon, access);
    // Skip this with --once, which would mark the Node and immediately unmark it.
    if (!daemon.env.params.once && daemon.nodeMarker === undefined) await attachNodeMarker(daemon, access);
  });
  return async () => {
    await Promise.all([eventSink?.close(), daemon.nodeMarker?.close()]);
  };
}

async function attachEvents(daemon: Daemon, access: NodeWriterDependencies): Promise<ClosableSink> {
  const { reporter } = daemon;
  const { clusterEvents } = await import('#agent/report/cluster/cluster-events.ts');
  const sink = clusterEvents({
    ...access,
    reportFailure: (message) => void reporter.reportFailure('events', message),
  });
  reporter.add({
    name: sink.name,
    event: (event) => (usesApiServer(daemon) ? sink.event(event) : undefined),
    tick: (record) => {
      if (usesApiServer(daemon)) sink.tick?.(record);
    },
  });
  return sink;
}

async function attachNodeMarker(daemon: Daemon, access: NodeWriterDependencies): Promise<void> {
  const { reporter } = daemon;
  const { NodeMarker } = await import('#agent/report/cluster/node-marker.ts');
  const { ConditionsFile } = await import('#agent/report/cluster/conditions-file.ts');
  daemon.nodeMarker = new NodeMarker({
    ...access,
    store: new ConditionsFile(daemon.stateDirectory),
    settings: () => markSettings(daemon),
    report: (event) => reporter.event(event),
    reportFailure: (message) => reporter.reportFailure('node', message),
  });
  reporter.add(daemon.nodeMarker);
}

function markSettings(daemon: Daemon): MarkSettings {
  const { node, settings, resolvedMode } = daemon.inputs;
  return {
    usesApiServer: usesApiServer(daemon),
    taints: settings.api.taints === true,
    transitionPeriodMs: pressureTransitionPeriodMs(node.kubelet, settings),
    // End the taint immediately when evictions are turned off, since the Helm chart then revokes the permission to change taints.
    makeRoomTaintMs: resolvedMode.evictions === 'on' ? makeRoomTaintMs(node.kubelet, settings) : 0,
  };
}

/** Whether the API server is in use anyway: for pods, for evictions, for the Node, or because a kubeconfig is configured. */
function usesApiServer({ inputs: { settings, resolvedMode } }: Daemon): boolean {
  const { kubeconfig, conditions, taints } = settings.api;
  return (
    kubeconfig !== undefined ||
    conditions ||
    taints === true ||
    [resolvedMode.podSource, resolvedMode.evictor].includes('api')
  );
}
