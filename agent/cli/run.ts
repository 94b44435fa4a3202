import { checkPageAddress, parseListen } from '#config/nodeqos/listen-address.ts';
import { ownsProcess, tuneV8ForDaemon } from '../assembly/agent/process/v8-flags.ts';
import { EXIT, Failure } from '../exit.ts';
import { type RunParams } from '../inputs/params.ts';
import { defineCommand } from './console/command.ts';
import { HIDDEN_OFFLINE_OPTION, ON_NODE_OPTIONS, WHAT_IF_OPTIONS } from './options.ts';
import {
  ifGiven,
  intervalOf,
  type NodeArguments,
  onNodeParams,
  optionValue,
  parseAll,
} from './parse-params.ts';

export const runCommand = defineCommand({
  signature: 'run',
  summary: 'Run the agent: watch the node, write Memory QoS, evict under pressure; dry-run by default',
  subjects: ['memory-qos', 'own-eviction', 'agent'],
  positionals: {},
  options: {
    ...ON_NODE_OPTIONS,
    ...HIDDEN_OFFLINE_OPTION,
    ...WHAT_IF_OPTIONS,
    stats: {
      type: 'string',
      requiresArg: true,
      describe:
        'cgroup, kubelet:URL, or summary:PATH (a saved kubelet /stats/summary, reread when it changes) [default: stats.source of nodeqos.yaml]',
    },
    'dry-run': {
      type: 'boolean',
      default: false,
      describe: 'Only report actions, regardless of the configured mode',
    },
    enforce: {
      type: 'boolean',
      default: false,
      describe: 'Write limits and evict, regardless of the configured mode',
    },
    once: {
      type: 'boolean',
      default: false,
      describe: 'Run one tick, wait for its writes and evictions, then exit',
    },
    'audit-log': {
      type: 'string',
      requiresArg: true,
      describe: 'Audit log file [default: audit.jsonl in the state directory]',
    },
    interval: {
      type: 'string',
      requiresArg: true,
      describe: 'Maximum time between ticks, such as 1s; shorter under memory pressure',
    },
    listen: {
      type: 'string',
      requiresArg: true,
      describe: 'ADDR:PORT, unix:PATH or none: where to serve /metrics, /healthz, /readyz and /state',
    },
    page: {
      type: 'string',
      requiresArg: true,
      describe: 'Loopback ADDR:PORT, unix:PATH or none: where to serve the web page',
    },
  },
  run: async (args, io) => {
    const params = runParams(args);
    // Tune V8 first, because loading the agent's code would grow the heap and start the compilers.
    if (ownsProcess({ params, io })) tuneV8ForDaemon();
    const { runAgent } = await import('../assembly/agent/run-agent.ts');
    return await runAgent(params, io);
  },
});

export interface RunArguments extends NodeArguments {
  readonly dryRun: boolean;
  readonly enforce: boolean;
  readonly once: boolean;
  readonly auditLog?: string;
  readonly interval?: string;
  readonly listen?: string;
  readonly page?: string;
}

const MIN_INTERVAL_MS = 10;

/** Throws one Failure 64 that names every invalid option. */
export function runParams(args: RunArguments): RunParams {
  if (args.offline === true) {
    throw new Failure(
      EXIT.usage,
      'run watches a node, so it takes no --offline; replay decides on what was recorded',
    );
  }
  const { node, ...overrides } = parseAll({
    node: () => onNodeParams(args),
    intervalMs: () => ifGiven(args.interval, (text) => intervalOf(text, MIN_INTERVAL_MS)),
    mode: () => modeOf(args),
    listen: () => ifGiven(args.listen, listenOf),
    page: () => ifGiven(args.page, (text) => optionValue('page', checkPageAddress(text))),
  });
  return { ...node, ...overrides, once: args.once, auditLog: args.auditLog };
}

function modeOf({ dryRun, enforce }: RunArguments): RunParams['mode'] {
  if (dryRun && enforce) {
    throw new Failure(EXIT.usage, '--dry-run and --enforce exclude each other; give one of them, or neither');
  }
  if (dryRun) return 'dry-run';
  return enforce ? 'enforce' : undefined;
}

function listenOf(text: string): string {
  const address = parseListen(text);
  if (!address.ok) throw new Failure(EXIT.usage, `--listen ${address.message}`);
  return text;
}
