import type { AgentEvent } from '#agent/model/agent-event.ts';
import type { MemoryQosStats } from '#agent/model/tick.ts';
import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import {
  type LimitRead,
  type LimitTarget,
  type PinnedLimitTarget,
  targetKey,
} from '#cgroup/tree/limit-port.ts';
import { formatLimit, MEMORY_FILES, type MemoryFile, parseLimit } from '#cgroup/tree/memory-files.ts';
import { type Journal } from '#cgroup/write/journal.ts';
import { type JournalRecord } from '#cgroup/write/journal-record.ts';
import { restorations } from '#cgroup/write/reset.ts';
import { sumOf } from '#config/numbers/bytes.ts';
import type { LimitObserver } from '../fakes/simulation/sim-limits.ts';
import { parentOf, type SimNode } from '../fakes/simulation/sim-node.ts';

interface Parts {
  readonly node: SimNode;
  readonly nowMs: () => number;
  readonly broken: (sentence: string) => void;
}

/** What another writer wrote over a value of ours. */
interface Dirt {
  readonly text: string;
  /** The previous value, if this very process wrote it and it had settled: then this is drift, and must be reported. */
  readonly settled: string | undefined;
  isTold: boolean;
}

/** How long a failure excuses that values are not as they should be: it is tried again after a while, not at once. */
const EXCUSED_MS = 60_000;
/** This many reconciles in a row may find a wrong value without correcting it. */
const PATIENT_LOOKS = 40;
/** Limits are reconciled once per interval, a tenth as often as the fastest ticks. */
const PATIENT_TICKS = 15;

/** What the world knows of limit files whichever agent writes them, and what it holds each agent to. */
const DEFAULTS: readonly unknown[] = ['0\n', 'max\n'];

export class LimitGuarantees implements LimitObserver {
  readonly #parts: Parts;
  /** What each file of each cgroup read before nodeqos came to it, by `targetKey` and inode. */
  readonly #originals = new Map<string, string>();
  /** The values that other writers have put in a file since, any of which may update its original. */
  readonly #updates = new Map<string, readonly string[]>();
  readonly #dirt = new Map<string, Dirt>();
  /** Files that another writer changed, or that could not be read or written, until nodeqos has written them. */
  readonly #disturbed = new Set<string>();
  #excusedUntilMs = 0;
  #journal: Journal | undefined;
  #desired: ReadonlyMap<string, string> = new Map();
  /** The sums that may stay above their desired values, since the pod list lacks a pod that is running. */
  #notLowered: ReadonlySet<string> | undefined;
  /** The desired values when the writes in flight were started. */
  #planned: ReadonlyMap<string, string> = new Map();
  readonly #writing = new Map<string, MemoryFile>();
  readonly #leftAloneUntilMs = new Map<string, number>();
  /** What this process has written, and is unchanged since. */
  readonly #settled = new Map<string, string>();
  readonly #waiting = new Map<string, number>();
  /** Written, by a write that is not over yet. */
  readonly #ending = new Set<string>();
  /** Writes that are over and not on record yet, and for how many ticks. */
  #countedAtMs = 0;
  readonly #unrecorded = new Map<string, number>();
  #figures: MemoryQosStats | undefined;
  /** The files that hold a memory.high of nodeqos, by `targetKey` and inode. */
  readonly #throttles = new Set<string>();
  /** Whether this process has had its protection in the files. */
  #hasProtectionStood = false;
  mode: () => 'dry-run' | 'enforce' = () => 'dry-run';
  budget: () => number = () => 0;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Another process begins, which remembers nothing but the journal. */
  beginAnew(journal: Journal): void {
    this.#journal = journal;
    this.#writing.clear();
    this.#leftAloneUntilMs.clear();
    this.#settled.clear();
    this.#waiting.clear();
    this.#unrecorded.clear();
    this.#ending.clear();
    this.#figures = undefined;
    this.#hasProtectionStood = false;
    for (const [key, dirt] of this.#dirt) this.#dirt.set(key, { ...dirt, settled: undefined });
    this.#everythingCanBePutBack(journal);
  }

  /** What is wanted from now on. */
  wants(desired: readonly DesiredValue[], notLowered?: ReadonlySet<string>): void {
    this.#notLowered = notLowered;
    this.#desired = new Map(
      desired.flatMap(({ cgroup, file, desired: limit }) =>
        cgroup === null ? [] : [[targetKey({ cgroup, file }), formatLimit(limit)] as const],
      ),
    );
  }

