// A full node whose memory.low values another program resets, with the agent's real reconciler and its real keeper of free memory,
// wired as in the daemon. All amounts are in Mi.

import { keepFreeParts } from '#agent/assembly/agent/memory-qos/keep-free.ts';
import { EventReporter } from '#agent/run/event-reporter.ts';
import { MemoryQosReconciler } from '#agent/run/memory-qos/reconciler.ts';
import { withParents } from '#agent/text/paths.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { emptyJournal } from '#cgroup/write/journal.ts';
import { FakeClock, settled } from '../clocks/fake-clock.ts';
import { FakeTree } from '../files/tree.ts';
import { FakeJournal } from './limit-files.ts';
import { MACHINE, policyWith } from './planning.ts';
import { PODS, want } from './reconciler-harness.ts';

const MIB = 2 ** 20;
const KEPT_FREE = 256;

const bytes = (mib) => BigInt(Math.round(mib * MIB));
const isIn = (cgroup, ancestor) => `${cgroup}/`.startsWith(`${ancestor}/`);

export class ResetNode {
  tree = new FakeTree();
  files = new FakeTree();
  clock = new FakeClock();
  stopping = new AbortController();
  /** Each cgroup's own page cache. That of a pod or tier stands for what its removed children have left. */
  cache = new Map();
  free = 0;
  requests = [];
  /** The cgroups whose memory.low cannot be written. */
  unwritable = new Set();
  #changed = new Set();
  #heldWrites;

  /** Without `hasWatch`, inotify does not work. */
  constructor(cache, plan, hasWatch = true) {
    for (const [cgroup, mib] of Object.entries(cache)) this.add(cgroup, mib);
    const reporter = new EventReporter([], this.clock, 'enforce');
    const limits = { files: this.#limitFiles(), journal: new FakeJournal(emptyJournal('boot'), []) };
    const takeChanged = () => {
      const changed = this.#changed;
      this.#changed = new Set();
      return hasWatch ? changed : undefined;
    };
    const watch = { watch: () => undefined, takeChanged, isLossless: true };
    const deps = { tree: this.tree, watch, limits: () => limits, reporter };
    this.plan = plan;
    this.reconciler = new MemoryQosReconciler(deps, this.#rules());
    const safe = { memoryReservationPolicy: 'Soft', protection: 'safe' };
    const node = {
      machine: { ...MACHINE, lru: 'multi-generational', kernelRelease: '6.12.9' },
      policy: policyWith({ ...safe, keepFree: { quantity: bytes(KEPT_FREE) } }),
      layout: cgroupLayout('cgroupfs', '/'),
    };
    const root = { files: this.files, cgroups: this.tree };
    const daemon = {
      env: { root, clock: this.clock, ownReclaims: { count: 0n } },
      inputs: { settings: { mode: 'enforce', memoryQos: { enabled: true } }, node },
      access: { reclaim: ({ cgroup }, amount) => this.#reclaim(cgroup, Number(amount) / MIB) },
      memoryQos: this.reconciler,
      reporter,
      stopping: this.stopping,
      temporary: { queue: { isBusy: false }, isFloodLimited: () => false },
    };
    this.keeper = keepFreeParts(daemon).keeper;
  }

  add(leaf, mib) {
    for (const cgroup of withParents(leaf).filter((one) => !this.cache.has(one))) {
      this.cache.set(cgroup, 0);
      this.tree.write(`${cgroup}/memory.min`, '0\n');
      this.setLow(cgroup, 0);
    }
    this.cache.set(leaf, mib);
  }

  /** The next reconciliation uses the plan with these changes. */
  replan(changes) {
    this.plan = { ...this.plan, ...changes };
    this.reconciler.use(this.#rules());
  }

  #rules() {
    const values = Object.entries(this.plan).map(([cgroup, mib]) => ({
      ...want(cgroup, 'memory.low', bytes(mib)),
      isService: cgroup.startsWith('kubepods') ? undefined : true,
    }));
    const desired = () => ({ values });
    return { mode: 'enforce', maxWritesPerTick: 64, desired, likelyWriter: () => 'somebody' };
  }

  low(cgroup) {
    return Number(this.tree.readFile(`${cgroup}/memory.low`).text) / MIB;
  }

  setLow(cgroup, mib) {
    this.tree.write(`${cgroup}/memory.low`, `${bytes(mib)}\n`);
    this.#changed.add(cgroup);
  }

  usage(cgroup) {
    return [...this.cache].reduce((sum, [one, mib]) => sum + (isIn(one, cgroup) ? mib : 0), 0);
  }

  /** Starts the writes of one reconciliation, and holds them back until `repair`. */
  async startWrites() {
    this.#heldWrites ??= [];
    await this.reconciler.reconcile(PODS, this.clock.nowMs());
    await settled();
  }

  /** Reconciles until the agent has seen the results of its writes. */
  async repair() {
    for (const release of this.#heldWrites ?? []) release();
    this.#heldWrites = undefined;
    for (let pass = 0; pass < 3; pass += 1) {
      await this.reconciler.idle(this.clock.nowMs());
      await this.reconciler.reconcile(PODS, this.clock.nowMs());
    }
  }

  /** Lets the keeper work for a second on a node with so much free memory, and gives the cgroups that it asked. */
  async keepFree(free) {
    this.free = free;
    this.requests = [];
    this.#show();
    await this.keeper.tick();
    await this.clock.advance(1100);
    return [...new Set(this.requests)];
  }

  #limitFiles() {
    return {
      read: async ({ cgroup, file }) => ({
        ...this.tree.readFile(`${cgroup}/${file}`),
        inode: this.tree.inodeOf(cgroup),
      }),
      write: async ({ cgroup }, text) => {
        if (this.#heldWrites !== undefined) await new Promise((release) => this.#heldWrites.push(release));
        if (this.unwritable.has(cgroup)) return { kind: 'failed', code: 'EIO', error: 'I/O error' };
        this.setLow(cgroup, Number(text) / MIB);
        return { kind: 'written' };
      },
    };
  }

  /**
   * The worst that the kernel may do. It ignores the protection of the cgroup that is asked, honours the lowest memory.low on the way
   * down, and starts with the workloads that the plan protects most.
   */
  async #reclaim(asked, mib) {
    this.requests.push(asked);
    let left = mib;
    const victims = [...this.cache.keys()].filter((one) => isIn(one, asked));
    for (const victim of victims.sort((a, b) => (this.plan[b] ?? 0) - (this.plan[a] ?? 0))) {
      const lows = withParents(victim).flatMap((one) => (isIn(asked, one) ? [] : this.low(one)));
      const isLeftover = victims.some((one) => one.startsWith(`${victim}/`));
      const protection = isLeftover || lows.length === 0 ? 0 : Math.min(...lows);
      const taken = Math.max(Math.min(left, this.cache.get(victim) - protection), 0);
      this.cache.set(victim, this.cache.get(victim) - taken);
      left -= taken;
    }
    this.free += mib - left;
    this.#show();
    return { kind: left > 0 ? 'partial' : 'reclaimed' };
  }

  #show() {
    for (const cgroup of this.cache.keys()) {
      const usage = bytes(this.usage(cgroup));
      this.tree.write(`${cgroup}/memory.stat`, `inactive_file ${usage}\n`);
      this.tree.write(`${cgroup}/memory.current`, `${usage}\n`);
    }
    this.files.write(
      'proc/zoneinfo',
      'Node 0, zone Normal\n  pages free 0\n    min 0\n    low 0\n    high 0\n',
    );
    this.files.write('proc/meminfo', `MemFree: ${Math.round(this.free * 1024)} kB\n`);
  }
}
