import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { directoriesIn, type FileTree } from './file-tree.ts';
import type { CgroupLayout } from './layout.ts';

/** The groups of services that systemd, EKS, Bottlerocket and Talos use. */
const SERVICE_GROUP = /^(?:system|runtime|podruntime)(?:\.slice)?$/;
/** The cgroup of systemd itself. Under the systemd driver, no container starts or stops without it. */
const INIT_SCOPE = 'init.scope';
/** A kubelet or a container runtime, under systemd or OpenRC. */
const NODE_SERVICE =
  /^(?:openrc\.)?(?:kubelet|containerd|crio|k3s|k3s-agent|rke2-server|rke2-agent)(?:\.service|\.slice)?$/;
/**
 * Slices that do not count: their services belong to logged-in users, to virtual machines and containers, or to nodeqos, which its
 * own unit protects.
 */
const OTHER_SLICES = ['user.slice', 'machine.slice', 'nodeqos.slice'];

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
    [cgroup, ...directoriesIn(tree, cgroup)].some((name) => NODE_SERVICE.test(name)) ||
    (!OTHER_SLICES.includes(cgroup) && isSliceWithService(tree, cgroup));
  return directoriesIn(tree, '').filter(
    (cgroup) =>
      cgroup !== topOf(layout.kubepods) &&
      holdsServices(cgroup) &&
      tree.readFile(`${cgroup}/memory.low`).kind !== 'missing',
  );
}

/**
 * Searches nested slices too, since systemd puts the instances of a template, and any slice with a dash in its name, one level
 * further down.
 */
function isSliceWithService(tree: FileTree, cgroup: string): boolean {
  return (
    cgroup.endsWith('.slice') &&
    directoriesIn(tree, cgroup).some(
      (name) => name.endsWith('.service') || isSliceWithService(tree, `${cgroup}/${name}`),
    )
  );
}

/** The services and slices in a group of services. Cgroups that a service creates below itself are not listed. */
export function servicesIn(tree: FileTree, cgroup: string): readonly string[] {
  const isGroup = !cgroup.includes('/') || cgroup.endsWith('.slice');
  return isGroup ? directoriesIn(tree, cgroup).map((name) => `${cgroup}/${name}`) : [];
}
