import type { AgentView } from '#agent/model/agent-state.ts';
import { humanDuration } from '#agent/text/human.ts';
import { roomTaintText } from '#agent/text/room-taint.ts';
import { visible } from '#agent/text/visible.ts';

/** What `status` and `doctor` say of the running agent, before anything else. `nowMs` is wall clock. */
export function agentLines(agent: AgentView | null | undefined, nowMs: number): readonly string[] {
  if (agent === null || agent === undefined) return [];
  const { configurationValid, configurationError = '', roomTaint, troubles = [], withheld = [] } = agent;
  return [
    modeText(agent, nowMs),
    ...(configurationValid === false
      ? [`it has rejected the configuration on disk, and keeps its earlier settings: ${configurationError}`]
      : []),
    ...(roomTaint === undefined ? [] : [roomTaintText(roomTaint)]),
    ...troubles.map((failure) => `problem with ${failure}`),
    ...withheld.map(({ signal, why }) => `no eviction for ${signal}: ${why}`),
  ].map((text) => visible(`Agent: ${text}`));
}

function modeText({ pid, mode, lastTickAt, evictions, evictionsBecause }: AgentView, nowMs: number): string {
  if (mode === undefined) return `PID ${pid}, whose state is not known`;
  const last =
    lastTickAt === undefined
      ? ''
      : `, last tick ${humanDuration(Math.max(0, nowMs - Date.parse(lastTickAt)))} ago`;
  const evictionMode =
    evictions === 'on' || evictions === undefined
      ? ''
      : `; evictions are ${evictions}${evictionsBecause === undefined ? '' : `: ${evictionsBecause}`}`;
  return `${mode}, PID ${pid}${last}${evictionMode}`;
}
