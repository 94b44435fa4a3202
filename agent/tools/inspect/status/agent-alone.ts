import { Failure } from '#agent/exit.ts';
import { loadUndoSettings } from '#agent/inputs/configuration.ts';
import { loadRoot } from '#agent/inputs/root.ts';
import type { AgentView } from '#agent/model/agent-state.ts';
import { stateDirectoryIn } from '#agent/observe/agent/state-directory.ts';
import { addressInLock, findRunningAgent } from '#agent/tools/shared/running-agent.ts';
import type { StatusParams } from './status.ts';

/**
 * Finds the running agent through its lock when the node cannot be loaded. The agent keeps its last valid configuration, so an
 * error in a file says nothing about its state.
 */
export async function findAgentAlone({
  location,
  files,
  listen,
}: StatusParams): Promise<AgentView | undefined> {
  const root = location && (await loadRoot(location).catch(ignoreFailure));
  const stateDirectory = root && stateDirectoryIn(root, loadUndoSettings(files, root).stateDir);
  if (stateDirectory === undefined) return undefined;
  const found = await findRunningAgent(stateDirectory, listen ?? addressInLock(stateDirectory) ?? 'none');
  if (found.kind === 'answers') return found.memory.view;
  return found.kind === 'silent' ? found.view : undefined;
}

function ignoreFailure(error: unknown): undefined {
  if (error instanceof Failure) return undefined;
  throw error;
}
