/** Informational facts about a host, for status output and the audit log. No decision depends on them. */
export interface HostFacts {
  readonly operatingSystem?: string;
  readonly kernel?: string;
  readonly architecture?: string;
  /** The hypervisor's name, `none` on bare metal. */
  readonly virtualisation?: string;
  readonly cpuCount?: number;
  readonly memoryTotalBytes?: bigint;
}
