// How each platform starts its kubelet, after the sources that docs/reference/runtimes.md cites. The amounts fit the test machine,
// and differ from one layout and layer to the next, so that no stale or skipped one goes unnoticed.

export interface Layout {
  readonly platform: string;
  /** The name of the process. */
  readonly program?: string;
  /** KubeletConfigurations by path. The first also gets the fields that the test machine needs. */
  readonly files: Readonly<Record<string, object>>;
  readonly flags: readonly string[];
  /** What k3s publishes as its command line. */
  readonly k3sArguments?: readonly string[];
}

const EKS = '/etc/kubernetes/kubelet/config.json';
const rancher = (name: string): string => `/var/lib/rancher/${name}/agent/etc/kubelet.conf.d`;
const RANCHER_DEFAULTS = {
  evictionHard: { 'imagefs.available': '5%', 'nodefs.available': '5%' },
  evictionMinimumReclaim: { 'imagefs.available': '10%', 'nodefs.available': '10%' },
};
const K3S_KUBELET_ARGS = [
  'eviction-hard=memory.available<170Mi,nodefs.available<2%',
  'system-reserved=memory=90Mi',
];

export const LAYOUTS = {
  eks: {
    platform: 'eks',
    files: {
      [EKS]: {
        evictionHard: { 'memory.available': '100Mi', 'nodefs.available': '10%', 'nodefs.inodesFree': '5%' },
        kubeReserved: { cpu: '70m', memory: '255Mi' },
        kubeReservedCgroup: '/runtime',
        systemReservedCgroup: '/system',
      },
      [`${EKS}.d/40-nodeadm.conf`]: {
        evictionHard: { 'memory.available': '300Mi' },
        evictionSoft: { 'memory.available': '400Mi' },
        evictionSoftGracePeriod: { 'memory.available': '1m' },
        systemReserved: { memory: '50Mi' },
      },
    },
    flags: [`--config=${EKS}`, `--config-dir=${EKS}.d`],
  },
  gke: {
    platform: 'gke',
    files: {
      '/home/kubernetes/kubelet-config.yaml': {
        evictionHard: { 'memory.available': '6%', 'nodefs.available': '10%', 'pid.available': '10%' },
        kubeReserved: { cpu: '60m', memory: '400Mi' },
      },
    },
    flags: ['--config', '/home/kubernetes/kubelet-config.yaml'],
  },
  aks: {
    platform: 'aks',
    files: {},
    flags: [
      '--eviction-hard=memory.available<250Mi,nodefs.available<10%,nodefs.inodesFree<5%',
      '--kube-reserved=cpu=100m,memory=350Mi',
      '--enforce-node-allocatable=pods',
    ],
  },
  aksWithFile: {
    platform: 'aks',
    files: {
      '/etc/default/kubeletconfig.json': {
        evictionHard: { 'memory.available': '220Mi', 'nodefs.available': '10%' },
        kubeReserved: { memory: '100Mi' },
      },
    },
    flags: ['--config', '/etc/default/kubeletconfig.json', '--kube-reserved=cpu=100m,memory=320Mi'],
  },
  k3s: {
    platform: 'k3s',
    program: 'k3s-agent',
    files: {
      [`${rancher('k3s')}/00-k3s-defaults.conf`]: RANCHER_DEFAULTS,
      [`${rancher('k3s')}/20-cli-config-dir/own.conf`]: { kubeReserved: { memory: '110Mi' } },
    },
    flags: [`--config-dir=${rancher('k3s')}`, ...K3S_KUBELET_ARGS.map((one) => `--${one}`)],
    k3sArguments: [
      'agent',
      '--token',
      '********',
      ...K3S_KUBELET_ARGS.flatMap((one) => ['--kubelet-arg', one]),
    ],
  },
  rke2: {
    platform: 'rke2',
    files: { [`${rancher('rke2')}/00-rke2-defaults.conf`]: RANCHER_DEFAULTS },
    flags: [`--config-dir=${rancher('rke2')}`, '--kube-reserved=memory=130Mi'],
  },
} as const satisfies Record<string, Layout>;

/** What the test machine needs of a kubelet without any file. */
export function flagsOfMachine(port: number): readonly string[] {
  return [
    ...[
      `--port=${port}`,
      '--client-ca-file=/host/ca.crt',
      '--authorization-mode=AlwaysAllow',
      '--cgroup-driver=systemd',
    ],
    ...[
      '--fail-swap-on=false',
      '--cpu-cfs-quota=false',
      '--make-iptables-util-chains=false',
      '--runtime-request-timeout=10m',
    ],
  ];
}
