// Catches typos in the paths of the state directory and the audit log. The agent creates both at any configured path, so a typo
// would otherwise go unnoticed.

import { existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { isMissing } from '#agent/inputs/named-files.ts';
import { DEFAULT_STATE_DIRECTORY, stateDirectoryIn } from '#agent/observe/agent/state-directory.ts';
import type { ConfigurationTexts } from '#agent/observe/files/configuration-files.ts';
import type { NodeRoot } from '#agent/observe/node/root.ts';
import { journalPath } from '#cgroup/disk/journal-file.ts';
import { type ConfigProblem, type Diagnostic, problemIf } from '#config/diagnostic.ts';
import { nodeqosDiagnostic } from '#config/nodeqos/read.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';

/**
 * Warns about a `stateDir` or an `audit.file` that looks mistyped. Captures are skipped, since they do not show which directories
 * exist.
 */
export function statePathWarnings(
  { stateDir, audit }: NodeQosSettings,
  root: NodeRoot | undefined,
  { main, dropIns }: ConfigurationTexts,
): readonly Diagnostic[] {
  const [state, usual] = [stateDir, DEFAULT_STATE_DIRECTORY].map(
    (path) => root && stateDirectoryIn(root, path),
  );
  if (state === undefined || usual === undefined) return [];
  return [...stateProblems(resolve(state), resolve(usual)), ...auditProblems(audit.file, resolve(state))].map(
    (problem) => nodeqosDiagnostic(problem, main, dropIns),
  );
}

function stateProblems(state: string, usual: string): readonly ConfigProblem[] {
  if (state === usual || !isMissing(state)) return [];
  if (isMissing(dirname(state))) return problemIf(true, 'stateDir', missingParentText(state));
  return problemIf(
    existsSync(journalPath(usual)),
    'stateDir',
    `there is no directory ${state}, so the agent would start without the journal and the history in ${usual}; check the path, or move them`,
  );
}

function auditProblems(file: string | undefined, state: string): readonly ConfigProblem[] {
  if (file === undefined) return [];
  const directory = dirname(resolve(file));
  return problemIf(directory !== state && isMissing(directory), 'audit.file', missingParentText(file));
}

function missingParentText(path: string): string {
  return `there is no directory ${dirname(path)} on this machine, so the agent would create it; check the path`;
}
