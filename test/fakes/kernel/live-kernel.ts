import {
  closeSync,
  existsSync,
  ftruncateSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { memoryStatText } from '#agent/tools/demo/cgroup-files.ts';
import { addUsage, type MemoryUsage, NO_USAGE } from '#agent/tools/demo/memory-usage.ts';
import { flatKeyedValue, parseCounter } from '#cgroup/tree/parse.ts';
import { greatest } from '#config/numbers/bytes.ts';
import type { NodeFolder } from '../node/node-folder.ts';

const MIB = 1024n * 1024n;
const LOOK_EVERY_MS = 10;
/** Counters are padded with newlines to a fixed size, so that one write replaces the whole file. */
const PADDED_BYTES = { 'memory.current': 32, 'memory.stat': 2048 } as const;

/** When killed processes exit: after this many milliseconds, never, or when the function resolves. */
type Dying = number | 'never' | (() => Promise<void>);

interface Leaf {
  usage: MemoryUsage;
  isAlive: boolean;
}

/**
 * The kernel of a fake node on disk. It ends the processes of a cgroup whose `cgroup.kill` was written, and keeps the memory
 * counters of all ancestors in step with the leaves. Like a real one, it frees the memory before it reports the cgroup empty.
 */
export class LiveKernel {
  /** The cgroups that `cgroup.kill` was written to, in order. */
  readonly killed: string[] = [];
  /** Whether a killed cgroup is removed, as a runtime would do, or stays behind empty. */
  removesKilled = false;
  readonly #mount: string;
  readonly #meminfo: string;
  readonly #leaves = new Map<string, Leaf>();
  readonly #dying = new Map<string, Dying>();
  readonly #timer: NodeJS.Timeout;

  constructor(node: NodeFolder) {
    this.#mount = node.mount;
    this.#meminfo = node.path('proc/meminfo');
    this.look();
    this.#timer = setInterval(() => {
      this.handleKills();
    }, LOOK_EVERY_MS);
  }

  /** Call this after creating or removing cgroups. */
  look(): void {
    for (const cgroup of this.#leaves.keys()) {
      if (!existsSync(join(this.#mount, cgroup))) this.#leaves.delete(cgroup);
    }
    for (const cgroup of cgroupsBelow(this.#mount)) {
      if (!this.#leaves.has(cgroup) && this.#read(cgroup, 'cgroup.procs') !== '') {
        this.#leaves.set(cgroup, { usage: this.#usageOf(cgroup), isAlive: true });
      }
    }
    this.#countAll();
  }

  /** Sets the usage of a leaf, all of it anonymous memory. */
  use(leaf: string, mebibytes: number): void {
    const known = this.#leaves.get(leaf);
    if (known === undefined) throw new Error(`${leaf} is no cgroup with processes`);
    const bytes = BigInt(mebibytes) * MIB;
    this.#charge(leaf, known, { ...NO_USAGE, currentBytes: bytes, anonBytes: bytes });
  }

  /** The usage of a cgroup and all below it; by default, of the node. */
  usedMib(cgroup = ''): number {
    return Number(this.#sum(cgroup).currentBytes / MIB);
  }

  /** Delays the exit of a pod's processes after a kill. By default they exit at once. */
  dies(pod: string, dying: Dying): void {
    this.#dying.set(pod, dying);
  }

  /** The pods that were killed, in order. */
  get killedPods(): readonly string[] {
    return this.killed.filter((cgroup) => !this.#leaves.has(cgroup));
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Acts on every `cgroup.kill` that was written. A timer calls this, and so may a test that cannot wait for it. */
  handleKills(): void {
    const pathOf = (cgroup: string): string => join(this.#mount, cgroup, 'cgroup.kill');
    const isKilled = (cgroup: string): boolean =>
      (statSync(pathOf(cgroup), { throwIfNoEntry: false })?.size ?? 0) > 0 &&
      readFileSync(pathOf(cgroup), 'latin1').startsWith('1');
    // Pods are read first, so that a container that was killed before its pod is never seen after it.
    const pods = [...this.#parents()].filter(isKilled);
    for (const cgroup of [...[...this.#leaves.keys()].filter(isKilled), ...pods]) {
      replace(pathOf(cgroup), '');
      this.killed.push(cgroup);
      const dying = this.#dying.get(cgroup) ?? this.#dying.get(parentOf(cgroup)) ?? 0;
      if (dying === 0) this.#end(cgroup);
      else if (dying !== 'never')
        void (typeof dying === 'number' ? sleep(dying, undefined, { ref: false }) : dying()).then(() => {
          this.#end(cgroup);
        });
    }
  }

  #end(cgroup: string): void {
    const ended = this.#leavesIn(cgroup);
    for (const [path, leaf] of ended) {
      leaf.isAlive = false;
      this.#charge(path, leaf, NO_USAGE);
      replace(join(this.#mount, path, 'cgroup.procs'), '');
    }
    for (const path of new Set(ended.flatMap(([leaf]) => [leaf, parentOf(leaf)]))) {
      if (this.#leavesIn(path).every(([, { isAlive }]) => !isAlive))
        replace(join(this.#mount, path, 'cgroup.events'), 'populated 0\nfrozen 0\n');
    }
    if (this.removesKilled) rmSync(join(this.#mount, cgroup), { recursive: true, force: true });
  }

  /** Growth shows in the leaf first, and a release in the node first, so that a shortage never shows without its cause. */
  #charge(path: string, leaf: Leaf, usage: MemoryUsage): void {
    const grows = usage.currentBytes > leaf.usage.currentBytes;
    leaf.usage = usage;
    const downwards = [...path.split('/').map((_, depth, parts) => parts.slice(0, depth).join('/')), path];
    for (const cgroup of grows ? downwards.toReversed() : downwards) this.#write(cgroup);
  }

  #leavesIn(cgroup: string): readonly (readonly [string, Leaf])[] {
    return [...this.#leaves].filter(([path]) => cgroup === '' || `${path}/`.startsWith(`${cgroup}/`));
  }

  #sum(cgroup: string): MemoryUsage {
    return this.#leavesIn(cgroup)
      .map(([, leaf]) => leaf.usage)
      .reduce(addUsage, NO_USAGE);
  }

  #countAll(): void {
    for (const cgroup of ['', ...cgroupsBelow(this.#mount)]) this.#write(cgroup);
  }

  #write(cgroup: string): void {
    const usage = this.#sum(cgroup);
    if (cgroup === '') this.#writeAvailable(usage);
    const texts = { 'memory.current': `${usage.currentBytes}\n`, 'memory.stat': memoryStatText(usage) };
    for (const file of ['memory.current', 'memory.stat'] as const) {
      const path = join(this.#mount, cgroup, file);
      replace(path, texts[file].padEnd(PADDED_BYTES[file], '\n'));
    }
  }

  /** The whole working set counts as needed, so a shortage is one by the kernel's number as by the kubelet's. */
  #writeAvailable({ currentBytes, inactiveFileBytes }: MemoryUsage): void {
    const path = this.#meminfo;
    if (!existsSync(path)) return;
    const text = readFileSync(path, 'latin1');
    const totalKib = BigInt(/^MemTotal: +(\d+)/m.exec(text)?.[1] ?? 0);
    const availableKib = greatest(totalKib - (currentBytes - inactiveFileBytes) / 1024n, 0n);
    replace(
      path,
      text.replace(/(?<=^MemAvailable:) *\d+/m, (old) => ` ${availableKib}`.padStart(old.length)),
    );
  }

  #usageOf(cgroup: string): MemoryUsage {
    const stat = this.#read(cgroup, 'memory.stat');
    return {
      currentBytes: parseCounter(this.#read(cgroup, 'memory.current')) ?? 0n,
      anonBytes: flatKeyedValue(stat, 'anon') ?? 0n,
      fileBytes: flatKeyedValue(stat, 'file') ?? 0n,
      inactiveFileBytes: flatKeyedValue(stat, 'inactive_file') ?? 0n,
    };
  }

  #parents(): ReadonlySet<string> {
    return new Set([...this.#leaves.keys()].map(parentOf).filter((cgroup) => cgroup !== ''));
  }

  #read(cgroup: string, file: string): string {
    return readFileSync(join(this.#mount, cgroup, file), 'latin1');
  }
}

function cgroupsBelow(mount: string): readonly string[] {
  return readdirSync(mount, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map((entry) => join(entry.parentPath, entry.name).slice(mount.length + 1))
    .toSorted();
}

function parentOf(cgroup: string): string {
  return cgroup.slice(0, Math.max(0, cgroup.lastIndexOf('/')));
}

/** Overwrites a file in place, unless a test has removed it. */
function replace(path: string, text: string): void {
  if (!existsSync(path)) return;
  const descriptor = openSync(path, 'r+');
  writeSync(descriptor, text, 0, 'latin1');
  ftruncateSync(descriptor, text.length);
  closeSync(descriptor);
}
