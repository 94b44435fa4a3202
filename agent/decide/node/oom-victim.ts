import type { OomKill } from '#agent/model/agent-event.ts';
import type { Container, Pod, QosClass } from '#agent/model/pod.ts';
import { parentPath } from '#agent/text/paths.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { CRUN_SUBGROUP } from '#cgroup/tree/runtimes.ts';
import { isFinished } from '../pods/pod.ts';
import { qosClassInForce } from '../pods/qos-class.ts';

/** An increase in a cgroup's `oom_kill` counter that none of its children accounts for. */
export interface OomCount extends Pick<OomKill, 'cgroup' | 'processes'> {
  /** The nearby cgroups that still exist: this cgroup's children, and the siblings along its path from kubepods. */
  readonly existing: ReadonlySet<string>;
}

/**
 * Attributes an OOM kill to a pod and container. A runtime removes a killed container's cgroup within milliseconds, and
 * the count survives only in its ancestors; the victim is then named if it alone has no cgroup. `pods` is the previous
 * tick's list, in which the victim still ran, followed by the current one.
 */
export function oomVictim(count: OomCount, pods: readonly Pod[], layout: CgroupLayout): OomKill {
  const { cgroup, processes, existing } = count;
  const qosClass = tierOf(cgroup, layout);
  const placed = pods.flatMap((pod) => {
    const path = layout.podCgroup(qosClassInForce(pod), pod.cgroupUid ?? '');
    return path === undefined ? [] : [{ pod, path }];
  });
  const holder = placed.find(({ path }) => isWithin(cgroup, path));
  const vanished = placed.filter(
    ({ pod, path }) => parentPath(path) === cgroup && !existing.has(path) && hasStarted(pod),
  );
  const podPath = holder?.path ?? theOnly(vanished.map(({ path }) => path));
  const versions = placed.filter(({ path }) => path === podPath).map(({ pod }) => pod);
  const pathsOf = ({ containerId: id }: Container): readonly string[] =>
    id === undefined ? [] : layout.containerLeafNames(id.runtime, id.id).map((leaf) => `${podPath}/${leaf}`);
  const containers = versions.flatMap((pod) => pod.containers);
  const certain = containers.find((one) => pathsOf(one).some((path) => isWithin(cgroup, path)));
  const missing = containers.filter((one) => !pathsOf(one).some((path) => existing.has(path)));
  const container = certain?.name ?? likeliest(missing);
  const pod = versions.at(-1);
  const isInferred = pod !== undefined && (holder === undefined || container !== certain?.name);
  return { cgroup, processes, qosClass, pod, container, isInferred };
}

/** An increase in a cgroup's `oom` counter that none of its children accounts for. It means that a memory limit was reached. */
export interface LimitBreach {
  readonly cgroup: string;
  readonly times: number;
  /** Whether this cgroup's own limit was reached, rather than the limit of a child that has since been removed. */
  readonly isOwn: boolean;
  readonly limitBytes?: bigint;
}

/**
 * Finds the limit that led to an OOM kill, from the first breach that can have caused it. If there is none, the node itself ran out
 * of memory.
 */
export function oomLimit(
  { cgroup, existing }: OomCount,
  breaches: readonly LimitBreach[],
  layout: CgroupLayout,
): OomKill['limit'] {
  const breach = breaches.find(
    (one) =>
      one.cgroup === cgroup ||
      (one.isOwn && isWithin(cgroup, one.cgroup)) ||
      (isWithin(one.cgroup, cgroup) && !existing.has(one.cgroup)),
  );
  if (breach === undefined) return { of: 'node' };
  const { kubepods, burstable, besteffort } = layout;
  const parents = [kubepods, burstable, besteffort];
  const bytes = breach.limitBytes;
  const parent = parents.findLast((one) => isWithin(breach.cgroup, one)) ?? kubepods;
  const [pod, container, ...below] = breach.cgroup.split('/').slice(parent.split('/').length);
  if (!breach.isOwn) {
    if (pod === undefined) return { of: 'container-or-pod' };
    // If the container's cgroup still exists, the removed cgroup that reached its limit was inside the container.
    return { of: container !== undefined && existing.has(breach.cgroup) ? 'inner' : 'container' };
  }
  if (pod === undefined) return { of: parent === kubepods ? 'kubepods' : 'tier', bytes };
  if (container === undefined) return { of: 'pod', bytes };
  return { of: below.length === 0 || below.join('/') === CRUN_SUBGROUP ? 'container' : 'inner', bytes };
}

/**
 * The most likely victim among containers without a cgroup: the only one that was running, else the only one that may have started
 * unreported.
 */
function likeliest(missing: readonly Container[]): string | undefined {
  const running = missing.filter(({ terminated, containerId }) => !terminated && containerId !== undefined);
  const starting = missing.filter(({ terminated, type }) => !terminated || type !== 'init');
  return theOnly((running.length > 0 ? running : starting).map(({ name }) => name));
}

function hasStarted(pod: Pod): boolean {
  return !isFinished(pod) && pod.containers.some(({ containerId }) => containerId !== undefined);
}

function tierOf(cgroup: string, { burstable, besteffort }: CgroupLayout): QosClass {
  if (isWithin(cgroup, burstable)) return 'Burstable';
  return isWithin(cgroup, besteffort) ? 'BestEffort' : 'Guaranteed';
}

function isWithin(cgroup: string, ancestor: string): boolean {
  return cgroup === ancestor || cgroup.startsWith(`${ancestor}/`);
}

function theOnly(names: readonly string[]): string | undefined {
  return new Set(names).size === 1 ? names[0] : undefined;
}
