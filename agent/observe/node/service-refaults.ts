import { readCacheUse } from '#cgroup/memory-qos/cache-use.ts';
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
 * The bytes of page cache that the system's services have refaulted, by top-level cgroup. They are read even if the services are not
 * protected, since an unprotected node is the baseline for comparisons.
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
