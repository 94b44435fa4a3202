import type { Pod } from '#agent/model/pod.ts';
import type { CgroupIdentity } from '#agent/ports.ts';
import { baseName } from '#agent/text/paths.ts';
import type { CgroupHandle, ControlFiles } from '#cgroup/tree/control-port.ts';
import { parsePodCgroup } from '#cgroup/tree/layout.ts';
import { parseCgroupEvents, parseProcs } from '#cgroup/tree/parse.ts';
import { isMonitor } from '#cgroup/tree/runtimes.ts';

/** How deep to search below a container. It may have nested cgroups, as an init system does, but no real container nests deeper. */
const MAX_CONTAINER_DEPTH = 8;

/** Open handles on a pod's cgroup and those of its containers. */
export interface PodCgroup {
  readonly whole: CgroupHandle;
  /** The cgroups that get SIGTERM: the containers, or all children but the monitors if no container ID matches. */
  readonly containers: readonly CgroupHandle[];
  release(): void;
}

export type PodCgroupOpenResult =
  | { readonly kind: 'opened'; readonly podCgroup: PodCgroup }
  | { readonly kind: 'gone' }
  | { readonly kind: 'refused'; readonly why: string };

/** Whether a cgroup is named after the pod. Under systemd the name has underscores where the UID has dashes. */
export function isCgroupOf(cgroup: string, { cgroupUid }: Pod): boolean {
  const named = parsePodCgroup(cgroup)?.cgroupUid;
  return (
    named !== undefined &&
    cgroupUid !== undefined &&
    named.replaceAll('_', '-') === cgroupUid.replaceAll('_', '-')
  );
}

/** Opens the cgroup with that inode, and its containers' cgroups. */
export function openPodCgroup(control: ControlFiles, pod: Pod, place: CgroupIdentity): PodCgroupOpenResult {
  const opened = control.hold(place.cgroup, place.inode);
  if (opened.kind !== 'opened') {
    const isGone = opened.kind === 'vanished' && !opened.remade;
    return isGone ? { kind: 'gone' } : { kind: 'refused', why: opened.error };
  }
  const whole = opened.handle;
  const children = whole.children();
  if (children.kind !== 'read') {
    whole.release();
    return children.kind === 'vanished' ? { kind: 'gone' } : { kind: 'refused', why: children.error };
  }
  const others = children.names.filter((name) => !isMonitor(name));
  const knowsAny = others.some((name) => hasContainerId(name, pod));
  // Also take large cgroups with an unknown ID: like the sandbox, a container that has just restarted is not in the pod status.
  const containers = others.flatMap((name) => {
    const child = whole.child(name);
    if (child.kind !== 'opened') return [];
    if (!knowsAny || hasContainerId(name, pod) || isLarge(child.handle)) return [child.handle];
    child.handle.release();
    return [];
  });
  const release = (): void => {
    for (const handle of [...containers, whole]) {
      handle.release();
    }
  };
  return { kind: 'opened', podCgroup: { whole, containers, release } };
}

/** Whether the monitor (conmon) of one of these containers still runs in the pod. A monitor's cgroup is named after its container's. */
export function isMonitored(whole: CgroupHandle, containers: readonly CgroupHandle[]): boolean {
  const children = whole.children();
  const ids = containers.map(({ cgroup }) => baseName(cgroup).replace(/^.*-/, ''));
  return (children.kind === 'read' ? children.names : []).some((name) => {
    const child = isMonitor(name) && ids.some((id) => name.endsWith(id)) ? whole.child(name) : undefined;
    if (child?.kind !== 'opened') return false;
    const isRunning = !isEmpty(child.handle);
    child.handle.release();
    return isRunning;
  });
}

function hasContainerId(name: string, { containers }: Pod): boolean {
  const bare = name.replace(/\.scope$/, '');
  const ids = containers.flatMap(({ containerId }) => (containerId?.id ? [containerId.id] : []));
  return ids.some((id) => bare === id || bare.endsWith(`-${id}`) || bare.endsWith(`:${id}`));
}

/** A sandbox that only holds the pod's namespaces uses less than 1Mi. */
const MAX_SANDBOX_BYTES = 16 * 1024 * 1024;

/**
 * Opens the child cgroups that have processes and account for the pod's memory: the containers that its status names, and any
 * other child that is too large for a sandbox, such as a container that has just been restarted. The caller releases them.
 */
export function containersToKill(whole: CgroupHandle, pod: Pod): readonly CgroupHandle[] {
  const children = whole.children();
  return (children.kind === 'read' ? children.names : []).flatMap((name) => {
    const child = isMonitor(name) ? undefined : whole.child(name);
    if (child?.kind !== 'opened') return [];
    if (!isEmpty(child.handle) && (hasContainerId(name, pod) || isLarge(child.handle))) return [child.handle];
    child.handle.release();
    return [];
  });
}

/** Whether any process runs directly in the pod's cgroup rather than in a child, as gVisor's processes do under cgroupfs. */
export function hasDirectProcesses(whole: CgroupHandle): boolean {
  const procs = whole.read('cgroup.procs');
  return procs.kind === 'read' && procs.text.trim() !== '';
}

function isLarge(cgroup: CgroupHandle): boolean {
  const current = cgroup.read('memory.current');
  return current.kind === 'read' && Number(current.text) > MAX_SANDBOX_BYTES;
}

/** Whether a cgroup is removed or unpopulated. An unreadable one counts as populated. */
export function isEmpty(cgroup: CgroupHandle): boolean {
  const events = cgroup.read('cgroup.events');
  return (
    events.kind === 'vanished' ||
    (events.kind === 'read' && parseCgroupEvents(events.text).populated === false)
  );
}

/** The PIDs in a cgroup and below it, in ascending order; those of other PID namespaces are not seen. */
export function processesIn(cgroup: CgroupHandle, depth = 0): readonly number[] {
  const procs = cgroup.read('cgroup.procs');
  const pids = new Set(procs.kind === 'read' ? parseProcs(procs.text) : []);
  const children = depth < MAX_CONTAINER_DEPTH ? cgroup.children() : undefined;
  for (const name of children?.kind === 'read' ? children.names : []) {
    const child = cgroup.child(name);
    if (child.kind === 'opened') {
      for (const pid of processesIn(child.handle, depth + 1)) {
        pids.add(pid);
      }
      child.handle.release();
    }
  }
  return [...pids].sort((a, b) => a - b);
}
