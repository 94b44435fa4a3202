import { mkdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { BOOT_ID } from '../fakes/node/churning-node.ts';

const MIB = 2 ** 20;
const CAPACITY_MIB = 16_384;
const TIERS = { Guaranteed: 'kubepods', Burstable: 'kubepods/burstable', BestEffort: 'kubepods/besteffort' };
export type QosClass = keyof typeof TIERS;

const NEW_CGROUP = {
  'memory.min': '0\n',
  'memory.low': '0\n',
  'memory.high': 'max\n',
  'memory.max': 'max\n',
  'memory.current': '0\n',
  'memory.stat': 'inactive_file 0\n',
  'cgroup.kill': '',
  'cgroup.procs': '12\n',
  'cgroup.events': 'populated 1\nfrozen 0\n',
};

const KUBELET_CONFIGURATION = `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
featureGates: {MemoryQoS: false}
`;

interface RunningPod {
  readonly cgroup: string;
  readonly container: string;
  usageMib: number;
}

/** The ID of a pod's only container. */
export function containerId(uid: string): string {
  return uid.replaceAll('-', '').repeat(2);
}

/** The files of a fake node on which pods start, grow and end. Pods go by name. */
export class NodeTree {
  readonly root: string;
  /** The pods that somebody ended through `cgroup.kill`. */
  readonly killed: string[] = [];
  /** Whether its cgroups have what advice rests on. Pods only grow then, so their usage is their peak. */
  showsSizes = false;
  readonly #pods = new Map<string, RunningPod>();
  #systemMib = 1024;

  constructor(root: string) {
    this.root = root;
    this.write('sys/fs/cgroup/.nodeqos-fake', '');
    this.write('sys/fs/cgroup/cgroup.controllers', 'cpu memory pids\n');
    this.write('proc/sys/kernel/random/boot_id', `${BOOT_ID}\n`);
    this.write('var/lib/kubelet/config.yaml', KUBELET_CONFIGURATION);
    for (const tier of Object.values(TIERS)) makeCgroup(this.#folder(tier));
    this.#writeSums();
  }

  get availableMib(): number {
    return CAPACITY_MIB - this.#systemMib - this.#usageMibOf(TIERS.Guaranteed);
  }

  /** Replaces a file in one step. */
  write(name: string, text: string): void {
    const path = join(this.root, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(join(this.root, 'new-file'), text);
    renameSync(join(this.root, 'new-file'), path);
  }

  read(name: string): string {
    return readFileSync(join(this.root, name), 'utf8');
  }

  /** Does nothing for a pod that runs already. Its cgroups appear with all their files, as the kernel's do. */
  startPod(name: string, uid: string, qosClass: QosClass, usageMib: number): void {
    if (this.#pods.has(name)) return;
    const cgroup = `${TIERS[qosClass]}/pod${uid}`;
    const staged = join(this.root, 'new-cgroup');
    makeCgroup(staged);
    makeCgroup(join(staged, containerId(uid)));
    renameSync(staged, this.#folder(cgroup));
    this.#pods.set(name, { cgroup, container: `${cgroup}/${containerId(uid)}`, usageMib: 0 });
    this.grow(name, usageMib);
  }

  /** The pod is charged before the node: a shortage never shows without its cause. */
  grow(name: string, byMib: number): void {
    const pod = this.#pods.get(name);
    if (pod === undefined) throw new Error(`${name} does not run here`);
    pod.usageMib += byMib;
    for (const cgroup of [pod.container, pod.cgroup]) this.#writeUsage(cgroup, pod.usageMib);
    this.#writeSums();
  }

  /** Takes memory outside of all pods. */
  growSystem(byMib: number): void {
    this.#systemMib += byMib;
    this.#writeSums();
  }

  /** The node has the memory back before the cgroups go. Does nothing for a pod that has ended. */
  endPod(name: string): void {
    const pod = this.#pods.get(name);
    if (pod === undefined) return;
    this.#pods.delete(name);
    this.#writeSums();
    renameSync(this.#folder(pod.cgroup), join(this.root, 'old-cgroup'));
    rmSync(join(this.root, 'old-cgroup'), { recursive: true });
  }

  /** Plays the kernel: ends the pods whose `cgroup.kill` was written. */
  reapKilled(): void {
    for (const [name, { cgroup, container }] of this.#pods) {
      if ([cgroup, container].some((one) => statSync(join(this.#folder(one), 'cgroup.kill')).size > 0)) {
        this.killed.push(name);
        this.endPod(name);
      }
    }
  }

  #writeSums(): void {
    for (const tier of Object.values(TIERS)) this.#writeUsage(tier, this.#usageMibOf(tier));
    const anonBytes = (CAPACITY_MIB - this.availableMib) * MIB;
    this.write('sys/fs/cgroup/memory.stat', `anon ${anonBytes}\nfile 0\ninactive_file 0\n`);
    const availableKib = this.availableMib * 1024;
    this.write('proc/meminfo', `MemTotal: ${CAPACITY_MIB * 1024} kB\nMemAvailable: ${availableKib} kB\n`);
  }

  #writeUsage(cgroup: string, usageMib: number): void {
    if (this.showsSizes) {
      this.write(`sys/fs/cgroup/${cgroup}/memory.peak`, `${usageMib * MIB}\n`);
      this.write(
        `sys/fs/cgroup/${cgroup}/memory.stat`,
        `anon ${usageMib * MIB}\nactive_file 0\ninactive_file 0\n`,
      );
    }
    this.write(`sys/fs/cgroup/${cgroup}/memory.current`, `${usageMib * MIB}\n`);
  }

  #usageMibOf(tier: string): number {
    const below = [...this.#pods.values()].filter(({ cgroup }) => cgroup.startsWith(`${tier}/`));
    return below.reduce((sum, { usageMib }) => sum + usageMib, 0);
  }

  #folder(cgroup: string): string {
    return join(this.root, 'sys/fs/cgroup', cgroup);
  }
}

function makeCgroup(folder: string): void {
  mkdirSync(folder, { recursive: true });
  for (const [file, text] of Object.entries(NEW_CGROUP)) writeFileSync(join(folder, file), text);
}
