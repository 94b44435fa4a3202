import { type Warning, warning } from '#cgroup/warning.ts';
import type { CgroupDriver } from '#config/kubelet/settings.ts';

/** Why some or all of the kubelet's pods are outside the kubepods cgroup that nodeqos uses. */
export type MisplacedPods =
  | { readonly cause: 'no-pod-cgroups' }
  | { readonly cause: 'both-drivers'; readonly driver: CgroupDriver }
  | { readonly cause: 'other-root'; readonly cgroupRoot: string };

/** The warning about misplaced pods, split into the fields of a `doctor` check. */
export function misplacedText(
  misplaced: MisplacedPods,
): Readonly<Record<'found' | 'consequence' | 'remedy', string>> {
  const consequence = 'no pod is measured, and none gets a value';
  switch (misplaced.cause) {
    case 'no-pod-cgroups':
      return {
        found: 'the kubelet has cgroupsPerQOS: false and gives pods no cgroups',
        consequence,
        remedy: 'set it to true, and drain the node',
      };
    case 'both-drivers':
      return {
        found: 'pods run under both cgroup drivers',
        consequence: `only those under ${misplaced.driver} are seen`,
        remedy: 'drain and reboot the node, or give --cgroup-driver if the kubelet has the other one',
      };
    case 'other-root':
      return {
        found: `the pods run under cgroupRoot ${misplaced.cgroupRoot}, which the KubeletConfiguration does not say`,
        consequence,
        remedy: 'give --kubelet-config the file that the kubelet runs with, and state cgroupRoot in it',
      };
  }
}

export function misplacedWarnings(misplaced: MisplacedPods | undefined): readonly Warning[] {
  if (misplaced === undefined) return [];
  const { found, consequence, remedy } = misplacedText(misplaced);
  return [warning('pods-misplaced', `${found}, so ${consequence}; ${remedy}`)];
}
