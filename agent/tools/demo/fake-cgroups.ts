import { isFinished } from '#agent/decide/pods/pod.ts';
import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import { memoryLimitBytes, memoryRequestBytes, podMemoryLimitBytes } from '#agent/decide/pods/resources.ts';
import { type Container, isStopped, type Pod } from '#agent/model/pod.ts';
import { sandboxId, stablePercentile } from '#agent/observe/pods/fake-identities.ts';
import { withParents } from '#agent/text/paths.ts';
import { compareBytewise } from '#cgroup/byte-order.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { RUNTIMES } from '#cgroup/tree/runtimes.ts';
import { greatest, KIB, MIB } from '#config/numbers/bytes.ts';
import type { FakeCgroup } from './cgroup-files.ts';
import type { MemoryUsage, UsageByContainer } from './memory-usage.ts';
import {
  addUsage,
  idleCache,
  NO_USAGE,
  plausibleUsage,
  usageOf,
  wholePages,
  withCacheReclaimed,
} from './memory-usage.ts';

/** The inputs from which a fake node's cgroups are built. */
export interface FakeCgroupInputs {
  /** The node's pods, with defaults and identities. */
  readonly pods: readonly Pod[];
  readonly layout: CgroupLayout;
  /** Usage of unlisted containers is derived from their requests and limits. */
  readonly usage: UsageByContainer;
  /** memory.max of the kubepods cgroup. */
  readonly kubepodsMaxBytes: bigint;
  /** memory.max of the reserved cgroups by their paths. */
  readonly reserved: ReadonlyMap<string, bigint>;
  /** Idle page cache fills the node up to this usage. */
  readonly filledToBytes?: bigint;
  /** No cgroup has any page cache left. */
  readonly isCacheReclaimed?: boolean;
}

/** The cgroup that is charged for a full node's page cache, like a login session that has copied large files. It has no protection. */
export const CACHE_FILLER = 'user.slice/session-1.scope';

const FIRST_PROCESS_ID = 2001;

/** The usage of a pod's sandbox: the pause process, and the kernel memory of its namespaces. */
const SANDBOX_USAGE = usageOf(40n * KIB, 0n, 280n * KIB);

/** The system's cgroups and their usage. */
const SYSTEM: readonly (readonly [string, MemoryUsage])[] = [
  ['init.scope', usageOf(6n * MIB, 2n * MIB, MIB)],
  ['system.slice/containerd.service', usageOf(96n * MIB, 120n * MIB, 24n * MIB)],
  ['system.slice/kubelet.service', usageOf(84n * MIB, 48n * MIB, 16n * MIB)],
  ['system.slice/sshd.service', usageOf(4n * MIB, 2n * MIB, MIB)],
  ['system.slice/systemd-journald.service', usageOf(12n * MIB, 60n * MIB, 4n * MIB)],
];

/**
 * The cgroups of a node that runs these pods, sorted bytewise by path, so parents precede their children. Memory limits are set as
 * the kubelet sets them (kubelet: ResourceConfigForPod, node container manager). Each parent's usage is the sum of its children's.
 */
export function fakeCgroups(inputs: FakeCgroupInputs): readonly FakeCgroup[] {
  const tree = new CgroupSums(inputs.isCacheReclaimed === true);
  for (const [cgroup, usage] of SYSTEM) {
    tree.addLeaf({ cgroup, usage, maxBytes: null, isContainer: false });
  }
  for (const [cgroup, bytes] of inputs.reserved) {
    tree.addCgroup(cgroup, bytes);
  }
  const { kubepods, burstable, besteffort } = inputs.layout;
  tree.addCgroup(kubepods, inputs.kubepodsMaxBytes);
  tree.addCgroup(burstable, null);
  tree.addCgroup(besteffort, null);
  for (const pod of inputs.pods) {
    if (!isFinished(pod)) {
      addPod(tree, pod, inputs);
    }
  }
  if (inputs.filledToBytes !== undefined) {
    const bytes = wholePages(greatest(0n, inputs.filledToBytes - rootUsage(tree.cgroups()).currentBytes));
    tree.addLeaf({ cgroup: CACHE_FILLER, usage: idleCache(bytes), maxBytes: null, isContainer: false });
  }
  return tree.cgroups();
}

/** The root cgroup's usage, which is the sum of its children's. */
export function rootUsage(cgroups: readonly FakeCgroup[]): MemoryUsage {
  return cgroups
    .filter(({ cgroup }) => !cgroup.includes('/'))
    .map(({ usage }) => usage)
    .reduce(addUsage, NO_USAGE);
}

/** The cgroups of the running containers, by `namespace/pod/container`. */
export function containerCgroups(pods: readonly Pod[], layout: CgroupLayout): ReadonlyMap<string, string> {
  return new Map(
    pods.flatMap((pod) => {
      const directory = pod.cgroupUid && layout.podCgroup(qosClassInForce(pod), pod.cgroupUid);
      return pod.containers.flatMap((container) => {
        const leaf = containerLeaf(container, layout);
        if (directory === undefined || leaf === undefined) return [];
        return [[`${pod.namespace}/${pod.name}/${container.name}`, `${directory}/${leaf}`] as const];
      });
    }),
  );
}

