import { writeDenial } from '#agent/decide/node/confinement.ts';
import { HOST_RECLAIM_WARNING, isExposedToHostReclaim } from '#agent/decide/node/exposed-node.ts';
import { isRuntimeSource } from '#agent/model/pod.ts';
import { PROTECTION_STATES, type ProtectionOutcome } from '#agent/model/rereads.ts';
import { burstableText } from '#agent/text/configuration-summary.ts';
import { protectionText } from '#agent/text/rereads.ts';
import { isKnown } from '#agent/text/unrecognised.ts';
import { hasKernelFault } from '#cgroup/kernel-fixes.ts';
import { REQUESTS_DO_NOT_FIT } from '#cgroup/memory-qos/cap.ts';
import { unitNameOf } from '#cgroup/write/systemd-unit.ts';
import { recommendedSettings } from '#config/nodeqos/recommended.ts';
import { reliefScope } from '#config/policy.ts';
import { cgroupWriteError, isTrialMount, unprotectedAncestors } from './cgroup-checks.ts';
import { type DoctorFeature, type Feature, no, partly, yes } from './check.ts';
import type { DoctorFacts } from './facts.ts';
import { foreignUnits, kubeletMayWrite, kubeletRewrites } from './writer-checks.ts';

const PLAN: Feature = { id: 'memory-qos-plan', title: 'Memory QoS: plan' };
const WRITES: Feature = { id: 'memory-qos-writes', title: 'Memory QoS: writes' };
const THROTTLING: Feature = { id: 'throttling', title: 'Throttling (memory.high)' };
const PROTECTION: Feature = { id: 'protection', title: 'Protection (memory.min, low)' };
const DRIFT: Feature = { id: 'drift-repair', title: 'Drift repair' };

/** Which Memory QoS features will work. `blocker` is the failed prerequisite, if any. */
export function memoryQosFeatures(facts: DoctorFacts, blocker: string | undefined): readonly DoctorFeature[] {
  const writes = writesFeature(facts, blocker);
  return [
    blocker === undefined
      ? yes(PLAN, 'cgroup tree, capacity and configuration are available')
      : no(PLAN, blocker),
    writes,
    throttlingFeature(facts, writes),
    protectionFeature(facts, writes),
    driftFeature(facts, writes),
  ];
}

export function writesFeature(facts: DoctorFacts, blocker: string | undefined): DoctorFeature {
  const { own, cgroup, root } = facts;
  if (blocker !== undefined) return no(WRITES, blocker);
  if (!own.settings.memoryQos.enabled) return no(WRITES, 'memoryQos.enabled is false');
  if (root.kind === 'capture')
    return partly(WRITES, 'a capture is read-only and does not record permissions');
  if (cgroup.options?.includes('ro') === true && !isTrialMount(facts))
    return no(WRITES, `${cgroup.mountPoint} is mounted read-only`);
  const denied = cgroupWriteError(facts);
  if (denied !== undefined) {
    const remedy = writeDenial(own.confinement) ?? 'try another user, such as root';
    return no(WRITES, `this user may not write limits (${denied.code}); ${remedy}`);
  }
  const { stateDirectory } = own;
  if (typeof stateDirectory?.state === 'object') {
    return no(
      WRITES,
      `${stateDirectory.path} may not be written (${stateDirectory.state.code}), and nothing is written without its journal`,
    );
  }
  if (stateDirectory?.state === 'no-folder') {
    return no(
      WRITES,
      `${stateDirectory.path} is not a directory, and nothing is written without its journal`,
    );
  }
  return cgroup.limitWrite === undefined
    ? partly(WRITES, `there is no cgroup ${cgroup.kubepods} to write to yet`)
    : writerFeature(facts);
}

/** Limits are set through systemd if the cgroups are its units and it responds, else written to cgroupfs. */
function writerFeature({ systemd, cgroup, own, root }: DoctorFacts): DoctorFeature {
  const { writer } = own.settings.memoryQos;
  const { bus } = systemd;
  if (writer === 'cgroupfs' && unitNameOf(cgroup.kubepods) !== undefined && root.kind === 'host') {
    return partly(
      WRITES,
      'values are written to files (memoryQos.writer: cgroupfs), and systemd resets them at each daemon-reload',
    );
  }
  if (writer === 'cgroupfs' || unitNameOf(cgroup.kubepods) === undefined || root.kind !== 'host') {
    return yes(WRITES, 'to files');
  }
  if (bus !== undefined && 'version' in bus)
    return yes(WRITES, `through systemd ${bus.version}, as properties of its units`);
  if (bus === undefined && writer === 'auto')
    return yes(WRITES, 'to files; the agent restores what a daemon-reload of systemd resets');
  const why = bus?.error ?? 'systemd was not asked';
  return writer === 'systemd'
    ? no(WRITES, `${why}, and memoryQos.writer is systemd`)
    : partly(WRITES, `values are written to files, which systemd resets at each daemon-reload: ${why}`);
}

