import { ancestorAdvice } from '#agent/decide/memory-qos/ancestor-warnings.ts';
import { controllerRemedy } from '#agent/decide/node/controller-remedy.ts';
import { humanBytes } from '#agent/text/human.ts';
import { baseName, parentPath } from '#agent/text/paths.ts';
import { isAtLeast, type KernelVersion, kernelVersion } from '#cgroup/kernel-fixes.ts';
import { type DoctorCheck, ok, problem, type Subject, skipped } from './check.ts';
import type { CgroupFacts, CgroupLevel, DoctorFacts, Hierarchy } from './facts.ts';

const group = 'cgroup' as const;
const MOUNT: Subject = { id: 'cgroup-mount', group, title: 'cgroup v2' };
const CONTROLLER: Subject = { id: 'memory-controller', group, title: 'Memory controller' };
const SUBTREE_CONTROL: Subject = { id: 'memory-handed-down', group, title: 'Enabled for pods' };
const ANCESTORS: Subject = { id: 'protected-ancestors', group, title: 'Parent cgroups' };

const UNIFIED_REMEDY = 'boot with systemd.unified_cgroup_hierarchy=1';

/** Checks the node's cgroup v2 mount, controllers, interface files and the parents of kubepods. */
export function cgroupChecks(facts: DoctorFacts): readonly DoctorCheck[] {
  const { cgroup, kernel } = facts;
  return [
    mountCheck(cgroup, isTrialMount(facts)),
    controllerCheck(cgroup),
    subtreeControlCheck(cgroup),
    ...MOUNT_OPTIONS.map((option) => optionCheck(option, cgroup)),
    ...NEWER_FILES.map((file) => fileCheck(file, cgroup, kernelVersion(kernel.release))),
    ...ancestorChecks(facts),
  ];
}

const ON_V1: Readonly<Record<'hybrid' | 'v1', string>> = {
  hybrid: 'a hybrid host: the memory controller is on the v1 hierarchy, beside a cgroup2 mount without it',
  v1: 'a cgroup v1 host: the memory controller is on the v1 hierarchy, and no cgroup2 is mounted',
};

/** In dry-run, the agent's pod mounts the node's cgroups read-only on purpose. In enforce mode they are mounted writable. */
export function isTrialMount({ cgroup: { options, mountPoint }, own }: DoctorFacts): boolean {
  return (
    options?.includes('ro') === true && own.settings.mode === 'dry-run' && mountPoint !== '/sys/fs/cgroup'
  );
}

/** Why cgroups could not be written in enforce mode; undefined if nothing is known to prevent it. */
export function cgroupWriteError(facts: DoctorFacts): { readonly code: string } | undefined {
  const { limitWrite } = facts.cgroup;
  return typeof limitWrite !== 'object' || (limitWrite.code === 'EROFS' && isTrialMount(facts))
    ? undefined
    : limitWrite;
}

function mountCheck(cgroup: CgroupFacts, isTrial: boolean): DoctorCheck {
  const { hierarchy, problem: whyUnusable, mountPoint, options, rootRead } = cgroup;
  const consequence =
    'memory.high, memory.min and memory.low exist only in cgroup v2: nothing can be planned or written';
  if (isOnV1(hierarchy))
    return problem(MOUNT, 'missing', ON_V1[hierarchy], { consequence, remedy: UNIFIED_REMEDY });
  if (whyUnusable !== undefined && typeof rootRead !== 'string') {
    return problem(MOUNT, 'not-known', whyUnusable, {
      consequence,
      remedy: 'run nodeqos doctor as a user who can read it',
    });
  }
  if (whyUnusable !== undefined && !isWithoutController(cgroup)) {
    return problem(MOUNT, 'missing', whyUnusable, {
      consequence,
      remedy: `mount cgroup2 at /sys/fs/cgroup (${UNIFIED_REMEDY}), or name the mount with --cgroup-root`,
    });
  }
  const isReadOnly = options?.includes('ro') === true;
  if (isTrial)
    return ok(
      MOUNT,
      `${mountPoint} is a read-only cgroup2 mount, which is enough for dry-run; the features below are those of enforce mode, which mounts it writable`,
    );
  return isReadOnly
    ? problem(MOUNT, 'warning', `${mountPoint} is mounted read-only`, {
        consequence: 'no limit can be written and no pod can be evicted through it from here',
        remedy:
          'in a container, mount /sys/fs/cgroup of the host writable; on a host, mount -o remount,rw /sys/fs/cgroup',
      })
    : ok(MOUNT, `${mountPoint} is a cgroup2 mount`);
}

