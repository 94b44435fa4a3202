import type { PlanEntry } from '../../../cgroup/plan/diff.ts';
import { parseLimit } from '../../../cgroup/tree/memory-files.ts';
import { ownerField } from '../../../cgroup/write/journal.ts';
import type { StuckSettings } from '../../../config/nodeqos/mitigation-settings.ts';
import { ownerName, podName } from '../../decide/pods/pod.ts';
import {
  decideStuck,
  hasRoom,
  relievedStart,
  type StuckVerdict,
  type ThrottleHistory,
} from '../../decide/relief/stuck.ts';
import type { Pod, UsageByUid } from '../../model/pod.ts';
import type { Throttleable } from '../../observe/mitigation/mitigation-reader.ts';
import { humanLimit } from '../../text/human.ts';
import type { MitigationDependencies } from './dependencies.ts';
import type { Override } from './overrides.ts';

/** Between two samples while a container is throttled. Most stalls show in the first, thrashing in the second. */
const SAMPLE_INTERVAL_MS = 200;
/** The same for ticks, which come ten times a second when memory is short. */
const TICK_INTERVAL_MS = 900;

/** Samples throttled containers, between ticks too, and raises and restores their memory.high in the background. */
export class StuckDetector {
  readonly #deps: MitigationDependencies;
  #settings: StuckSettings;
  #histories: ReadonlyMap<string, ThrottleHistory> = new Map();
  #sampledAtMs = Number.NEGATIVE_INFINITY;
  #timer: AbortController | undefined;
  /** As of the last tick, less what has been granted since; undefined before the first. */
  #node: { readonly pods: readonly Pod[]; roomBytes: bigint } | undefined;
  /** The pods that `evict-first` has moved up the ranking, by cgroup. They stay there until the node has room. */
  readonly #marked = new Map<string, string>();

  constructor(deps: MitigationDependencies, settings: StuckSettings) {
    this.#deps = deps;
    this.#settings = settings;
  }

  /** Forgets all verdicts, and drops the raises that have not been written. Those that have been stay. */
  use(settings: StuckSettings): void {
    this.#settings = settings;
    this.#histories = new Map();
    this.#marked.clear();
    this.#timer?.abort();
  }

  /** Takes no further sample. Raises that are queued are still written. */
  halt(): void {
    this.#node = undefined;
    this.#timer?.abort();
  }

