import { type RequestOptions, request } from 'node:http';
import { withDeadline } from '#agent/deadline.ts';
import { AGENT_STATE, type AgentView, type ReportedAgentState } from '#agent/model/agent-state.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { AGENT_COMMAND, type LockStatus, lockPath, readLockStatus } from '#cgroup/disk/lock-owner.ts';
import { parseListen } from '#config/nodeqos/listen-address.ts';
import { parseAs } from '#config/text/json-schemas.ts';

/** Whether an agent runs on a node, and the state that it reports. */
export type RunningAgent =
  | { readonly kind: 'none' }
  /** `lockWarning` warns that the responder holds no lock, so it may not be this node's agent. */
  | { readonly kind: 'answers'; readonly memory: ReportedAgentState; readonly lockWarning?: string }
  /** An agent holds the lock but does not respond; `why` is a message. */
  | { readonly kind: 'silent'; readonly view: AgentView; readonly why: string }
  | { readonly kind: 'unknown'; readonly why: string };

/** How long to wait for the agent's response. Even a busy agent answers between two ticks. */
const DEADLINE_MS = 1000;
const LARGEST_ANSWER_BYTES = 4 << 20;
const NO_ADDRESS = 'listen is set to none';

/**
 * Queries the agent at `listen` and checks the state directory's lock. An agent on a full disk runs without a lock, so a
 * response counts without one, but with a warning: any process could be listening there. If an agent holds the lock, only
 * its own response counts.
 */
export async function findRunningAgent(stateDirectory: string, listen: string): Promise<RunningAgent> {
  const answer = await fetchState(listen);
  const lock = readLockStatus(stateDirectory);
  if (lock.kind === 'taken' && lock.command === AGENT_COMMAND) {
    return responseOfOwner(answer, lock, { stateDirectory, listen });
  }
  if (typeof answer !== 'string' && answer.stateDir === stateDirectory) {
    const lockWarning = `the agent that answers at ${listen} (PID ${answer.pid}) does not hold ${lockPath(stateDirectory)}; it writes no limit until it does`;
    return { kind: 'answers', memory: answer.memory, lockWarning };
  }
  if (lock.kind !== 'unknown') return { kind: 'none' };
  return {
    kind: 'unknown',
    why: `whether an agent runs is not known: ${lockPath(stateDirectory)} cannot be read`,
  };
}

/** The running agent's listen address, from its lock file; undefined if no agent is running. */
export function addressInLock(stateDirectory: string): string | undefined {
  const lock = readLockStatus(stateDirectory);
  return lock.kind === 'taken' ? lock.listen : undefined;
}

function responseOfOwner(
  answer: AgentStateResponse | string,
  { pid, since }: Extract<LockStatus, { kind: 'taken' }>,
  { stateDirectory, listen }: { readonly stateDirectory: string; readonly listen: string },
): RunningAgent {
  if (typeof answer !== 'string' && answer.pid === pid && answer.stateDir === stateDirectory) {
    return { kind: 'answers', memory: answer.memory };
  }
  const what = typeof answer === 'string' ? answer : 'another agent answers there';
  return {
    kind: 'silent',
    view: { pid, startedAt: since },
    why: `the agent (PID ${pid}) ${answer === NO_ADDRESS ? 'is not asked' : `does not answer at ${listen}`}: ${what}`,
  };
}

/** The identity and state of the agent that responded. */
interface AgentStateResponse {
  readonly pid: number;
  readonly stateDir: string;
  readonly memory: ReportedAgentState;
}

/** The agent's answer, or why there is none. */
async function fetchState(listen: string): Promise<AgentStateResponse | string> {
  const answer = await askAgent(listen, '/state', DEADLINE_MS);
  if (typeof answer === 'string') return answer;
  const state = parseAs(AGENT_STATE, answer.text);
  if (state === undefined) return 'the response is not from an agent, or it has had no tick yet';
  const { agent, conditions, thresholds, forecasts, troubles, withheld } = state;
  const { memoryQosSetup, memoryQos, protection, keepFree } = state;
  const { stateDir, ...known } = agent;
  const view = { ...known, troubles, ...(withheld.length === 0 ? {} : { withheld }) };
  return {
    pid: agent.pid,
    stateDir,
    memory: { view, conditions, thresholds, forecasts, memoryQosSetup, memoryQos, protection, keepFree },
  };
}

interface HttpAnswer {
  readonly status: number | undefined;
  readonly text: string;
}

/** The response to a GET of `path`, or why there is none. */
export async function askAgent(
  listen: string,
  path: string,
  timeoutMs: number,
  stop = new AbortController().signal,
): Promise<HttpAnswer | string> {
  const address = parseListen(listen);
  if (!address.ok) return address.message;
  const where = address.value;
  if (where.kind === 'none') return NO_ADDRESS;
  const target =
    where.kind === 'unix'
      ? { socketPath: where.path }
      : { host: where.host ?? '127.0.0.1', port: where.port };
  return await withDeadline({ clock: systemClock, ms: timeoutMs, parent: stop }, (signal) =>
    get({ ...target, path, signal }).catch((error: unknown) => {
      if (signal.aborted) return `nothing came within ${timeoutMs} ms`;
      return error instanceof Error ? error.message : String(error);
    }),
  );
}

function get(options: RequestOptions): Promise<HttpAnswer> {
  return new Promise((resolve, reject) => {
    const asking = request({ ...options, headers: { Host: 'localhost' }, agent: false }, (response) => {
      const parts: Buffer[] = [];
      let size = 0;
      response.on('data', (part: Buffer) => {
        size += part.length;
        parts.push(part);
        if (size > LARGEST_ANSWER_BYTES) asking.destroy(new Error('the answer is too long'));
      });
      response.on('end', () => {
        resolve({ status: response.statusCode, text: Buffer.concat(parts).toString('utf8') });
      });
      response.on('error', reject);
    });
    asking.on('error', reject);
    asking.end();
  });
}
