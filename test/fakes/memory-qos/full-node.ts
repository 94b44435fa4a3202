// A full node that keeps 200Mi free, with the agent's real rule and its real reader of workloads. All amounts are in Mi.

import { INITIAL_KEEP_FREE_STATE, nextStep } from '#agent/decide/memory-qos/keep-free/step.ts';
import { WorkloadReader } from '#agent/observe/memory-qos/workload-reader.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { FakeTree } from '#test/fakes/files/tree.ts';

const STEP_MS = 50;
const KEPT_FREE = 200;
const AMOUNTS = { cache: 0, dirty: 0, mapped: 0, anon: 0, swap: 0, reclaimed: 0, refaults: 0 };

const bytes = (mib) => BigInt(Math.round(mib * 2 ** 20));
const pages = (mib) => Math.round(mib * 256);
const sum = (amounts) => amounts.reduce((total, mib) => total + mib, 0);
const isIn = (cgroup, ancestor) => `${cgroup}/`.startsWith(`${ancestor}/`);

export const mibOf = (amount) => Number(amount) / 2 ** 20;

/** Memory that is given to a pod, tier or slice itself stands for what its removed children have left. */
export class FullNode {
  tree = new FakeTree();
  cgroups = new Map();
  atMs = 0;
  free = KEPT_FREE;
  state = INITIAL_KEEP_FREE_STATE;
  exposed = [];
  requests = [];
  sampleCount = 0;
  /** The cgroups whose memory was read as a candidate's. */
  candidatesRead = [];
  answer = () => ({ kind: 'reclaimed' });
  #reader;

  constructor(cgroups, layout = cgroupLayout('cgroupfs', '/')) {
    this.#reader = new WorkloadReader(this.tree, () => ({ machine: { pageSizeBytes: 4096 }, layout }));
    for (const [cgroup, memory] of Object.entries(cgroups)) Object.assign(this.at(cgroup), memory);
  }

  /** A cgroup's own memory and settings. It is created with its ancestors if need be. */
  at(cgroup) {
    if (!this.cgroups.has(cgroup)) {
      if (cgroup.includes('/')) this.at(cgroup.slice(0, cgroup.lastIndexOf('/')));
      this.cgroups.set(cgroup, { cgroup, ...AMOUNTS, min: 0, low: 0, limitEvents: 0 });
    }
    return this.cgroups.get(cgroup);
  }

