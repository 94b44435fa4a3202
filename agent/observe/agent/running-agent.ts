import { request } from 'node:http';
import { z } from 'zod';
import { type LockStatus, lockPath, readLockStatus } from '../../../cgroup/disk/lock-owner.ts';
import { parseListen } from '../../../config/nodeqos/listen-address.ts';
import { isSignal, type Signal } from '../../../config/signal.ts';
import type { AgentView, ReportedAgentState } from '../../model/agent-view.ts';

/** Whether an agent runs on a node, and what it says. */
export type RunningAgent =
  | { readonly kind: 'none' }
  /** `doubt`, a sentence: it holds no lock, so that only its own word says that it is the agent of this node. */
  | { readonly kind: 'answers'; readonly memory: ReportedAgentState; readonly doubt?: string }
  /** It runs, and no more is known of it; `why` is a sentence. */
  | { readonly kind: 'silent'; readonly view: AgentView; readonly why: string }
  | { readonly kind: 'unknown'; readonly why: string };

/** What `run` calls itself in the lock; `apply` and `reset` hold it too, for a moment. */
const AGENT_COMMAND = 'run';
/** A busy agent answers between two ticks; one that needs longer is not waited for. */
const DEADLINE_MS = 1000;
const LARGEST_ANSWER_BYTES = 4 << 20;

/**
 * Asks at `listen` for the agent of a state folder, and looks who holds the folder's lock. An agent on a full disk has no
 * lock and works all the same, so the answer counts without one, with a doubt that is said: anybody could answer at an
 * address. Where an agent holds the lock, only its own answer counts.
 */
export async function findRunningAgent(stateFolder: string, listen: string): Promise<RunningAgent> {
  const answer = await askState(listen);
  const holder = readLockStatus(stateFolder);
  if (holder.kind === 'held' && holder.command === AGENT_COMMAND) {
    return answerOfHolder(answer, holder, { stateFolder, listen });
  }
  if (typeof answer !== 'string' && answer.stateDir === stateFolder) {
    const doubt = `the agent that answers at ${listen} (PID ${answer.pid}) does not hold ${lockPath(stateFolder)}; it writes no limit until it does`;
    return { kind: 'answers', memory: answer.memory, doubt };
  }
  if (holder.kind !== 'unknown') return { kind: 'none' };
  return {
    kind: 'unknown',
    why: `whether an agent runs is not known: ${lockPath(stateFolder)} cannot be read`,
  };
}

/** The address that the running agent was started with, as its lock says; undefined where none does. */
export function addressInLock(stateFolder: string): string | undefined {
  const holder = readLockStatus(stateFolder);
  return holder.kind === 'held' ? holder.listen : undefined;
}

function answerOfHolder(
  answer: AgentStateResponse | string,
  { pid, since }: Extract<LockStatus, { kind: 'held' }>,
  { stateFolder, listen }: { readonly stateFolder: string; readonly listen: string },
): RunningAgent {
  if (typeof answer !== 'string' && answer.pid === pid && answer.stateDir === stateFolder) {
    return { kind: 'answers', memory: answer.memory };
  }
  const what = typeof answer === 'string' ? answer : 'another agent answers there';
  return {
    kind: 'silent',
    view: { pid, startedAt: since },
    why: `the agent (PID ${pid}) does not answer at ${listen}: ${what}`,
  };
}

/** The agent's answer, or why there is none. */
async function askState(listen: string): Promise<AgentStateResponse | string> {
  const address = parseListen(listen);
  if (!address.ok) return address.message;
  const where = address.value;
  if (where.kind === 'none') return 'it was told to answer nobody';
  const target =
    where.kind === 'unix'
      ? { socketPath: where.path }
      : { host: where.host ?? '127.0.0.1', port: where.port };
  try {
    return parseAgentState(await getState(target)) ?? 'what answers there is no agent, or has not looked yet';
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

function getState(
  target: { readonly socketPath: string } | { readonly host: string; readonly port: number },
): Promise<string> {
  return new Promise((resolve, reject) => {
    const signal = AbortSignal.timeout(DEADLINE_MS);
    const headers = { Host: 'localhost' };
    const asking = request({ ...target, path: '/state', headers, signal, agent: false }, (response) => {
      const parts: Buffer[] = [];
      let size = 0;
      response.on('data', (part: Buffer) => {
        size += part.length;
        parts.push(part);
        if (size > LARGEST_ANSWER_BYTES) asking.destroy(new Error('the answer is too long'));
      });
      response.on('end', () => {
        resolve(Buffer.concat(parts).toString('utf8'));
      });
      response.on('error', reject);
    });
    asking.on('error', (error) => {
      reject(signal.aborted ? new Error(`nothing came within ${DEADLINE_MS} ms`) : error);
    });
    asking.end();
  });
}

const signalSchema = z.custom<Signal>((value) => typeof value === 'string' && isSignal(value));
const value = z.union([z.object({ quantity: z.number() }), z.object({ percentage: z.number() })]);

const agentStateSchema = z.object({
  kind: z.literal('AgentState'),
  conditions: z.array(z.enum(['MemoryPressure', 'DiskPressure', 'PIDPressure'])),
  thresholds: z.array(
    z.object({
      signal: signalSchema,
      type: z.enum(['hard', 'soft']),
      value,
      metSinceMs: z.number().nullable(),
      inGrace: z.boolean(),
    }),
  ),
  agent: z.object({
    pid: z.number(),
    stateDir: z.string(),
    version: z.string(),
    mode: z.enum(['dry-run', 'enforce']),
    evictions: z.enum(['on', 'dry', 'off']),
    evictionsBecause: z.string().exactOptional(),
    startedAt: z.string(),
    lastTickAt: z.string(),
    configurationValid: z.boolean(),
    configurationError: z.string().exactOptional(),
    psiTrigger: z.boolean(),
  }),
  troubles: z.array(z.string()),
});

/** Who it was that answered, and what it said. */
export interface AgentStateResponse {
  readonly pid: number;
  readonly stateDir: string;
  readonly memory: ReportedAgentState;
}

/** Reads the answer to /state; undefined for anything that is not one of an agent. */
export function parseAgentState(text: string): AgentStateResponse | undefined {
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch {
    return undefined;
  }
  const read = agentStateSchema.safeParse(document);
  if (!read.success) return undefined;
  const { agent, conditions, thresholds, troubles } = read.data;
  const { stateDir, ...known } = agent;
  const view = { ...known, troubles };
  return { pid: agent.pid, stateDir, memory: { view, conditions, thresholds } };
}
