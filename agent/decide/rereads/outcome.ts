// Whether protection holds is judged by what the protected containers reread, never by the settings alone.

import type { AgentMode } from '#agent/model/agent-event.ts';
import type { ProtectionOutcome } from '#agent/model/rereads.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import { byNumber, byText, orderedBy } from '#agent/text/ordered-by.ts';
import { type MemoryQosPolicy } from '#config/policy.ts';
import { protectsRequests } from '#config/scheme.ts';
import { overrideOf } from '../overrides/resolve.ts';
import { podName } from '../pods/pod.ts';
import { coveringRequestBytes, LEAST_REREAD_BYTES, latelyRereadBytes } from './cause.ts';

/** The settings that say which containers are protected. */
export interface ProtectionSettings {
  readonly mode: AgentMode;
  /** Absent if Memory QoS is off. */
  readonly policy?: MemoryQosPolicy;
}

/** Whether the settings protect this container's request, once they are enforced. */
export function isProtected(
  { pod, container }: Pick<WatchedContainer, 'pod' | 'container'>,
  policy: MemoryQosPolicy | undefined,
): boolean {
  return (
    policy !== undefined &&
    protectsRequests(policy.scheme) &&
    coveringRequestBytes(pod, container) > 0n &&
    overrideOf(pod, 'protection', policy.overrides)?.value !== 'none'
  );
}

export function protectionOutcome(
  watched: readonly WatchedContainer[],
  { mode, policy }: ProtectionSettings,
  nowMs: number,
): ProtectionOutcome {
  const protectedOnes = watched.filter((one) => one.endedAtMs === undefined && isProtected(one, policy));
  const containers = protectedOnes
    .map(({ pod, container, rereads }) => ({
      pod: podName(pod),
      container: container.name,
      rereadBytes: Number(latelyRereadBytes(rereads, 'within-request', nowMs)),
    }))
    .filter(({ rereadBytes }) => rereadBytes >= LEAST_REREAD_BYTES)
    .sort(
      orderedBy(
        byNumber(({ rereadBytes }) => -rereadBytes),
        byText(({ pod, container }) => `${pod}/${container}`),
      ),
    );
  if (protectedOnes.length === 0) return { state: 'none', containers };
  if (mode === 'dry-run') return { state: 'dry-run', containers };
  return { state: containers.length === 0 ? 'holds' : 'fails', containers };
}