  /** Removes a cgroup and its descendants. Their page cache and their counters stay with the parent. */
  remove(cgroup) {
    const parent = this.at(cgroup.slice(0, cgroup.lastIndexOf('/')));
    for (const key of Object.keys(AMOUNTS)) parent[key] += this.total(cgroup, key);
    for (const one of this.#subtree(cgroup)) this.cgroups.delete(one.cgroup);
    this.tree.remove(cgroup);
  }

  /** An amount of a cgroup and its descendants. */
  total(cgroup, key) {
    return sum(this.#subtree(cgroup).map((one) => one[key]));
  }

  beyondProtection(cgroup) {
    const { min, low } = this.at(cgroup);
    return this.total(cgroup, 'cache') + this.total(cgroup, 'anon') - Math.max(min, low);
  }

  /**
   * Lets time pass, and gives the total of the requests to each cgroup. `reads` of new data and `rereads` are per second and cgroup.
   * `allocates` is the anonymous memory that some other pod takes each second.
   */
  play(seconds, { reads = {}, rereads = {}, allocates = 0 }, eachStep = () => undefined) {
    this.requests = [];
    const share = STEP_MS / 1000;
    for (let ms = 0; ms < 1000 * seconds; ms += STEP_MS) {
      this.atMs += STEP_MS;
      for (const [cgroup, mib] of [...Object.entries(reads), ...Object.entries(rereads)]) {
        this.at(cgroup).cache += mib * share;
        this.free -= mib * share;
      }
      for (const [cgroup, mib] of Object.entries(rereads)) this.at(cgroup).refaults += mib * share;
      this.free -= allocates * share;
      eachStep();
      for (let step = this.#step(); step.request !== undefined; )
        step = this.#step(this.#reclaim(step.request));
    }
    const asked = {};
    for (const { cgroup, bytes: amount } of this.requests)
      asked[cgroup] = (asked[cgroup] ?? 0) + mibOf(amount);
    return asked;
  }

  #subtree(cgroup) {
    return [...this.cgroups.values()].filter((one) => isIn(one.cgroup, cgroup));
  }

  /** Like the kernel, this ignores the protection of the cgroup that is asked. */
  #reclaimableIn(cgroup, target) {
    const { cache, dirty } = this.at(cgroup);
    return Math.max(Math.min(cache - dirty, cgroup === target ? cache : this.beyondProtection(cgroup)), 0);
  }

  /** Takes a share from each cgroup in the target. */
  #reclaim(request) {
    const result = this.answer(request);
    this.requests.push(request);
    const shares = this.#subtree(request.cgroup).map((one) => [
      one,
      this.#reclaimableIn(one.cgroup, request.cgroup),
    ]);
    const total = sum(shares.map(([, mib]) => mib));
    const taken = result.kind === 'reclaimed' ? Math.min(mibOf(request.bytes), total) : 0;
    for (const [one, mib] of taken > 0 ? shares : []) {
      one.cache -= (taken * mib) / total;
      one.reclaimed += (taken * mib) / total;
    }
    this.free += taken;
    return { request, result, hasLowEvents: false };
  }

  #writeFiles(cgroup) {
    const total = (key) => this.total(cgroup, key);
    const { min, low, limitEvents } = this.at(cgroup);
    const stat = {
      inactive_file: bytes(total('cache')),
      file_dirty: bytes(total('dirty')),
      file_mapped: bytes(total('mapped')),
      pgsteal: pages(total('reclaimed')),
      workingset_refault_file: pages(total('refaults')),
    };
    const files = {
      stat: Object.entries(stat)
        .map((entry) => entry.join(' '))
        .join('\n'),
      current: bytes(total('cache') + total('anon')),
      'swap.current': bytes(total('swap')),
      'events.local': `max ${limitEvents}`,
      min: bytes(min),
      low: bytes(low),
    };
    for (const [name, text] of Object.entries(files))
      this.tree.write(`${cgroup}/memory.${name}`, `${text}\n`);
  }

  #topLevel() {
    return [...this.cgroups.keys()]
      .filter((cgroup) => !cgroup.includes('/'))
      .map((cgroup) => ({
        cgroup,
        cleanCacheBytes: bytes(this.total(cgroup, 'cache')),
        unprotectedBytes: bytes(sum(this.#subtree(cgroup).map((one) => this.#reclaimableIn(one.cgroup)))),
        unprotectedDirtyBytes: 0n,
      }));
  }

  #step(answer) {
    const reading = {
      atMs: this.atMs,
      memory: { freeBytes: bytes(this.free), cleanCacheBytes: 0n, hasSwap: false },
      answer,
      topLevel: () => this.#topLevel(),
      hasResetBelow: () => false,
      workloads: () => {
        this.sampleCount += 1;
        for (const cgroup of this.cgroups.keys()) this.#writeFiles(cgroup);
        return this.#reader.workloads();
      },
      memoryOf: (candidate) => {
        const { cgroup } = candidate;
        this.candidatesRead.push(cgroup);
        for (const one of this.cgroups.keys())
          if (isIn(cgroup, one) || isIn(one, cgroup)) this.#writeFiles(one);
        return this.#reader.memoryOf(candidate);
      },
    };
    const rules = {
      keepFreeBytes: bytes(KEPT_FREE),
      exposedServices: new Set(this.exposed),
      mustYield: false,
    };
    const step = nextStep(this.state, reading, rules);
    this.state = step.state;
    return step;
  }
}
