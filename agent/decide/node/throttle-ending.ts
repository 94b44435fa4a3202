// When nodeqos takes its values of memory.high off again. Only a running agent relieves a container that they stall.

import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { type ThrottleEnd, throttleEnd } from '#config/scheme.ts';

/** Whether an agent lifts its throttles when it stops enforcing. `isOnce` stands for `run --once`. */
export function liftsAtExit(mode: NodeQosSettings['mode'], end: ThrottleEnd, isOnce = false): boolean {
  return mode === 'enforce' && (isOnce ? end === 'any-exit' : end !== 'reset');
}

/**
 * Whether `reset --after-stop` lifts the throttles of a killed agent. `settings` is undefined if the configuration cannot be loaded.
 * The agent cannot come back then, and any mistake may hide what the file was meant to say, so the throttles always go.
 */
export function liftsAfterKill(
  settings: Pick<NodeQosSettings, 'mode' | 'profile' | 'memoryQos'> | undefined,
): boolean {
  if (settings === undefined) return true;
  return liftsAtExit(settings.mode, throttleEnd(settings.profile, settings.memoryQos.protection));
}
