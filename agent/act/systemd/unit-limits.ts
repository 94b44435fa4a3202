import type { Clock } from '#agent/ports.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import type {
  LimitFailure,
  LimitFiles,
  LimitRead,
  LimitTarget,
  LimitVanished,
  LimitWriteResult,
  LimitWriter,
  PinnedLimitTarget,
  WriteRoute,
} from '#cgroup/tree/limit-port.ts';
import { type Limit, MEMORY_FILES, parseLimit } from '#cgroup/tree/memory-files.ts';
import {
  type DesiredUnitLimit,
  FOREIGN_FILES,
  isKept,
  type UnitFailure,
  type UnitFiles,
  type UnitManager,
  type UnitState,
  unitChange,
  unitNameOf,
} from '#cgroup/write/systemd-unit.ts';

/** How long to wait for a file to show its new value. systemd answers first, and writes the files afterwards. */
const READ_BACK_TIMEOUT_MS = 5000;
const POLL_MS = 20;
/** A signal that never aborts, since the read-back waits are too short to need cancelling. */
const NEVER = new AbortController().signal;
/** The backoff for a unit after access to it was denied. polkit decides for each unit separately. */
const DENIED_FOR_MS = 60_000;

export interface UnitLimitsOptions {
  /** Reads and writes the cgroup files directly. */
  readonly direct: LimitFiles;
  readonly units: UnitManager;
  readonly tree: FileTree;
  readonly pageSizeBytes: number;
  readonly clock: Clock;
  /**
   * The current `memoryQos.writer`. A value that cannot be set through systemd fails under `systemd`, and is written directly
   * under `auto`.
   */
  readonly writer: () => LimitWriter | 'auto';
  /** Whether the cgroup's memory.high may be a flood limit. */
  readonly isFloodLimited?: (cgroup: string) => boolean;
  /** Called with the reason when systemd becomes unavailable or denies a unit, and with undefined when it works again. */
  readonly onAvailability?: (whyUnavailable: string | undefined) => void;
}

/**
 * Writes the limits of systemd units as runtime properties, because systemd overwrites a directly written file from its own
 * state (daemon-reload, set-property). Reads always use the files.
 */
