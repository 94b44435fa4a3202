import type { Pod, QosClass } from './pod.ts';

/** Processes of one cgroup below kubepods that the kernel's OOM killer killed since the tick before. */
export interface OomKill {
  /** The deepest cgroup that is still there and counted them. */
  readonly cgroup: string;
  readonly processes: number;
  readonly qosClass: QosClass;
  /** undefined: not known. */
  readonly pod: Pick<Pod, 'namespace' | 'name' | 'uid'> | undefined;
  readonly container: string | undefined;
  /** Whether a name was found by elimination, as the only pod or container without a cgroup. */
  readonly isInferred: boolean;
}
