// Where the platforms keep the kubelet's configuration. The chart mounts the same paths; docs/reference/runtimes.md cites their sources.
import { type KubeletFlags, parseKubeletFlags } from './flags.ts';

export interface PlatformPaths {
  readonly file?: string;
  readonly dropInDir?: string;
}

/** By the chart's value `platform`. */
export const PLATFORMS = {
  kubeadm: { file: '/var/lib/kubelet/config.yaml' },
  eks: { file: '/etc/kubernetes/kubelet/config.json', dropInDir: '/etc/kubernetes/kubelet/config.json.d' },
  gke: { file: '/home/kubernetes/kubelet-config.yaml' },
  aks: { file: '/etc/default/kubeletconfig.json' },
  k3s: { dropInDir: '/var/lib/rancher/k3s/agent/etc/kubelet.conf.d' },
  rke2: { dropInDir: '/var/lib/rancher/rke2/agent/etc/kubelet.conf.d' },
} as const satisfies Record<string, PlatformPaths>;

/** The platform that has this file or drop-in directory. */
export function platformOf(path: string): string | undefined {
  const plain = path.replace(/\/+$/, '');
  return Object.entries<PlatformPaths>(PLATFORMS).find(([, paths]) =>
    [paths.file, paths.dropInDir].includes(plain),
  )?.[0];
}

/** k3s runs the kubelet inside its own process and hides its command line, but publishes it on the Node, configuration file included. */
export const K3S_ARGUMENTS = 'k3s.io/node-args';

/** The flags that k3s passes to its kubelet. It copies a `config` or `config-dir` among them into its own drop-ins. */
export function k3sKubeletFlags(k3sArguments: readonly string[]): KubeletFlags {
  const args = k3sArguments
    .filter((_, index) => k3sArguments[index - 1] === '--kubelet-arg')
    .map((argument) => `--${argument.replace(/^-+/, '')}`);
  const { file, fields } = parseKubeletFlags(`the Node's annotation ${K3S_ARGUMENTS}`, args);
  return { file, fields, configDir: PLATFORMS.k3s.dropInDir };
}
