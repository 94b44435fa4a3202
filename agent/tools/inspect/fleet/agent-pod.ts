import { isAgentPod, podName } from '#agent/decide/pods/pod.ts';
import { Failure, orFailure } from '#agent/exit.ts';
import type { ClusterAccess, LoadContext } from '#agent/inputs/params.ts';
import type { AgentReport } from '#agent/model/agent-report.ts';
import { AGENT_STATE } from '#agent/model/agent-state.ts';
import type { Pod } from '#agent/model/pod.ts';
import { fetchAgentState } from '#agent/tools/shared/from-cluster.ts';
import { parseAs } from '#config/text/json-schemas.ts';

/** A network policy can drop the request on every node, so it gets less time than the others. */
const TIMEOUT_MS = 5000;

/** Asks the agent among a node's pods for its mode and its verdict. Of several such pods, only one can hold the node's lock. */
export async function askAgentPod(
  pods: readonly Pod[],
  access: ClusterAccess,
  context: LoadContext,
): Promise<AgentReport> {
  const brief = { ...access, timeoutMs: Math.min(access.timeoutMs ?? TIMEOUT_MS, TIMEOUT_MS) };
  let report: AgentReport = { state: 'no-agent-pod' };
  for (const pod of pods.filter((one) => isAgentPod(one) && one.phase === 'Running')) {
    report = await reportOf(pod, brief, context);
    if (report.state === 'answered') break;
  }
  return report;
}

async function reportOf(pod: Pod, access: ClusterAccess, context: LoadContext): Promise<AgentReport> {
  const answer = await orFailure(() => fetchAgentState(pod, access, context));
  if (answer instanceof Failure) return { state: 'no-answer', message: answer.message };
  const state = parseAs(AGENT_STATE, answer.text);
  if (state === undefined)
    return { state: 'no-answer', message: `the response of ${podName(pod)} is not the state of an agent` };
  const { agent, protection } = state;
  return { state: 'answered', mode: agent.mode, lastTickAt: agent.lastTickAt, protection };
}
