import type { CgroupDriver } from '../../../config/kubelet/settings.ts';

/** What else on the node could be writing limits. */
export interface OtherWriters {
  /** A kubelet is running and its Memory QoS is not disabled. */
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
  const isUnit = /\.(?:slice|scope)$/.test(cgroup);
  return driver === 'systemd' && isUnit
    ? 'systemd (daemon-reload and set-property write what the unit says)'
    : 'the container runtime or another agent';
}