function throttlingFeature({ own, kernel }: DoctorFacts, writes: DoctorFeature): DoctorFeature {
  if (own.policy.ignoresKubeletFactor === true) {
    return no(
      THROTTLING,
      "it is optional, and off because the kubelet's factor does not count while its MemoryQoS gate is off, or may be off",
    );
  }
  if (!own.policy.throttles)
    return no(THROTTLING, 'it is optional, and off because memoryQos.throttlingFactor is not set');
  if (writes.works === 'no') return no(THROTTLING, writes.because);
  if (hasKernelFault(kernel.release, 'endlessThrottling') === true) {
    return partly(THROTTLING, 'before kernel 5.9 a process over memory.high can be throttled forever');
  }
  if (reliefScope(own.settings) === 'none')
    return partly(
      THROTTLING,
      'a container can hang at memory.high, because stuckContainers.mode is not enforce',
    );
  const effect =
    kernel.swapTotalBytes === 0n || own.podsMaySwap !== true
      ? 'without swap, the kernel reclaims page cache at memory.high, and slows down a process that has none left'
      : 'memory.high reclaims memory before memory.max is reached';
  return yes(THROTTLING, `${effect}; an enforcing agent relieves a container that stalls`);
}

/**
 * Whether protection holds, according to an enforcing agent. Without such an agent, this reports only the obstacles that the node
 * and the settings show.
 */
function protectionFeature(facts: DoctorFacts, writes: DoctorFeature): DoctorFeature {
  const outcome = facts.own.outcome?.protection;
  const hindered = protectionObstacle(facts, writes);
  if (outcome === undefined || hasNothingToReport(outcome))
    return (
      hindered ??
      yes(PROTECTION, 'the node supports it; run the agent in enforce mode to see whether it holds')
    );
  const verdict = protectionText(outcome);
  if (!isKnown(PROTECTION_STATES, outcome.state)) return partly(PROTECTION, verdict);
  if (outcome.reason !== undefined) return no(PROTECTION, verdict);
  if (outcome.state === 'fails')
    return no(PROTECTION, hindered === undefined ? verdict : `${verdict}; also, ${hindered.because}`);
  const works = outcome.state === 'unknown' || outcome.hasUnknownRequests === true ? partly : yes;
  // An agent that reports `watchingSince` has also checked that its values are in effect.
  if (outcome.state === 'holds' && outcome.watchingSince !== undefined)
    return hindered?.works === 'partly'
      ? partly(PROTECTION, `${verdict}; however, ${hindered.because}`)
      : works(PROTECTION, verdict);
  if (hindered === undefined) return works(PROTECTION, verdict);
  return outcome.hasUnknownRequests === true
    ? { ...hindered, because: `${verdict}; also, ${hindered.because}` }
    : hindered;
}

export function hasNothingToReport({ state, lastFailure, hasUnknownRequests }: ProtectionOutcome): boolean {
  return state === 'none' && lastFailure === undefined && hasUnknownRequests !== true;
}

function isPlannedFromRuntime({ plan }: DoctorFacts): boolean {
  return plan !== undefined && 'pods' in plan && isRuntimeSource(plan.podSource ?? '');
}

/** What hinders protection, as far as the node and the settings show. */
export function protectionObstacle(facts: DoctorFacts, writes: DoctorFeature): DoctorFeature | undefined {
  const { own, cgroup } = facts;
  if (!own.policy.protects) return no(PROTECTION, `it is off; to turn it on, set ${recommendedSettings()}`);
  if (writes.works === 'no') return no(PROTECTION, writes.because);
  const [open] = unprotectedAncestors(facts);
  if (open !== undefined) {
    return no(
      PROTECTION,
      `${open} above the pods has memory.min and memory.low 0, which disables protection below it`,
    );
  }
  if (isExposedToHostReclaim(facts.kernel.nesting))
    return no(PROTECTION, `${HOST_RECLAIM_WARNING.found}, so ${HOST_RECLAIM_WARNING.consequence}`);
  // The verdict of an enforcing agent says this itself.
  if (isPlannedFromRuntime(facts) && own.outcome?.protection?.hasUnknownRequests !== true)
    return partly(PROTECTION, burstableText(facts.kubelet.evidence !== undefined));
  const [short] = cgroup.shortfalls ?? [];
  if (short !== undefined)
    return partly(
      PROTECTION,
      `${short.cgroup} has less ${short.file} than ${short.claimants.join(' and ')} below it`,
    );
  if (own.agent?.requestsDoNotFit === true) return partly(PROTECTION, REQUESTS_DO_NOT_FIT.message);
  if (cgroup.options === undefined)
    return partly(PROTECTION, 'it is not known whether the cgroup mount has memory_recursiveprot');
  return cgroup.options.includes('memory_recursiveprot')
    ? undefined
    : partly(PROTECTION, 'without memory_recursiveprot, cgroups inside a container are not protected');
}

function driftFeature(facts: DoctorFacts, writes: DoctorFeature): DoctorFeature {
  if (writes.works === 'no') return no(DRIFT, writes.because);
  const { kubelet, own } = facts;
  const isKubeletRival =
    kubeletMayWrite(facts) &&
    kubeletRewrites(kubelet) &&
    kubelet.alive !== undefined &&
    own.softPairing === undefined;
  const others = [
    ...(isKubeletRival ? ['the kubelet'] : []),
    ...((foreignUnits(facts) ?? []).length > 0 ? ['systemd'] : []),
    ...(facts.writers.agents ?? []).filter(({ does }) => does === 'limits').map(({ name }) => name),
  ];
  return others.length === 0
    ? yes(DRIFT, 'the agent checks every value regularly, and restores any that another program has changed')
    : partly(
        DRIFT,
        `${others.join(' and ')} may write the same files; if a value keeps changing, the agent repairs it less and less often`,
      );
}
