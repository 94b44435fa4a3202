/** Names of commands or options, by their heading in the help. */
import { recommendedOptions } from '#config/nodeqos/recommended.ts';
import { type AnyCommand, commandName } from './command.ts';
import { wrapLines } from './wrap.ts';

type Groups = Readonly<Record<string, readonly string[]>>;

const COMMAND_GROUPS: Groups = {
  'Inspect a node (read-only):': [
    'advise',
    'plan',
    'rank',
    'status',
    'explain',
    'top',
    'qos',
    'check',
    'doctor',
    'fleet',
    'trial',
  ],
  'Change a node:': ['apply', 'reset', 'run', 'unmark'],
  'Predict:': ['preempt', 'admit', 'taints', 'replay'],
  'Save or build a node to study:': ['capture', 'record', 'fake-tree', 'view'],
};

const OPTION_GROUPS: Groups = {
  'From a cluster, through kubectl:': [
    'from-cluster',
    'cluster',
    'context',
    'kubeconfig',
    'selector',
    'timeout',
  ],
  'From Prometheus:': ['prometheus', 'prometheus-token-file', 'prometheus-header-file', 'prometheus-cluster'],
  'Memory QoS overrides:': ['throttling-factor', 'reservation-policy', 'protection'],
  'Inputs:': ['pods', 'node', 'node-name', 'stats', 'offline', 'root', 'cgroup-root'],
  'Configuration:': ['profile', 'config', 'kubelet-config', 'kubelet-config-dir', 'kubelet-version'],
  'Machine:': ['memory-capacity', 'page-size', 'cgroup-driver'],
};

const START = `Start here:
  nodeqos demo                          A tour on a fake node; no cluster needed
  nodeqos plan --from-cluster NODE      What would Memory QoS write? Needs kubectl
  nodeqos rank --from-cluster NODE      Which pod would be evicted first?
  nodeqos run                           On a node: start the agent, in dry-run by default
  nodeqos preempt --cluster --pod FILE  Would this pod fit, and which pods would it preempt?
  nodeqos doctor                        On a node, before you install: what will work there?`;

