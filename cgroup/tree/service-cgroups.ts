import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { directoriesIn, type FileTree } from './file-tree.ts';
import type { CgroupLayout } from './layout.ts';

/** The groups of services that systemd, EKS, Bottlerocket and Talos use. */
const SERVICE_GROUP = /^(?:system|runtime|podruntime)(?:\.slice)?$/;
/** systemd itself, without which no container starts or stops under its cgroup driver. */
const INIT_SCOPE = 'init.scope';
/** A kubelet or a container runtime, under systemd or OpenRC. */
const NODE_SERVICE =
  /^(?:openrc\.)?(?:kubelet|containerd|crio|k3s|k3s-agent|rke2-server|rke2-agent)(?:\.service|\.slice)?$/;

/**
 * The top-level cgroups that hold the kubelet, the runtime and the other system services. One that also holds kubepods is left
 * out, since the pods would share its protection.
 */
export function serviceCgroups(
  tree: FileTree,
  layout: CgroupLayout,
  kubelet: Pick<KubeletSettings, 'kubeReservedCgroup' | 'systemReservedCgroup'>,
): readonly string[] {
  const topOf = (cgroup: string | undefined): string | undefined => cgroup?.split('/')[0];
  const reserved = [kubelet.kubeReservedCgroup, kubelet.systemReservedCgroup].map((name) =>
    topOf(layout.reservedCgroup(name ?? '')),
  );
  const holdsServices = (cgroup: string): boolean =>
    cgroup === INIT_SCOPE ||
    SERVICE_GROUP.test(cgroup) ||
    reserved.includes(cgroup) ||
    [cgroup, ...directoriesIn(tree, cgroup)].some((name) => NODE_SERVICE.test(name));
  return directoriesIn(tree, '').filter(
    (cgroup) =>
      cgroup !== topOf(layout.kubepods) &&
      holdsServices(cgroup) &&
      tree.readFile(`${cgroup}/memory.low`).kind !== 'missing',
  );
}

/** The services and slices in a group of services. What a service nests below itself is its own business. */
export function servicesIn(tree: FileTree, cgroup: string): readonly string[] {
  const isGroup = !cgroup.includes('/') || cgroup.endsWith('.slice');
  return isGroup ? directoriesIn(tree, cgroup).map((name) => `${cgroup}/${name}`) : [];
}
