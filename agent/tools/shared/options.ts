import type { Options } from 'yargs';
import { CONFIGURATION_OPTIONS } from '#agent/cli/options.ts';
import { type NodeArguments, onNodeParams } from '#agent/cli/parse-params.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { ClusterTarget, NodeParams } from '#agent/inputs/params.ts';
import { isDnsSubdomain } from '#agent/text/dns-subdomain.ts';

/** For commands without --root, which read the configurations only to reach a remote pod source. */
export const CLIENT_CONFIGURATION_OPTIONS = {
  ...CONFIGURATION_OPTIONS,
  'kubelet-config': {
    ...CONFIGURATION_OPTIONS['kubelet-config'],
    describe:
      'KubeletConfiguration file, for a remote pod source [default: /var/lib/kubelet/config.yaml if present]',
  },
  config: {
    ...CONFIGURATION_OPTIONS.config,
    describe:
      'nodeqos configuration file, for a remote pod source [default: /etc/nodeqos/nodeqos.yaml if present]',
  },
} as const satisfies Record<string, Options>;

/** For commands that can fetch their inputs through kubectl. */
export const CLUSTER_OPTIONS = {
  'from-cluster': {
    type: 'string',
    requiresArg: true,
    describe:
      'Name of a node whose Node, pods, configuration and statistics are fetched with kubectl; only reads',
  },
  context: {
    type: 'string',
    requiresArg: true,
    describe: "Context for --from-cluster [default: kubectl's current one]",
  },
  kubeconfig: {
    type: 'string',
    requiresArg: true,
    describe: "Kubeconfig for --from-cluster [default: kubectl's own]",
  },
} as const satisfies Record<string, Options>;

/** For the commands that read more than one node. */
export const WHOLE_CLUSTER_OPTIONS = {
  cluster: {
    type: 'boolean',
    default: false,
    describe: 'Read the cluster with kubectl; implied by the options below',
  },
  context: {
    ...CLUSTER_OPTIONS.context,
    describe: "Context of the cluster [default: kubectl's current one]",
  },
  kubeconfig: {
    ...CLUSTER_OPTIONS.kubeconfig,
    describe: "Kubeconfig of the cluster [default: kubectl's own]",
  },
} as const satisfies Record<string, Options>;

/** The option that selects the source of usage statistics. */
export const STATS_OPTIONS = {
  stats: {
    type: 'string',
    requiresArg: true,
    describe:
      'cgroup, PATH or summary:PATH (a saved kubelet /stats/summary) or kubelet:URL [default: stats.source of nodeqos.yaml]',
  },
} as const satisfies Record<string, Options>;

/** The address of the running agent. */
export const AGENT_ADDRESS_OPTIONS = {
  listen: {
    type: 'string',
    requiresArg: true,
    describe: 'Address of the agent: ADDR:PORT, unix:PATH or none [default: where the running agent listens]',
  },
} as const satisfies Record<string, Options>;

/** The option that selects the output format. */
export const OUTPUT_OPTIONS = {
  output: {
    alias: 'o',
    choices: ['table', 'json', 'yaml'],
    default: 'table',
    requiresArg: true,
    describe: 'Output format',
  },
} as const satisfies Record<string, Options>;

/** Turns options into parameters, without reading any file. Throws one Failure 64 that names every invalid option. */
export function nodeParams(args: NodeArguments): NodeParams {
  const cluster = clusterTarget(args);
  if (cluster !== undefined) {
    return { ...onNodeParams({ ...args, nodeName: cluster.nodeName }), location: undefined, cluster };
  }
  const params = onNodeParams(args);
  return args.offline === true ? { ...params, location: undefined } : params;
}

function clusterTarget(args: NodeArguments): ClusterTarget | undefined {
  const { fromCluster, kubeconfig, context, root = '/' } = args;
  if (fromCluster === undefined) {
    if ((kubeconfig ?? context) === undefined) return undefined;
    throw new Failure(EXIT.usage, '--kubeconfig and --context need --from-cluster NODE');
  }
  // Strip the prefix that `kubectl get nodes -o name` prints.
  const nodeName = fromCluster.replace(/^nodes?\//, '');
  if (!isDnsSubdomain(nodeName)) {
    throw new Failure(
      EXIT.usage,
      `--from-cluster ${fromCluster}: give a node's name, as kubectl get nodes lists it`,
    );
  }
  const conflicts = {
    '--root': root !== '/',
    '--cgroup-root': args.cgroupRoot !== undefined,
    '--offline': args.offline === true,
    '--stats cgroup': args.stats === 'cgroup',
    'another --node-name': (args.nodeName ?? nodeName) !== nodeName,
  };
  const [conflict] = Object.entries(conflicts).find(([, isGiven]) => isGiven) ?? [];
  if (conflict === undefined) return { nodeName, kubeconfig, context };
  throw new Failure(EXIT.usage, `--from-cluster cannot be combined with ${conflict}; leave one of them out`);
}

/**
 * A yargs `coerce` that rejects a repeated option, for options that name the subject of a command. Normally the last value wins, so
 * that overrides can be appended, but here the result for the last value could be mistaken for a result about all of them. Throws
 * Failure 64.
 */
export function singleValue<T>(option: string): (value: T) => T {
  return (value) => {
    if (!Array.isArray(value)) return value;
    throw new Failure(
      EXIT.usage,
      `--${option} is given ${value.length} times; give it once, and ask again for the other`,
    );
  };
}
