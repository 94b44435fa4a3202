import type { TemporaryLimit, TemporaryLimits } from '#agent/act/memory-qos/temporary-limits.ts';
import {
  canRaise,
  decideStuck,
  isAsPlanned,
  plannedThrottles,
  type StuckVerdict,
  type Throttleable,
  type ThrottleHistory,
  type ThrottleSample,
} from '#agent/decide/memory-qos/relief.ts';
import { ownerName, podName } from '#agent/decide/pods/pod.ts';
import type { Pod, UsageByUid } from '#agent/model/pod.ts';
import type { ThrottleReader } from '#agent/observe/memory-qos/throttle-reader.ts';
import type { Clock, EventRecorder } from '#agent/ports.ts';
import { humanLimit } from '#agent/text/human.ts';
import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import { highInPlaceOfPlanned, wouldStall } from '#cgroup/memory-qos/stall.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import { ownerField } from '#cgroup/write/journal-record.ts';
import type { StuckSettings } from '#config/nodeqos/mitigation-settings.ts';

/** The time between samples while a container is throttled. Most stalls show in the first sample, and thrashing in the second. */
const SAMPLE_INTERVAL_MS = 200;
/** The shortest time between samples that ticks start. Ticks come ten times a second when memory is short. */
const TICK_INTERVAL_MS = 900;

/** The ports that relief uses. The agent's loop never waits for any of them. */
export interface ReliefPorts {
  readonly clock: Clock;
  readonly reporter: EventRecorder;
  readonly reader: ThrottleReader;
  readonly pageSizeBytes: number;
  readonly temporary: TemporaryLimits;
  /** The values of the latest Memory QoS plan; empty if there is none. */
  plannedValues(): readonly DesiredValue[];
}

/** Samples throttled containers, between ticks too, and raises and restores their memory.high in the background. */
export class Relief {
  readonly #ports: ReliefPorts;
  #settings: StuckSettings;
  #histories: ReadonlyMap<string, ThrottleHistory> = new Map();
  #sampledAtMs = Number.NEGATIVE_INFINITY;
  #timer: AbortController | undefined;
  /** The pods and headroom at the last tick, less the raises granted since; undefined before the first tick. */
  #node: { readonly pods: readonly Pod[]; headroomBytes: bigint } | undefined;
  /**
   * The pods that `evict-first` has moved up the ranking, by cgroup. They stay there until the stall ends or the node has
   * headroom.
   */
  readonly #marked = new Map<string, string>();

  constructor(ports: ReliefPorts, settings: StuckSettings) {
    this.#ports = ports;
    this.#settings = settings;
  }

  /** Switches to new settings. Forgets all verdicts and drops the raises that are still queued; written raises stay in effect. */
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

