// What a node's agent has said about its mode and its verdict on protection, as a capture stores it and `fleet` shows it.

import * as z from 'zod';
import { AGENT_STATE } from './agent-state.ts';
import { PROTECTION_OUTCOME } from './rereads.ts';

const answer = AGENT_STATE.shape.agent.pick({ mode: true, lastTickAt: true }).extend({
  state: z.literal('answered'),
  /** Absent from an older agent. */
  protection: PROTECTION_OUTCOME.optional(),
});

const noAnswer = z.object({
  /**
   * `unknown`: the agent's lock cannot be read. `not-captured`: the capture is from a release that did not ask the agent.
   * `no-agent-pod`: the API shows no running agent pod, but it would not show a systemd service.
   */
  state: z.enum(['not-running', 'no-answer', 'unknown', 'not-captured', 'no-agent-pod']),
  /** The error, for `no-answer` and `unknown`. */
  message: z.string().optional(),
});

export type AgentReport = z.output<typeof AGENT_REPORT>;
export const AGENT_REPORT = z.union([answer, noAnswer]);
