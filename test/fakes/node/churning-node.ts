import { renameSync, rmSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import { MEMORY_FILES } from '#cgroup/tree/memory-files.ts';
import type { LiveCgroups } from '#cgroup/write/journal.ts';
import { LiveKernel } from '../kernel/live-kernel.ts';
import type { SimRandom } from '../simulation/sim-random.ts';
import { NodeFolder } from './node-folder.ts';

export const BOOT_ID = '11111111-2222-4333-8444-555555555555';

const CAPACITY_MI = 4096;
const SYSTEM_MI = 1024;
const THRESHOLD_MI = 512;
const IDLE_POD_MI = 32;

export interface ChurningPod {
  readonly name: string;
  readonly uid: string;
  readonly isGuaranteed: boolean;
  readonly id: string;
  readonly cgroup: string;
  readonly container: string;
}

interface Options {
  readonly pods: number;
  readonly random: SimRandom;
  /** The time from `cgroup.kill` until the processes exit. */
  readonly diesInMs: () => number;
}

/** A node with a kernel, on which one pod after another causes a shortage and is replaced. */
export class ChurningNode extends NodeFolder {
  readonly kernel = new LiveKernel(this);
  /** By `cgroup/file`: the value of each limit before an agent wrote it, and the inode of its cgroup. */
  readonly originals = new Map<string, { readonly inode: bigint; readonly text: string }>();
  pods: ChurningPod[] = [];
  /** Killed pods do not exit before this has resolved. */
  deathsWaitFor: Promise<unknown> = Promise.resolve();
  readonly #options: Options;
  /** Includes those that were replaced. */
  readonly #allPods: ChurningPod[] = [];

  constructor(options: Options) {
    super(
      { 'memory.stat': '' },
      {
        'proc/meminfo': `MemTotal: ${CAPACITY_MI * 1024} kB\nMemAvailable: 1048576 kB\n`,
        'proc/sys/kernel/random/boot_id': `${BOOT_ID}\n`,
      },
    );
    this.#options = options;
    for (const cgroup of TIERS) this.#makeCgroup(cgroup);
    this.#makeCgroup('system', SYSTEM_MI);
    this.setPolicy(0.9);
    this.configure('');
    for (let index = 0; index < options.pods; index += 1) this.#addPod();
    this.#publishPods();
  }

  /** Writes the kubelet's configuration. Another factor changes memory.high of every Burstable container. */
  setPolicy(factor: number, policy: 'None' | 'TieredReservation' = 'TieredReservation'): void {
    this.write(
      'var/lib/kubelet/config.yaml',
      `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
featureGates: {MemoryQoS: true}
memoryThrottlingFactor: ${factor}
memoryReservationPolicy: ${policy}
evictionHard: {memory.available: ${THRESHOLD_MI}Mi}
`,
    );
  }

  /** Writes nodeqos.yaml. */
  configure(yaml: string): void {
    const head = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\nlisten: none\n';
    this.write('etc/nodeqos/nodeqos.yaml', `${head}${yaml}`);
  }

  /** Grows a random Burstable pod until memory is short. Evicting that pod ends the shortage. */
  causeShortage(): ChurningPod {
    const { kernel } = this;
    const hog = this.#options.random.pick(this.pods.filter(({ isGuaranteed }) => !isGuaranteed));
    if (hog === undefined) throw new Error('the node has no Burstable pod');
    const othersMi = kernel.usedMib() - kernel.usedMib(hog.container);
    kernel.use(hog.container, CAPACITY_MI - othersMi - THRESHOLD_MI / 2);
    return hog;
  }

  get isShort(): boolean {
    return CAPACITY_MI - this.kernel.usedMib() < THRESHOLD_MI;
  }

  /** The names of the pods that were killed, in order. */
  get killed(): readonly string[] {
    const nameOf = (path: string) =>
      this.#allPods.find(({ cgroup }) => path.startsWith(cgroup))?.name ?? path;
    return [...new Set(this.kernel.killed.map(nameOf))];
  }

  /** Removes a pod with its cgroups, and starts a new one. */
  replace(pod: ChurningPod): void {
    this.pods = this.pods.filter((other) => other !== pod);
    rmSync(join(this.mount, pod.cgroup), { recursive: true });
    for (const key of this.originals.keys()) {
      if (key.startsWith(`${pod.cgroup}/`)) this.originals.delete(key);
    }
    this.#addPod();
    this.#publishPods();
  }

  /** Recreates a pod's cgroups under the same names, as a new sandbox does. */
  remake({ cgroup, container }: ChurningPod): void {
    const old = this.scratch.path('old');
    // The old ones are removed last, so that their inode numbers are not reused.
    renameSync(join(this.mount, cgroup), old);
    this.#makeCgroup(cgroup);
    this.#makeCgroup(container, IDLE_POD_MI);
    rmSync(old, { recursive: true });
    this.kernel.look();
  }

  get liveCgroups(): LiveCgroups {
    const tree = diskTree(this.mount);
    return { bootId: BOOT_ID, inodeOf: (cgroup) => tree.inodeOf(cgroup) };
  }

  /** The limits that differ from their originals, as `cgroup/file`. */
  changed(): string[] {
    return [...this.originals]
      .filter(([key, { text }]) => this.read(`sys/fs/cgroup/${key}`) !== text)
      .map(([key]) => key);
  }

  /**
   * The kernel takes a limit in one step. A plain file is written and then truncated, and an agent that is killed in between
   * leaves the tail of a longer value behind the new one. This cuts it off.
   */
  finishWrites(): void {
    for (const key of this.originals.keys()) {
      const text = this.read(`sys/fs/cgroup/${key}`);
      const length = text.indexOf('\n') + 1;
      if (length > 0 && length < text.length) truncateSync(join(this.mount, key), length);
    }
  }

  override remove(): void {
    this.kernel.stop();
    super.remove();
  }

  #addPod(): void {
    const number = this.#allPods.length + 1;
    const uid = `00000000-0000-4000-8000-${String(number).padStart(12, '0')}`;
    const isGuaranteed = number % 5 === 0;
    const id = String(number).padStart(64, '0');
    const cgroup = `${isGuaranteed ? KUBEPODS : BURSTABLE}/pod${uid}`;
    const pod = { name: `p${number}`, uid, isGuaranteed, id, cgroup, container: `${cgroup}/${id}` };
    this.pods.push(pod);
    this.#allPods.push(pod);
    this.#makeCgroup(cgroup);
    this.#makeCgroup(pod.container, IDLE_POD_MI);
    this.kernel.dies(cgroup, async () => {
      await this.deathsWaitFor;
      await sleep(this.#options.diesInMs(), undefined, { ref: false });
    });
  }

  /** Only a leaf has processes and usage of its own. */
  #makeCgroup(cgroup: string, ownMi = 0): void {
    const write = (file: string, text: string) => this.write(`sys/fs/cgroup/${cgroup}/${file}`, text);
    write('memory.max', 'max\n');
    write('memory.current', `${ownMi * 2 ** 20}\n`);
    write('memory.stat', `anon ${ownMi * 2 ** 20}\ninactive_file 0\n`);
    write('cgroup.kill', '');
    write('cgroup.procs', ownMi > 0 ? '12\n' : '');
    write('cgroup.events', 'populated 1\nfrozen 0\n');
    const inode = statSync(join(this.mount, cgroup), { bigint: true }).ino;
    for (const file of MEMORY_FILES) {
      const text = this.#options.random.pick(OLD_VALUES[file]) ?? '';
      write(file, text);
      this.originals.set(`${cgroup}/${file}`, { inode, text });
    }
  }

  #publishPods(): void {
    this.kernel.look();
    const items = this.pods.map(podObject);
    this.write('pods.json', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  }
}

const KUBEPODS = 'kubepods';
const BURSTABLE = `${KUBEPODS}/burstable`;
const TIERS = [KUBEPODS, BURSTABLE, `${KUBEPODS}/besteffort`] as const;

/** Some limits were set before the agent came. */
const OLD_VALUES = {
  'memory.min': ['0\n', '0\n', '8192\n'],
  'memory.low': ['0\n', '0\n', '4096\n'],
  'memory.high': ['max\n', 'max\n', '1099511627776\n'],
} as const;

function podObject({ name, uid, isGuaranteed, id }: ChurningPod): object {
  const memory = isGuaranteed ? '64Mi' : '16Mi';
  const limits = { memory: '64Mi', ...(isGuaranteed ? { cpu: '1' } : {}) };
  const requests = { memory, ...(isGuaranteed ? { cpu: '1' } : {}) };
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { namespace: 'shop', name, uid },
    spec: { nodeName: 'n1', containers: [{ name: 'c', image: 'i', resources: { requests, limits } }] },
    status: { phase: 'Running', containerStatuses: [{ name: 'c', containerID: `containerd://${id}` }] },
  };
}
