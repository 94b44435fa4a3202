import type { PlainRecord } from '#config/text/plain-value.ts';
import { BuiltNode, MI, runningPod } from './built-node.ts';

/** The memory of a node's container and of its host of 16Gi, in Mi. */
export interface ContainerMemory {
  readonly limit?: number;
  readonly anon: number;
  /** Inactive page cache. */
  readonly cache?: number;
  readonly kernel?: number;
  /** The host's MemAvailable. */
  readonly host?: number;
}

/** Gives the root cgroup the files that it has in a container. The host's kernel holds 1Gi. */
export function setMemory(
  node: BuiltNode,
  { limit, anon, cache = 0, kernel = 0, host = 10_000 }: ContainerMemory,
): void {
  node.write({
    'proc/meminfo': `MemTotal: 16777216 kB\nMemAvailable: ${host * 1024} kB\nSUnreclaim: 1048576 kB\nSwapTotal: 0 kB\n`,
    'sys/fs/cgroup/memory.current': `${(anon + cache + kernel) * MI}\n`,
    'sys/fs/cgroup/memory.stat': `anon ${anon * MI}\nfile ${cache * MI}\ninactive_file ${cache * MI}\nactive_file 0\n`,
    'sys/fs/cgroup/memory.max': limit === undefined ? 'max\n' : `${limit * MI}\n`,
    'sys/fs/cgroup/memory.high': 'max\n',
    'sys/fs/cgroup/memory.min': '0\n',
    'sys/fs/cgroup/memory.low': '0\n',
  });
}

/** A node that is a container, with one pod, `web`, that is above its request. */
export async function nestedNode(memory: ContainerMemory, kubelet: PlainRecord = {}): Promise<BuiltNode> {
  const status = {
    containerStatuses: [{ name: 'app', containerID: 'containerd://c1', state: { running: {} } }],
  };
  const node = await BuiltNode.of({
    pods: [runningPod('web', '100Mi', { status })],
    usage: { 'web/app': '600Mi' },
    kubelet,
  });
  setMemory(node, memory);
  return node;
}
