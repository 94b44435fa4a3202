import { hasOwnReservation, mayBeOlder, memoryQosFields } from '#config/kubelet/memory-qos.ts';
import type { CgroupDriver, KubeletSettings } from '#config/kubelet/settings.ts';
import { FIRST_TIERED_MINOR } from '#config/kubelet/version.ts';
import { recommendedSettings } from '#config/nodeqos/recommended.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';

/** How to stop a kubelet that throttles. From 1.37 its gate has to stay on, or it would reject a reservation policy. */
export function unthrottleRemedy(kubelet: KubeletSettings): string {
  const gate = mayBeOlder(kubelet) ? ' and, before 1.37, turn off its MemoryQoS gate' : '';
  return `delete the kubelet's memoryThrottlingFactor${gate}`;
}

export const FOLLOW_HAND_OVER = 'follow "Other writers" in docs/guide/memory-qos.md';

/** How to make nodeqos the only writer, for a warning: the change itself if one is enough, and otherwise the manual's page. */
export function handOverRemedy(
  kubelet: KubeletSettings,
  driver: CgroupDriver,
  profile?: NodeQosSettings['profile'],
): string {
  const [only, ...others] = handOverChanges(kubelet, profile);
  const isEnough = only !== undefined && others.length === 0 && !mayLeaveSliceProperties(kubelet, driver);
  return isEnough ? `${only}, and restart the kubelet` : FOLLOW_HAND_OVER;
}

/** The changes that make nodeqos the only writer. The fields must move too: from 1.37, a kubelet rejects them if its gate is off. */
function handOverChanges(kubelet: KubeletSettings, profile?: NodeQosSettings['profile']): readonly string[] {
  // An older kubelet's /configz shows a default factor, which is in no file.
  const isDefault = mayBeOlder(kubelet) && kubelet.memoryThrottlingFactorMayBeDefault === true;
  const configured = isDefault ? { ...kubelet, memoryThrottlingFactor: null } : kubelet;
  return [
    ...(mayBeOlder(kubelet) ? ['set featureGates.MemoryQoS: false for the kubelet'] : []),
    ...fieldSteps(configured, profile),
  ];
}

function fieldSteps(
  kubelet: KubeletSettings,
  profile: NodeQosSettings['profile'] | undefined,
): readonly string[] {
  const fields = memoryQosFields(kubelet);
  const moveFactor =
    kubelet.memoryThrottlingFactor === null
      ? []
      : ['move memoryThrottlingFactor to memoryQos.throttlingFactor in nodeqos.yaml'];
  if (!fields.includes('memoryReservationPolicy')) return moveFactor;
  // Only delete the kubelet's policy here, because any policy in nodeqos.yaml would override the profile `protect`.
  if (profile === 'protect') return [...moveFactor, "delete the kubelet's memoryReservationPolicy"];
  // The policy is not simply moved, since the kubelet's values for it can get a pod OOM-killed.
  return [...moveFactor, `replace memoryReservationPolicy with ${recommendedSettings()} in nodeqos.yaml`];
}

/** A kubelet's protection outlives its settings as runtime properties of the slices, which systemd keeps writing until a reboot. */
export const CLEAR_SLICES =
  "systemctl show -p Id --value '*kubepods*.slice' | xargs -I{} systemctl set-property --runtime {} MemoryMin=0 MemoryLow=0";

/** Whether a kubelet with Memory QoS on may have left MemoryMin or MemoryLow set on its systemd slices. */
function mayLeaveSliceProperties(kubelet: KubeletSettings, driver: CgroupDriver): boolean {
  const mayProtectByDefault = mayBeOlder(kubelet) && (kubelet.version?.minor ?? 0) < FIRST_TIERED_MINOR;
  return driver === 'systemd' && (hasOwnReservation(kubelet) || mayProtectByDefault);
}

/** The facts that show which other programs on the node could be writing limits. */
export interface OtherWriters {
  /** A kubelet is running and writes values of its own. */
  readonly kubeletWrites: boolean;
  readonly driver: CgroupDriver;
}

/**
 * Names the likely cause of repeated drift. A kubelet with Memory QoS writes the same files. Under the systemd driver,
 * `daemon-reload` and `set-property` reset a unit's files. Otherwise it is another agent, or the runtime, which
 * rewrites a container's limits on every update.
 */
export function likelyWriter(cgroup: string, { kubeletWrites, driver }: OtherWriters): string {
  if (kubeletWrites) return 'the kubelet (its MemoryQoS gate is not false)';
  return driver === 'systemd' && isUnit(cgroup)
    ? 'systemd (daemon-reload and set-property write what the unit says)'
    : 'the container runtime or another agent';
}

/**
 * Names the likely cause of a unit's file going back to the kernel's default, whatever the kubelet's MemoryQoS gate says: systemd
 * rewrites the files of a unit that is updated, and of its slice. Undefined for a cgroup that is not a systemd unit.
 */
export function likelyResetter(cgroup: string): string | undefined {
  if (/(?:^|[/-])kubepods(?:-burstable|-besteffort)?\.slice$/.test(cgroup))
    return 'the kubelet, which updates its slices through systemd';
  return isUnit(cgroup)
    ? 'systemd, on a daemon-reload or when the kubelet or the runtime updates a unit'
    : undefined;
}

function isUnit(cgroup: string): boolean {
  return /\.(?:slice|scope|service)$/.test(cgroup);
}
