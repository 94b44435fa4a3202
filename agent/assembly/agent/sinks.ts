import { Writable } from 'node:stream';
import type { NodeQosSettings } from '../../../config/nodeqos/settings.ts';
import { pressureTransitionPeriodMs } from '../../../config/policy.ts';
import type { Io } from '../../io.ts';
import type { AgentComponent } from '../../model/agent-event.ts';
import type { ApiClient } from '../../peers/api/api-client.ts';
import type { EventSink } from '../../ports.ts';
import { type AuditTrouble, openAuditFile } from '../../report/audit/audit-file.ts';
import { type ClosableSink, clusterEvents } from '../../report/cluster/cluster-events.ts';
import { nodeStatus } from '../../report/cluster/node-status.ts';
import { isJournalStream } from '../../report/log/journal-stream.ts';
import { createLogSink, type LogTarget, syslogLevel } from '../../report/log/log.ts';
import type { AgentEnvironment, AgentInputs } from './setup.ts';

/** The audit log and the log. */
export interface RunSinks {
  readonly auditFile: string;
  readonly sinks: readonly EventSink[];
  close(): Promise<void>;
}

/** Opens the audit log and the log, which has decisions on stdout and problems on stderr. */
export function openSinks(
  { audit, log }: NodeQosSettings,
  stateDirectory: string,
  io: Io,
  onTrouble: (trouble: AuditTrouble) => void,
): RunSinks {
  const file = audit.file ?? `${stateDirectory}/audit.jsonl`;
  const auditFile = openAuditFile(
    { file, maxBytes: audit.maxBytes, keep: audit.keep },
    onTrouble,
    `${stateDirectory}/unwritten-records`,
  );
  const level = syslogLevel(log.level);
  const lines = createLogSink({ decisions: target(io, 1, level), troubles: target(io, 2, level) });
  return {
    auditFile: file,
    sinks: [auditFile, lines],
    close: async () => {
      // The audit log first: what it has lost is logged.
      await auditFile.close();
      lines.close();
    },
  };
}

function target(io: Io, fd: 1 | 2, level: string): LogTarget {
  return {
    stream: new Writable({
      decodeStrings: false,
      write: (text, _encoding, done) => {
        if (fd === 1) io.out(String(text));
        else io.err(String(text));
        done();
      },
    }),
    underJournal: isJournalStream(io.env, fd),
    level,
    dated: true,
    coloured: io.isTerminal && io.env['NO_COLOR'] === undefined,
  };
}

/** The sinks that report to the API server. */
export interface ClusterSinks {
  readonly sinks: readonly EventSink[];
  /** Waits briefly for queued requests. */
  close(): Promise<void>;
}

/**
 * Reports Events and node conditions to the API server, as configured at startup. Events are sent only if the API server is
 * in use anyway: for pods, for evictions, for the Node, or because a kubeconfig is configured.
 */
export function clusterSinks(
  current: { readonly inputs: AgentInputs },
  { clock, params }: AgentEnvironment,
  stateDirectory: string,
  trouble: (part: AgentComponent, sentence: string | undefined) => Promise<void>,
): ClusterSinks {
  const { peers, settings } = current.inputs;
  const { events, conditions, taints } = settings.api;
  const { nodeName } = peers;
  const client = lazyClient(() => current.inputs.peers.api());
  const closable: ClosableSink[] = [];
  if (events)
    closable.push(
      clusterEvents({ client, nodeName, clock, trouble: (sentence) => void trouble('events', sentence) }),
    );
  // A single tick would mark the Node and unmark it at once.
  if ((conditions || taints) && !params.once) {
    const onTrouble = (sentence: string | undefined): Promise<void> => trouble('node', sentence);
    const transitionPeriodMs = (): number =>
      pressureTransitionPeriodMs(current.inputs.node.kubelet, current.inputs.settings);
    closable.push(
      nodeStatus({
        client,
        nodeName,
        conditions,
        taints,
        clock,
        stateDirectory,
        transitionPeriodMs,
        trouble: onTrouble,
      }),
    );
  }
  return {
    sinks: closable.map((sink) => (sink.name === 'events' ? onlyWithApiServer(sink, current) : sink)),
    close: async () => {
      await Promise.all(closable.map((sink) => sink.close()));
    },
  };
}

function onlyWithApiServer(sink: ClosableSink, current: { readonly inputs: AgentInputs }): EventSink {
  return {
    name: sink.name,
    event: (event) => (usesApiServer(current.inputs) ? sink.event(event) : undefined),
    tick: (record) => {
      if (usesApiServer(current.inputs)) sink.tick?.(record);
    },
  };
}

function usesApiServer({ settings: { api }, resolvedMode }: AgentInputs): boolean {
  return (
    api.kubeconfig !== undefined ||
    api.conditions ||
    api.taints ||
    resolvedMode.podSource === 'api' ||
    resolvedMode.evictor === 'api'
  );
}

/** A client that is created on first use: credentials may appear after the agent has started. */
function lazyClient(make: () => Promise<ApiClient>): ApiClient {
  return {
    name: 'the API server',
    identity: 'the credentials of nodeqos',
    request: async (...params) => await (await make()).request(...params),
    watch: async (...params) => await (await make()).watch(...params),
  };
}
