// How the agent shares the files with a running kubelet that has Memory QoS on. That kubelet rewrites the sums of kubepods and the
// Burstable tier every minute, so they are left to it. It writes a pod's files only when it creates or resizes the pod.
import { listed } from '#agent/text/sentences.ts';
import { podValues } from '#cgroup/memory-qos/desired.ts';
import type { DesiredValue, QosInputs, QosPod } from '#cgroup/memory-qos/model.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { targetKey } from '#cgroup/tree/limit-port.ts';
import { formatLimit, kernelDefault, type Limit } from '#cgroup/tree/memory-files.ts';
import { tierSumKeys } from '#cgroup/write/incomplete-sums.ts';
import type { PodSizes } from '#cgroup/write/resizes.ts';
import { writesMemoryQos } from '#config/kubelet/memory-qos.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { type MemoryQosPolicy, memoryQosPolicy } from '#config/policy.ts';
import type { Scheme } from '#config/scheme.ts';
import { keepFreeSetting } from '../node/configuration-summary.ts';
import { FOLLOW_HAND_OVER } from './likely-writer.ts';

export interface WritingKubelet {
  /** The kubelet's own policy, without any setting of nodeqos. */
  readonly policy: MemoryQosPolicy;
  /** The files that the kubelet keeps rewriting, by `targetKey`. */
  readonly sums: ReadonlySet<string>;
  /** The risks of leaving those files to the kubelet, and how to hand them over to nodeqos; empty if there are none. */
  readonly warnings: readonly string[];
}

interface ConfiguredNode {
  readonly kubelet: KubeletSettings;
  readonly nodeqos: NodeQosSettings;
  readonly layout: CgroupLayout;
  readonly policy: MemoryQosPolicy;
}

/** The files that a kubelet with these settings writes itself; undefined if it writes none. */
export function writingKubelet(node: ConfiguredNode): WritingKubelet | undefined {
  const { kubelet, nodeqos, layout } = node;
  if (!writesMemoryQos(kubelet)) return undefined;
  const unset = { reservationPolicy: undefined, throttlingFactor: undefined, swap: undefined };
  const memoryQos = { ...nodeqos.memoryQos, ...unset, protection: 'kubelet' } as const;
  const policy = memoryQosPolicy(kubelet, { ...nodeqos, profile: 'kubelet', memoryQos });
  const sums = rewrittenSums(policy, layout);
  const risk =
    policy.scheme.min === 'none' && policy.scheme.low !== 'none'
      ? 'unused requests then protect the page cache of other pods'
      : 'its memory.min can get healthy pods OOM-killed';
  const message = `the kubelet's own Memory QoS is on, so nodeqos leaves the parent cgroups to it, and ${risk}; to hand over to nodeqos, ${FOLLOW_HAND_OVER}`;
  const isInTheWay = sums.length > 0 && node.policy.scheme.kubeletSetsSums !== true;
  return { policy, sums: new Set(sums), warnings: isInTheWay ? [message] : [] };
}

/** What the kubelet does if both have the policy Soft, and what nodeqos adds; undefined on any other node. */
export function softPairingText(scheme: Scheme): string | undefined {
  if (scheme.kubeletSetsSums !== true) return undefined;
  const added = [
    'protects the pods that started earlier',
    ...(scheme.protectsServices ? ['protects system services'] : []),
    ...(keepFreeSetting(scheme) === null ? [] : ['keeps memory free where the LRU needs it']),
  ];
  const hint =
    scheme.keepFree === undefined
      ? '; with protection: safe, it also protects system services and keeps memory free'
      : '';
  return `the kubelet's own Soft protects each new pod, and sets the sums of the parent cgroups; nodeqos ${listed(added)}${hint}`;
}

/** Removes the values of kubepods and the Burstable tier that the kubelet keeps rewriting. */
export function withoutKubeletSums(
  values: readonly DesiredValue[],
  kubelet: WritingKubelet | undefined,
): readonly DesiredValue[] {
  if (kubelet === undefined) return values;
  return values.filter(
    ({ pod, cgroup, file }) => pod !== null || !kubelet.sums.has(targetKey({ cgroup: cgroup ?? '', file })),
  );
}

/** The kubelet's own values of the pods, for the journal. */
export function kubeletSizes(
  pods: readonly QosPod[],
  { policy }: WritingKubelet,
  inputs: QosInputs,
): Pick<PodSizes, 'ofKubelet' | 'resizing'> {
  const resizing = pods.filter(({ isResizing }) => isResizing === true);
  return {
    ofKubelet: new Map(pods.flatMap((pod) => kubeletValues(pod, { ...inputs, policy }))),
    resizing: new Set(resizing.flatMap((pod) => [pod, ...pod.containers].map(({ cgroup }) => cgroup))),
  };
}

function rewrittenSums(policy: MemoryQosPolicy, layout: CgroupLayout): readonly string[] {
  if (policy.leftToKubelet?.includes('protection') === true) return [...tierSumKeys(layout)];
  const { min, low, hasRootLow } = policy.scheme;
  return [
    ...(min === 'none' ? [] : [`${layout.kubepods}/memory.min`]),
    ...(hasRootLow ? [`${layout.kubepods}/memory.low`] : []),
    ...(min === 'both' ? [`${layout.burstable}/memory.min`] : []),
    ...(low === 'none' ? [] : [`${layout.burstable}/memory.low`]),
  ];
}

/** The values that a kubelet with the policy of `inputs` sets for a pod, by `targetKey`. */
function kubeletValues(pod: QosPod, inputs: QosInputs): readonly (readonly [string, string])[] {
  const values = podValues({ ...pod, overrides: undefined }, inputs);
  return values.flatMap((value) => {
    const { cgroup, file, level, isOuter } = value;
    // crun puts the kubelet's memory.high on the container's scope too, and systemd writes it again at each daemon-reload.
    const desired = isOuter === true ? innerHigh(value, values) : value.desired;
    const isInSandbox = level === 'container' && pod.sandbox !== undefined;
    return cgroup === null || isInSandbox || desired === undefined || desired === kernelDefault(file)
      ? []
      : [[targetKey({ cgroup, file }), formatLimit(desired)] as const];
  });
}

function innerHigh({ container, file }: DesiredValue, values: readonly DesiredValue[]): Limit | undefined {
  if (file !== 'memory.high') return undefined;
  return values.find((one) => one.container === container && one.file === file && one.isOuter !== true)
    ?.desired;
}

/** Whether the node has a kubelet that keeps rewriting sums. */
export function kubeletRewritesSums(
  node: ConfiguredNode,
  { hasKubelet }: { readonly hasKubelet: boolean },
): boolean {
  return hasKubelet && (writingKubelet(node)?.sums.size ?? 0) > 0;
}
