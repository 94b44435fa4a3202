import { type Container, isStopped, type Pod, type QosClass, type Resources } from '#agent/model/pod.ts';
import type { QosContainer, QosPod } from '#cgroup/memory-qos/model.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import {
  hasProcesses,
  type PlacementTree,
  processCgroup,
  soleOccupiedCgroup,
} from '#cgroup/tree/placement.ts';
import { RUNTIMES } from '#cgroup/tree/runtimes.ts';
import type { CgroupSnapshot } from '#cgroup/tree/snapshot.ts';
import { podWarning, type Warning } from '#cgroup/warning.ts';
import type { OverrideSettings } from '#config/nodeqos/overrides.ts';
import { quantityToInteger } from '#config/numbers/quantity.ts';
import { limitOverrides } from '../overrides/resolve.ts';
import { comparePods, isCritical, podName } from '../pods/pod.ts';
import { qosClassInForce } from '../pods/qos-class.ts';
import {
  isHugePages,
  memoryLimitBytes,
  memoryOverheadBytes,
  memoryRequestBytes,
  podLevelMemoryLimitBytes,
  podMemoryLimitBytes,
  podMemoryRequestBytes,
} from '../pods/resources.ts';
import { withStatusLimits } from './limits-in-force.ts';
import { limitSharer } from './shared-limit.ts';

/** Pods as Memory QoS needs them, with warnings for what could not be resolved. */
export interface QosPods {
  /** By namespace, name and UID, whatever the order of the input. */
  readonly pods: readonly QosPod[];
  readonly warnings: readonly Warning[];
}

/**
 * Resolves each pod's QoS class, effective memory and cgroups. Init containers count until their status says
 * terminated; ephemeral ones never do. A container's cgroup is derived from the ID in its status; if the runtime has
 * two naming schemes the tree decides, and offline it stays unknown.
 */
export function qosPods(
  pods: readonly Pod[],
  layout: CgroupLayout,
  snapshot: CgroupSnapshot | undefined,
  { overrides, tree }: Pick<Context, 'overrides' | 'tree'> = {},
): QosPods {
  const warnings: Warning[] = [];
  const context: Context = { layout, snapshot, overrides, tree, warnings };
  return { pods: [...pods].sort(comparePods).map((pod) => qosPod(pod, context)), warnings };
}

interface Context {
  readonly layout: CgroupLayout;
  readonly snapshot: CgroupSnapshot | undefined;
  readonly overrides?: OverrideSettings;
  /** Shows where the runtime has put the processes; without it they are assumed in the containers' own cgroups. */
  readonly tree?: PlacementTree;
  readonly warnings: Warning[];
}

function qosPod(allocated: Pod, context: Context): QosPod {
  const qosClass = qosClassInForce(allocated);
  const { pod, warnings } = withStatusLimits(allocated);
  context.warnings.push(...warnings);
  const cgroup = podCgroup(pod, qosClass, context);
  const reading = cgroup === null ? undefined : context.snapshot?.byCgroup.get(cgroup);
  const containers = pod.containers.filter(isPlannedFor);
  const named = containers.map((container) => qosContainer(pod, container, cgroup, context));
  const sandbox = sandboxOf({ pod, cgroup, planned: named }, context.tree);
  const planned = named.map((one) =>
    sandbox === undefined ? placed(one, context) : { ...one, cgroup: null },
  );
  if (context.snapshot !== undefined && sandbox === undefined) {
    const running = containers.filter((one) => !isStopped(one));
    const expected = planned.filter(({ name }) => running.some((one) => one.name === name));
    context.warnings.push(
      ...withoutId(pod, running),
      ...notFound({ pod, cgroup, planned: expected }, context.snapshot),
    );
  }
  return {
    namespace: pod.namespace,
    name: pod.name,
    uid: pod.uid ?? null,
    qosClass,
    requestBytes: notNegative(podMemoryRequestBytes(pod)),
    limitBytes: podMemoryLimitBytes(pod),
    podLevel: pod.podLevel !== undefined,
    podLevelLimitBytes: podLevelMemoryLimitBytes(pod),
    ...swapLimit(pod.swapAndPidLimits, pod.actualLimits),
    overheadBytes: memoryOverheadBytes(pod),
    cgroup,
    containers: planned,
    sandbox,
    limitSharedBy: limitSharer(pod),
    ...(hasHugePages(pod) ? { hasHugePages: true } : {}),
    ...(pod.hasUnknownRequests === true ? { hasUnknownRequests: true } : {}),
    ...(pod.hasUnknownSwapLimits === true ? { hasUnknownSwapLimits: true } : {}),
    ...(pod.hasPartialRequest === true ? { hasPartialRequest: true } : {}),
    ...(isCritical(pod) ? { isCritical: true } : {}),
    ...(pod.isResizeInProgress === true ? { isResizing: true } : {}),
    overrides: context.overrides && limitOverrides(pod, context.overrides),
    workingSetBytes: reading?.workingSetBytes,
  };
}

