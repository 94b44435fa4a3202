import {
  nextConditions,
  type RecentReclaimConditions,
  type ReclaimConditions,
} from '#agent/decide/rereads/conditions.ts';
import { protectionOutcome } from '#agent/decide/rereads/outcome.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { StoredContainer } from '#agent/model/rereads.ts';
import { ContainerWatch } from '#agent/observe/sizing/container-watch.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import { container, podOf } from '../cluster/pods.ts';
import { policyWith } from './planning.ts';

export const MI = 2 ** 20;
export const POD = 'podshop';
export const SOFT = policyWith({ memoryReservationPolicy: 'Soft' });

/** Amounts are in Mi. */
const WHEN_IDLE = {
  used: 0,
  anon: 0,
  huge: 0,
  nestedMax: 0,
  reclaimed: 0,
  reread: 0,
  high: 0,
  max: 0,
  low: 0,
};
type Counters = typeof WHEN_IDLE;

/** One Burstable pod. `db` requests 400Mi and `proxy` 40Mi, unless `spec` says otherwise. */
export class WatchedPod {
  watch = new ContainerWatch();
  readonly reads: string[] = [];
  readonly #counters: Record<string, Counters> = Object.fromEntries(
    ['kubepods', POD, 'db', 'proxy'].map((name) => [name, { ...WHEN_IDLE }]),
  );
  #pods: readonly Pod[] = [];
  nowMs = 0;
  /** Whether memory.stat ends before its counters. */
  isCutShort = false;
  /** The memory.low in Mi, by the cgroup's name. By default none is written. */
  lows: Readonly<Record<string, number>> = {};
  /** Other files in Mi, such as `db/memory.max`. */
  files: Readonly<Record<string, number>> = {};
  /** What the agent sees of the node from the next tick on. */
  conditions: Partial<ReclaimConditions> = {};
  hasRecursiveProt = true;
  #recent: RecentReclaimConditions | undefined;

  constructor(usedMi: number, spec: object = {}, enforced: MemoryQosPolicy | null = SOFT) {
    this.watch.noteEnforced(enforced ?? undefined);
    this.resize('400Mi', spec).add('db', { used: usedMi }).add('proxy', { used: 20 }).tick();
  }

  resize(memory: string, spec: object = {}): this {
    const containers = [container('db', { memory }), container('proxy', { memory: '40Mi' })];
    const containerStatuses = ['db', 'proxy'].map((name) => ({ name, containerID: `containerd://${name}` }));
    this.#pods = [
      podOf({
        name: 'shop',
        metadata: { uid: 'shop' },
        spec: { containers, ...spec },
        status: { phase: 'Running', containerStatuses },
      }),
    ];
    return this;
  }

  /** The events of a container are not its pod's own. */
  add(cgroup: string, { high = 0, max = 0, ...amounts }: Partial<Counters>): this {
    for (const name of new Set([cgroup, POD, 'kubepods'])) {
      const counters = this.#counters[name] ?? WHEN_IDLE;
      const rise = { ...amounts, ...(name === cgroup && { high, max }) };
      for (const [key, amount] of Object.entries(rise)) counters[key as keyof Counters] += amount;
    }
    return this;
  }

  /** Long enough for every container that has changed to be sampled. */
  tick(afterMs = 61_000): this {
    this.nowMs += afterMs;
    const node = {
      tree: this.#tree,
      layout: cgroupLayout('cgroupfs', '/'),
      pageSizeBytes: 4096,
      memoryRecursiveProt: this.hasRecursiveProt,
    };
    this.#recent = nextConditions(this.#recent, { atMs: this.nowMs, wallMs: this.nowMs, ...this.conditions });
    this.watch.noteConditions(this.#recent);
    this.watch.update(node, this.#pods, this.nowMs);
    return this;
  }

  withLows(changes: Readonly<Record<string, number>> = {}): this {
    this.lows = { kubepods: 440, burstable: 440, [POD]: 440, db: 400, proxy: 40, ...changes };
    return this;
  }

  /** Sets these files, and has `db` sampled. */
  withFiles(files: Readonly<Record<string, number>>): this {
    this.files = files;
    return this.add('db', { used: 3 }).tick();
  }

  /** A new agent takes over what the present one would save at a stop, or else what it has `stored`. */
  restart(
    stored: readonly StoredContainer[] = this.watch.all,
    enforced: MemoryQosPolicy | null = SOFT,
  ): this {
    this.#recent = undefined;
    this.watch = new ContainerWatch();
    this.watch.resume(stored);
    this.watch.noteEnforced(enforced ?? undefined);
    return this;
  }

  get rereadMi() {
    const { bytes = {} } = this.watch.all.find((one) => one.container.name === 'db')?.rereads ?? {};
    return Object.fromEntries(Object.entries(bytes).map(([cause, amount]) => [cause, Number(amount) / MI]));
  }

  outcome(policy: MemoryQosPolicy | undefined = SOFT, mode: 'enforce' | 'dry-run' = 'enforce') {
    return protectionOutcome(this.watch.all, { mode, policy }, this.nowMs);
  }

  readonly #tree = {
    readFile: (path: string) => {
      this.reads.push(path);
      const [file = '', name = ''] = path.split('/').reverse();
      const amountMi = this.files[`${name}/${file}`];
      if (amountMi !== undefined) return { kind: 'read', text: `${amountMi * MI}\n` };
      const { used, anon, huge, reclaimed, reread, high, max, low, nestedMax } =
        this.#counters[name] ?? WHEN_IDLE;
      const counters = `workingset_refault_file ${reread * 256}\npgsteal ${reclaimed * 256}\n`;
      const text = {
        'memory.current': `${(used + anon + huge) * MI}\n`,
        'memory.stat': `anon ${anon * MI}\ninactive_file ${used * MI}\nhugetlb ${huge * MI}\n${this.isCutShort ? '' : counters}`,
        'memory.low': `${(this.lows[name] ?? 0) * MI}\n`,
        'memory.events': `low ${low}\nhigh ${high}\nmax ${max + nestedMax}\n`,
        'memory.events.local': `high ${high}\nmax ${max}\n`,
      }[file];
      return text === undefined ? { kind: 'missing' } : { kind: 'read', text };
    },
    readDirectory: () => ({ kind: 'missing' }),
  } as unknown as FileTree;
}