/** By command: what an example does, and the arguments after the command's name. */
const EXAMPLES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  plan: {
    'A node of your cluster, with the recommended values': `--from-cluster worker-3 \\\n      ${recommendedOptions()}`,
    'From saved files': '--offline --node node.json --pods pods.json \\\n      --kubelet-config configz.json',
    'On the node: only what would change': '-o diff',
  },
  rank: {
    'A node of your cluster': '--from-cluster worker-3',
    'When its disk fills up': '--from-cluster worker-3 --signal nodefs.available',
    'From saved files': '--offline --pods pods.json --stats summary:summary.json',
  },
  status: { 'A node of your cluster': '--from-cluster worker-3', 'On the node, for a script': '-o json' },
  explain: {
    'A pod on a node of your cluster': 'db-0 -n shop --from-cluster worker-3',
    'On the node: why was it evicted, and what should its owner change?': 'shop/db-0 --evicted',
    'The same as a page, from a copy of the audit log':
      'shop/db-0 --audit-log audit.jsonl -o html > db-0.html',
  },
  trial: {
    'Through kubectl port-forward to your Prometheus': '--prometheus http://localhost:9090',
    'One namespace, behind a proxy':
      '--prometheus https://example.com/prometheus \\\n      --prometheus-token-file token -n shop',
  },
  advise: {
    'Every workload, based on the last week in Prometheus': '--prometheus http://localhost:9090',
    'A patch for kustomize': '--prometheus http://localhost:9090 -n shop -o patch > sizes.yaml',
    'A node of your cluster, based on one reading': '--from-cluster worker-3',
    "On the node, based on the agent's history": '--all',
    'After a load test of ten minutes': '--min-watched 10m',
  },
  fleet: {
    'Every node of your cluster': '--cluster',
    'One pool, with every value that would be written': '--selector pool=batch --writes',
    'Captured nodes': 'worker-1.tar.gz worker-2.tar.gz',
  },
  top: { 'On the node, twice a second': '--interval 500ms' },
  qos: { 'The output of kubectl get pods -A -o json': '--offline --pods pods.json' },
  check: {
    'The settings of a node of your cluster': '--from-cluster worker-3',
    "A kubelet's configuration, before you roll it out": 'config.yaml --kubelet-version 1.34',
    'The output of helm template or kubectl kustomize': 'manifests.yaml',
  },
  doctor: { 'On the node': '', 'A captured node': '--root node.tar.gz' },
  apply: {
    'Show the writes first': '--dry-run',
    'Write the values that nodeqos.yaml asks for': '',
    'On a tree made by hand; docs/reference/inputs.md has a recipe':
      '--root tree --pods pod.yaml --throttling-factor 0.8',
  },
  reset: {
    'Show what would be restored': '--dry-run',
    "Without a journal: write the kernel's defaults": '--neutral',
  },
  unmark: { 'After removing agents that could not clean up': '--api-kubeconfig admin.conf' },
  run: {
    'Log what one tick would do': '--once --dry-run',
    'Write the recommended values': `--enforce \\\n      ${recommendedOptions()}`,
  },
  preempt: {
    'Would it fit in your cluster?': '--cluster --pod deployment.yaml',
    'Why is it pending?': '--cluster --pod shop/checkout-7',
    'With the output of kubectl get nodes,pods,pdb,priorityclasses -A -o json':
      '--snapshot cluster.json --pod shop/checkout-7',
  },
  admit: { 'Would the node take one more pod?': '--pod new.yaml --node node.json --pods pods.json' },
  taints: {
    'Which pods would a new taint evict?': '--node node.json --pods pods.json --add repair:NoExecute',
  },
  replay: {
    'What would other thresholds have done?': 'night.jsonl --kubelet-config now.yaml --compare new.yaml',
  },
  capture: { 'On the node; read it anywhere with --root node.tar.gz': 'node.tar.gz' },
  record: { 'On the node, for replay': '--out night.jsonl --duration 8h' },
  view: { 'A captured node': 'node.tar.gz', 'A trace': 'night.jsonl --kubelet-config kubelet.yaml' },
  'fake-tree': {
    'usage.yaml has lines such as "shop/db-0/postgres: {current: 900Mi}"':
      '--pods pods.json --usage usage.yaml --dir fake-node',
  },
  demo: { 'Page through the tour': '| less' },
  completion: { 'Install it for bash': 'bash > ~/.local/share/bash-completion/completions/nodeqos' },
};

/** The page of `nodeqos --help`. */
export function overview(commands: readonly AnyCommand[], columns: number): string {
  const width = Math.max(...commands.map(({ signature }) => signature.length));
  const lines = new Map(
    commands.map((one) => [commandName(one), `  ${one.signature.padEnd(width)}  ${one.summary}`]),
  );
  const grouped = Object.values(COMMAND_GROUPS).flat();
  const groups = { ...COMMAND_GROUPS, 'Other:': [...lines.keys()].filter((name) => !grouped.includes(name)) };
  const paragraphs = [
    'nodeqos <command> [options]',
    'Memory QoS and node-pressure eviction for a cgroup v2 node.',
    START,
    ...Object.entries(groups).map(([title, names]) =>
      [title, ...names.flatMap((name) => lines.get(name) ?? [])].join('\n'),
    ),
    "nodeqos <command> --help shows a command's options and examples. nodeqos --version shows the version.",
  ];
  return wrapLines(paragraphs.join('\n\n'), columns);
}

/** The names of a command's options by heading. Options that are specific to the command, or required, come first. */
export function optionGroups({ options }: AnyCommand): Groups {
  const isShared = (name: string): boolean => name in options && options[name]?.demandOption !== true;
  const shared = Object.entries(OPTION_GROUPS).map(
    ([title, names]) => [title, names.filter(isShared)] as const,
  );
  const own = Object.keys(options).filter((name) => !shared.some(([, names]) => names.includes(name)));
  return { 'Options:': [...own, 'help', 'version'], ...Object.fromEntries(shared) };
}

/** The examples at the end of a command's help. They are never wrapped, so that they can be pasted. */
export function examples(command: AnyCommand): string {
  const name = commandName(command);
  const lines = Object.entries(EXAMPLES[name] ?? {}).map(([what, args]) =>
    `  # ${what}\n  nodeqos ${name} ${args}`.trimEnd(),
  );
  return ['Examples:', ...lines].join('\n');
}
