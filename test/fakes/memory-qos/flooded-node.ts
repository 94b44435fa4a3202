// A full node in memory, whose kernel enforces a pod's memory.high. Its agent has the real planner, reconciler, owner of temporary
// limits, keeper of free memory and flood limiter, wired as in the daemon. All amounts are in Mi.

import { TemporaryLimits } from '#agent/act/memory-qos/temporary-limits.ts';
import { desiredLimits } from '#agent/assembly/agent/memory-qos/desired-limits.ts';
import { keepFreeParts } from '#agent/assembly/agent/memory-qos/keep-free.ts';
import { ThrottleReader } from '#agent/observe/memory-qos/throttle-reader.ts';
import { ContainerWatch } from '#agent/observe/sizing/container-watch.ts';
import { EventReporter } from '#agent/run/event-reporter.ts';
import { MemoryQosReconciler } from '#agent/run/memory-qos/reconciler.ts';
import { ThrottleStep } from '#agent/run/memory-qos/throttle-step.ts';
import { parentPath, withParents } from '#agent/text/paths.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { emptyJournal, recordWrites, removeRecords } from '#cgroup/write/journal.ts';
import { FakeClock } from '../clocks/fake-clock.ts';
import { settingsOf } from '../eviction/mitigation-node.ts';
import { FakeTree } from '../files/tree.ts';
import { keptLimit } from '../kernel/kept-limit.ts';
import { MACHINE, planInputs, podOf, policyWith } from './planning.ts';

const MIB = 2 ** 20;
const STEP_MS = 50;
const LAYOUT = cgroupLayout('cgroupfs', '/');
const AMOUNTS = { cache: 0, dirty: 0, anon: 0, reclaimed: 0, refaults: 0 };
const FILES = { min: '0', low: '0', high: 'max', max: 'max', 'swap.max': 'max' };

export const KEPT_FREE = 200;

const bytes = (mib) => Math.round(mib * 256) * 4096;
const isIn = (cgroup, ancestor) => `${cgroup}/`.startsWith(`${ancestor}/`);
const sum = (amounts) => amounts.reduce((total, mib) => total + mib, 0);

export class FloodedNode {
  clock = new FakeClock();
  pods = [];
  events = [];
  /** The writes to memory.reclaim, and the values that were written to a pod's memory.high. */
  requests = [];
  highs = [];
  swapMib = 0;
  /** How long the kernel takes for one request, for a write of a memory.high other than `max`, and for the journal. */
  requestMs = 8;
  highWriteMs = 0;
  journalMs = 0;
  journalFails = false;
  writesFail = false;
  journal = emptyJournal('boot');
  agent;
  /** Each cgroup's own memory and files. The memory of a pod stands for what its removed containers have left. */
  #cgroups = new Map();
  #shape = new FakeTree();
  #manifests = new Map();
  #capacity;
  #sinceTickMs = 0;
  tree = {
    readFile: (path) => this.#read(path),
    readDirectory: (path) => this.#shape.readDirectory(path),
    inodeOf: (path) => this.#cgroups.get(path)?.inode,
    nameOf: (path) => path,
  };

  /** `pods` has each pod's containers by name, with their `request` and their memory. As much is free as the agent keeps free. */
  constructor(pods) {
    for (const [name, containers] of Object.entries(pods)) this.addPod(name, containers);
    this.#capacity = this.#usage('kubepods') + KEPT_FREE;
  }