/** The limits.swap in a spec, or else in the status: a limit stays in force until the resize that removes it is carried out. */
function swapLimit(
  declared: Resources | undefined,
  actual: Resources | undefined,
): Pick<QosPod, 'swapLimitBytes'> {
  const limit = declared?.get('swap') ?? actual?.get('swap');
  return limit === undefined ? {} : { swapLimitBytes: quantityToInteger(limit) };
}

function hasHugePages({ containers, podLevel }: Pod): boolean {
  return [...containers, podLevel].some((one) => [...(one?.limits.keys() ?? [])].some(isHugePages));
}

function isPlannedFor({ type, terminated }: Container): boolean {
  return type !== 'ephemeral' && !(type === 'init' && terminated);
}

function podCgroup(pod: Pod, qosClass: QosClass, context: Context): string | null {
  if (pod.cgroupUid === undefined) {
    return null;
  }
  const cgroup = context.layout.podCgroup(qosClass, pod.cgroupUid);
  if (cgroup === undefined) {
    const name = podName(pod);
    const message = `pod ${name}: its UID cannot be part of a cgroup's name, so its cgroup is not known`;
    context.warnings.push(podWarning('pod-uid-not-usable', name, message));
  }
  return cgroup === undefined ? null : sharedPath(cgroup, context);
}

/** Returns the snapshot's own string object for a path, so that later map lookups need not compare its characters. */
function sharedPath(cgroup: string, { snapshot }: Context): string {
  return snapshot?.byCgroup.get(cgroup)?.cgroup ?? cgroup;
}

function qosContainer(pod: Pod, container: Container, cgroup: string | null, context: Context): QosContainer {
  return {
    name: container.name,
    requestBytes: notNegative(memoryRequestBytes(container)),
    limitBytes: memoryLimitBytes(container),
    ...swapLimit(container.limits, container.actualLimits),
    ...(isEqualWithoutClaims(container) ? { isEqualWithoutClaims: true } : {}),
    cgroup: cgroup === null ? null : containerCgroup(pod, container, cgroup, context),
  };
}

/**
 * Whether request and limit are equal without DRA memory. The kubelet compares them before adding it
 * (generateLinuxContainerResources).
 */
function isEqualWithoutClaims(container: Container): boolean {
  if (container.claimed === undefined) return false;
  const declared = { ...container, claimed: undefined };
  return memoryRequestBytes(declared) === memoryLimitBytes(declared);
}

function containerCgroup(pod: Pod, container: Container, cgroup: string, context: Context): string | null {
  const { containerId } = container;
  if (containerId === undefined) {
    return null;
  }
  const names = context.layout.containerLeafNames(containerId.runtime, containerId.id);
  const candidates = names.map((name) => sharedPath(`${cgroup}/${name}`, context));
  if (candidates.length === 0) {
    const name = podName(pod);
    const message = `pod ${name}: how the runtime of container ${container.name} names its cgroup is not known`;
    context.warnings.push(podWarning('runtime-not-known', name, message));
  }
  if (candidates.length === 1) {
    return candidates[0] ?? null;
  }
  return candidates.find((candidate) => context.snapshot?.byCgroup.has(candidate)) ?? null;
}

