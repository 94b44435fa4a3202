import type { AgentView } from '#agent/model/agent-state.ts';
import { humanDuration } from '#agent/text/human.ts';
import { makeRoomTaintText } from '#agent/text/make-room-taint.ts';
import { labelOf } from '#agent/text/unrecognised.ts';
import { visible } from '#agent/text/visible.ts';

const MODES = { 'dry-run': 'dry-run', enforce: 'enforce' };
const IDLE_EVICTIONS = { dry: 'dry', off: 'off' };

/** Whether the agent's settings leave evictions to a kubelet; undefined if it does not report that. */
export function leavesEvictionsToKubelet(agent: AgentView | null | undefined): boolean | undefined {
  const evictions = agent?.summary?.evictions;
  return evictions && evictions.hasKubelet && ['leave-to-kubelet', 'none'].includes(evictions.action);
}

/** The lines about the running agent in `status` and `doctor`. `nowMs` is wall-clock time. */
export function agentLines(agent: AgentView | null | undefined, nowMs: number): readonly string[] {
  if (agent === null || agent === undefined) return [];
  const { configurationValid, configurationError = '', roomTaint, troubles = [], withheld = [] } = agent;
  const isLeftToKubelet = leavesEvictionsToKubelet(agent) === true;
  return [
    `${modeText(agent, nowMs)}${isLeftToKubelet ? '' : idleEvictionsText(agent)}`,
    ...(configurationValid === false
      ? [`it has rejected the configuration on disk, and keeps its earlier settings: ${configurationError}`]
      : []),
    ...(roomTaint === undefined ? [] : [makeRoomTaintText(roomTaint)]),
    ...troubles.map((failure) => `problem with ${failure}`),
    ...(isLeftToKubelet ? [] : withheld).map(({ signal, why }) => `no eviction for ${signal}: ${why}`),
  ].map((text) => visible(`Agent: ${text}`));
}

function modeText({ pid, mode, lastTickAt }: AgentView, nowMs: number): string {
  if (mode === undefined) return `PID ${pid}, whose state is not known`;
  const last =
    lastTickAt === undefined
      ? ''
      : `, last tick ${humanDuration(Math.max(0, nowMs - Date.parse(lastTickAt)))} ago`;
  return `${labelOf(MODES, mode, 'mode ')}, PID ${pid}${last}`;
}

function idleEvictionsText({ evictions, evictionsBecause }: AgentView): string {
  if (evictions === 'on' || evictions === undefined) return '';
  const because = evictionsBecause === undefined ? '' : `: ${evictionsBecause}`;
  return `; evictions are ${labelOf(IDLE_EVICTIONS, evictions)}${because}`;
}
