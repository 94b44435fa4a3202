import type { AgentView } from '#agent/model/agent-state.ts';
import { humanDuration } from '#agent/text/human.ts';
import { makeRoomTaintText } from '#agent/text/make-room-taint.ts';
import { labelOf } from '#agent/text/unrecognised.ts';
import { visible } from '#agent/text/visible.ts';

const MODES = { 'dry-run': 'dry-run', enforce: 'enforce' };
const IDLE_EVICTIONS = { dry: 'dry', off: 'off' };

/** The lines about the running agent with which `status` and `doctor` begin. `nowMs` is wall-clock time. */
export function agentLines(agent: AgentView | null | undefined, nowMs: number): readonly string[] {
  if (agent === null || agent === undefined) return [];
  const { configurationValid, configurationError = '', roomTaint, troubles = [], withheld = [] } = agent;
  return [
    modeText(agent, nowMs),
    ...(configurationValid === false
      ? [`it has rejected the configuration on disk, and keeps its earlier settings: ${configurationError}`]
      : []),
    ...(roomTaint === undefined ? [] : [makeRoomTaintText(roomTaint)]),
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
      : `; evictions are ${labelOf(IDLE_EVICTIONS, evictions)}${evictionsBecause === undefined ? '' : `: ${evictionsBecause}`}`;
  return `${labelOf(MODES, mode, 'mode ')}, PID ${pid}${last}${evictionMode}`;
}