/** cgroup v2 is mounted, and only the memory controller is missing. */
function isWithoutController({ hierarchy, levels }: CgroupFacts): boolean {
  const root = levels.find(({ role }) => role === 'root');
  return hierarchy === 'unified' && root?.controllers?.includes('memory') === false;
}

function isOnV1(hierarchy: Hierarchy | undefined): hierarchy is 'hybrid' | 'v1' {
  return hierarchy === 'hybrid' || hierarchy === 'v1';
}

function controllerCheck({ hierarchy, levels, isNested }: CgroupFacts): DoctorCheck {
  const consequence = 'without it no cgroup has a memory file';
  if (isOnV1(hierarchy)) {
    return problem(CONTROLLER, 'missing', 'on the v1 hierarchy', { consequence, remedy: UNIFIED_REMEDY });
  }
  const root = levels.find(({ role }) => role === 'root');
  if (root?.controllers === undefined) {
    const state = hierarchy === 'unified' ? 'not-known' : 'missing';
    return problem(CONTROLLER, state, 'there is no cgroup.controllers that can be read', {
      consequence,
      remedy: 'provide a cgroup2 mount that this user may read',
    });
  }
  const all = root.controllers.join(' ');
  return root.controllers.includes('memory')
    ? ok(CONTROLLER, `available; the root has ${all}`)
    : problem(CONTROLLER, 'missing', `not among those of the root: ${all === '' ? 'it has none' : all}`, {
        consequence,
        remedy: controllerRemedy(isNested === true),
      });
}

function subtreeControlCheck({ levels, kubepods, hierarchy }: CgroupFacts): DoctorCheck {
  if (isOnV1(hierarchy)) {
    return problem(SUBTREE_CONTROL, 'missing', 'on the v1 hierarchy', {
      consequence: 'the pod cgroups have no memory file of cgroup v2',
      remedy: UNIFIED_REMEDY,
    });
  }
  const cut = levels.find((level) => isMemoryDisabled(level, parentOf(level, levels)));
  if (cut !== undefined) {
    const above = parentPath(cut.cgroup);
    return problem(SUBTREE_CONTROL, 'missing', `${cut.cgroup} has no memory controller`, {
      consequence: 'the pod cgroups below it have no memory file: nothing can be written there',
      remedy: `write +memory to cgroup.subtree_control of ${above === '' ? 'the root cgroup' : above}, which the kubelet and systemd do by themselves`,
    });
  }
  const pods = levels.find(({ role }) => role === 'kubepods');
  if (pods?.isThere !== true) {
    return problem(SUBTREE_CONTROL, 'warning', `there is no cgroup ${kubepods}`, {
      consequence:
        'no pod runs under the cgroup driver and cgroupRoot in use, so there is nothing to write yet',
      remedy: 'start the kubelet, or give --cgroup-driver and the KubeletConfiguration that it runs with',
    });
  }
  const existing = levels.filter(({ role, isThere }) => isThere && (role === 'kubepods' || role === 'tier'));
  return existing.every(isKnownToHaveMemory)
    ? ok(SUBTREE_CONTROL, existing.map(({ cgroup }) => baseName(cgroup)).join(', '))
    : problem(SUBTREE_CONTROL, 'not-known', `cgroup.controllers below ${kubepods} cannot be read`, {
        consequence: 'where memory is not enabled, cgroups of pods have no memory file',
        remedy: 'run nodeqos doctor as a user who can read the cgroup tree',
      });
}

/**
 * A cgroup's controllers are listed both in its cgroup.controllers and in its parent's cgroup.subtree_control. A copied tree may
 * contain only one of the two files.
 */
function isMemoryDisabled(
  { isThere, role, controllers }: CgroupLevel,
  parent: CgroupLevel | undefined,
): boolean {
  const known = controllers ?? parent?.subtreeControl;
  return isThere && role !== 'root' && known?.includes('memory') === false;
}

function parentOf({ cgroup }: CgroupLevel, levels: readonly CgroupLevel[]): CgroupLevel | undefined {
  const above = parentPath(cgroup);
  return levels.find((level) => level.cgroup === above);
}

function isKnownToHaveMemory({ controllers }: CgroupLevel): boolean {
  return controllers?.includes('memory') === true;
}

const MOUNT_OPTIONS = [
  {
    option: 'memory_recursiveprot',
    on: 'unclaimed protection is shared among child cgroups',
    consequence:
      'without it, memory.min and memory.low protect only the cgroup that they are set on, not the cgroups inside it',
    since: 'kernel 5.7 or newer; systemd does it at boot',
  },
  {
    option: 'nsdelegate',
    on: 'a cgroup namespace cannot change the limits of its own root',
    consequence: 'without it a container with a writable cgroup mount can change its own limits',
    since: 'systemd does it at boot',
  },
] as const;

