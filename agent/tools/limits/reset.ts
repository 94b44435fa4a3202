import { readLimits, restoreJournal } from '#agent/act/memory-qos/restore.ts';
import { thawLeftovers } from '#agent/assembly/limits/thaw.ts';
import {
  mountOf,
  openJournal,
  statusOf,
  type WritablePaths,
  type WriteSession,
  withWriteSession,
  writablePaths,
} from '#agent/assembly/limits/write-session.ts';
import { EXIT, type ExitStatus, Failure } from '#agent/exit.ts';
import { loadKubeletSettings, loadSettingsLeniently, loadUndoSettings } from '#agent/inputs/configuration.ts';
import { driverOf } from '#agent/inputs/machine.ts';
import type { OnNodeParams } from '#agent/inputs/params.ts';
import { type InputRoot, loadRoot } from '#agent/inputs/root.ts';
import { type Io, reportWarnings } from '#agent/io.ts';
import { notedStateDir } from '#agent/observe/agent/state-directory.ts';
import { type NodeRoot, requireCgroup2 } from '#agent/observe/node/root.ts';
import { limitFiles } from '#cgroup/disk/limit-files.ts';
import { closeMount } from '#cgroup/disk/mount.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { type LimitFiles, targetKey } from '#cgroup/tree/limit-port.ts';
import { MEMORY_FILES } from '#cgroup/tree/memory-files.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { applyWrites, type WriteResult } from '#cgroup/write/apply.ts';
import { emptyJournal, type Journal } from '#cgroup/write/journal.ts';
import { optionalRecords, type ResetWrite, restorations } from '#cgroup/write/reset.ts';
import { liftLeftoverThrottles } from './after-stop.ts';
import { type ApplyReport, applyResult, dryRunResult, statusOfResults } from './apply-result.ts';
import { sessionRefusal } from './refusal.ts';
import { cgroupsAtAndBelow, neutralWrites, resetEntry, restoreWarnings } from './reset.rules.ts';
import { type ResetNode, unrecordedValueWarnings } from './unrecorded-values.ts';

interface ResetParams extends OnNodeParams {
  /** Write the kernel's defaults instead of the journalled values. */
  readonly neutral: boolean;
  readonly dryRun: boolean;
  /** Only thaw the pods that a killed agent left frozen, and restore no limits. */
  readonly thawOnly?: boolean;
  /** Thaw those pods, and lift memory.high as the agent does at a clean stop. Restore no other limits. */
  readonly afterStop?: boolean;
}

/** `nodeqos reset`. Reads no pods, so that it works while their source is down. Throws Failure. */
export async function resetLimits(params: ResetParams, io: Io): Promise<ApplyReport> {
  if (params.thawOnly === true && params.neutral) {
    throw new Failure(
      EXIT.usage,
      '--thaw-only restores no limits, so it cannot be combined with --neutral; give one of them',
    );
  }
  if (params.afterStop === true && (params.neutral || params.thawOnly === true)) {
    const other = params.neutral ? '--neutral' : '--thaw-only';
    throw new Failure(EXIT.usage, `--after-stop cannot be combined with ${other}; give one of them`);
  }
  const root = await loadRoot(params.location);
  const stateDir = notedStateDir(io.env) ?? loadUndoSettings(params.files, root).stateDir;
  const thawed = await thawLeftovers(root, writablePaths(root, stateDir), params.dryRun);
  const thawStatus = thawed.hasFailed ? EXIT.ioError : EXIT.ok;
  if (params.thawOnly === true) {
    const result = (params.dryRun ? dryRunResult : applyResult)([], {}, [
      ...thawed.warnings,
      ...thawed.unknown,
    ]);
    return { result, status: thawed.unknown.length > 0 ? EXIT.ioError : thawStatus };
  }
  // Report these now, since restoring the limits may throw.
  reportWarnings(io, thawed.warnings);
  if (params.afterStop === true) {
    reportWarnings(io, thawed.unknown);
    const writer = { command: 'reset', io, withoutLock: warnWithoutLock(io) };
    const { result, status } = await liftLeftoverThrottles({ ...params, stateDir }, root, writer);
    return { result, status: thawed.hasFailed || thawed.unknown.length > 0 ? EXIT.ioError : status };
  }
  const { result, status } = await restoreLimits(params, root, io);
  return { result, status: status === EXIT.ok ? thawStatus : status };
}

