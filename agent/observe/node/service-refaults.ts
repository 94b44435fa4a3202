import { readCacheUse } from '#cgroup/memory-qos/need.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { serviceCgroups } from '#cgroup/tree/service-cgroups.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';

interface NodeWithServices {
  readonly layout: CgroupLayout;
  readonly kubelet: KubeletSettings;
  readonly machine: { readonly pageSizeBytes: number };
}

/**
 * The bytes of page cache that the system's services have read back, by top-level cgroup. Whether the services are protected
 * does not matter, since a node without protection is what the others are compared with.
 */
export function readServiceRefaults(
  tree: FileTree,
  { layout, kubelet, machine }: NodeWithServices,
): ReadonlyMap<string, bigint | undefined> {
  return new Map(
    serviceCgroups(tree, layout, kubelet).map((cgroup) => [
      cgroup,
      readCacheUse(tree, cgroup, machine.pageSizeBytes)?.refaultedBytes,
    ]),
  );
}