  tick(atMs: number, pods: readonly Pod[], headroomBytes: bigint): void {
    this.#node = { pods, headroomBytes };
    if (atMs - this.#sampledAtMs >= TICK_INTERVAL_MS) this.#sample();
  }

  /** Call when memory.events has counted a breach of a memory.high. */
  noteThrottling(): void {
    if (this.#timer !== undefined) return;
    const { clock } = this.#ports;
    const timer = new AbortController();
    this.#timer = timer;
    const waitMs = Math.max(0, this.#sampledAtMs + SAMPLE_INTERVAL_MS - clock.nowMs());
    void clock.sleep(waitMs, timer.signal).then(() => {
      this.#timer = undefined;
      if (!timer.signal.aborted) this.#sample();
    });
  }

  /**
   * If a planned memory.high would stall the cgroup or undo its relief, writes a higher value instead. Returns whether the caller
   * must skip its own write.
   */
  startsRelieved(entry: PlanEntry): boolean {
    const { temporary } = this.#ports;
    const { cgroup } = entry;
    if (cgroup === null) return false;
    if (temporary.raising.has(cgroup)) return true;
    const limit =
      this.#settings.mode === 'enforce' || temporary.raisedFromBytes(cgroup) !== undefined
        ? this.inPlaceOf(entry)
        : undefined;
    if (limit !== undefined) temporary.raise(limit);
    return limit !== undefined;
  }

  /** The temporary memory.high to write in place of a planned one; undefined if the planned value is harmless. */
  inPlaceOf(entry: PlanEntry): TemporaryLimit | undefined {
    const { reader, temporary } = this.#ports;
    const { cgroup, file } = entry;
    const { owner } = ownerField(entry);
    const planned = file === 'memory.high' ? parseLimit(entry.desired) : undefined;
    if (cgroup === null || owner === undefined || typeof planned !== 'bigint') return undefined;
    const sample = reader.sample({ owner, cgroup });
    const to = sample && highInPlaceOfPlanned(sample, planned, temporary.raisedFromBytes(cgroup));
    if (sample === undefined || to === undefined) return undefined;
    const reason = wouldStall(sample.neededBytes, planned)
      ? `relieved: it could stall under the planned value of ${humanLimit(planned)}`
      : `still relieved: the planned value is now ${humanLimit(planned)}`;
    return { owner, cgroup, inode: sample.inode, from: sample.high, to, restoreTo: planned, reason };
  }

  /** Sets `isStuck` in the usage of the pods that `evict-first` moves up the ranking. */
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
    const { clock, reader, temporary, pageSizeBytes } = this.#ports;
    const [node, settings] = [this.#node, this.#settings];
    if (node === undefined || settings.mode === 'disabled') return;
    const atMs = clock.nowMs();
    this.#sampledAtMs = atMs;
    const raised = temporary.raised(
      (cgroup) => reader.limit(cgroup, 'memory.high'),
      settings.mode === 'enforce',
    );
    const watched = [...this.#histories.values()].map(({ baseline }) => baseline);
    const samples = reader
      .throttled(() => this.#candidates(node.pods), distinct([...watched, ...raised]))
      .filter(({ cgroup }) => !temporary.lowered.has(cgroup) && !temporary.isFloodLimited(cgroup))
      .filter((sample) => this.#mayRaise(sample));
    const relieved = new Map(raised.map(({ cgroup, originalBytes }) => [cgroup, originalBytes]));
    const observation = { atMs, samples, relieved, headroomBytes: node.headroomBytes, pageSizeBytes };
    const { histories, verdicts, restore, headroomBytes } = decideStuck(
      this.#histories,
      observation,
      settings,
    );
    this.#histories = histories;
    node.headroomBytes = headroomBytes;
    if (settings.mode === 'enforce')
      for (const cgroup of restore) temporary.release(cgroup, 'the higher value is no longer needed');
    for (const verdict of verdicts) this.#act(verdict);
    for (const cgroup of this.#marked.keys()) {
      const isStuck = relieved.has(cgroup) || histories.get(cgroup)?.stall !== undefined;
      if (!isStuck || canRaise(headroomBytes)) this.#marked.delete(cgroup);
    }
  }

  /** The cgroups to check. Those that nodeqos throttled come from the journal, so they are relieved even without a pod list. */
  #candidates(pods: readonly Pod[]): readonly Throttleable[] {
    const { reader, temporary } = this.#ports;
    const others =
      this.#settings.scope === 'all' ? reader.cgroupsOf(pods) : plannedThrottles(this.#ports.plannedValues());
    return distinct([...temporary.ownThrottles(), ...others]);
  }

  /** A value that equals the plan may be raised whoever wrote it. It is not recorded before that, so a stop leaves it alone. */
  #mayRaise(sample: ThrottleSample): boolean {
    if (this.#settings.scope === 'all' || this.#ports.temporary.isOwn(sample)) return true;
    return isAsPlanned(sample, this.#ports.plannedValues());
  }

  #act({ sample, action, cause, stalledMs, raiseTo }: StuckVerdict): void {
    const { reporter, temporary } = this.#ports;
    const { owner, cgroup, inode, high, currentBytes } = sample;
    if (high === 'max') return;
    const pod = ownerName(owner);
    if (action === 'evict-first') this.#marked.set(cgroup, pod);
    void reporter.event({
      kind: 'stuck',
      pod,
      container: owner.container,
      cgroup,
      highBytes: high,
      currentBytes,
      stalledMs: Math.round(stalledMs),
      action,
      cause,
    });
    if (raiseTo === undefined) return;
    const why = action === 'release' ? 'held for long enough' : 'the node has room';
    const reason = `relieved: stuck at memory.high, and ${why}`;
    const limit = { owner, cgroup, inode, from: high, to: raiseTo, reason };
    if (this.#settings.mode === 'enforce') temporary.raise(limit, () => this.#histories.has(cgroup));
    else temporary.reportDryRun(limit);
  }
}

function distinct(cgroups: readonly Throttleable[]): readonly Throttleable[] {
  return [...new Map(cgroups.map((one) => [one.cgroup, one])).values()];
}