async function restoreLimits(params: ResetParams, root: InputRoot, io: Io): Promise<ApplyReport> {
  const { settings: nodeqos, manifestError, isGuess = false } = loadSettingsLeniently(params.files, root);
  const paths = writablePaths(root, nodeqos.stateDir);
  requireCgroup2(root);
  // Fail if stateDir is only a guess and its journal is empty. The real journal may be elsewhere, and "0 values restored" would
  // look like success.
  if (isGuess && !params.neutral && journalOrNone(root, paths).records.size === 0) {
    const remedy = `${nodeqos.stateDir} has nothing to restore, and the file may name another stateDir: correct it, or use --neutral`;
    throw new Failure(EXIT.badData, `${manifestError ?? ''}; ${remedy}`);
  }
  if (manifestError !== undefined)
    io.warn(`reset uses the journal in ${nodeqos.stateDir}, despite a mistake in ${manifestError}`);
  const kubelet = params.neutral ? loadKubeletSettings(params.files, root, nodeqos) : undefined;
  const neutralTop =
    kubelet && cgroupLayout(driverOf(params.machine, root, kubelet).driver, kubelet.cgroupRoot).kubepods;
  const node = { params, root, nodeqos };
  if (params.dryRun) {
    const { writes, others, warnings } = await planReset(node, neutralTop, paths);
    const refusal = sessionRefusal(root, nodeqos.stateDir, { needsLock: params.neutral });
    if (refusal !== undefined) io.warn(`without --dry-run, reset would fail: ${refusal}`);
    return { result: dryRunResult(writes.map(resetEntry), others, warnings), status: EXIT.ok };
  }
  const writer = {
    command: 'reset',
    io,
    limitWriter: nodeqos.memoryQos.writer,
    ...(params.neutral ? {} : { withoutLock: warnWithoutLock(io) }),
  };
  const done = await withWriteSession(root, paths, writer, (session) =>
    neutralTop === undefined ? restore(node, session, io) : makeNeutral(root, neutralTop, session, io),
  );
  const results = done.results.map((result) => ({ ...result, write: resetEntry(result.write) }));
  return { result: applyResult(results, done.others, done.warnings), status: done.status };
}

/**
 * Returns the callback that lets `reset` continue with a warning if it cannot create the lock file. Limits may have to be removed
 * while the disk is full (`apt remove`), and writing cgroups needs no disk space. An agent that lacks the lock writes no planned
 * limit, so it cannot undo the reset.
 */
function warnWithoutLock(io: Io): (why: string) => void {
  return (why) => {
    io.warn(
      `no lock can be taken (${why}); no other nodeqos is known to write, so this one continues without it`,
    );
  };
}

interface ResetOutcome extends Omit<ResetPlan, 'writes'> {
  readonly results: readonly WriteResult<ResetWrite>[];
  readonly status: ExitStatus;
}

interface ResetPlan {
  readonly writes: readonly ResetWrite[];
  readonly others: Readonly<Record<string, number>>;
  readonly warnings: readonly Warning[];
}

async function planReset(
  node: ResetNode,
  neutralTop: string | undefined,
  paths: WritablePaths,
): Promise<ResetPlan> {
  const { root } = node;
  const mount = mountOf(root, paths);
  try {
    const files = limitFiles(mount);
    if (neutralTop !== undefined) {
      const { writes, warnings } = await planNeutral(root, neutralTop, files);
      const optional = await planRestore(optionalRecords(journalOrNone(root, paths)), files);
      return {
        writes: [...optional.writes, ...writes],
        others: {},
        warnings: [...warnings, ...optional.warnings],
      };
    }
    const { journal, stale } = openJournal(root, paths);
    const plan = await planRestore(journal, files);
    const warnings = [...plan.warnings, ...(await unrecordedValueWarnings(node, journal, files))];
    return { ...plan, others: { ...plan.others, stale }, warnings };
  } finally {
    closeMount(mount);
  }
}

