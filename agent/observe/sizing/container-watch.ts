import {
  cacheTurnoverBetween,
  isUnderProtection,
  limitMetAtMs,
  readRateSince,
  wasReclaimed,
} from '#agent/decide/rereads/cause.ts';
import type { RecentReclaimConditions } from '#agent/decide/rereads/conditions.ts';
import { nextRereads, onlyTotals } from '#agent/decide/rereads/ledger.ts';
import { protectionTerms } from '#agent/decide/rereads/outcome.ts';
import { nextMinute, unreclaimableBytes } from '#agent/decide/sizing/samples.ts';
import {
  hasChanged,
  jumpBytes,
  NO_ACTIVITY,
  nextActivity,
  nextSampling,
  outdatedBeforeMs,
  type Sampling,
} from '#agent/decide/sizing/sampling.ts';
import type { Pod } from '#agent/model/pod.ts';
import type {
  LedgerReading,
  LedgerSample,
  LimitEvents,
  PodSample,
  RereadLedger,
  StoredContainer,
} from '#agent/model/rereads.ts';
import type { ContainerSample, WatchedContainer } from '#agent/model/sizing.ts';
import { greatest, least } from '#config/numbers/bytes.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import {
  firstReading,
  hasProtection,
  isLowWritten,
  type PlacedContainer,
  placedContainers,
  readCeilingBytes,
  readContainerSample,
  readCurrentBytes,
  readInheritedBytes,
  readLimitHits,
  readPeakBytes,
  readPodEvents,
  readPodUsage,
  readSample,
  type SampledNode,
} from './read-sample.ts';

/** Ticks are faster than this only in a shortage, when they have more urgent work. */
const SCAN_EVERY_MS = 900;
/** How often a container is checked on a node that is far from its thresholds, unless it is being watched closely. */
const RARE_CHECK_MS = 10_000;
/** All checks and samples that a change in kubepods triggers are finished within this time. */
const SETTLED_MS = MINUTE_MS + RARE_CHECK_MS;

interface Entry {
  watched: WatchedContainer;
  sampling: Sampling;
  checkedAtMs: number;
  /** Whether a check was left out since the last one. */
  wasSkipped: boolean;
  /** Its request or its protection has changed since its last sample, or protection has come into force. */
  hasNewTerms?: boolean;
}

interface Scan {
  readonly node: SampledNode;
  readonly atMs: number;
  readonly outdatedBeforeMs: number;
  readonly checksAll: boolean;
  readonly isViewed: boolean;
}

/**
 * Tracks the memory of every container. The counters of kubepods include all its descendants, so while they are unchanged, nothing
 * else is read.
 */
export class ContainerWatch {
  /** Both are keyed by the first name that a container's cgroup may have. */
  readonly #entries = new Map<string, Entry>();
  #listed: ReadonlyMap<string, PlacedContainer> = new Map();
  /** undefined after a change. */
  #all: readonly WatchedContainer[] | undefined;
  #pods: readonly Pod[] = [];
  /** The sample of kubepods at its last change. */
  #kubepods: ContainerSample | undefined;
  #activity = NO_ACTIVITY;
  /** The next update checks every container, whether or not kubepods has changed. */
  #mustCheckAll = false;
  /** The lowest unreclaimable memory of kubepods since its last sharp rise. */
  #troughBytes = 0n;
  #scannedAtMs = -Infinity;
  #sweptAtMs = -Infinity;
  #viewedUntilMs = -Infinity;
  #enforced: MemoryQosPolicy | undefined;
  #conditions: RecentReclaimConditions | undefined;
  /** The state that an earlier agent saved for containers that are not watched yet, by cgroup. */
  #stored = new Map<string, StoredContainer>();
  /**
   * Each pod's latest limit events, shared by its containers, so that old events are not attributed to a container that is sampled
   * later.
   */
  readonly #podEvents = new WeakMap<Pod, LimitEvents>();

  /** The containers that run, and those that ended within the last minute or two. */
  get all(): readonly WatchedContainer[] {
    this.#all ??= Array.from(this.#entries.values(), ({ watched }) => watched);
    return this.#all;
  }

