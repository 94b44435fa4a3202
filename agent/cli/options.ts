import type { Options } from 'yargs';

/** Where the node is: for every command that looks at one. */
export const ROOT_OPTIONS = {
  root: {
    type: 'string',
    default: '/',
    requiresArg: true,
    describe: 'Prefix for /proc, /sys/fs/cgroup, /var/lib/kubelet and /etc: a captured or fake node',
  },
  'cgroup-root': {
    type: 'string',
    requiresArg: true,
    describe: 'The cgroup2 mount, if it is not ROOT/sys/fs/cgroup',
  },
} as const satisfies Record<string, Options>;

/** The two configurations. */
export const CONFIGURATION_OPTIONS = {
  'kubelet-config': {
    type: 'string',
    requiresArg: true,
    describe: 'KubeletConfiguration file [default: ROOT/var/lib/kubelet/config.yaml if present]',
  },
  'kubelet-config-dir': {
    type: 'string',
    requiresArg: true,
    describe: 'Folder with its drop-ins (*.conf)',
  },
  config: {
    type: 'string',
    requiresArg: true,
    describe: "nodeqos' own configuration [default: ROOT/etc/nodeqos/nodeqos.yaml if present]",
  },
} as const satisfies Record<string, Options>;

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

/** Which pods, and of which node. */
export const POD_OPTIONS = {
  pods: {
    type: 'string',
    requiresArg: true,
    describe:
      'PATH or file:PATH (Pod, PodList, List; YAML or JSON), dir:PATH (a manifest folder), kubelet:URL, api, cri:SOCKET',
  },
  'node-name': {
    type: 'string',
    requiresArg: true,
    describe: "Which node's pods, where the input holds several",
  },
} as const satisfies Record<string, Options>;

/** What the machine is, where it was seen wrongly. */
export const MACHINE_OPTIONS = {
  node: { type: 'string', requiresArg: true, describe: 'A v1 Node: capacity, taints, conditions' },
  'memory-capacity': {
    type: 'string',
    requiresArg: true,
    describe: 'Memory capacity as a quantity, instead of what was detected',
  },
  'page-size': {
    type: 'string',
    requiresArg: true,
    describe: 'Page size in bytes, instead of what was detected',
  },
  'cgroup-driver': {
    choices: ['systemd', 'cgroupfs', 'auto'],
    default: 'auto',
    requiresArg: true,
    describe: 'Cgroup driver',
  },
} as const satisfies Record<string, Options>;

/** What a command takes that looks at a node and cannot do without it. */
export const ON_NODE_OPTIONS = {
  ...ROOT_OPTIONS,
  ...CONFIGURATION_OPTIONS,
  ...POD_OPTIONS,
  ...MACHINE_OPTIONS,
} as const satisfies Record<string, Options>;

/** For commands that can also answer from files alone. */
export const NODE_OPTIONS = {
  ...ON_NODE_OPTIONS,
  offline: {
    type: 'boolean',
    default: false,
    describe:
      'Compute from the given files alone; values that depend on the memory capacity need --memory-capacity or --node',
  },
} as const satisfies Record<string, Options>;

/** `apply` and `run` need a node. They parse --offline in order to point to the command that takes it. */
export const HIDDEN_OFFLINE_OPTION = {
  offline: { ...NODE_OPTIONS.offline, hidden: true },
} as const satisfies Record<string, Options>;

/** What if: win over both configurations. */
export const WHAT_IF_OPTIONS = {
  'throttling-factor': {
    type: 'string',
    requiresArg: true,
    describe: 'memoryThrottlingFactor: above 0, at most 1',
  },
  'reservation-policy': {
    choices: ['None', 'TieredReservation'],
    requiresArg: true,
    describe: 'memoryReservationPolicy',
  },
  protection: {
    choices: ['kubelet', 'safe'],
    requiresArg: true,
    describe: 'Layout of memory.min and memory.low',
  },
} as const satisfies Record<string, Options>;

/** Where usage comes from. */
export const STATS_OPTIONS = {
  stats: {
    type: 'string',
    requiresArg: true,
    describe:
      'cgroup, summary:PATH (a saved kubelet /stats/summary) or kubelet:URL [default: stats.source of nodeqos.yaml]',
  },
} as const satisfies Record<string, Options>;

/** Where the agent that runs on the node is asked. */
export const ASK_OPTIONS = {
  listen: {
    type: 'string',
    requiresArg: true,
    describe:
      'Where the agent answers: ADDR:PORT, unix:PATH or none [default: where the running agent listens]',
  },
} as const satisfies Record<string, Options>;

/** How the answer is printed. */
export const OUTPUT_OPTIONS = {
  output: {
    alias: 'o',
    choices: ['table', 'json', 'yaml'],
    default: 'table',
    requiresArg: true,
    describe: 'Output format',
  },
} as const satisfies Record<string, Options>;
