import type { AgentReport } from '#agent/model/agent-report.ts';
import { stateDirectoryOf } from '../shared/first-tick.ts';
import type { LoadedNode } from '../shared/load-node.ts';
import { addressInLock, findRunningAgent } from '../shared/running-agent.ts';

/**
 * Asks the node's agent for its mode and its verdict, or returns what a capture has stored of them. verdict.json is no substitute:
 * it outlives its agent, and does not say whether protection is in force.
 */
export async function readAgentReport(node: LoadedNode): Promise<AgentReport> {
  const stateDirectory = stateDirectoryOf(node);
  if (stateDirectory === undefined) return node.root?.capture?.agent ?? { state: 'not-captured' };
  const found = await findRunningAgent(stateDirectory, addressInLock(stateDirectory) ?? node.nodeqos.listen);
  switch (found.kind) {
    case 'answers': {
      const { view, protection } = found.memory;
      return { state: 'answered', mode: view.mode, lastTickAt: view.lastTickAt, protection };
    }
    case 'none':
      return { state: 'not-running' };
    case 'silent':
      return { state: 'no-answer', message: found.why };
    case 'unknown':
      return { state: 'unknown', message: found.why };
  }
}
