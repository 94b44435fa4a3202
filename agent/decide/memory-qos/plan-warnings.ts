import { humanBytes } from '#agent/text/human.ts';
import { hasKernelFault } from '#cgroup/kernel-fixes.ts';
import type { EffectiveProtection } from '#cgroup/memory-qos/effective.ts';
import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import { parsePodCgroup } from '#cgroup/tree/layout.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { writesMemoryQos } from '#config/kubelet/memory-qos.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { DEFAULT_MINOR } from '#config/kubelet/version.ts';
import { protectsRequests } from '#config/scheme.ts';
import { hostReclaimWarnings } from '../node/exposed-node.ts';
import { handOverRemedy } from './likely-writer.ts';
import { lruWarnings } from './lru-leak.ts';
import { oomRiskWarnings, SAFE_REMEDY } from './oom-risk.ts';
import { tierLimitWarnings } from './parent-limits.ts';
import type { PlanInputs } from './plan-inputs.ts';
import { missingServicesWarnings } from './protected-services.ts';
import { unknownRequestWarnings } from './unknown-requests.ts';
import { unlistedPodWarnings } from './unlisted-pods.ts';

/** Warnings about the plan as a whole, in a fixed order. `plan`, `apply` and the agent take them from here. */
export function planWarnings(
  inputs: PlanInputs,
  effective: readonly EffectiveProtection[] | undefined,
  desired: readonly DesiredValue[] = [],
): readonly Warning[] {
  return [
    ...missingServicesWarnings(inputs, inputs.tree),
    ...kernelWarning(inputs.machine.kernelRelease),
    ...gateWarning(inputs),
    ...assumedReleaseWarning(inputs),
    ...releaseWarning(inputs),
    ...leftToKubeletWarnings(inputs),
    ...safeWarning(inputs),
    ...lruWarnings({ ...inputs, isUnattended: isUnattended(inputs) }),
    ...swapWarning(inputs),
    ...treeWarnings(inputs),
    ...tierLimitWarnings(inputs.layout, inputs.tree),
    ...(protectsRequests(inputs.policy.scheme) ? hostReclaimWarnings(inputs.machine.nesting) : []),
    ...unlistedPodWarnings(inputs),
    ...unknownRequestWarnings(desired),
    ...leakWarning(inputs, effective),
    ...oomRiskWarnings(desired, inputs),
  ];
}

function kernelWarning(release = ''): readonly Warning[] {
  const message = `kernel ${release} is older than 5.9: a process above memory.high can be stuck there forever`;
  return hasKernelFault(release, 'endlessThrottling') === true ? [warning('kernel-too-old', message)] : [];
}

function gateWarning({ kubelet: configured, policy, layout, isFake }: PlanInputs): readonly Warning[] {
  // A kubelet's Soft does not compete with that of nodeqos, but its throttling factor still does.
  const kubelet: KubeletSettings = policy.scheme.kubeletSetsSums
    ? { ...configured, memoryReservationPolicy: 'None' }
    : configured;
  if (isFake === true || !writesMemoryQos(kubelet)) return [];
  const name = kubelet.version === undefined ? 'the kubelet' : `kubelet 1.${kubelet.version.minor}`;
  const message = `${name} may write the same files; to leave them to nodeqos, ${handOverRemedy(kubelet, layout.driver)}`;
  return [warning('memory-qos-gate', message)];
}

/** Warns that the kubelet's release is unknown. The release changes the plan only if the MemoryQoS gate is on. */
function assumedReleaseWarning({ kubelet }: PlanInputs): readonly Warning[] {
  if (kubelet.version !== undefined || kubelet.isMemoryQosExplicitlyOn !== true) return [];
  const message = `kubelet 1.${DEFAULT_MINOR} is assumed, but with the MemoryQoS gate on, the values depend on the release; give yours with --kubelet-version`;
  return [warning('kubelet-version-assumed', message)];
}

/** Warns that under an older release's rules, TieredReservation does not give Burstable pods the soft protection that it promises. */
function releaseWarning({ policy, kubelet, layout }: PlanInputs): readonly Warning[] {
  const { memoryReservationPolicy, kubeletMinor = DEFAULT_MINOR } = policy;
  const { min, hasRootLow } = policy.scheme;
  const isAsPromised = min === 'none' || (min === 'Guaranteed' && hasRootLow);
  if (kubeletMinor >= DEFAULT_MINOR || memoryReservationPolicy === 'None' || isAsPromised) return [];
  const effect =
    min === 'Guaranteed'
      ? 'gives kubepods no memory.low, so that of Burstable pods does not hold against node-wide reclaim'
      : 'has no TieredReservation, so Burstable pods get the hard protection of memory.min';
  const steps = [
    ...(kubelet.version?.source === 'option' ? ['omit --kubelet-version'] : []),
    ...(writesMemoryQos(kubelet) ? [handOverRemedy(kubelet, layout.driver)] : []),
  ];
  const remedy = `for the newest rules, ${steps.join(', and ')}`;
  return [warning('older-kubelet-rules', `kubelet 1.${kubeletMinor} ${effect}; ${remedy}`)];
}

