// The kernel and the systemd of a fake node on which pods start, grow and end.
import { randomBytes, randomUUID } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { Variant } from '@jellybrick/dbus-next';
import { cgroupFiles, memoryStatText } from '#agent/tools/demo/cgroup-files.ts';
import { type MemoryUsage, usageOf } from '#agent/tools/demo/memory-usage.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { FakeSystemd } from '#test/fakes/systemd/message-bus.ts';
import { benchNode } from '../fake-node.ts';

const CAPACITY_MIB = 32_768;
const SYSTEM_MIB = 500;
const INFINITY = 2n ** 64n - 1n;
const LAYOUT = cgroupLayout('systemd', '/');
const CLASSES = ['Burstable', 'BestEffort'] as const;
const FILES: Readonly<Record<string, string>> = {
  MemoryMin: 'memory.min',
  MemoryLow: 'memory.low',
  MemoryHigh: 'memory.high',
};

export interface SoakPod {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly qosClass: (typeof CLASSES)[number];
  readonly cgroup: string;
  /** A runtime chooses its own. */
  containerId: string;
  usedMib: number;
}

/** No two pods share a name or a namespace, so that whatever is kept by either shows. */
export function newPod(qosClass: SoakPod['qosClass']): SoakPod {
  const uid = randomUUID();
  return {
    namespace: `ci-${uid.slice(0, 8)}`,
    name: `job-${uid.slice(-12)}`,
    uid,
    qosClass,
    cgroup: LAYOUT.podCgroup(qosClass, uid) ?? '',
    containerId: randomBytes(32).toString('hex'),
    usedMib: 40,
  };
}

const anonymous = (mib: number): MemoryUsage => usageOf(BigInt(mib) << 20n, 0n, 0n);
const scopeOf = (pod: SoakPod): string => `${pod.cgroup}/cri-containerd-${pod.containerId}.scope`;
const tierOf = (qosClass: string): string => `kubepods.slice/kubepods-${qosClass.toLowerCase()}.slice`;

export class SoakNode {
  readonly root: string = benchNode(0, 1, {}, `${CAPACITY_MIB}Mi`).root;
  readonly systemd: FakeSystemd = new FakeSystemd();
  readonly pods: Set<SoakPod> = new Set();
  busWrites = 0;
  readonly #mount = `${this.root}/sys/fs/cgroup`;
  readonly #units = new Map<string, { cgroup: string; properties: Record<string, Variant> }>();

  constructor() {
    for (const cgroup of ['kubepods.slice', ...CLASSES.map(tierOf)]) this.#addUnit(cgroup);
    this.systemd.onSet = (name, properties) => {
      const unit = this.#units.get(name);
      if (unit === undefined) return;
      this.busWrites += 1;
      for (const [property, variant] of properties) {
        unit.properties[property] = variant;
        const file = FILES[property];
        const value = variant.value === INFINITY ? 'max' : String(variant.value);
        if (file !== undefined) this.#write(unit.cgroup, file, `${value}\n`);
      }
    };
  }

  get freeMib(): number {
    return CAPACITY_MIB - SYSTEM_MIB - this.#usedMib();
  }

  add(pod: SoakPod): void {
    for (const cgroup of [pod.cgroup, scopeOf(pod)]) {
      mkdirSync(`${this.#mount}/${cgroup}`);
      const usage = anonymous(pod.usedMib);
      const files = cgroupFiles({
        cgroup,
        usage,
        maxBytes: null,
        isContainer: false,
        processIds: [],
        tasks: 1,
      });
      for (const [file, text] of files) this.#write(cgroup, file, text);
      this.#addUnit(cgroup);
    }
    this.pods.add(pod);
  }

  remove(pod: SoakPod): void {
    this.pods.delete(pod);
    // As in the kernel, a cgroup disappears with all its files.
    renameSync(`${this.#mount}/${pod.cgroup}`, `${this.root}/removed`);
    rmSync(`${this.root}/removed`, { recursive: true });
    for (const cgroup of [pod.cgroup, scopeOf(pod)]) {
      this.#units.delete(basename(cgroup));
      this.systemd.remove(basename(cgroup));
    }
  }

  grow(pod: SoakPod, mib: number): void {
    pod.usedMib += mib;
    for (const cgroup of [pod.cgroup, scopeOf(pod)]) this.#charge(cgroup, pod.usedMib);
  }

  isSet(pod: SoakPod, file: 'cgroup.freeze' | 'cgroup.kill'): boolean {
    return [pod.cgroup, scopeOf(pod)].some((cgroup) =>
      readFileSync(`${this.#mount}/${cgroup}/${file}`, 'utf8').startsWith('1'),
    );
  }

  /** Brings the counters above the pods up to date. */
  sumUp(): void {
    for (const qosClass of CLASSES) this.#charge(tierOf(qosClass), this.#usedMib(qosClass));
    this.#charge('kubepods.slice', this.#usedMib());
    const usedMib = CAPACITY_MIB - this.freeMib;
    this.#write('.', 'memory.stat', memoryStatText(anonymous(usedMib)));
    const path = `${this.root}/proc/meminfo`;
    const meminfo = readFileSync(path, 'utf8')
      .replace(/(MemFree|MemAvailable):.*/g, `$1: ${this.freeMib * 1024} kB`)
      .replace(/(Cached|\(file\)):.*/g, '$1: 0 kB')
      .replace(/(AnonPages|Inactive\(anon\)):.*/g, `$1: ${usedMib * 1024} kB`);
    writeFileSync(`${path}.new`, meminfo);
    renameSync(`${path}.new`, path);
  }

  #usedMib(qosClass?: string): number {
    const pods = [...this.pods].filter((pod) => qosClass === undefined || pod.qosClass === qosClass);
    return pods.reduce((sum, pod) => sum + pod.usedMib, 0);
  }

  #charge(cgroup: string, mib: number): void {
    const usage = anonymous(mib);
    this.#write(cgroup, 'memory.current', `${usage.currentBytes}\n`);
    this.#write(cgroup, 'memory.stat', memoryStatText(usage));
  }

  #addUnit(cgroup: string): void {
    const properties = { ControlGroup: new Variant('s', `/${cgroup}`) };
    this.#units.set(basename(cgroup), { cgroup, properties });
    this.systemd.with(basename(cgroup), properties);
  }

  #write(cgroup: string, file: string, text: string): void {
    writeFileSync(`${this.#mount}/${cgroup}/${file}`, text);
  }
}
