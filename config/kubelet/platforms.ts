// Where the platforms keep the kubelet's configuration. The chart mounts the same paths; docs/reference/runtimes.md cites their sources.

export interface PlatformPaths {
  readonly file?: string;
  readonly dropInDir?: string;
}

/** The paths for each value of `platform` in the Helm chart. */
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
