import { AGENT_OVERVIEW, type NodeOverview } from '#agent/model/overview.ts';
import { askAgent } from '#agent/tools/shared/running-agent.ts';
import { parseAs } from '#config/text/json-schemas.ts';

/** A long timeout, since the agent builds an overview only when it has no other work. */
const TIMEOUT_MS = 5000;

/** The overview of the agent at `listen`, or why there is none. */
export async function fetchOverview(listen: string, signal: AbortSignal): Promise<NodeOverview | string> {
  const answer = await askAgent(listen, '/overview', TIMEOUT_MS, signal);
  if (typeof answer === 'string') return answer;
  if (answer.status === 404) return 'it runs an older version';
  if (answer.status !== 200) return answer.text.trim().slice(0, 200);
  return parseAs(AGENT_OVERVIEW, answer.text) ?? 'its answer cannot be read; it may run another version';
}
