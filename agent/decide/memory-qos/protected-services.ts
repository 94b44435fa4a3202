import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { serviceCgroups } from '#cgroup/tree/service-cgroups.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { PlanInputs } from './plan-inputs.ts';

export type ServiceNode = Pick<PlanInputs, 'policy' | 'layout' | 'kubelet'>;

/** The top-level cgroups whose services the policy protects. `tree` is undefined offline. */
export function protectedServices(node: ServiceNode, tree: FileTree | undefined): readonly string[] {
  return wantsServices(node, tree) ? serviceCgroups(tree, node.layout, node.kubelet) : [];
}

export function missingServicesWarnings(node: ServiceNode, tree: FileTree | undefined): readonly Warning[] {
  const message =
    "the system's services are not protected, since there is no top-level cgroup for them, such as system.slice; name theirs as the kubelet's systemReservedCgroup, or set memoryQos.protectServices: false";
  const isMissing = wantsServices(node, tree) && protectedServices(node, tree).length === 0;
  return isMissing ? [warning('services-not-found', message)] : [];
}

/** Services need protection only if kubepods exists, since otherwise no protected pod can squeeze them. */
function wantsServices({ policy, layout }: ServiceNode, tree: FileTree | undefined): tree is FileTree {
  return policy.scheme.protectsServices && tree?.inodeOf(layout.kubepods) !== undefined;
}