export class UnitLimits implements LimitFiles {
  readonly #options: UnitLimitsOptions;
  /** The last write to each unit. Writes are serialised per unit, since each also sets its other files' current values. */
  readonly #lastWrites = new Map<string, Promise<unknown>>();
  /** The denied units, by cgroup. An entry outlives its backoff: it is reported until a call succeeds or the cgroup is removed. */
  readonly #denials = new Map<string, { readonly because: string; readonly untilMs: number }>();
  #prunedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: UnitLimitsOptions) {
    this.#options = options;
  }

  read(target: LimitTarget): Promise<LimitRead> {
    return this.#options.direct.read(target);
  }

  readMemoryMax(cgroup: string): string | undefined {
    return this.#options.direct.readMemoryMax?.(cgroup);
  }

  async routeOf(target: PinnedLimitTarget): Promise<WriteRoute> {
    const through = target.writer ?? this.#options.writer();
    if (through === 'cgroupfs' || unitNameOf(target.cgroup) === undefined) return { writer: 'cgroupfs' };
    if (through === 'systemd') return { writer: 'systemd' };
    const denial = this.#denial(target);
    if (denial !== undefined) return { writer: 'cgroupfs', because: denial.because };
    const whyUnavailable = await this.#options.units.probe();
    if (whyUnavailable === undefined) return { writer: 'systemd' };
    return { writer: 'cgroupfs', because: this.#refusal(target, whyUnavailable).because };
  }

  async write(target: PinnedLimitTarget, text: string): Promise<LimitWriteResult> {
    const through = target.writer ?? this.#options.writer();
    const unit = unitNameOf(target.cgroup);
    const limit = parseLimit(text);
    const isNoUnit = unit === undefined && through === 'auto';
    if (through === 'cgroupfs' || isNoUnit || limit === undefined) return await this.#directly(target, text);
    if (unit === undefined) {
      const because = `${target.cgroup} is not a systemd unit`;
      return await this.#fallBack(target, text, { kind: 'refusal', code: 'ENOTSUP', because });
    }
    return await this.#serialised(unit, async () => {
      const attempt = await this.#attempt(target, unit, limit);
      if (attempt.kind === 'written') return { kind: 'written', writer: 'systemd' };
      return attempt.kind === 'refusal' ? await this.#fallBack(target, text, attempt) : attempt;
    });
  }

  async #serialised<T>(unit: string, act: () => Promise<T>): Promise<T> {
    const done = (this.#lastWrites.get(unit) ?? Promise.resolve()).then(act);
    const ended = done.then(
      () => undefined,
      () => undefined,
    );
    this.#lastWrites.set(unit, ended);
    try {
      return await done;
    } finally {
      if (this.#lastWrites.get(unit) === ended) this.#lastWrites.delete(unit);
    }
  }

  async #directly(target: PinnedLimitTarget, text: string): Promise<LimitWriteResult> {
    const done = await this.#options.direct.write(target, text);
    return done.kind === 'written' ? { kind: 'written', writer: 'cgroupfs' } : done;
  }

  /** The fallback for a value that cannot be set through systemd. */
  async #fallBack(
    target: PinnedLimitTarget,
    text: string,
    attempt: SystemdRefusal,
  ): Promise<LimitWriteResult> {
    const { code, because } = attempt;
    if (target.writer === undefined && this.#options.writer() === 'systemd') {
      const remedy = 'memoryQos.writer: auto writes the file instead';
      return { kind: 'failed', code, error: `${nameOf(target)}: ${because}; ${remedy}` };
    }
    const done = await this.#directly(target, text);
    if (done.kind !== 'written') return done;
    if (target.writer !== 'systemd' || code === 'ENOENT' || code === 'ENOTSUP') {
      return { ...done, because };
    }
    const danger = 'systemd may still keep the value of nodeqos and write it again; run reset again';
    return {
      kind: 'failed',
      code,
      error: `${nameOf(target)}: the file is restored, but ${because}: ${danger}`,
    };
  }

  async #attempt(target: PinnedLimitTarget, unit: string, limit: Limit): Promise<Attempt> {
    if (target.file === 'memory.oom.group') return NO_PROPERTY;
    const denial = this.#denial(target);
    if (denial !== undefined) return denial;
    if (this.#isRecreated(target)) return vanished(target);
    const { units, pageSizeBytes } = this.#options;
    const current = await units.read(unit);
    if (current.kind === 'failed') return this.#refusal(target, current);
    if (current.cgroup !== target.cgroup) return elsewhere(unit, current);
    const desired: DesiredUnitLimit = { file: target.file, limit, pageSizeBytes };
    if (isKept(desired, current.kept)) return await this.#onlyTheFile(target, limit);
    const change = unitChange(desired, this.#filesOf(target.cgroup), current.kept);
    if (change.kind === 'would-change') {
      const { file, reads, kept } = change;
      const because = `systemd keeps ${kept} for ${file} of ${unit}, which reads ${reads}, and would write it along`;
      return { kind: 'refusal', code: 'EBUSY', because };
    }
    const undo = await this.#reclaimFirst(target, limit);
    const set = await units.set(unit, change.properties);
    if (set.kind === 'failed') {
      await undo?.();
      return this.#refusal(target, set);
    }
    this.#denials.delete(target.cgroup);
    this.#reportDenials();
    return await this.#readBack(target, limit);
  }

  /**
   * Lowers memory.high in the file before systemd does, because the kernel reclaims inside that write, which would block the
   * single-threaded systemd. Returns an undo function. If nodeqos may not write the file, the write is left to systemd.
   */
  async #reclaimFirst(
    target: PinnedLimitTarget,
    limit: Limit,
  ): Promise<(() => Promise<unknown>) | undefined> {
    if (target.file !== 'memory.high' || limit === 'max') return undefined;
    const { direct } = this.#options;
    const before = await direct.read(target);
    const done = await direct.write(target, `${limit}\n`);
    return before.kind === 'read' && done.kind === 'written'
      ? () => direct.write(target, before.text)
      : undefined;
  }

  /** systemd already has the value, so only the file needs correcting. */
  async #onlyTheFile(target: PinnedLimitTarget, limit: Limit): Promise<Attempt> {
    const done = await this.#options.direct.write(target, `${limit}\n`);
    return done.kind === 'written' ? { kind: 'written' } : done;
  }

  /** Waits until the file in the same cgroup (by inode) shows the new value, since systemd may take a moment to write it. */
  async #readBack(target: PinnedLimitTarget, limit: Limit): Promise<Attempt> {
    const { direct, clock } = this.#options;
    const deadlineMs = clock.nowMs() + READ_BACK_TIMEOUT_MS;
    for (;;) {
      const current = await direct.read(target);
      if (current.kind !== 'read') return current;
      if (parseLimit(current.text) === limit) return { kind: 'written' };
      if (clock.nowMs() >= deadlineMs) {
        const found = JSON.stringify(current.text.trimEnd());
        const error = `${nameOf(target)}: found ${found} after systemd was set to ${limit}: another writer, or another page size than planned`;
        return { kind: 'failed', code: 'EREADBACK', error };
      }
      await clock.sleep(POLL_MS, NEVER);
    }
  }

  #filesOf(cgroup: string): UnitFiles {
    const read = [...MEMORY_FILES, ...FOREIGN_FILES].flatMap((file) => {
      const current = this.#options.tree.readFile(`${cgroup}/${file}`);
      return current.kind === 'read' ? [[file, current.text] as const] : [];
    });
    // systemd must not store a flood limit, which would then outlive the agent. Leaving it out makes the write lift it.
    const lifted = this.#options.isFloodLimited?.(cgroup) === true ? { 'memory.high': 'max' } : {};
    return { ...Object.fromEntries(read), ...lifted };
  }

  #isRecreated({ cgroup, inode }: PinnedLimitTarget): boolean {
    return this.#options.tree.inodeOf(cgroup) !== inode;
  }

  #denial({ cgroup }: LimitTarget): SystemdRefusal | undefined {
    const denied = this.#denials.get(cgroup);
    return denied === undefined || this.#options.clock.nowMs() >= denied.untilMs
      ? undefined
      : { kind: 'refusal', code: 'EACCES', because: denied.because };
  }

  #refusal({ cgroup }: LimitTarget, failure: UnitFailure): SystemdRefusal {
    const { why, error } = failure;
    if (why === 'away') this.#options.onAvailability?.(error);
    if (why === 'denied') {
      this.#denials.set(cgroup, { because: error, untilMs: this.#options.clock.nowMs() + DENIED_FOR_MS });
      this.#reportDenials();
    }
    return refusalOf(failure);
  }

  /** Reports the denials. Only the first denied unit is named, so that the message does not change with every pod. */
  #reportDenials(): void {
    this.#pruneDenials();
    const [first] = this.#denials;
    if (first === undefined) {
      this.#options.onAvailability?.(undefined);
      return;
    }
    const [cgroup, { because }] = first;
    this.#options.onAvailability?.(`${cgroup}${this.#denials.size > 1 ? ' and others' : ''}: ${because}`);
  }

  /** Drops the denials of removed cgroups, at most once per backoff period, because without a polkit rule every unit has a denial. */
  #pruneDenials(): void {
    const { clock, tree } = this.#options;
    if (clock.nowMs() - this.#prunedAtMs < DENIED_FOR_MS) return;
    this.#prunedAtMs = clock.nowMs();
    for (const cgroup of this.#denials.keys()) {
      if (tree.inodeOf(cgroup) === undefined) this.#denials.delete(cgroup);
    }
  }
}

