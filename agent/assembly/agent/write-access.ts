import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { WritableLimits } from '#agent/act/memory-qos/limit-writes.ts';
import { writeDenial } from '#agent/decide/node/confinement.ts';
import { EXIT, type ExitStatus, Failure } from '#agent/exit.ts';
import type { NodeParams } from '#agent/inputs/params.ts';
import { readConfinement } from '#agent/observe/agent/confinement.ts';
import { foreignOwnerRemedy } from '#agent/observe/agent/state-directory.ts';
import { recordSeenKubelet } from '#agent/observe/kubelet/seen-file.ts';
import { readBootId } from '#agent/observe/node/machine.ts';
import type { NodeRoot } from '#agent/observe/node/root.ts';
import type { CgroupIdentity, Clock } from '#agent/ports.ts';
import type { EventReporter } from '#agent/run/event-reporter.ts';
import { controlFiles } from '#cgroup/disk/control-files.ts';
import { type JournalFile, journalPath } from '#cgroup/disk/journal-file.ts';
import { acquireLock, type Lock } from '#cgroup/disk/lock-file.ts';
import type { AgentOptions } from '#cgroup/disk/lock-owner.ts';
import { type CgroupMount, closeMount, limitFailure } from '#cgroup/disk/mount.ts';
import { writeReclaim } from '#cgroup/disk/reclaim-file.ts';
import { isPermission } from '#cgroup/disk/system-error.ts';
import type { ControlFiles, ReclaimResult } from '#cgroup/tree/control-port.ts';
import { type NodeLimits, nodeLimits, type WriterSetting } from '../limits/limit-writer.ts';
import { mountOf, openJournal, type WritablePaths } from '../limits/write-session.ts';

/** The delay before the lock and the journal are retried. */
const RETRY_MS = 10_000;

/** Writable limits with the state directory's journal file, from which records can also be removed. */
interface LockedLimits extends WritableLimits {
  readonly journal: JournalFile;
}

export interface WriteAccessDependencies {
  readonly root: NodeRoot;
  readonly paths: WritablePaths;
  /** Recorded in the lock file, where `status` reads them. */
  readonly options?: AgentOptions;
  readonly clock: Clock;
  readonly reporter: EventReporter;
  /** The current value of `memoryQos.writer`. */
  readonly limitWriter: () => WriterSetting;
}

/**
 * The resources that the agent needs to change a node: the state directory's lock, the cgroup mount and the journal. Each can fail
 * separately and is retried. An agent that starts on a full disk gets no lock, so it writes no limit, but it can still evict pods.
 */
export class NodeWriteAccess {
  readonly #deps: WriteAccessDependencies;
  #lock: Extract<Lock, { kind: 'taken' }> | undefined;
  #mount: CgroupMount | undefined;
  #control: ControlFiles | undefined;
  #limits: LockedLimits | undefined;
  /** Outlives the lock, since it may hold the only copy of the original values. */
  #journal: JournalFile | undefined;
  #nodeLimits: NodeLimits | undefined;
  #triedAtMs: number | undefined;
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #isNotPermitted = false;
  #isLockedByOther = false;
  #lockFailure: string | undefined;
  #hasRecordedKubelet = false;

  constructor(deps: WriteAccessDependencies) {
    this.#deps = deps;
  }

  /** The control files of pods; undefined where the mount cannot be opened. Nothing is opened for writing before it is used. */
  get control(): ControlFiles | undefined {
    return this.#control;
  }