  tick(atMs: number, pods: readonly Pod[], roomBytes: bigint): void {
    this.#node = { pods, roomBytes };
    if (atMs - this.#sampledAtMs >= TICK_INTERVAL_MS) this.#sample();
  }

  /** Call when memory.events has counted a breach of a memory.high. */
  noteThrottling(): void {
    if (this.#timer !== undefined) return;
    const { clock } = this.#deps;
    const timer = new AbortController();
    this.#timer = timer;
    const waitMs = Math.max(0, this.#sampledAtMs + SAMPLE_INTERVAL_MS - clock.nowMs());
    void clock.sleep(waitMs, timer.signal).then(() => {
      this.#timer = undefined;
      if (!timer.signal.aborted) this.#sample();
    });
  }

  /** Takes over a planned write of memory.high that would do harm, and returns whether it has. */
  startsRelieved(entry: PlanEntry): boolean {
    const { overrides } = this.#deps;
    const { cgroup } = entry;
    if (cgroup === null) return false;
    if (overrides.isBusy(cgroup)) return true;
    const override =
      this.#settings.mode === 'enforce' || overrides.isRaised(cgroup) ? this.inPlaceOf(entry) : undefined;
    if (override !== undefined) overrides.raise(override);
    return override !== undefined;
  }

  /** The value that has to stand in for a planned one; undefined if that is harmless. */
  inPlaceOf(entry: PlanEntry): Override | undefined {
    const { reader, overrides } = this.#deps;
    const { cgroup, file } = entry;
    const { owner } = ownerField(entry);
    const planned = file === 'memory.high' ? parseLimit(entry.desired) : undefined;
    if (cgroup === null || owner === undefined || typeof planned !== 'bigint') return undefined;
    const sample = reader.sample({ owner, cgroup });
    const to = sample && relievedStart(sample, planned, overrides.isRaised(cgroup));
    if (sample === undefined || to === undefined) return undefined;
    const reason = `relieved: it would stall under the planned value of ${humanLimit(planned)}`;
    return { owner, cgroup, inode: sample.inode, from: sample.high, to, restoreTo: planned, reason };
  }

  /** Marks the pods that move up the ranking. */
  markStuck(usage: UsageByUid): UsageByUid {
    if (this.#marked.size === 0) return usage;
    const names = new Set(this.#marked.values());
    const marked = (this.#node?.pods ?? []).flatMap((pod) => {
      const { cgroupUid = '' } = pod;
      const own = names.has(podName(pod)) ? usage.get(cgroupUid) : undefined;
      return own === undefined ? [] : [[cgroupUid, { ...own, isStuck: true }] as const];
    });
    return new Map([...usage, ...marked]);
  }

  #sample(): void {
    const { clock, reader, overrides, pageSizeBytes } = this.#deps;
    const [node, settings] = [this.#node, this.#settings];
    if (node === undefined || settings.mode === 'disabled') return;
    const atMs = clock.nowMs();
    this.#sampledAtMs = atMs;
    const raised = overrides.raised(
      (cgroup) => reader.limit(cgroup, 'memory.high'),
      settings.mode === 'enforce',
    );
    const followed = [...this.#histories.values()].map(({ baseline }) => baseline);
    const samples = reader
      .throttled(() => this.#candidates(node.pods), distinct([...followed, ...raised]))
      .filter(({ cgroup }) => !overrides.isLowered(cgroup))
      .filter((sample) => settings.scope === 'all' || overrides.isOwn(sample));
    const relieved = new Map(raised.map(({ cgroup, originalBytes }) => [cgroup, originalBytes]));
    const observation = { atMs, samples, relieved, roomBytes: node.roomBytes, pageSizeBytes };
    const { histories, verdicts, restore, roomBytes } = decideStuck(this.#histories, observation, settings);
    this.#histories = histories;
    node.roomBytes = roomBytes;
    if (settings.mode === 'enforce')
      for (const cgroup of restore) overrides.release(cgroup, 'the higher value is no longer needed');
    for (const verdict of verdicts) this.#act(verdict);
    for (const cgroup of this.#marked.keys())
      if (!histories.has(cgroup) || hasRoom(roomBytes)) this.#marked.delete(cgroup);
  }

  /** nodeqos' own values come from the journal, so they are relieved even while no pod list is available. */
  #candidates(pods: readonly Pod[]): readonly Throttleable[] {
    const { reader, overrides } = this.#deps;
    const own = overrides.ownThrottles();
    return this.#settings.scope === 'own' ? own : distinct([...own, ...reader.cgroupsOf(pods)]);
  }

  #act({ sample, action, cause, stalledMs, raiseTo }: StuckVerdict): void {
    const { reporter, overrides } = this.#deps;
    const { owner, cgroup, inode, high, currentBytes } = sample;
    if (high === 'max') return;
    const pod = ownerName(owner);
    if (action === 'evict-first') this.#marked.set(cgroup, pod);
    void reporter.event({
      ...{ kind: 'stuck', pod, container: owner.container, cgroup },
      ...{ highBytes: high, currentBytes, stalledMs: Math.round(stalledMs), action, cause },
    });
    if (raiseTo === undefined) return;
    const why = action === 'release' ? 'held for long enough' : 'the node has room';
    const override = {
      owner,
      cgroup,
      inode,
      from: high,
      to: raiseTo,
      reason: `relieved: stuck at memory.high, and ${why}`,
    };
    if (this.#settings.mode === 'enforce') overrides.raise(override, () => this.#histories.has(cgroup));
    else overrides.reportDryRun(override);
  }
}

function distinct(cgroups: readonly Throttleable[]): readonly Throttleable[] {
  return [...new Map(cgroups.map((one) => [one.cgroup, one])).values()];
}
