// k3s and RKE2 give their kubelet no main file, only drop-ins in their data directory and the flags of `kubelet-arg`. They hide
// their command line, but publish it on the Node, merged with their configuration file. docs/reference/runtimes.md cites the sources.
import { asRecord, asString, type PlainRecord, type PlainValue } from '../text/plain-value.ts';
import { type KubeletFlags, parseKubeletFlags } from './flags.ts';

export const RANCHER_DISTRIBUTIONS = ['k3s', 'rke2'] as const;
export type RancherDistribution = (typeof RANCHER_DISTRIBUTIONS)[number];

/** The systemd units of a server and of an agent. Both run a kubelet. */
export const RANCHER_UNITS: Readonly<Record<RancherDistribution, readonly string[]>> = {
  k3s: ['k3s.service', 'k3s-agent.service'],
  rke2: ['rke2-server.service', 'rke2-agent.service'],
};

const DROP_INS = '/etc/kubelet.conf.d';

/** What k3s or RKE2 has published on its Node. */
export interface RancherNode {
  readonly distribution: RancherDistribution;
  /** undefined if no data directory is configured. */
  readonly dataDir: string | undefined;
  /** The flags that the kubelet gets from `kubelet-arg`, each as `--name=value`. */
  readonly kubeletArguments: readonly string[];
}

function argumentsAnnotation(distribution: RancherDistribution): string {
  return `${distribution}.io/node-args`;
}

/** The directory with the kubelet's kubeconfig and, in `etc/kubelet.conf.d`, its drop-ins. */
export function agentDirectory({ distribution, dataDir }: Omit<RancherNode, 'kubeletArguments'>): string {
  const segments = (dataDir ?? `/var/lib/rancher/${distribution}`).split('/');
  return `/${[...segments.filter((one) => one !== '' && one !== '.'), 'agent'].join('/')}`;
}

/** The kubelet's drop-in directory. k3s and RKE2 also copy any `config` or `config-dir` from `kubelet-arg` into it. */
export function dropInDirectory(node: Omit<RancherNode, 'kubeletArguments'>): string {
  return `${agentDirectory(node)}${DROP_INS}`;
}

/** The distribution that rewrites this drop-in at every start; undefined for any other file. */
export function distributionOwning(file: string | undefined): RancherDistribution | undefined {
  return RANCHER_DISTRIBUTIONS.find((name) => file?.endsWith(`/00-${name}-defaults.conf`));
}

/** The root of the embedded containerd, if these drop-ins are in a data directory of k3s or RKE2. */
export function embeddedRuntimeRoot(dropInDir: string | undefined): string | undefined {
  return dropInDir?.endsWith(`/agent${DROP_INS}`) === true
    ? `${dropInDir.slice(0, -DROP_INS.length)}/containerd`
    : undefined;
}

/** Parses the kubelet flags in `kubelet-arg`. */
export function rancherFlags(node: RancherNode): KubeletFlags {
  const source = `the Node's annotation ${argumentsAnnotation(node.distribution)}`;
  return parseKubeletFlags(source, node.kubeletArguments);
}

/** Reads a Node's annotations; undefined for a Node of any other distribution. */
export function rancherNodeOf(annotations: PlainRecord): RancherNode | undefined {
  for (const distribution of RANCHER_DISTRIBUTIONS) {
    const published = jsonOf(annotations[argumentsAnnotation(distribution)]);
    if (!Array.isArray(published)) continue;
    const words = published.filter((word) => typeof word === 'string');
    const environment = asRecord(jsonOf(annotations[`${distribution}.io/node-env`]));
    return {
      distribution,
      dataDir:
        dataDirOption(words) ?? dataDirVariable(environment?.[`${distribution.toUpperCase()}_DATA_DIR`]),
      kubeletArguments: kubeletArguments(optionValues(words, ['kubelet-arg'])),
    };
  }
  return undefined;
}

/** The last `--data-dir` of a command line. */
export function dataDirOption(words: readonly string[]): string | undefined {
  return optionValues(words, ['data-dir', 'd']).at(-1);
}

/**
 * The data directory from K3S_DATA_DIR or RKE2_DATA_DIR. Older releases set that variable themselves, to the subdirectory with
 * their unpacked binaries, so that suffix is removed.
 */
function dataDirVariable(value: PlainValue | undefined): string | undefined {
  return asString(value)?.replace(/\/data\/[0-9a-f]{64}$/, '');
}

function jsonOf(annotation: PlainValue | undefined): PlainValue | undefined {
  try {
    return JSON.parse(asString(annotation) ?? 'null') as PlainValue;
  } catch {
    // Ignore an invalid annotation. If a setting is missed this way, the Node's allocatable memory still reveals it.
    return undefined;
  }
}

/**
 * The values of an option with one or two dashes. The annotation splits every word of the form `--name=value` in two, even where
 * that word is itself the value of an option, so such a value is joined again.
 */
function optionValues(words: readonly string[], names: readonly string[]): readonly string[] {
  return words.flatMap((word, index) => {
    const [, name = '', inline] = /^--?([\w-]+)(?:=(.*))?$/s.exec(word) ?? [];
    if (!names.includes(name)) return [];
    const [value, rest] = inline === undefined ? words.slice(index + 1, index + 3) : [inline];
    if (value === undefined) return [];
    const wasSplit = /^--[^=]+$/.test(value) && rest !== undefined && !/^--?[a-z]/i.test(rest);
    return wasSplit ? `${value}=${rest}` : value;
  });
}

/** A flag without a value is true. `name+=value` comes after the flag's other values, and `name-=value` before them. */
function kubeletArguments(values: readonly string[]): readonly string[] {
  const flags: string[] = [];
  for (const value of values) {
    const [, name = '', position, text = 'true'] = /^-*([^=]*?)([-+]*)(?:=(.*))?$/s.exec(value) ?? [];
    if (position?.endsWith('-') === true) flags.unshift(`--${name}=${text}`);
    else flags.push(`--${name}=${text}`);
  }
  return flags;
}