  /** One write to memory.reclaim. It changes no value, so it needs neither the lock nor the journal. */
  async reclaim(place: CgroupIdentity, bytes: bigint, isFileOnly = false): Promise<ReclaimResult> {
    if (this.#mount === undefined) return limitFailure('ENODEV', 'the cgroup mount is unavailable');
    return await writeReclaim(this.#mount, place, bytes, isFileOnly);
  }

  /** undefined while the lock or the journal is unavailable. */
  get limits(): LockedLimits | undefined {
    return this.#limits;
  }

  /**
   * The limits for a reset, which uses the journal in memory and so needs no state directory. undefined if another run has the lock.
   */
  get limitsForReset(): LockedLimits | undefined {
    if (this.#journal === undefined || this.#nodeLimits === undefined || this.#isLockedByOther)
      return undefined;
    return { files: this.#nodeLimits.files, journal: this.#journal };
  }

  /** Why the state directory's lock could not be taken at the last attempt. */
  get lockFailure(): string | undefined {
    return this.#lockFailure;
  }

  /** The exit status for the last failed attempt: 77 if permission was denied, else 74. */
  get failureStatus(): ExitStatus {
    return this.#isNotPermitted ? EXIT.notPermitted : EXIT.ioError;
  }

  /**
   * The first attempt to take the lock. A failure is retried and reported by `ensure`, since the start record has to come
   * first. Throws Failure 75 if another nodeqos holds the lock.
   */
  acquire(): void {
    const lock = this.#acquireLock();
    if (lock.kind === 'busy') throw new Failure(EXIT.tryAgain, lock.message);
    if (lock.kind === 'taken') this.#lock = lock;
  }

  /** Acquires whatever is missing and due for a retry. An agent that has never enforced needs only the lock. */
  async ensure(mode: 'dry-run' | 'enforce'): Promise<void> {
    if (mode === 'enforce') await this.#openMount();
    await this.#checkFiles();
    const needsLimits = mode === 'enforce' || this.#journal !== undefined;
    const isComplete = this.#lock !== undefined && (!needsLimits || this.#limits !== undefined);
    const nowMs = this.#deps.clock.nowMs();
    const isDue = this.#triedAtMs === undefined || nowMs - this.#triedAtMs >= RETRY_MS;
    if (isComplete || !isDue) return;
    this.#triedAtMs = nowMs;
    if (this.#lock === undefined) await this.#retryLock();
    if (needsLimits && this.#lock !== undefined) await this.#openLimits();
  }

  /** Records that a kubelet manages this node, for the commands and for the next agent. After a failure, the next call tries again. */
  noteKubelet(): void {
    if (this.#hasRecordedKubelet) return;
    const { paths, root } = this.#deps;
    const failure = recordSeenKubelet(paths.stateDirectory, readBootId(root.files) ?? null);
    this.#hasRecordedKubelet = failure === undefined;
  }

  /** Writes back a journal that was removed, without waiting for the next check. */
  async secureJournal(): Promise<void> {
    if (this.#journal === undefined) return;
    this.#checkedAtMs = Number.NEGATIVE_INFINITY;
    this.#triedAtMs = undefined;
    await this.ensure('enforce');
  }

  /** Closes everything and releases the lock. */
  release(): void {
    this.#nodeLimits?.close();
    if (this.#mount !== undefined) closeMount(this.#mount);
    this.#lock?.release();
    this.#nodeLimits = undefined;
    this.#mount = undefined;
    this.#control = undefined;
    this.#journal = undefined;
    this.#limits = undefined;
    this.#lock = undefined;
  }

  /**
   * Detects that the journal or the lock file was removed, perhaps with its directory. A removed lock no longer excludes other runs.
   */
  async #checkFiles(): Promise<void> {
    const nowMs = this.#deps.clock.nowMs();
    if (this.#lock === undefined || nowMs - this.#checkedAtMs < RETRY_MS) return;
    this.#checkedAtMs = nowMs;
    const hasRecords = this.#journal !== undefined && this.#journal.journal.records.size > 0;
    if (hasRecords && !existsSync(journalPath(this.#deps.paths.stateDirectory))) this.#limits = undefined;
    if (isStillOurs(this.#lock)) return;
    this.#lock = undefined;
    this.#limits = undefined;
    this.#triedAtMs = undefined;
    this.#hasRecordedKubelet = false;
    await this.#deps.reporter.reportFailure(
      'lock',
      `the lock was removed by another process; ${this.#withoutLock()}`,
    );
  }

  /**
   * Describes the effect of having no lock. Relief goes on with the journal that it already has (`TemporaryLimits`),
   * since a stalled container cannot wait for the lock.
   */
  #withoutLock(): string {
    const exception = this.#nodeLimits === undefined ? '' : ', except to relieve or restore a memory.high';
    return `no limit is written without the lock${exception}`;
  }

  #acquireLock(): Lock {
    const { paths, clock, options } = this.#deps;
    return acquireLock(paths.stateDirectory, 'run', clock.wallMs(), options);
  }

  async #retryLock(): Promise<void> {
    const lock = this.#acquireLock();
    if (lock.kind === 'taken') this.#lock = lock;
    this.#isLockedByOther = lock.kind === 'busy';
    this.#isNotPermitted = lock.kind === 'failed' && isPermission(lock.code);
    this.#lockFailure =
      lock.kind === 'taken' ? undefined : `${lock.message}${this.#denialHint()}; ${this.#withoutLock()}`;
    await this.#deps.reporter.reportFailure('lock', this.#lockFailure);
  }

  #denialHint(): string {
    if (!this.#isNotPermitted) return '';
    const { root, paths } = this.#deps;
    const denial = foreignOwnerRemedy(paths.stateDirectory) ?? writeDenial(readConfinement(root.files));
    return denial === undefined ? '' : `; ${denial}`;
  }

  async #openMount(): Promise<void> {
    if (this.#mount !== undefined) return;
    try {
      this.#mount = mountOf(this.#deps.root, this.#deps.paths);
      this.#control = controlFiles(this.#mount);
      await this.#deps.reporter.reportFailure('mount', undefined);
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      await this.#deps.reporter.reportFailure('mount', error.message);
    }
  }

  async #openLimits(): Promise<void> {
    if (this.#mount === undefined) return;
    try {
      const journal = await this.#storedJournal();
      this.#nodeLimits ??= await this.#limitsOf(this.#mount);
      this.#limits = { files: this.#nodeLimits.files, journal };
      await this.#deps.reporter.reportFailure('journal', undefined);
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      this.#isNotPermitted = error.status === EXIT.notPermitted;
      await this.#deps.reporter.reportFailure(
        'journal',
        `${error.message}${this.#denialHint()}; no limit is written`,
      );
    }
  }

  /** Opens the journal, or writes back the one that is open. Throws Failure. */
  async #storedJournal(): Promise<JournalFile> {
    const failure = await this.#journal?.writeBack();
    if (failure !== undefined)
      throw new Failure(isPermission(failure.code) ? EXIT.notPermitted : EXIT.ioError, failure.message);
    this.#journal ??= openJournal(this.#deps.root, this.#deps.paths);
    return this.#journal;
  }

  #limitsOf(mount: CgroupMount): Promise<NodeLimits> {
    const { root, reporter, limitWriter } = this.#deps;
    const onAvailability = (whyUnavailable: string | undefined): void => {
      const how =
        limitWriter() === 'systemd' ? 'no limit of a unit is written' : 'limits are written directly';
      void reporter.reportFailure(
        'writer',
        whyUnavailable === undefined ? undefined : `${whyUnavailable}; ${how}`,
      );
    };
    return nodeLimits({
      root,
      mount,
      writer: limitWriter,
      journal: () => this.#journal?.journal,
      onAvailability,
    });
  }
}

/** A lock that cannot be read at the moment does not count as lost. */
function isStillOurs(lock: { isOurs(): boolean }): boolean {
  try {
    return lock.isOurs();
  } catch {
    return true;
  }
}

/**
 * The command-line options that change the agent's settings, to be recorded in the lock file. The kubelet's paths are omitted in a
 * pod, where every command is already given them.
 */
export function settingOptions({ files, policy }: NodeParams): AgentOptions {
  const absolute = (path: string | undefined): string | undefined => path && resolve(path);
  const ofKubelet = { kubelet: absolute(files.kubelet), kubeletDropIns: absolute(files.kubeletDropIns) };
  return {
    profile: files.profile,
    files: { nodeqos: absolute(files.nodeqos), ...(files.areMounted === true ? {} : ofKubelet) },
    policy,
  };
}