const LEFT_TO_KUBELET = {
  protection:
    "nodeqos does not know the kubelet's memoryReservationPolicy, so it leaves memory.min and memory.low to the kubelet",
  swap: "the kubelet's swapBehavior is neither NoSwap nor LimitedSwap, so memory.swap.max is left to the kubelet; delete memoryQos.swap",
} as const;

function leftToKubeletWarnings({ policy }: PlanInputs): readonly Warning[] {
  return (policy.leftToKubelet ?? []).map((files) =>
    warning(`${files}-left-to-kubelet`, LEFT_TO_KUBELET[files]),
  );
}

/**
 * Warns that usage-based values need an agent, but only if they are written once. A plain `plan` shows what the agent would write.
 */
function safeWarning(inputs: PlanInputs): readonly Warning[] {
  const message =
    'with protection: safe, the protection of kubepods has to follow what the pods use; only nodeqos run keeps it up to date';
  const { hasUsageBasedLow: hasUsageBasedLow, hasUsageBasedMin: hasUsageBasedMin } = inputs.policy.scheme;
  return (hasUsageBasedLow || hasUsageBasedMin) && isUnattended(inputs)
    ? [warning('protection-safe', message)]
    : [];
}

function isUnattended({ hasAgent, withoutAgent }: PlanInputs): boolean {
  return withoutAgent === true && hasAgent !== true;
}

function swapWarning({ policy, machine }: PlanInputs): readonly Warning[] {
  const isKnown = machine.swapTotalBytes !== undefined && machine.memoryCapacityBytes !== undefined;
  const message =
    'LimitedSwap needs MemTotal and SwapTotal of /proc/meminfo, so containers that may swap get no memory.swap.max; plan on the node or on a capture';
  return policy.swap === 'LimitedSwap' && !isKnown ? [warning('swap-not-known', message)] : [];
}

function treeWarnings({ snapshot, layout, machine }: PlanInputs): readonly Warning[] {
  if (snapshot === undefined) {
    return [];
  }
  if (snapshot.kubepods === undefined) {
    const message = `there is no cgroup ${layout.kubepods}: either no kubelet has run here, or cgroupRoot or the cgroup driver differs`;
    return [{ code: 'kubepods-not-found', message, cgroup: layout.kubepods, pod: null }];
  }
  if (machine.memoryRecursiveProt === undefined) {
    const message =
      'whether the cgroup2 mount has memory_recursiveprot is not known; effective protection is computed without it';
    return [warning('memory-recursiveprot-unknown', message)];
  }
  return [];
}

/**
 * Warns of unused memory.min. With memory_recursiveprot, the part of kubepods' memory.min that Guaranteed pods do not use passes to
 * its other children, including BestEffort pods, and node-wide reclaim then takes from system daemons first. `protection: safe`
 * leaves only a margin unused.
 */
function leakWarning(
  { layout, snapshot, policy }: PlanInputs,
  effective: readonly EffectiveProtection[] | undefined,
): readonly Warning[] {
  const { scheme } = policy;
  if (scheme.isSafe) return [];
  const others = new Set(
    snapshot?.kubepods?.children
      .filter(({ cgroup, min }) => parsePodCgroup(cgroup) === undefined && (min ?? 0n) === 0n)
      .map(({ cgroup }) => cgroup),
  );
  // For the tiers, what counts is their memory.min once the plan is written.
  if (protectsRequests(scheme)) others.add(layout.besteffort).add(layout.burstable);
  if (scheme.min === 'both') others.delete(layout.burstable);
  const leaks = (effective ?? []).filter(({ cgroup, min }) => min > 0n && others.has(cgroup));
  if (leaks.length === 0) {
    return [];
  }
  const leakedBytes = leaks.reduce((sum, { min }) => sum + min, 0n);
  const message = `${humanBytes(leakedBytes)} of the memory.min of kubepods is unused and passes to Burstable and BestEffort pods, so system services would lose their page cache first; ${SAFE_REMEDY}`;
  return [{ code: 'protection-leak', message, cgroup: layout.kubepods, pod: null }];
}