  addPod(name, containers, { metadata = {}, spec = {} } = {}) {
    const index = this.#manifests.size + 1;
    const uid = `7a7a0000-0000-4000-8000-${String(index).padStart(12, '0')}`;
    const entries = Object.entries(containers);
    const qosClass = entries.some(([, { request }]) => request > 0) ? 'Burstable' : 'BestEffort';
    const cgroup = LAYOUT.podCgroup(qosClass, uid);
    this.#manifests.set(name, {
      uid,
      cgroup,
      qosClass,
      containers: structuredClone(containers),
      metadata,
      spec,
    });
    for (const [container, { request, ...memory }] of entries)
      Object.assign(this.addCgroup(this.cgroupOf(name, container)), memory);
    this.list();
  }

  /** The manifest's parts of a pod. Call `list` after changing them. */
  manifest(name) {
    return this.#manifests.get(name);
  }

  list() {
    this.pods = [...this.#manifests].map(([name, { uid, qosClass, containers, metadata, spec }]) =>
      podOf({
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { name, namespace: 'shop', uid, ...metadata },
        spec: {
          ...spec,
          containers: Object.entries(containers).map(([container, { request }]) => ({
            name: container,
            resources: { requests: request ? { memory: `${request}Mi` } : {} },
          })),
        },
        status: {
          phase: 'Running',
          qosClass,
          containerStatuses: Object.keys(containers).map((container) => ({
            name: container,
            containerID: `containerd://${idOf(container)}`,
            state: { running: {} },
          })),
        },
      }),
    );
  }

  cgroupOf(pod, container) {
    const { cgroup } = this.#manifests.get(pod);
    return container === undefined ? cgroup : `${cgroup}/${idOf(container)}`;
  }

  /** The own memory and the files of a pod's or container's cgroup. */
  at(pod, container) {
    return this.#cgroups.get(this.cgroupOf(pod, container));
  }

  addCgroup(leaf) {
    for (const cgroup of withParents(leaf).filter((one) => !this.#cgroups.has(one))) {
      const inode = BigInt(this.#cgroups.size + 1);
      const files = { ...FILES, ...(cgroup === leaf && { 'swap.max': '0' }) };
      this.#cgroups.set(cgroup, { cgroup, inode, ...AMOUNTS, highEvents: 0, files });
      this.#shape.write(`${cgroup}/`, '');
    }
    return this.#cgroups.get(leaf);
  }

  /** Removes a cgroup that has no children. Its page cache and its counters stay with the parent. */
  removeCgroup(cgroup) {
    const [own, parent] = [this.#cgroups.get(cgroup), this.#cgroups.get(parentPath(cgroup))];
    for (const key of ['cache', 'dirty', 'reclaimed', 'refaults']) parent[key] += own[key];
    this.#cgroups.delete(cgroup);
    this.#shape.remove(cgroup);
  }

  get free() {
    return this.#capacity - this.#usage('kubepods');
  }

  /** Something outside the pods takes memory, or frees it if the amount is negative. */
  take(mib) {
    this.#capacity -= mib;
  }

  usage(pod) {
    return this.#usage(this.cgroupOf(pod));
  }

  /** Undefined if the pod's memory.high is `max`. */
  high(pod) {
    const { high } = this.at(pod).files;
    return high === 'max' ? undefined : Number(high) / MIB;
  }

  eventsOf(...kinds) {
    return this.events.filter(({ kind }) => kinds.includes(kind));
  }

  /** Starts a new agent, and lets it write its protection. An earlier one is killed. */
  async start(settings = {}) {
    this.kill();
    this.agent = this.#newAgent();
    this.configure(settings);
    for (let pass = 0; pass < 3; pass += 1) {
      await this.tick();
      await this.clock.advance(STEP_MS);
    }
    return this;
  }

  /** As a reload does it. */
  configure({ mode = 'enforce', factor = null, ...memoryQos }) {
    const { daemon, reconciler, throttles } = this.agent;
    const keepFree = { quantity: BigInt(bytes(memoryQos.keepFree ?? KEPT_FREE)) };
    const safe = { memoryReservationPolicy: 'Soft', protection: 'safe', memoryThrottlingFactor: factor };
    const machine = { ...MACHINE, lru: 'multi-generational', kernelRelease: '6.12.9' };
    const node = { machine, policy: policyWith({ ...safe, keepFree }), layout: LAYOUT };
    daemon.inputs = {
      settings: { mode, memoryQos: { enabled: true, limitFloods: true, ...memoryQos } },
      node,
    };
    const desired = desiredLimits(planInputs([], node), this.tree);
    reconciler.use({ mode, maxWritesPerTick: 64, desired, likelyWriter: () => 'somebody' });
    const stuckContainers = { ...settingsOf({}).stuckContainers, mode: 'enforce', scope: 'all' };
    throttles.use({ ...settingsOf({}), stuckContainers, mode, liftsThrottles: mode === 'enforce' });
  }

  /** An orderly stop. */
  async stop() {
    const { daemon, throttles } = this.agent;
    daemon.stopping.abort();
    const progress = { hasStopped: false };
    void throttles.stop().then(() => (progress.hasStopped = true));
    while (!progress.hasStopped) await this.clock.advance(STEP_MS);
    this.kill();
  }

  /** Nothing that the agent has begun goes on. */
  kill() {
    if (this.agent !== undefined) this.agent.life.isOver = true;
    this.agent = undefined;
  }

  async tick() {
    const { reconciler, throttles, keeper, containers, temporary } = this.agent;
    const atMs = this.clock.nowMs();
    const isFloodLimited = (pod) => temporary.isFloodLimited(pod);
    containers.update(
      { tree: this.tree, layout: LAYOUT, pageSizeBytes: 4096, isFloodLimited },
      this.pods,
      atMs,
    );
    throttles.beginTick(atMs);
    throttles.run({ atMs, pods: this.pods, readings: new Map() }, []);
    await reconciler.reconcile(this.pods, atMs);
    await keeper.tick();
  }

  /**
   * Lets time pass, with a tick every second. The loads are per second, by `pod/container`: `reads` of new data, `rereads`, and the
   * anonymous memory that it `allocates`.
   */
  async play(seconds, loads = {}, afterStep = () => undefined) {
    for (let ms = 0; ms < 1000 * seconds; ms += STEP_MS) {
      for (const [kind, rates] of Object.entries(loads))
        for (const [name, mib] of Object.entries(rates))
          this.#charge(this.at(...name.split('/')), kind, (mib * STEP_MS) / 1000);
      await this.clock.advance(STEP_MS);
      this.#sinceTickMs = (this.#sinceTickMs + STEP_MS) % 1000;
      if (this.#sinceTickMs === 0 && this.agent !== undefined) await this.tick();
      afterStep();
    }
  }

  /** A pod that has no clean cache left below its memory.high makes no progress. kswapd ignores all protection. */
  #charge(container, kind, mib) {
    if (container === undefined) return;
    const pod = this.#cgroups.get(parentPath(container.cgroup));
    const key = kind === 'allocates' ? 'anon' : 'cache';
    container[key] += mib;
    if (kind === 'rereads') container.refaults += mib;
    if (this.#excess(pod) > 0) pod.highEvents += 1;
    this.#reclaim(pod.cgroup, this.#excess(pod));
    container[key] -= Math.min(this.#excess(pod), mib);
    this.#reclaim('kubepods', -this.free, true);
  }

  #excess({ cgroup, files: { high } }) {
    return high === 'max' ? 0 : Math.max(this.#usage(cgroup) - Number(high) / MIB, 0);
  }

  /** Takes a share from each cgroup in the target, and returns the total. The target's own protection does not count. */
  #reclaim(target, mib, ignoresProtection = false) {
    const shares = this.#subtree(target).map((one) => {
      const isLeaf = this.#subtree(one.cgroup).length === 1;
      const low = one.cgroup === target || ignoresProtection || !isLeaf ? 0 : Number(one.files.low) / MIB;
      return [one, Math.max(Math.min(one.cache - one.dirty, one.cache + one.anon - low), 0)];
    });
    const total = sum(shares.map(([, share]) => share));
    const taken = Math.min(Math.max(mib, 0), total);
    for (const [one, share] of taken > 0 ? shares : []) {
      one.cache -= (taken * share) / total;
      one.reclaimed += (taken * share) / total;
    }
    return taken;
  }

  #subtree(cgroup) {
    return [...this.#cgroups.values()].filter((one) => isIn(one.cgroup, cgroup));
  }

  #total(cgroup, key) {
    return sum(this.#subtree(cgroup).map((one) => one[key]));
  }

  #usage(cgroup) {
    return this.#total(cgroup, 'cache') + this.#total(cgroup, 'anon');
  }

  #read(path) {
    const [cgroup, name] = path.split('/memory.');
    const own = this.#cgroups.get(cgroup);
    const total = (key) => bytes(this.#total(cgroup, key));
    const counters = {
      current: () => bytes(this.#usage(cgroup)),
      events: () => `low 0\nhigh ${this.#total(cgroup, 'highEvents')}\nmax 0`,
      'events.local': () => `low 0\nhigh ${own.highEvents}\nmax 0`,
      stat: () =>
        `anon ${total('anon')}\nfile ${total('cache')}\nactive_file 0\ninactive_file ${total('cache')}\nfile_dirty ${total('dirty')}\n` +
        `pgsteal ${total('reclaimed') / 4096}\nworkingset_refault_file ${total('refaults') / 4096}`,
    };
    const text = own === undefined || own.isUnreadable ? undefined : (own.files[name] ?? counters[name]?.());
    return text === undefined ? { kind: 'missing' } : { kind: 'read', text: `${text}\n` };
  }

  #readProc(path) {
    const kib = (mib) => Math.round(mib * 1024);
    const text = {
      'proc/zoneinfo': 'Node 0, zone Normal\n  pages free 0\n    min 0\n    low 0\n    high 0\n',
      'proc/meminfo': `MemFree: ${kib(this.free)} kB\nSwapTotal: ${kib(this.swapMib)} kB\n`,
    }[path];
    return text === undefined ? { kind: 'missing' } : { kind: 'read', text };
  }

  #newAgent() {
    const life = { isOver: false };
    // Does something after a delay, unless the agent has been killed by then.
    const after = async (ms, act, signal = new AbortController().signal) => {
      if (ms > 0) await this.clock.sleep(ms, signal);
      return life.isOver ? new Promise(() => undefined) : act();
    };
    const clock = {
      nowMs: () => this.clock.nowMs(),
      wallMs: () => this.clock.wallMs(),
      sleep: (ms, signal) => after(Math.max(ms, 1), () => undefined, signal),
    };
    const sink = { name: 'test', event: ({ event }) => void this.events.push(event) };
    const reporter = new EventReporter([sink], clock, 'enforce');
    const limits = { files: this.#limitFiles(after), journal: this.#journalFile(after) };
    const temporary = new TemporaryLimits({ clock, reporter, limits: () => limits });
    const reconciler = new MemoryQosReconciler({ tree: this.tree, limits: () => limits, reporter }, {});
    const reader = new ThrottleReader(this.tree, () => LAYOUT);
    const plannedValues = () => reconciler.plannedValues;
    const ports = { clock, reporter, reader, temporary, plannedValues, pageSizeBytes: 4096 };
    const root = { files: { readFile: (path) => this.#readProc(path) }, cgroups: this.tree };
    const reclaim = ({ cgroup }, amount) => {
      this.requests.push(cgroup);
      return after(this.requestMs, () => {
        const mib = Number(amount) / MIB;
        return { kind: this.#reclaim(cgroup, mib) < mib ? 'partial' : 'reclaimed' };
      });
    };
    const daemon = {
      env: { root, clock, ownReclaims: { count: 0n } },
      access: { reclaim },
      memoryQos: reconciler,
      agent: {},
      evictions: { pending: [] },
      stopping: new AbortController(),
      reporter,
      temporary,
    };
    const throttles = new ThrottleStep(ports, settingsOf({}));
    const containers = new ContainerWatch();
    return { life, daemon, limits, temporary, reconciler, throttles, containers, ...keepFreeParts(daemon) };
  }

  /** The value reaches the file at the end of a slow write, which is the worst case for a lift. */
  #limitFiles(after) {
    const gone = { kind: 'vanished', error: 'it is gone' };
    return {
      read: ({ cgroup, file }) =>
        after(0, () => {
          const read = this.#read(`${cgroup}/${file}`);
          return read.kind === 'read' ? { ...read, inode: this.tree.inodeOf(cgroup) } : gone;
        }),
      write: ({ cgroup, file, writer }, text) =>
        after(file === 'memory.high' && text !== 'max\n' ? this.highWriteMs : 0, () => {
          const own = this.#cgroups.get(cgroup);
          if (own === undefined) return gone;
          if (this.writesFail) return { kind: 'failed', code: 'EIO', error: 'I/O error' };
          own.files[file.replace('memory.', '')] = keptLimit(text).trim();
          if (file === 'memory.high') {
            const record = this.journal.records.get(`${cgroup}/${file}`);
            this.highs.push({ cgroup, text: text.trim(), writer, isRecorded: record !== undefined });
          }
          this.#reclaim(cgroup, this.#excess(own));
          return { kind: 'written' };
        }),
    };
  }

  #journalFile(after) {
    let last = Promise.resolve();
    const change = (next) => {
      last = last.then(() =>
        after(this.journalMs, () => {
          if (this.journalFails) return { code: 'ENOSPC', message: 'the disk is full' };
          this.journal = next();
          return undefined;
        }),
      );
      return last;
    };
    const current = () => this.journal;
    return {
      get journal() {
        return current();
      },
      record: (records) => change(() => recordWrites(this.journal, records)),
      endTemporary: (key) =>
        change(() =>
          this.journal.records.get(key)?.restoreTo === undefined
            ? this.journal
            : removeRecords(this.journal, new Set([key])),
        ),
    };
  }
}

function idOf(container) {
  return Buffer.from(container).toString('hex').padEnd(64, '0');
}
