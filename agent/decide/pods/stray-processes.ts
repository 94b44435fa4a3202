import { type Warning, warning } from '#cgroup/warning.ts';

/** Processes of pods that are not in their pods' cgroups. */
export interface StrayProcesses {
  readonly cause: 'runtime-driver' | 'kata';
  /** One of the cgroups in which they run. */
  readonly cgroup: string;
}

interface StrayText {
  readonly found: string;
  readonly consequence: string;
  readonly remedy: string;
}

/** The cause, its consequence and the remedy, for a warning and for `doctor`. */
export function strayText({ cause, cgroup }: StrayProcesses): StrayText {
  const consequence =
    'pods whose own cgroups are empty are unmeasured, and no limit written there reaches them';
  return cause === 'kata'
    ? {
        found: `Kata Containers keeps the virtual machines of pods in ${cgroup}`,
        consequence,
        remedy: "set sandbox_cgroup_only = true in Kata's configuration.toml",
      }
    : {
        found: `the runtime uses the cgroupfs driver and the kubelet systemd, so containers run in cgroups such as ${cgroup}`,
        consequence,
        remedy:
          'switch the runtime to systemd (containerd: SystemdCgroup = true; Docker: native.cgroupdriver=systemd)',
      };
}

/** Warns if pods have processes outside their cgroups. */
export function strayWarnings(stray: StrayProcesses | undefined): readonly Warning[] {
  if (stray === undefined) return [];
  const { found, remedy } = strayText(stray);
  return [warning('processes-outside-pods', `${found}, which pod usage and limits do not cover; ${remedy}`)];
}
