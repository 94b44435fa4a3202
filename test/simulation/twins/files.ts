import type { NodeRoot } from '#agent/observe/node/root.ts';
import type { FileRead, FileTree } from '#cgroup/tree/file-tree.ts';
import { parentOf, type SimNode } from '#test/fakes/simulation/sim-node.ts';
import type { TwinKernel } from './kernel.ts';
import { bytesOf, type PodWorkload } from './workload.ts';

interface Charge {
  readonly heldMi: number;
  readonly activeMi: number;
  readonly inactiveMi: number;
}

/** /proc and the cgroup mount of the model, for the agent's own reader. */
export function twinRoot(node: SimNode, kernel: TwinKernel): NodeRoot {
  const inodeOf = (path: string) => (path === '' ? 1n : node.limitsOf(path)?.inode);
  const files: FileTree = {
    readFile: (path) => read(procFile(path, kernel)),
    readDirectory: () => ({ kind: 'missing' }),
    inodeOf: () => undefined,
    nameOf: (path) => `/${path}`,
  };
  const cgroups: FileTree = {
    readFile: (path) => {
      const [name, file] = [parentOf(path), path.slice(path.lastIndexOf('/') + 1)];
      if (name === '') return read(file === 'memory.stat' ? rootStat(kernel) : undefined);
      if (name === node.layout.kubepods)
        return read(memoryFile(file, ofPods(kernel), kernel.podsLimitMi, kernel.reclaimedPages.kubepods));
      const pod =
        kernel.pods.find(({ cgroup }) => cgroup.cgroup === name) ??
        kernel.pods.find(({ cgroup }) => cgroup.containerRuns && cgroup.container === name);
      return read(pod && podFile(file, pod));
    },
    readDirectory: (path) => {
      if (inodeOf(path) === undefined) return { kind: 'missing' };
      const directories = node.childrenOf(path).map((child) => child.slice(child.lastIndexOf('/') + 1));
      return { kind: 'read', directories, files: [] };
    },
    inodeOf,
    nameOf: (path) => `/sys/fs/cgroup/${path}`,
  };
  return { kind: 'folder', name: 'the simulation', files, cgroups, isFake: true };
}

function read(text: string | undefined): FileRead {
  return text === undefined ? { kind: 'missing' } : { kind: 'read', text: `${text}\n` };
}

function procFile(path: string, kernel: TwinKernel): string | undefined {
  switch (path) {
    case 'proc/meminfo':
      return [
        meminfoLine('MemTotal', kernel.node.capacityMi),
        meminfoLine('MemAvailable', kernel.obtainableMi('node')),
        meminfoLine('AnonPages', kernel.system.heldMi + kernel.ofPods('heldMi')),
        meminfoLine('SUnreclaim', kernel.ownMi),
        meminfoLine('SwapTotal', 0),
      ].join('\n');
    case 'proc/vmstat':
      return `allocstall_normal 0\npgscan_kswapd ${kernel.reclaimedPages.node}`;
    case 'proc/pressure/memory': {
      const line = `avg10=0.00 avg60=0.00 avg300=0.00 total=${kernel.stallUs}`;
      return `some ${line}\nfull ${line}`;
    }
    default:
      return undefined;
  }
}

function meminfoLine(key: string, mi: number): string {
  return `${key}: ${bytesOf(mi) / 1024} kB`;
}

function podFile(file: string, pod: PodWorkload): string | undefined {
  const { isPopulated, isFrozen, containerRuns } = pod.cgroup;
  if (file === 'cgroup.events') return `populated ${Number(isPopulated)}\nfrozen ${Number(isFrozen)}`;
  if (file === 'pids.current') return containerRuns ? '2' : '1';
  return memoryFile(file, pod, pod.limitMi, 0);
}

function memoryFile(file: string, charge: Charge, limitMi: number, limitHits: number): string | undefined {
  switch (file) {
    case 'memory.current':
      return String(bytesOf(charge.heldMi) + bytesOf(charge.activeMi) + bytesOf(charge.inactiveMi));
    case 'memory.stat':
      return stat(charge);
    case 'memory.min':
    case 'memory.low':
      return '0';
    case 'memory.max':
      return limitMi === Infinity ? 'max' : String(bytesOf(limitMi));
    case 'memory.events':
    case 'memory.events.local':
      return `low 0\nhigh 0\nmax ${limitHits}\noom 0\noom_kill 0`;
    default:
      return undefined;
  }
}

function stat({ heldMi, activeMi, inactiveMi }: Charge): string {
  const [active, inactive] = [bytesOf(activeMi), bytesOf(inactiveMi)];
  return `anon ${bytesOf(heldMi)}\nfile ${active + inactive}\nshmem 0\nactive_file ${active}\ninactive_file ${inactive}\nslab_reclaimable 0`;
}

function rootStat(kernel: TwinKernel): string {
  const pods = ofPods(kernel);
  const { node, kubepods, limit } = kernel.reclaimedPages;
  return `${stat({ ...pods, heldMi: pods.heldMi + kernel.system.heldMi })}\npgsteal ${node + kubepods + limit}`;
}

function ofPods(kernel: TwinKernel): Charge {
  return {
    heldMi: kernel.ofPods('heldMi'),
    activeMi: kernel.ofPods('activeMi'),
    inactiveMi: kernel.ofPods('inactiveMi'),
  };
}