function optionCheck(
  { option, on, consequence, since }: (typeof MOUNT_OPTIONS)[number],
  { options, hierarchy }: CgroupFacts,
): DoctorCheck {
  const subject: Subject = { id: option.replace('_', '-'), group, title: option };
  if (options === undefined) {
    return isOnV1(hierarchy)
      ? problem(subject, 'missing', 'no cgroup2 mount is in use', { consequence, remedy: UNIFIED_REMEDY })
      : skipped(subject, 'the options of the mount are not known', {
          consequence,
          remedy: 'look at the line of cgroup2 in /proc/mounts on the node',
        });
  }
  return options.includes(option)
    ? ok(subject, `on: ${on}`)
    : problem(subject, 'warning', 'off', {
        consequence,
        remedy: `mount -o remount,${option} /sys/fs/cgroup (${since})`,
      });
}

/** Interface files that older kernels do not have, each with the kernel version that introduced it. */
export const NEWER_FILES = [
  {
    file: 'cgroup.kill',
    since: [5, 14],
    consequence: 'without it a pod is killed by signalling each of its processes, which a fork can escape',
  },
  {
    file: 'cgroup.freeze',
    since: [5, 2],
    consequence: 'without it a pod that leaks fast keeps growing while its eviction is requested',
  },
  {
    file: 'memory.reclaim',
    since: [5, 19],
    consequence:
      'without it no memory can be kept free, and page cache can be reclaimed from a pod only by lowering its limits',
  },
  {
    file: 'memory.peak',
    since: [5, 19],
    consequence: 'without it the peak usage of a pod is not known',
  },
] as const;

/**
 * Checks that an interface file exists. If no cgroup can be inspected, a new kernel version proves that it does, but an old one
 * proves nothing, since distributions backport these files.
 */
function fileCheck(
  { file, since, consequence }: (typeof NEWER_FILES)[number],
  { files }: CgroupFacts,
  version: KernelVersion | undefined,
): DoctorCheck {
  const subject: Subject = { id: file.replace('.', '-'), group, title: file };
  const sinceText = since.join('.');
  const isNewEnough = version !== undefined && isAtLeast(version, since);
  if (files[file] === true) return ok(subject, 'there');
  if (files[file] === false) {
    const remedy = isNewEnough
      ? 'this kernel should have it, so check that the cgroup mount is the real one, and that the memory controller is enabled'
      : `use kernel ${sinceText} or newer`;
    return problem(subject, 'missing', 'not there', { consequence, remedy });
  }
  if (isNewEnough) return ok(subject, `this kernel has it (from ${sinceText})`);
  return skipped(subject, 'no cgroup to inspect', {
    consequence,
    remedy: `look at ${file} of any cgroup on the node; kernel ${sinceText} or newer has it`,
  });
}

/** Warns if an ancestor of kubepods limits its protection. Most nodes have no such ancestor, and get no check. */
function ancestorChecks(facts: DoctorFacts): readonly DoctorCheck[] {
  const known = ancestorAdvice(facts.cgroup.shortfalls ?? []);
  const advice = [
    ...known,
    ...unprotectedAncestorAdvice(facts).filter(({ cgroup }) => !known.some((one) => one.cgroup === cgroup)),
  ];
  if (advice.length === 0) return [];
  const all = (part: 'found' | 'consequence' | 'remedy'): string =>
    [...new Set(advice.map((one) => one[part]))].join('; ');
  return [
    problem(ANCESTORS, 'warning', all('found'), { consequence: all('consequence'), remedy: all('remedy') }),
  ];
}

/** The ancestors of kubepods with neither memory.min nor memory.low; empty if the policy protects no pods. */
export function unprotectedAncestors({ cgroup, own }: DoctorFacts): readonly string[] {
  const open = own.policy.protects ? cgroup.ancestors.filter(({ min, low }) => min === 0n && low === 0n) : [];
  return open.map((one) => one.cgroup);
}

/** Advice for a node where kubepods has no protection yet. It names no exact amount, since that depends on the pods. */
function unprotectedAncestorAdvice(facts: DoctorFacts): ReturnType<typeof ancestorAdvice> {
  const capacity = facts.kernel.memoryCapacityBytes;
  const most = capacity === undefined ? '' : `, at most ${humanBytes(capacity)}`;
  return unprotectedAncestors(facts).map((cgroup) => ({
    cgroup,
    found: `${cgroup} has memory.min and memory.low 0, and needs the sum of the pods' requests${most}`,
    consequence: `protection of ${facts.cgroup.kubepods} would not hold against node-wide reclaim`,
    remedy: 'run nodeqos plan to see which values the current pods need, and how to set them',
  }));
}