async function planRestore(journal: Journal, files: LimitFiles): Promise<ResetPlan> {
  const found = restorations(journal, await readLimits([...journal.records.values()], files), files);
  return {
    writes: found.writes.map((one) => (one.kind === 'ready' ? one.write : one.result.write)),
    others: { unchanged: found.unchanged },
    warnings: restoreWarnings(found),
  };
}

/**
 * Returns an empty journal if the real one cannot be read, so that the dry run of `--neutral` also works for a user without access
 * to it.
 */
function journalOrNone(root: NodeRoot, paths: WritablePaths): Journal {
  try {
    return openJournal(root, paths).journal;
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return emptyJournal(null);
  }
}

/** Restores the journalled values; those that fail stay in the journal for the next reset. */
async function restore(node: ResetNode, session: WriteSession, io: Io): Promise<ResetOutcome> {
  const unrecorded = await unrecordedValueWarnings(node, session.journal.journal, session.files);
  const { results, unchanged, changedByOthers, lifted, notForgotten } = await restoreJournal(session);
  if (notForgotten !== undefined) {
    io.warn(
      `the journal could not be compacted (${notForgotten.message}); the restored values stay in it, and the next reset finds them unchanged`,
    );
  }
  return {
    results,
    others: { unchanged, stale: session.journal.stale },
    warnings: [...restoreWarnings({ changedByOthers, lifted }), ...unrecorded],
    status: notForgotten === undefined ? statusOfResults(results) : statusOf(notForgotten.code),
  };
}

/** Restores the optional files, sets every kubepods cgroup to the kernel's defaults, and drops its journal records. */
async function makeNeutral(
  root: NodeRoot,
  top: string,
  session: WriteSession,
  io: Io,
): Promise<ResetOutcome> {
  const { files, journal } = session;
  const optional = await restoreJournal(session, optionalRecords(journal.journal));
  const { writes, warnings, cgroups } = await planNeutral(root, top, files);
  const applied = await applyWrites(writes, session);
  if (applied.kind === 'not-journalled') {
    throw new Failure(
      statusOf(applied.code),
      `${optional.results.length === 0 ? 'nothing was' : 'only memory.swap.max, memory.oom.group and the values of services were'} written, since the old values cannot be journalled: ${applied.message}`,
    );
  }
  const failed = new Set(
    applied.results.filter(({ outcome }) => outcome === 'failed').map(({ write }) => targetKey(write)),
  );
  const keys = cgroups.flatMap((cgroup) => MEMORY_FILES.map((file) => targetKey({ cgroup, file })));
  const neutral = new Set(keys.filter((key) => !failed.has(key)));
  const failure = (await journal.forget(neutral)) ?? optional.notForgotten;
  const results = [...optional.results, ...applied.results];
  if (failure !== undefined) {
    io.warn(`the cgroups are neutral, but the journal still holds their old values: ${failure.message}`);
  }
  return {
    results,
    others: {},
    warnings: [...warnings, ...restoreWarnings(optional)],
    status: failure === undefined ? statusOfResults(results) : statusOf(failure.code),
  };
}

async function planNeutral(
  root: NodeRoot,
  top: string,
  files: LimitFiles,
): Promise<ResetPlan & { readonly cgroups: readonly string[] }> {
  const { cgroups, unlisted } = cgroupsAtAndBelow(root.cgroups, top);
  const targets = cgroups.flatMap((cgroup) => MEMORY_FILES.map((file) => ({ cgroup, file })));
  const warnings = [
    warning(
      'kubelet-writes-too',
      'a kubelet of 1.37 with Memory QoS writes some of these files itself and may set them again',
    ),
    ...(cgroups.length === 0
      ? [warning('no-kubepods', `there is no cgroup ${root.cgroups.nameOf(top)}`)]
      : []),
    ...unlisted.map((cgroup) => ({
      ...warning(
        'unreadable-folder',
        `${root.cgroups.nameOf(cgroup)} cannot be listed: its subtree is left unchanged`,
      ),
      cgroup,
    })),
  ];
  return { cgroups, writes: neutralWrites(cgroups, await readLimits(targets, files)), others: {}, warnings };
}