  journalled(records: readonly JournalRecord[], journal: Journal): void {
    this.#journal = journal;
    this.#planned = this.#desired;
    if (records.length > this.budget()) this.#break(`${records.length} writes are begun in one tick`);
  }

  begins(place: PinnedLimitTarget, text: string): void {
    const key = targetKey(place);
    const record = this.#journal?.records.get(key);
    if (this.mode() !== 'enforce') this.#break(`${key} is written in dry-run`);
    if (record?.inode !== place.inode || `${record.written}\n` !== text) {
      this.#break(`${key} is written and the journal does not know`);
    }
    if ((this.#leftAloneUntilMs.get(ownKey(place)) ?? 0) > this.#parts.nowMs()) {
      this.#break(`${key} is written although it is to be left alone`);
    }
    const others = [...this.#writing.values()].filter((file) => file !== 'memory.high');
    if (place.file !== 'memory.high' && others.length > 0) this.#break(`${key} is written beside another`);
    this.#writing.set(key, place.file);
    const highs = [...this.#writing.values()].filter((file) => file === 'memory.high');
    if (highs.length > 2) this.#break('three writes block at a time');
    this.#repairIsTold(place, text);
  }

  written(place: PinnedLimitTarget, before: string, text: string): void {
    const key = targetKey(place);
    const own = ownKey(place);
    this.#originalIsKept(place, before);
    this.#dirt.delete(own);
    this.#settled.set(own, text);
    this.#ending.add(key);
    this.#disturbed.delete(key);
    if (place.file !== 'memory.high') this.#parentsCover(place, before);
    else if (text === 'max\n') this.#throttles.delete(own);
    else this.#throttles.add(own);
  }

  /** A throttle was lifted, outside the reconciler. If the journal failed, the next agent cannot tell that from drift. */
  lifted(place: PinnedLimitTarget, isJournalled: boolean): void {
    this.#throttles.delete(ownKey(place));
    this.#settled.delete(ownKey(place));
    if (isJournalled) this.#dirt.delete(ownKey(place));
    else this.#dirt.set(ownKey(place), { text: 'max\n', settled: undefined, isTold: false });
  }

  isThrottled(place: Omit<PinnedLimitTarget, 'file'>): boolean {
    return this.#throttles.has(ownKey({ ...place, file: 'memory.high' }));
  }

  /** kubepods is asked to reclaim. */
  reclaims(): void {
    if (this.mode() !== 'enforce') this.#break('memory is reclaimed in dry-run');
    this.#noteProtection();
    if (!this.#hasProtectionStood) this.#break('memory is reclaimed before the pods are protected');
  }

  /** A file that fails, or that another writer fights for, must not keep the other pods waiting. */
  #noteProtection(): void {
    if (this.#hasProtectionStood) return;
    const isMissing = (cgroup: string, file: MemoryFile): boolean => {
      const key = targetKey({ cgroup, file });
      const isWanted = (this.#desired.get(key) ?? '0') !== '0';
      return isWanted && this.#bytes(cgroup, file) === 0n && !this.#disturbed.has(key);
    };
    const cgroups = [...this.#parts.node.limitGroups.keys()];
    this.#hasProtectionStood =
      this.#parts.nowMs() < this.#excusedUntilMs ||
      (this.#desired.size > 0 &&
        !cgroups.some((one) => isMissing(one, 'memory.low') || isMissing(one, 'memory.min')));
  }

  over(place: PinnedLimitTarget): void {
    const key = targetKey(place);
    this.#writing.delete(key);
    if (this.#ending.delete(key)) this.#unrecorded.set(key, 0);
  }

  failed(place: LimitTarget | undefined): void {
    if (place !== undefined) this.#disturbed.add(targetKey(place));
    this.#excusedUntilMs = this.#parts.nowMs() + EXCUSED_MS;
  }

  /** Another writer has written a file. */
  dirtied(place: PinnedLimitTarget, before: string, text: string): void {
    const key = targetKey(place);
    const isOurs = this.#settled.get(ownKey(place)) === before && this.#desired.get(key) === before.trim();
    // After a write that failed, the journal is ahead of the file, and the agent cannot tell drift from that.
    const isKnown = this.#journal?.records.get(key)?.written === before.trim();
    const settled = isOurs && isKnown && !this.#writing.has(key) ? before : undefined;
    this.#dirt.set(ownKey(place), { text, settled, isTold: false });
    this.#updates.set(ownKey(place), [...(this.#updates.get(ownKey(place)) ?? []), text]);
    this.#disturbed.add(key);
    this.#throttles.delete(ownKey(place));
  }

  event(event: AgentEvent): void {
    if (event.kind === 'write') this.#unrecorded.delete(targetKey(event));
    if (event.kind === 'write' && event.outcome === 'wanted' && this.mode() === 'enforce') {
      this.#break(`a write of ${event.cgroup} is only wanted in enforce`);
    }
    if (event.kind !== 'drift') return;
    const key = targetKey(event);
    const own = ownKey({ ...event, inode: this.#parts.node.limitsOf(event.cgroup)?.inode ?? 0n });
    const dirt = this.#dirt.get(own);
    if (dirt?.text.trim() !== event.found)
      this.#break(`drift is told of ${key}, which nobody changed to ${event.found}`);
    if (dirt !== undefined) dirt.isTold = true;
    if (event.leftAlone !== undefined) {
      this.#leftAloneUntilMs.set(own, this.#parts.nowMs() + event.leftAlone.forMs);
    }
  }

  /** A tick is over: what was written comes on record, and what is not as it should be does not stay so for long. */
  tick(figures: MemoryQosStats | undefined): void {
    const nowMs = this.#parts.nowMs();
    // Ticks that come faster only watch the memory.
    const counts = nowMs - this.#countedAtMs >= 99;
    if (counts) this.#countedAtMs = nowMs;
    for (const [key, ticks] of counts ? this.#unrecorded : []) {
      this.#unrecorded.set(key, ticks + 1);
      if (ticks > PATIENT_TICKS) this.#break(`${key} was written and that is on no record`);
    }
    if (figures === undefined || figures === this.#figures || this.mode() !== 'enforce') return;
    this.#figures = figures;
    this.#noteProtection();
    for (const [key, desired] of this.#desired) this.#comesRight(key, desired);
  }

  #comesRight(key: string, desired: string): void {
    const { node, nowMs } = this.#parts;
    const slash = key.lastIndexOf('/');
    const cgroup = key.slice(0, slash);
    const file = key.slice(slash + 1) as MemoryFile;
    const group = node.limitsOf(cgroup);
    if (
      group === undefined ||
      group.files[file].trim() === desired ||
      (this.#notLowered?.has(key) === true && this.#bytes(cgroup, file) > bytesOf(desired)) ||
      this.#isExcused({ cgroup, file, ...group })
    ) {
      this.#waiting.delete(key);
      return;
    }
    const looks = (this.#waiting.get(key) ?? 0) + 1;
    this.#waiting.set(key, looks);
    if (looks > PATIENT_LOOKS) {
      this.#break(`${key} reads ${group.files[file].trim()} at ${nowMs()} and is not brought to ${desired}`);
    }
  }

  #isExcused(place: PinnedLimitTarget): boolean {
    const nowMs = this.#parts.nowMs();
    const isLeftAlone = (this.#leftAloneUntilMs.get(ownKey(place)) ?? 0) > nowMs;
    return isLeftAlone || nowMs < this.#excusedUntilMs || this.#writing.size > 0;
  }

  /** What `reset` would make of the journal at this moment is what the node was before nodeqos came. */
  #everythingCanBePutBack(journal: Journal): void {
    const { node } = this.#parts;
    const looks = new Map<string, LimitRead>();
    for (const [key, { cgroup, file }] of journal.records) {
      const group = node.limitsOf(cgroup);
      if (group !== undefined) looks.set(key, { kind: 'read', text: group.files[file], inode: group.inode });
    }
    const writes = new Map<string, string>();
    for (const prepared of restorations(journal, looks, {}).writes) {
      if (prepared.kind === 'ready') writes.set(ownKey(prepared.target), prepared.text);
    }
    for (const [cgroup, { inode, files }] of node.limitGroups) {
      for (const file of MEMORY_FILES) {
        const own = ownKey({ cgroup, file, inode });
        const original = this.#originals.get(own);
        const left = writes.get(own) ?? files[file];
        const isUpdated =
          !DEFAULTS.includes(original) &&
          !DEFAULTS.includes(left) &&
          this.#updates.get(own)?.includes(left) === true;
        if (
          original !== undefined &&
          !isUpdated &&
          left !== original &&
          !this.#disturbed.has(targetKey({ cgroup, file }))
        ) {
          this.#break(`${own} would be left at ${left.trim()} and read ${original.trim()} before nodeqos`);
        }
      }
    }
  }

  #originalIsKept(place: PinnedLimitTarget, before: string): void {
    const key = targetKey(place);
    const known = this.#originals.get(ownKey(place));
    const record = this.#journal?.records.get(key);
    const isOurs = record?.inode === place.inode;
    // A change between the read and the write counts as one after the write: they are indistinguishable.
    this.#originals.set(ownKey(place), known ?? (isOurs ? record.before : before));
    if (!isOurs || this.#disturbed.has(key) || record.before === (known ?? before)) return;
    this.#break(`the journal has ${record.before.trim()} for ${key}, which read ${(known ?? before).trim()}`);
  }

  #repairIsTold(place: PinnedLimitTarget, text: string): void {
    const dirt = this.#dirt.get(ownKey(place));
    if (dirt?.settled === undefined || dirt.isTold || dirt.settled !== text) return;
    this.#break(`${targetKey(place)} is repaired and nobody told that it had been changed`);
  }

  /** A parent that covered its children before a write still does, unless its value follows their usage. */
  #parentsCover(place: PinnedLimitTarget, before: string): void {
    for (const parent of [parentOf(place.cgroup), place.cgroup]) {
      const group = this.#parts.node.limitsOf(parent);
      if (group === undefined) continue;
      const children = this.#parts.node.childrenOf(parent);
      const isSum = [this.#desired, this.#planned].every((plan) => {
        const planned = (cgroup: string) => bytesOf(plan.get(targetKey({ cgroup, file: place.file })) ?? '0');
        return planned(parent) >= sumOf(children, planned);
      });
      const isTrusted = [parent, ...children].every((cgroup) => {
        const key = targetKey({ cgroup, file: place.file });
        const isWanted = this.#desired.has(key) && this.#planned.has(key);
        return isWanted ? !this.#disturbed.has(key) : this.#bytes(cgroup, place.file) === 0n;
      });
      const now = this.#excess(parent, children, place.file);
      const raisedBy = this.#bytes(place.cgroup, place.file) - bytesOf(before);
      const was = parent === place.cgroup ? now + raisedBy : now - raisedBy;
      if (isSum && isTrusted && was <= 0n && now > 0n) {
        this.#break(`${parent} does not cover what is in it any more, since ${targetKey(place)} was written`);
      }
    }
  }

  /** By how much the children of a cgroup exceed it. */
  #excess(parent: string, children: readonly string[], file: MemoryFile): bigint {
    return children.reduce((sum, child) => sum + this.#bytes(child, file), -this.#bytes(parent, file));
  }

  #bytes(cgroup: string, file: MemoryFile): bigint {
    return bytesOf(this.#parts.node.limitsOf(cgroup)?.files[file] ?? '0');
  }

  #break(sentence: string): void {
    this.#parts.broken(sentence);
  }
}

function ownKey(place: PinnedLimitTarget): string {
  return `${targetKey(place)} of ${place.inode}`;
}

function bytesOf(text: string): bigint {
  const limit = parseLimit(text);
  return typeof limit === 'bigint' ? limit : 0n;
}
