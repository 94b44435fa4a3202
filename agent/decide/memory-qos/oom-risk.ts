import type { Pod } from '#agent/model/pod.ts';
import { humanBytes } from '#agent/text/human.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import { compareLimits, toKernelLimit } from '#cgroup/tree/memory-files.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import { overrideOf } from '../overrides/resolve.ts';
import { podName } from '../pods/pod.ts';
import { podMemoryLimitBytes } from '../pods/resources.ts';
import { withStatusLimits } from './limits-in-force.ts';
import type { PlanInputs } from './plan-inputs.ts';

const NEARLY_FULL_PERCENT = 90n;

const WITH_SOFT = 'preferably with the reservation policy Soft';

/** An explicit `protection: kubelet` overrides the profile, so this remedy is right under either profile. */
export const SAFE_REMEDY: string = `add --protection safe, or set memoryQos.protection: safe, ${WITH_SOFT}`;

interface PodAtRisk {
  readonly pod: Pod;
  readonly cgroup: string | null;
  readonly limitBytes: bigint;
}

/**
 * Warns of pods whose planned memory.min is their whole limit in force: once for all of them, and again for each one that is nearly full.
 * The sandbox counts towards the pod's limit, so the pod fills up before its containers, and reclaim then honours their
 * protection.
 */
export function oomRiskWarnings(desired: readonly DesiredValue[], inputs: PlanInputs): readonly Warning[] {
  const atRisk = podsAtRisk(desired, inputs);
  if (atRisk.length === 0) return [];
  const names = truncatedList(atRisk.map(({ pod }) => podName(pod)).sort());
  const remedies = [...new Set(atRisk.map(({ pod }) => remedyFor(pod, inputs.policy)))].join(', and ');
  const message = `memory.min equals the memory limit of ${names}: such a pod can be OOM-killed by its own page cache; ${remedies}`;
  return [warning('min-equals-limit', message), ...atRisk.flatMap((one) => nearlyFull(one, inputs))];
}

function podsAtRisk(desired: readonly DesiredValue[], { pods, machine }: PlanInputs): readonly PodAtRisk[] {
  const mins = desired.filter(
    (one) => one.level === 'pod' && one.file === 'memory.min' && one.desired !== 0n,
  );
  if (mins.length === 0) return [];
  const byKey = new Map(pods.map((pod) => [pod.uid ?? podName(pod), pod]));
  return mins.flatMap(({ uid, namespace, pod: name, cgroup, desired: min }) => {
    const pod = byKey.get(uid ?? `${namespace ?? ''}/${name ?? ''}`);
    if (pod === undefined) return [];
    const limitBytes = podMemoryLimitBytes(withStatusLimits(pod).pod);
    return limitBytes !== null && compareLimits(min, toKernelLimit(limitBytes, machine.pageSizeBytes)) >= 0
      ? [{ pod, cgroup, limitBytes }]
      : [];
  });
}

function nearlyFull(
  { pod, cgroup, limitBytes }: PodAtRisk,
  { snapshot, policy }: PlanInputs,
): readonly Warning[] {
  const usedBytes = cgroup === null ? undefined : snapshot?.byCgroup.get(cgroup)?.currentBytes;
  if (usedBytes === undefined || usedBytes * 100n < limitBytes * NEARLY_FULL_PERCENT) return [];
  const message = `pod ${podName(pod)} has filled ${humanBytes(usedBytes)} of its limit of ${humanBytes(limitBytes)}, and under this plan none of its page cache can be reclaimed to avoid an OOM kill; ${remedyFor(pod, policy)}`;
  return [{ code: 'protected-pod-nearly-full', message, cgroup, pod: podName(pod) }];
}

function remedyFor(pod: Pod, policy: MemoryQosPolicy): string {
  const override = overrideOf(pod, 'protection', policy.overrides);
  if (override === undefined ? policy.scheme.isSafe : override.value === 'safe')
    return 'raise memoryQos.headroom';
  return override === undefined ? SAFE_REMEDY : `change ${override.source} to safe, ${WITH_SOFT}`;
}