  /** Notes that someone is viewing the containers, so that every change is sampled for the next minute. */
  noteViewer(atMs: number): void {
    // Catch up on the small changes since each container's last sample.
    if (atMs > this.#viewedUntilMs) this.#mustCheckAll = true;
    this.#viewedUntilMs = atMs + MINUTE_MS;
  }

  /** Sets the policy whose values the agent writes; undefined if it writes none. */
  noteEnforced(policy: MemoryQosPolicy | undefined): void {
    if (policy === this.#enforced) return;
    this.#enforced = policy;
    for (const entry of this.#entries.values()) this.#checkTerms(entry);
    this.#mustCheckAll = true;
    this.#scannedAtMs = -Infinity;
  }

  /** Sets the node conditions that are used to explain any loss of cache that the next update finds. */
  noteConditions(conditions: RecentReclaimConditions): void {
    const hadObstacle = this.#conditions?.latest.obstacle !== undefined;
    this.#conditions = conditions;
    if (!hadObstacle || conditions.latest.obstacle !== undefined) return;
    // Sample every container now, so that a later loss is not blamed on an obstacle that has gone.
    for (const entry of this.#entries.values()) entry.hasNewTerms = true;
    this.#mustCheckAll = true;
    this.#scannedAtMs = -Infinity;
  }

  /** Restores saved state, so that the reread totals of these containers continue once they are found. */
  resume(stored: readonly StoredContainer[]): void {
    this.#stored = new Map(stored.map((one) => [one.cgroup, one]));
  }

  /** Returns whether `all` has changed. Throws nothing. */
  update(node: SampledNode, pods: readonly Pod[], atMs: number, isFarFromThresholds = false): boolean {
    if (atMs - this.#scannedAtMs < SCAN_EVERY_MS) return false;
    this.#scannedAtMs = atMs;
    const hasJumped = this.#readKubepods(node, atMs);
    const isSettled = this.#sweptAtMs - this.#activity.changedAtMs > SETTLED_MS;
    if (isSettled && pods === this.#pods && atMs - this.#sweptAtMs < MINUTE_MS) return false;
    const before = this.all;
    if (pods !== this.#pods) this.#list(node, pods, atMs);
    const isViewed = atMs <= this.#viewedUntilMs;
    this.#sweep({
      node,
      atMs,
      outdatedBeforeMs: outdatedBeforeMs(this.#activity, atMs),
      checksAll: hasJumped || isViewed || !isFarFromThresholds,
      isViewed,
    });
    return this.all !== before;
  }

  /** Returns whether every container is to be checked, as when kubepods has jumped, has had an OOM kill, or cannot be read. */
  #readKubepods(node: SampledNode, atMs: number): boolean {
    const [before, now] = [this.#kubepods, readSample(node, node.layout.kubepods, atMs)];
    const activity = nextActivity(this.#activity, before, now, atMs);
    const mustCheckAll = this.#mustCheckAll;
    this.#mustCheckAll = false;
    if (activity === this.#activity && !mustCheckAll) return false;
    this.#activity = { ...activity, changedAtMs: atMs };
    this.#kubepods = now;
    if (now === undefined) return true;
    const bytes = unreclaimableBytes(now);
    const hasJumped = bytes - this.#troughBytes > jumpBytes(this.#listed.size);
    if (hasJumped || bytes < this.#troughBytes) this.#troughBytes = bytes;
    return mustCheckAll || hasJumped || now.oomKills !== before?.oomKills;
  }

  #list({ layout }: SampledNode, pods: readonly Pod[], atMs: number): void {
    this.#pods = pods;
    const all = pods.flatMap((pod) => placedContainers(pod, layout));
    this.#listed = new Map(all.map((one) => [one.cgroups[0] ?? '', one]));
    for (const [key, entry] of this.#entries) {
      const placed = this.#listed.get(key);
      if (placed === undefined) this.#end(entry, atMs);
      else if (placed.pod !== entry.watched.pod) {
        this.#set(entry, { ...entry.watched, pod: placed.pod, container: placed.container });
        this.#checkTerms(entry);
      }
    }
  }

  /**
   * Requests an immediate sample if the container's request or protection has changed, so that reclaim before and after the change is
   * each judged by the values then in effect.
   */
  #checkTerms(entry: Entry): void {
    const { terms } = entry.watched;
    const { requestBytes, isProtected } = protectionTerms(entry.watched, this.#enforced);
    entry.hasNewTerms ||= requestBytes !== terms?.requestBytes || isProtected !== terms.isProtected;
  }

  #sweep(scan: Scan): void {
    let trackedCount = 0;
    this.#entries.forEach((entry, key) => {
      const { endedAtMs } = entry.watched;
      if (endedAtMs !== undefined && scan.atMs - endedAtMs > MINUTE_MS) {
        this.#entries.delete(key);
        this.#all = undefined;
      } else if (endedAtMs === undefined || this.#listed.has(key)) {
        trackedCount += 1;
        this.#track(entry, scan);
      }
    });
    if (trackedCount < this.#listed.size) this.#addNew(scan);
    this.#sweptAtMs = scan.atMs;
  }

  #addNew({ node, atMs }: Scan): void {
    this.#listed.forEach((placed, key) => {
      const first = this.#entries.has(key) ? undefined : firstReading(node, placed, atMs);
      if (first === undefined) return;
      const stored = this.#takeStored(first);
      const found = {
        ...this.#withLedgerFacts(node, first, stored?.latest),
        podSample: this.#podSample(node, first, true),
        isNew: this.#sweptAtMs > -Infinity,
      };
      const watched = { ...found, rereads: stored && this.#resumedRereads(node, stored, found) };
      const sampling = nextSampling(undefined, watched);
      this.#entries.set(key, { watched, sampling, checkedAtMs: atMs, wasSkipped: false });
      this.#all = undefined;
    });
  }

  /** The state that an earlier agent saved for this container. */
  #takeStored({ cgroup, latest }: WatchedContainer): StoredContainer | undefined {
    const stored = this.#stored.get(cgroup);
    this.#stored.delete(cgroup);
    // Counters never fall, so lower ones belong to another cgroup of the same name.
    return stored !== undefined && latest.reclaimedBytes >= stored.latest.reclaimedBytes ? stored : undefined;
  }

  /**
   * Continues a container's saved rereads. The time since the saved sample is judged like any other interval, unless both agents
   * protect the container and its values were reset between them.
   */
  #resumedRereads(
    node: SampledNode,
    stored: StoredContainer,
    found: WatchedContainer,
  ): RereadLedger | undefined {
    const rereads = stored.rereads && { ...stored.rereads, bytes: {} };
    const wasReset = isUnderProtection(stored) && isUnderProtection(found) && !hasProtection(node, found);
    return wasReset ? rereads : this.#nextRereads(node, { ...stored, rereads }, found);
  }

  #track(entry: Entry, scan: Scan): void {
    const { watched, sampling, checkedAtMs } = entry;
    const { atMs } = scan;
    const isFresh =
      watched.endedAtMs === undefined &&
      entry.hasNewTerms !== true &&
      watched.latest.atMs >= scan.outdatedBeforeMs;
    if (isFresh && checkedAtMs >= this.#activity.changedAtMs) return;
    if (isFresh && !scan.checksAll && atMs > sampling.closelyUntilMs && atMs - checkedAtMs < RARE_CHECK_MS) {
      entry.wasSkipped = true;
      return;
    }
    if (!isFresh || needsSample(entry, scan)) this.#sample(entry, scan);
    entry.checkedAtMs = atMs;
    entry.wasSkipped = false;
  }

  #sample(entry: Entry, { node, atMs }: Scan): void {
    const next = sampled(node, entry, atMs);
    if (next === undefined) {
      this.#end(entry, atMs);
      return;
    }
    entry.sampling = nextSampling(entry.sampling, next);
    entry.hasNewTerms = false;
    this.#set(entry, this.#withRereads(node, entry.watched, next));
  }

  /** Adds what is needed to judge the intervals before and after a new sample. */
  #withLedgerFacts(
    node: SampledNode,
    next: WatchedContainer,
    earlier: LedgerSample | undefined,
  ): WatchedContainer {
    return {
      ...next,
      terms: protectionTerms(next, this.#enforced),
      ceilingBytes: readCeilingBytes(node, next),
      readBytesPerSecond: readRateSince(earlier, next.latest),
    };
  }

  #withRereads(node: SampledNode, before: WatchedContainer, next: WatchedContainer): WatchedContainer {
    const withTerms = this.#withLedgerFacts(node, next, next.minute.at(-2));
    const readsEvents = hasProtectionChanged(before, withTerms) || wasReclaimed(before.latest, next.latest);
    const after = { ...withTerms, podSample: this.#podSample(node, before, readsEvents) };
    const rereads = this.#nextRereads(node, before, after);
    return { ...after, rereads, limitMetAtMs: limitMetAtMs(before, after) };
  }

  #nextRereads(
    node: SampledNode,
    before: LedgerReading & { readonly rereads?: RereadLedger },
    after: WatchedContainer,
  ): RereadLedger | undefined {
    // A loss without protection is no failure of protection, and a loss under protection is no reason to turn it on.
    if (hasProtectionChanged(before, after)) return onlyTotals(before.rereads);
    // The values only matter for judging a reclaim, so they are not read for most samples.
    const needsValues = isUnderProtection(after) && wasReclaimed(before.latest, after.latest);
    const surroundings = {
      isLowWritten: needsValues && isLowWritten(node, after),
      conditions: this.#conditions,
    };
    return nextRereads(before.rereads, cacheTurnoverBetween(before, after, surroundings));
  }

