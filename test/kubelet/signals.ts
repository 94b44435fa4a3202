import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { KUBELET_URL, type KubeletNode, NODEQOS } from './kubelet-node.ts';
import { type FilesystemStats, MIB, type Summary } from './objects.ts';

interface Reading {
  readonly signal: string;
  readonly available: number;
  readonly capacity: number;
}

/** The node does not stand still between two readings, so they are taken again if they are apart. A wrong formula stays apart. */
const ATTEMPTS = 8;

/** The command's own memory counts too, so it stays alive until the kubelet has measured again, which it does every 10 s. */
const STATUS_AND_SUMMARY = `
cat >/run/at-exit.cjs <<EOF
process.on('exit', () => require('node:child_process').execSync('sleep 11; busybox wget -qO /host/summary.json ${KUBELET_URL}/stats/summary'));
EOF
NODE_OPTIONS=--require=/run/at-exit.cjs ${NODEQOS} status --pods /host/pods.json -o json`;

function tolerance(signal: string): number {
  if (signal === 'memory.available') return 24 * MIB;
  return /pid|inodes/.test(signal) ? 12 : MIB;
}

/** The eviction signals of a summary, as the kubelet derives them. */
function kubeletReadings(node: Summary['node']): readonly Reading[] {
  const memory = (
    signal: string,
    { availableBytes, workingSetBytes }: Summary['node']['memory'],
  ): Reading => ({ signal, available: availableBytes, capacity: availableBytes + workingSetBytes });
  const disk = (name: string, fs: FilesystemStats): readonly Reading[] => [
    { signal: `${name}.available`, available: fs.availableBytes, capacity: fs.capacityBytes },
    { signal: `${name}.inodesFree`, available: fs.inodesFree, capacity: fs.inodes },
  ];
  return [
    memory('memory.available', node.memory),
    ...node.systemContainers
      .filter(({ name }) => name === 'pods')
      .map((pods) => memory('allocatableMemory.available', pods.memory)),
    ...disk('nodefs', node.fs),
    ...disk('imagefs', node.runtime.imageFs),
    {
      signal: 'pid.available',
      available: node.rlimit.maxpid - node.rlimit.curproc,
      capacity: node.rlimit.maxpid,
    },
  ];
}

/** The signals on which `nodeqos status`, which reads the node itself, never agreed with /stats/summary. */
export async function signalDifferences(node: KubeletNode): Promise<readonly string[]> {
  const agreed = new Set<string>();
  for (let attempt = 1; ; attempt += 1) {
    const { signals } = JSON.parse(await node.machine.succeed(STATUS_AND_SUMMARY)) as {
      readonly signals: readonly Reading[];
    };
    const summary = JSON.parse(readFileSync(join(node.machine.shared, 'summary.json'), 'utf8')) as Summary;
    const differences = kubeletReadings(summary.node).flatMap((theirs) => {
      const ours = signals.find(({ signal }) => signal === theirs.signal);
      if (
        ours?.capacity === theirs.capacity &&
        Math.abs(ours.available - theirs.available) <= tolerance(ours.signal)
      )
        agreed.add(ours.signal);
      return agreed.has(theirs.signal)
        ? []
        : [`the kubelet has ${JSON.stringify(theirs)}, nodeqos ${JSON.stringify(ours)}`];
    });
    if (differences.length === 0 || attempt === ATTEMPTS) return differences;
  }
}
