// Warns of planned values that would have no effect on a container's processes.

import { containerValues, podValues } from '#cgroup/memory-qos/desired.ts';
import type { DesiredValue, QosContainer, QosInputs, QosPod } from '#cgroup/memory-qos/model.ts';
import { textOf } from '#cgroup/tree/file-tree.ts';
import { compareLimits, isProtectionFile, type MemoryFile, parseLimit } from '#cgroup/tree/memory-files.ts';
import { childCgroups, hasProcesses, type PlacementTree } from '#cgroup/tree/placement.ts';
import type { Warning } from '#cgroup/warning.ts';
import { podName } from '../pods/pod.ts';

interface Context {
  readonly inputs: QosInputs;
  readonly tree: PlacementTree;
  /** The mount has memory_recursiveprot. */
  readonly isRecursive: boolean | undefined;
}

/**
 * Warns if a value has no effect because the pod runs in a sandbox, or because a container keeps its processes in a child cgroup.
 */
export function ineffectiveValueWarnings(pod: QosPod, context: Context): readonly Warning[] {
  return pod.sandbox === undefined
    ? pod.containers.flatMap((container) => innerCgroupWarning(pod, container, context))
    : sandboxWarning(pod, pod.sandbox, context.inputs);
}

function sandboxWarning(pod: QosPod, cgroup: string, inputs: QosInputs): readonly Warning[] {
  const lost = podValues({ ...pod, sandbox: undefined }, inputs).filter(
    ({ level, file, desired }) =>
      desired !== 'max' && (level === 'pod' ? file === 'memory.high' : !isProtectionFile(file)),
  );
  if (lost.length === 0) return [];
  const message = `pod ${podName(pod)}: its containers get no ${filesOf(lost)}, since they run inside one sandbox (gVisor, Kata Containers), where no cgroup of the node reaches them; the pod's own limit and protection hold`;
  return [{ code: 'sandboxed-pod', message, cgroup, pod: podName(pod) }];
}

function innerCgroupWarning(pod: QosPod, container: QosContainer, context: Context): readonly Warning[] {
  const { cgroup } = container;
  const { inputs, tree, isRecursive } = context;
  if (cgroup === null) return [];
  const inner = childCgroups(tree, cgroup).filter((child) => hasProcesses(tree, child));
  if (inner.length === 0) return [];
  const lost = containerValues(pod, container, inputs).filter(
    (value) => canBeOverruled(value, isRecursive) && inner.every((child) => isOverruled(value, child, tree)),
  );
  if (lost.length === 0) return [];
  const remedies = [
    ...(lost.some(({ file }) => isProtectionFile(file)) ? ['mount cgroup2 with memory_recursiveprot'] : []),
    'if crun has made them, remove the annotation that names its sub-cgroup',
  ];
  const message = `pod ${podName(pod)}: the processes of container ${container.name} are in cgroups below its own, such as ${inner[0]?.slice(cgroup.length + 1) ?? ''}, whose values overrule its ${filesOf(lost)}; ${remedies.join(', or ')}`;
  return [{ code: 'value-overruled', message, cgroup, pod: podName(pod) }];
}

/**
 * Whether a child cgroup can undo this value. A limit binds all descendants, but protection or a swap allowance applies only to
 * descendants whose own files grant it too.
 */
function canBeOverruled({ file, desired }: DesiredValue, isRecursive: boolean | undefined): boolean {
  if (isProtectionFile(file)) return desired !== 0n && isRecursive === false;
  return file === 'memory.oom.group' ? desired === 0n : file === 'memory.swap.max' && desired !== 0n;
}

function isOverruled({ file, desired }: DesiredValue, child: string, tree: PlacementTree): boolean {
  const own = parseLimit(textOf(tree, `${child}/${file}`));
  if (own === undefined) return false;
  if (file === 'memory.swap.max') return compareLimits(own, desired) < 0;
  return own === (file === 'memory.oom.group' ? 1n : 0n);
}

function filesOf(values: readonly { readonly file: MemoryFile }[]): string {
  const files = [...new Set(values.map(({ file }) => file))];
  return files.length > 2 ? `${files.slice(0, -1).join(', ')} or ${files.at(-1) ?? ''}` : files.join(' or ');
}

const SUMMARIES: Readonly<Record<string, string>> = {
  'sandboxed-pod':
    'containers in a sandbox (gVisor, Kata Containers) get no memory.high, memory.swap.max or memory.oom.group',
  'value-overruled': 'some containers keep their processes in cgroups whose values overrule the planned ones',
  'container-skipped':
    "containers without a containerID in their pod's status are skipped, since their cgroups are not known",
  'runtime-not-known': 'containers of an unknown runtime get no values, since their cgroups are not known',
};

/** Summarises these warnings for the agent's log, in one sentence per kind that stays the same while pods come and go. */
export function ineffectiveValueSummaries(warnings: readonly Warning[]): readonly string[] {
  const codes = new Set(warnings.map(({ code }) => code));
  return Object.entries(SUMMARIES).flatMap(([code, summary]) =>
    codes.has(code) ? [`${summary} (nodeqos plan names the pods)`] : [],
  );
}
