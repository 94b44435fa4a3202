// `reset --after-stop`: after an agent was killed, lifts the memory.high values that it would have lifted at a clean stop.

import type { RequestedWrite } from '#agent/act/memory-qos/limit-writes.ts';
import { liftThrottles, liftWrites } from '#agent/act/memory-qos/temporary-writes.ts';
import { isAnotherAgentRunning } from '#agent/assembly/limits/thaw.ts';
import {
  mountOf,
  openJournal,
  type WritablePaths,
  type WritingCommand,
  withWriteSession,
  writablePaths,
} from '#agent/assembly/limits/write-session.ts';
import { liftsAfterKill } from '#agent/decide/node/throttle-ending.ts';
import { EXIT } from '#agent/exit.ts';
import { settingsAfterStop } from '#agent/inputs/configuration.ts';
import type { ConfigurationFiles } from '#agent/inputs/params.ts';
import type { InputRoot } from '#agent/inputs/root.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { limitFiles } from '#cgroup/disk/limit-files.ts';
import { closeMount } from '#cgroup/disk/mount.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { type ApplyReport, applyResult, dryRunResult, statusOfResults } from './apply-result.ts';
import { resetEntry } from './reset.rules.ts';

const REASON = 'lifted: the agent has stopped, and nothing else would relieve a stalled container';

/** Takes the lock only if there is something to lift. Throws Failure. */
export async function liftLeftoverThrottles(
  {
    files,
    stateDir,
    dryRun,
  }: { readonly files: ConfigurationFiles; readonly stateDir: string; readonly dryRun: boolean },
  root: InputRoot,
  writer: Omit<WritingCommand, 'limitWriter'>,
): Promise<ApplyReport> {
  const { settings, isValid } = settingsAfterStop(files, root);
  const paths = writablePaths(root, stateDir);
  const isDue = liftsAfterKill(isValid ? settings : undefined) && !isAnotherAgentRunning(paths);
  const writes = isDue ? await dueWrites(root, paths) : [];
  if (dryRun) return { result: dryRunResult(writes.map(entryOf), {}, []), status: EXIT.ok };
  if (writes.length === 0) return { result: applyResult([], {}, []), status: EXIT.ok };
  const limitWriter = settings.memoryQos.writer;
  const results = await withWriteSession(root, paths, { ...writer, limitWriter }, async (session) => {
    const lifted = await liftThrottles(session, REASON, systemClock);
    await lifted.recorded;
    return lifted.results.map((result) => ({ ...result, write: entryOf(result.write) }));
  });
  return { result: applyResult(results, {}, []), status: statusOfResults(results) };
}

async function dueWrites(root: InputRoot, paths: WritablePaths): Promise<readonly RequestedWrite[]> {
  const { journal } = openJournal(root, paths);
  if (journal.records.size === 0) return [];
  const mount = mountOf(root, paths);
  try {
    return await liftWrites(journal, limitFiles(mount), REASON);
  } finally {
    closeMount(mount);
  }
}

function entryOf(write: RequestedWrite): PlanEntry {
  return resetEntry({ ...write, current: write.from });
}
