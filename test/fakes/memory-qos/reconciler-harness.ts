import type { WritableLimits } from '#agent/act/memory-qos/limit-writes.ts';
import type { AgentEvent } from '#agent/model/agent-event.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { LimitWatch } from '#agent/ports.ts';
import { EventReporter } from '#agent/run/event-reporter.ts';
import { MemoryQosReconciler } from '#agent/run/memory-qos/reconciler.ts';
import type { MemoryQosRules } from '#agent/run/memory-qos/rules.ts';
import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import type { MemoryFile } from '#cgroup/tree/memory-files.ts';
import { emptyJournal } from '#cgroup/write/journal.ts';
import { FakeClock } from '../clocks/fake-clock.ts';
import { podOf } from '../cluster/pods.ts';
import { FakeJournal, FakeLimitFiles } from './limit-files.ts';

export const PODS: readonly Pod[] = [podOf({ name: 'web' })];

/** What FakeLimitFiles hold, as the loop reads it. */
function treeOver(files: FakeLimitFiles, inodes: ReadonlyMap<string, bigint>): FileTree {
  return {
    readFile: (path) => {
      const text = files.contents()[path];
      return text === undefined ? { kind: 'missing' } : { kind: 'read', text };
    },
    readDirectory: () => ({ kind: 'missing' }),
    inodeOf: (cgroup) => inodes.get(cgroup),
    nameOf: (path) => `/mount/${path}`,
  };
}

/** A desired value. The last argument is its owner: namespace, pod and container. */
export function want(
  cgroup: string | null,
  file: MemoryFile,
  desired: bigint | 'max',
  [namespace, pod, container]: readonly [string | null, string | null, string | null] = [null, null, null],
): DesiredValue {
  return {
    level: 'node',
    namespace,
    pod,
    uid: null,
    container,
    qosClass: null,
    cgroup,
    file,
    desired,
    reason: `${file} of ${cgroup ?? 'nobody'}`,
  };
}

/** A reconciler on a tree in memory, with the events that it reports. */
export class MemoryQosHarness {
  readonly files = new FakeLimitFiles();
  readonly journal = new FakeJournal(emptyJournal('boot'), this.files.calls);
  readonly events: AgentEvent[] = [];
  readonly inodes = new Map<string, bigint>();
  limits: WritableLimits | undefined = { files: this.files, journal: this.journal };
  wanted: readonly DesiredValue[] = [];
  notLowered: ReadonlySet<string> = new Set();
  asked = 0;
  startsRelieved: (entry: PlanEntry) => boolean = () => false;
  rules: MemoryQosRules = {
    mode: 'enforce',
    maxWritesPerTick: 64,
    desired: () => {
      this.asked += 1;
      return {
        values: this.wanted,

        notLowered: { files: this.notLowered, why: 'pods are missing' },
      };
    },
    likelyWriter: () => 'somebody',
  };
  readonly reporter = new EventReporter(
    [
      {
        name: 'test',
        event: ({ event }) => {
          this.events.push(event);
        },
      },
    ],
    new FakeClock(),
    'enforce',
  );
  readonly loop: MemoryQosReconciler;

  constructor(watch?: LimitWatch) {
    const tree = treeOver(this.files, this.inodes);
    const startsRelieved = (entry: PlanEntry): boolean => this.startsRelieved(entry);
    const deps = { tree, watch, limits: () => this.limits, reporter: this.reporter, startsRelieved };
    this.loop = new MemoryQosReconciler(deps, this.rules);
  }

  with(cgroup: string, inode: bigint, texts: Readonly<Record<string, string>>): this {
    this.files.with(cgroup, inode, texts);
    this.inodes.set(cgroup, inode);
    return this;
  }

  use(change: Partial<MemoryQosRules>): void {
    this.rules = { ...this.rules, ...change };
    this.loop.use(this.rules);
  }

  /** Runs one pass, and waits until its writes have finished and are reported. */
  async turn(atMs: number, pods: readonly Pod[] = PODS): Promise<readonly AgentEvent[]> {
    this.events.length = 0;
    await this.loop.reconcile(pods, atMs);
    await this.loop.idle(atMs);
    return [...this.events];
  }
}

/** The limit files of a new cgroup. */
export const UNTOUCHED = { 'memory.min': '0\n', 'memory.low': '0\n', 'memory.high': 'max\n' };