/** Why a value was not set through systemd; `code` is an errno name. */
interface SystemdRefusal {
  readonly kind: 'refusal';
  readonly code: string;
  readonly because: string;
}

const NO_PROPERTY: SystemdRefusal = {
  kind: 'refusal',
  code: 'ENOTSUP',
  because: 'systemd cannot change memory.oom.group of a running unit',
};

/** The result of setting a value through systemd. */
type Attempt = { readonly kind: 'written' } | LimitVanished | LimitFailure | SystemdRefusal;

/** Converts an error from systemd or the bus to a refusal. */
function refusalOf({ why, error }: UnitFailure): SystemdRefusal {
  return { kind: 'refusal', code: CODES[why], because: error };
}

const CODES: Readonly<Record<UnitFailure['why'], string>> = {
  away: 'ECONNREFUSED',
  denied: 'EACCES',
  refused: 'EINVAL',
  'no-unit': 'ENOENT',
};

/** The refusal for a unit whose cgroup is not the target of the write. */
function elsewhere(unit: string, { cgroup }: UnitState): SystemdRefusal {
  const where = cgroup === '' ? 'has no cgroup' : `has the cgroup ${cgroup}`;
  return {
    kind: 'refusal',
    code: 'ENOTSUP',
    because: `${unit} of systemd ${where}, which is another one`,
  };
}

/** The result for a cgroup that was removed or recreated. */
function vanished(target: PinnedLimitTarget): LimitVanished {
  return { kind: 'vanished', error: `${target.cgroup} was removed or recreated` };
}

/** The file's name in messages. */
function nameOf({ cgroup, file }: LimitTarget): string {
  return `${cgroup}/${file}`;
}