function addPod(tree: CgroupSums, pod: Pod, inputs: FakeCgroupInputs): void {
  const qosClass = qosClassInForce(pod);
  const directory =
    pod.cgroupUid === undefined ? undefined : inputs.layout.podCgroup(qosClass, pod.cgroupUid);
  if (directory === undefined) return;
  const limitBytes = podMemoryLimitBytes(pod);
  tree.addCgroup(directory, qosClass === 'BestEffort' ? null : limitBytes);
  const sandbox = sandboxLeaf(pod, inputs.layout);
  if (sandbox !== undefined) {
    tree.addLeaf({
      cgroup: `${directory}/${sandbox}`,
      usage: SANDBOX_USAGE,
      maxBytes: null,
      isContainer: false,
    });
  }
  for (const container of pod.containers) {
    const leaf = containerLeaf(container, inputs.layout);
    if (leaf !== undefined) {
      const maxBytes = memoryLimitBytes(container) ?? podLevelLimitBytes(pod, limitBytes);
      const usage = usageOfContainer(pod, container, maxBytes, inputs.usage);
      tree.addLeaf({ cgroup: `${directory}/${leaf}`, usage, maxBytes, isContainer: true });
    }
  }
}

/** The cgroup of the pod's sandbox, beside those of its containers; CRI-O drops it by default (drop_infra_ctr). */
function sandboxLeaf(pod: Pod, layout: CgroupLayout): string | undefined {
  const started = pod.containers.find(({ containerId }) => containerId !== undefined);
  const runtime = started?.containerId?.runtime ?? 'containerd';
  const hasPause = runtime !== 'other' && RUNTIMES[runtime].hasPauseContainer;
  return hasPause ? layout.containerLeafNames(runtime, sandboxId(pod))[0] : undefined;
}

function containerLeaf(container: Container, layout: CgroupLayout): string | undefined {
  const { containerId } = container;
  return containerId === undefined || isStopped(container)
    ? undefined
    : layout.containerLeafNames(containerId.runtime, containerId.id)[0];
}

/** A container without a memory limit inherits the pod-level limit, if there is one. */
function podLevelLimitBytes(pod: Pod, limitBytes: bigint | null): bigint | null {
  return pod.podLevel?.limits.has('memory') === true ? limitBytes : null;
}

function usageOfContainer(
  pod: Pod,
  container: Container,
  maxBytes: bigint | null,
  usage: UsageByContainer,
): MemoryUsage {
  const key = `${pod.namespace}/${pod.name}/${container.name}`;
  return usage.get(key) ?? plausibleUsage(memoryRequestBytes(container), maxBytes, stablePercentile(key));
}

type Leaf = Pick<FakeCgroup, 'cgroup' | 'usage' | 'maxBytes' | 'isContainer'>;

/** A tree of cgroups. Adding a leaf adds its usage and its task to all of its ancestors. */
class CgroupSums {
  private readonly byPath = new Map<string, FakeCgroup>();
  private readonly isCacheReclaimed: boolean;
  private nextProcessId = FIRST_PROCESS_ID;

  constructor(isCacheReclaimed: boolean) {
    this.isCacheReclaimed = isCacheReclaimed;
  }

  addCgroup(cgroup: string, maxBytes: bigint | null): void {
    for (const path of withParents(cgroup)) {
      const known = this.byPath.get(path);
      const isTarget = path === cgroup;
      this.byPath.set(path, {
        ...(known ?? emptyCgroup(path)),
        maxBytes: isTarget ? maxBytes : (known?.maxBytes ?? null),
      });
    }
  }

  addLeaf({ cgroup, usage: given, maxBytes, isContainer }: Leaf): void {
    const usage = this.isCacheReclaimed ? withCacheReclaimed(given, given.fileBytes) : given;
    this.addCgroup(cgroup, maxBytes);
    for (const path of withParents(cgroup)) {
      const known = this.byPath.get(path) ?? emptyCgroup(path);
      const isLeaf = path === cgroup;
      this.byPath.set(path, {
        ...known,
        usage: addUsage(known.usage, usage),
        tasks: known.tasks + 1,
        isContainer: isLeaf && isContainer,
        processIds: isLeaf ? [this.nextProcessId] : known.processIds,
      });
    }
    this.nextProcessId += 1;
  }

  cgroups(): readonly FakeCgroup[] {
    return [...this.byPath.values()].sort((a, b) => compareBytewise(a.cgroup, b.cgroup));
  }
}

function emptyCgroup(cgroup: string): FakeCgroup {
  return { cgroup, usage: NO_USAGE, maxBytes: null, isContainer: false, processIds: [], tasks: 0 };
}