function placed(container: QosContainer, context: Context): QosContainer {
  const { cgroup } = container;
  if (cgroup === null || context.tree === undefined) return container;
  const inner = processCgroup(context.tree, cgroup);
  return inner === cgroup
    ? container
    : { ...container, cgroup: sharedPath(inner, context), outerCgroup: cgroup };
}

/**
 * The cgroup of a pod's gVisor or Kata sandbox: a container is running, yet all processes are in one cgroup that belongs to
 * none of them. Under a runtime without a pause container, an unreported restart looks the same, so there the pod must also have a
 * RuntimeClass.
 */
function sandboxOf({ pod, cgroup, planned }: Located, tree: PlacementTree | undefined): string | undefined {
  const runtime = pod.containers.find((one) => one.containerId !== undefined && !isStopped(one))?.containerId
    ?.runtime;
  if (tree === undefined || cgroup === null || runtime === undefined || runtime === 'other') return undefined;
  if (!RUNTIMES[runtime].hasPauseContainer && pod.runtimeClassName === undefined) return undefined;
  if (planned.some((one) => one.cgroup !== null && hasProcesses(tree, one.cgroup))) return undefined;
  return soleOccupiedCgroup(tree, cgroup);
}

/** Warns of containers with no ID in the status, whose cgroups cannot be identified. */
function withoutId(pod: Pod, containers: readonly Container[]): readonly Warning[] {
  const names = containers.filter(({ containerId }) => containerId === undefined).map(({ name }) => name);
  if (names.length === 0) {
    return [];
  }
  const name = podName(pod);
  const message = `pod ${name}: its status gives no ID of ${names.join(', ')}, so ${names.length === 1 ? 'its cgroup is' : 'their cgroups are'} not known`;
  return [podWarning('container-without-id', name, message)];
}

interface Located {
  readonly pod: Pod;
  readonly cgroup: string | null;
  readonly planned: readonly QosContainer[];
}

/** Warns of missing cgroups: the pod's own, else each running container's. */
function notFound(located: Located, snapshot: CgroupSnapshot): readonly Warning[] {
  const { pod, cgroup, planned } = located;
  if (cgroup === null) {
    return [];
  }
  const name = podName(pod);
  if (isGone(cgroup, snapshot)) {
    const message = `pod ${name}: its cgroup ${cgroup} ${absenceText(cgroup, snapshot)}`;
    return [{ code: 'pod-not-found', message, cgroup, pod: name }];
  }
  return planned.flatMap((container): readonly Warning[] => {
    if (container.cgroup === null || !isGone(container.cgroup, snapshot)) {
      return [];
    }
    const message = `pod ${name}: the cgroup of container ${container.name} ${absenceText(container.cgroup, snapshot)}`;
    return [{ code: 'container-not-found', message, cgroup: container.cgroup, pod: name }];
  });
}

function absenceText(cgroup: string, snapshot: CgroupSnapshot): string {
  const missing = snapshot.byCgroup.get(cgroup)?.missing;
  return missing === undefined ? 'is not in the tree' : `lacks ${missing.join(', ')}`;
}

/** Whether the cgroup is not in the snapshot, or was removed while its files were being read. */
function isGone(cgroup: string, snapshot: CgroupSnapshot): boolean {
  const reading = snapshot.byCgroup.get(cgroup);
  return reading === undefined || reading.missing.length > 0;
}

/** The API rejects negative amounts; one that bypassed it must not reduce other pods' protection. */
function notNegative(bytes: bigint): bigint {
  return bytes < 0n ? 0n : bytes;
}
