// Decides when nodeqos lifts the memory.high values that it wrote. Once the agent has stopped, nothing would relieve a container
// that they stall.

import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { type ThrottleEnd, throttleEnd } from '#config/scheme.ts';

/** Whether an agent lifts its throttles when it stops enforcing. `isOnce` stands for `run --once`. */
export function liftsAtExit(mode: NodeQosSettings['mode'], end: ThrottleEnd, isOnce = false): boolean {
  return mode === 'enforce' && (isOnce ? end === 'any-exit' : end !== 'reset');
}

/**
 * Whether `reset --after-stop` lifts the throttles of a killed agent. `settings` is undefined if the configuration cannot be
 * loaded. The throttles are then always lifted, because the agent cannot restart, and the error may hide what the file was meant to
 * say.
 */
export function liftsAfterKill(
  settings: Pick<NodeQosSettings, 'mode' | 'profile' | 'memoryQos'> | undefined,
): boolean {
  if (settings === undefined) return true;
  return liftsAtExit(settings.mode, throttleEnd(settings.profile, settings.memoryQos.protection));
}
