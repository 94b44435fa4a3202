import type { Options } from 'yargs';
import { PROFILES } from '#config/nodeqos/profile-names.ts';

/** The location of the node. */
export const ROOT_OPTIONS = {
  root: {
    type: 'string',
    default: '/',
    requiresArg: true,
    describe: 'A captured or fake node: prefix for /proc, /sys, /etc and /var, the state directory included',
  },
  'cgroup-root': {
    type: 'string',
    requiresArg: true,
    describe: 'The cgroup2 mount, if it is not ROOT/sys/fs/cgroup',
  },
} as const satisfies Record<string, Options>;

/** The options for the kubelet's configuration and for nodeqos.yaml. */
export const CONFIGURATION_OPTIONS = {
  'kubelet-config': {
    type: 'string',
    requiresArg: true,
    describe: 'KubeletConfiguration file [default: ROOT/var/lib/kubelet/config.yaml if present]',
  },
  'kubelet-config-dir': {
    type: 'string',
    requiresArg: true,
    describe: 'Directory of KubeletConfiguration drop-ins (*.conf)',
  },
  'kubelet-version': {
    type: 'string',
    requiresArg: true,
    describe:
      "Kubelet release whose rules apply, 1.33 to 1.38 [default: the Node's, the running kubelet's, 1.37]",
  },
  config: {
    type: 'string',
    requiresArg: true,
    describe: 'nodeqos configuration file [default: ROOT/etc/nodeqos/nodeqos.yaml if present]',
  },
  profile: {
    choices: PROFILES,
    requiresArg: true,
    describe: 'Set of default settings [default: from nodeqos.yaml, otherwise kubelet]',
  },
} as const satisfies Record<string, Options>;

/** The options that select the pods and their node. */
export const POD_OPTIONS = {
  pods: {
    type: 'string',
    requiresArg: true,
    describe:
      'YAML or JSON files or a directory of them (also file:PATH; - is stdin), dir:PATH (static pods, which are never evicted), kubelet:URL, api, pods-api:SOCKET, cri:SOCKET',
  },
  'node-name': {
    type: 'string',
    requiresArg: true,
    describe: 'Node to select if --pods or --node holds several',
  },
} as const satisfies Record<string, Options>;

/** Overrides for what is detected about the machine. */
export const MACHINE_OPTIONS = {
  node: { type: 'string', requiresArg: true, describe: 'A file with the Node: capacity, taints, conditions' },
  'memory-capacity': {
    type: 'string',
    requiresArg: true,
    describe: 'Override the detected memory capacity (a quantity)',
  },
  'page-size': {
    type: 'string',
    requiresArg: true,
    describe: 'Override the detected page size (bytes)',
  },
  'cgroup-driver': {
    choices: ['systemd', 'cgroupfs', 'auto'],
    default: 'auto',
    requiresArg: true,
    describe: 'Cgroup driver',
  },
} as const satisfies Record<string, Options>;

/** For commands that cannot run offline. */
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

/** `apply` and `run` need a node. They parse --offline only so that their error can name the command that supports it. */
export const HIDDEN_OFFLINE_OPTION = {
  offline: { ...NODE_OPTIONS.offline, hidden: true },
} as const satisfies Record<string, Options>;

/** Options that override settings of the kubelet's configuration and of nodeqos.yaml. */
export const WHAT_IF_OPTIONS = {
  profile: CONFIGURATION_OPTIONS.profile,
  'throttling-factor': {
    type: 'string',
    requiresArg: true,
    describe: 'memoryThrottlingFactor: above 0, at most 1',
  },
  'reservation-policy': {
    choices: ['None', 'TieredReservation', 'Soft'],
    requiresArg: true,
    describe:
      'memoryReservationPolicy; Soft protects every request with memory.low alone, and is recommended',
  },
  protection: {
    choices: ['kubelet', 'safe'],
    requiresArg: true,
    describe: "Layout of memory.min and memory.low; safe also protects the system's services",
  },
} as const satisfies Record<string, Options>;

/** The environment variables with which a DaemonSet tells every command in its pod where the node is, each with its option. */
const NODE_VARIABLES = [
  ['NODEQOS_CGROUP_ROOT', 'cgroup-root', 'cgroupRoot'],
  ['NODEQOS_STATS', 'stats', 'stats'],
] as const;
/** These variables are used together or not at all, because the node's drop-ins must not be applied to a different main file. */
const KUBELET_VARIABLES = [
  ['NODEQOS_KUBELET_CONFIG', 'kubelet-config', 'kubeletConfig'],
  ['NODEQOS_KUBELET_CONFIG_DIR', 'kubelet-config-dir', 'kubeletConfigDir'],
] as const;

/**
 * Fills in missing options from the environment. The variables describe this node, so they are ignored if the command is about
 * any other. `areMounted` is added if the kubelet's files are the ones that the variables name.
 */
export function withNodeVariables(
  args: Readonly<Record<string, unknown>>,
  options: Readonly<Record<string, Options>>,
  env: Readonly<Record<string, string | undefined>>,
): Readonly<Record<string, unknown>> {
  const isAboutThisNode =
    args['root'] === '/' && args['offline'] !== true && (args['fromCluster'] ?? args['file']) === undefined;
  const namesOtherFiles = KUBELET_VARIABLES.some(
    ([variable, , key]) => args[key] !== undefined && args[key] !== env[variable],
  );
  const defaults = (isAboutThisNode ? [...NODE_VARIABLES, ...(namesOtherFiles ? [] : KUBELET_VARIABLES)] : [])
    .filter(
      ([variable, option, key]) =>
        option in options && args[key] === undefined && (env[variable] ?? '') !== '',
    )
    .map(([variable, , key]) => [key, env[variable]] as const);
  const all = { ...args, ...Object.fromEntries(defaults) };
  const areMounted = !namesOtherFiles && KUBELET_VARIABLES.some(([, , key]) => all[key] !== undefined);
  return areMounted ? { ...all, areMounted } : all;
}
