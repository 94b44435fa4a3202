/** Debian's kernels, as User-mode Linux (`npm run test:uml`) and in qemu (`npm run test:kernel`). */
export const KERNELS = ['uml-6.1', 'uml-6.12', 'qemu-6.1', 'qemu-6.12'] as const;

export type KernelName = (typeof KERNELS)[number];

type Kernels = readonly KernelName[];

/** The default, for what nodeqos does alike on every kernel. */
export const FASTEST: Kernels = ['uml-6.12'];

/** For what may depend on the kernel's version. */
export const BOTH_VERSIONS: Kernels = ['uml-6.1', 'uml-6.12'];

/** For reclaim: of these kernels, only 6.12 in qemu has the multi-generational LRU. */
export const BOTH_LRUS: Kernels = ['qemu-6.12', 'uml-6.1'];

/** For what Debian's User-mode Linux lacks: PSI, fanotify permission events (a `Gate`), ns_last_pid, cpuset and hugetlb. */
export const FULL_KERNEL: Kernels = ['qemu-6.1'];

export const BOTH_FULL_KERNELS: Kernels = ['qemu-6.1', 'qemu-6.12'];
