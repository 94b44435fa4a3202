/** A container runtime that a kubelet talks to. */
interface Runtime {
  readonly title: string;
  /** Under the systemd driver a container's cgroup is `PREFIX-ID.scope`. */
  readonly prefix: string;
  /** Under cgroupfs a container's cgroup is named after its ID. Whether this runtime may also put its prefix before the ID. */
  readonly mayPrefixDirectories: boolean;
  /** Whether each pod has a pause container, in a cgroup beside the others. */
  readonly hasPauseContainer: boolean;
  readonly socket: string;
  readonly service: string;
}

/**
 * The runtimes by the scheme of their container IDs, most common first. A test checks the units and the polkit rule against this
 * table.
 */
export const RUNTIMES = {
  containerd: {
    title: 'containerd',
    prefix: 'cri-containerd',
    mayPrefixDirectories: false,
    hasPauseContainer: true,
    socket: '/run/containerd/containerd.sock',
    service: 'containerd.service',
  },
  'cri-o': {
    title: 'CRI-O',
    prefix: 'crio',
    mayPrefixDirectories: true,
    hasPauseContainer: false,
    socket: '/run/crio/crio.sock',
    service: 'crio.service',
  },
  docker: {
    title: 'cri-dockerd',
    prefix: 'docker',
    mayPrefixDirectories: false,
    hasPauseContainer: true,
    socket: '/run/cri-dockerd.sock',
    service: 'cri-docker.service',
  },
} as const satisfies Readonly<Record<string, Runtime>>;

export type ContainerRuntime = keyof typeof RUNTIMES | 'other';

/** The runtime of an ID such as `containerd://…`, by its scheme. */
export function runtimeOfScheme(scheme: string): ContainerRuntime {
  return Object.hasOwn(RUNTIMES, scheme) ? (scheme as ContainerRuntime) : 'other';
}

/** The sockets of distributions that bring their own containerd. RKE2 uses the same one as k3s. */
const BUNDLED_SOCKETS = {
  k3s: '/run/k3s/containerd/containerd.sock',
  microk8s: '/var/snap/microk8s/common/run/containerd.sock',
  k0s: '/run/k0s/containerd.sock',
};

/** The runtimes' default socket paths, most likely first. */
export const DEFAULT_SOCKETS: readonly { readonly path: string; readonly runtime: string }[] = [
  ...Object.values(RUNTIMES).map(({ socket, title }) => ({ path: socket, runtime: title })),
  ...Object.entries(BUNDLED_SOCKETS).map(([name, path]) => ({ path, runtime: `containerd of ${name}` })),
];

/** The names of the runtimes and distributions in DEFAULT_SOCKETS. */
export const SOCKET_OWNERS: readonly string[] = [
  ...Object.values(RUNTIMES).map(({ title }) => title),
  ...Object.keys(BUNDLED_SOCKETS),
];

/** Whether a systemd unit is the scope of a container. */
export function isContainerScope(unit: string): boolean {
  const [, prefix] = /^(.+)-[0-9a-f]{64}\.scope$/.exec(unit) ?? [];
  return Object.values(RUNTIMES).some((runtime) => runtime.prefix === prefix);
}

/** Whether this is the cgroup of conmon, CRI-O's container monitor. Its name contains the container's ID too. */
export function isMonitor(cgroupName: string): boolean {
  return cgroupName.includes('conmon');
}

/** Under systemd, crun leaves a container's scope to systemd and runs the container in this child of it. */
export const CRUN_SUBGROUP = 'container';

/** A top-level cgroup that contains the virtual machines of Kata Containers, unless `sandbox_cgroup_only` is set. */
export const KATA_OVERHEAD = 'kata_overhead';