  /** The pod's events only explain a reclaim, so they are not read for most samples. */
  #podSample(node: SampledNode, watched: WatchedContainer, readsEvents: boolean): PodSample {
    const { pod, cgroup, podSample } = watched;
    if (readsEvents) this.#podEvents.set(pod, readPodEvents(node, cgroup));
    return { ...podSample, ...this.#podEvents.get(pod), ...readPodUsage(node, watched) };
  }

  #end(entry: Entry, atMs: number): void {
    if (entry.watched.endedAtMs === undefined) this.#set(entry, { ...entry.watched, endedAtMs: atMs });
  }

  #set(entry: Entry, watched: WatchedContainer): void {
    entry.watched = watched;
    this.#all = undefined;
  }
}

function hasProtectionChanged(before: LedgerReading, after: LedgerReading): boolean {
  return isUnderProtection(before) !== isUnderProtection(after);
}

function needsSample({ watched, sampling, wasSkipped }: Entry, { node, isViewed }: Scan): boolean {
  const { cgroup, latest, peakBytes = 0n } = watched;
  const bytes = readCurrentBytes(node, cgroup);
  if (bytes === undefined || bytes <= sampling.lowBytes || bytes >= sampling.highBytes) return true;
  if (isViewed && hasChanged(bytes - latest.currentBytes)) return true;
  // Also check the limit events: at a limit, memory.current stays constant while anonymous memory displaces page cache.
  const hits = (latest.highEvents ?? 0n) + (latest.maxEvents ?? 0n);
  if (hits > 0n && readLimitHits(node, cgroup) !== hits) return true;
  return wasSkipped && hasChanged((readPeakBytes(node, cgroup) ?? 0n) - peakBytes);
}

/** undefined if its cgroup is gone, or cannot be read. */
function sampled(
  node: SampledNode,
  { watched, wasSkipped }: Entry,
  atMs: number,
): WatchedContainer | undefined {
  const { pod, container, cgroup, minute, isNew, inheritedBytes = 0n } = watched;
  const latest = readContainerSample(node, cgroup, atMs);
  // A memory.stat that has lost its counters was cut short.
  if (latest === undefined || (latest.lacksCounters && !watched.latest.lacksCounters)) return undefined;
  const peakBytes = readPeakBytes(node, cgroup);
  const hasPeaked = wasSkipped && peakBytes !== undefined && peakBytes > (watched.peakBytes ?? peakBytes);
  return {
    pod,
    container,
    cgroup,
    isNew,
    latest,
    minute: nextMinute(minute, latest),
    peakBytes,
    missedBytes: hasPeaked ? greatest(peakBytes - latest.currentBytes, 0n) : undefined,
    // Inherited memory can only shrink. Memory that a sibling leaves behind later counts for that sibling's next run.
    inheritedBytes: hasChanged(inheritedBytes)
      ? least(inheritedBytes, readInheritedBytes(node, cgroup))
      : inheritedBytes,
  };
}
