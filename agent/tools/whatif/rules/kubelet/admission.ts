import { isCritical, isFinished, isStaticOrMirror } from '#agent/decide/pods/pod.ts';
import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import { podRules } from '#agent/decide/pods/releases.ts';
import { tolerates } from '#agent/decide/taints/tolerations.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import type { NodeObject, Taint } from '#agent/model/node.ts';
import type { Pod, QosClass, Resources } from '#agent/model/pod.ts';
import { byText } from '#agent/text/ordered-by.ts';
import { listed } from '#agent/text/sentences.ts';
import { parseMinor } from '#config/kubelet/version.ts';
import { ZERO } from '#config/numbers/quantity.ts';
import { NODE_CONDITIONS } from '#config/signal.ts';
import { matchesNodeAffinity } from '../fit/node-fit.ts';
import { isPortTaken } from '../fit/node-resources.ts';
import {
  isSamePod,
  type KubeletPreemption,
  kubeletPreemption,
  type Requirement,
} from './critical-preemption.ts';
import type { InsufficientResource } from './insufficient-resources.ts';

/** The reason and message that the kubelet writes to a rejected pod's status. */
interface Rejection {
  readonly reason: string;
  readonly message: string;
}

/** A rejection that does not depend on the node's other pods. */
interface NodeRejection extends Rejection {
  /** In plain words, as a clause that can follow "because". */
  readonly cause: string;
}

/** The fields of a pod, and below of its node, that the kubelet checks before it considers the other pods. */
export type AdmittedPod = Pod & Pick<SchedulingPod, 'osName' | 'supplementalGroupsPolicy'>;
export type AdmittingNode = Pick<
  NodeObject,
  | 'name'
  | 'labels'
  | 'taints'
  | 'conditions'
  | 'operatingSystem'
  | 'hasSupplementalGroupsPolicy'
  | 'kubeletVersion'
  | 'appliesPidLimits'
>;

/** A pod that the kubelet would preempt. */
interface PreemptedPod {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string | null;
  readonly qosClass: QosClass;
  readonly priority: number;
}

/** The admission result, with the kubelet's own reason and message. */
export interface AdmissionAnswer {
  readonly admit: boolean;
  /** Null if the pod is admitted. */
  readonly reason: string | null;
  readonly message: string | null;
  /** The victims, in the kubelet's order. */
  readonly preempts: readonly PreemptedPod[];
}

const ADMITTED: AdmissionAnswer = { admit: true, reason: null, message: null, preempts: [] };
const MEMORY_PRESSURE: Taint = { key: 'node.kubernetes.io/memory-pressure', value: '', effect: 'NoSchedule' };

/**
 * Whether a node's kubelet would admit a pod now (kubelet: the eviction, predicate and pod feature admit handlers). Checks
 * pressure, operating system, resources by name and the other predicates, then limits.pids. A critical pod that is short
 * only of resources preempts others. `pods` are the node's pods. A node without allocatable admits no pod, since the
 * kubelet treats it as having no resources.
 */
export function kubeletAdmission(
  pod: SchedulingPod,
  node: NodeObject,
  pods: readonly Pod[],
): AdmissionAnswer {
  const first = nodeRejection(pod, node);
  if (first !== undefined) return rejectedFor(first);
  const others = pods.filter((other) => !isFinished(other) && !isSamePod(other, pod));
  const preemption = kubeletPreemption(pod, others, allocatableOf(node) ?? NOTHING, minorOf(node));
  const [predicateFailure] = predicateRejections(pod, node, others);
  if (preemption.outcome === 'not-eligible') {
    const lasting = podRules(minorOf(node)).reportsLastingRejection ? predicateFailure : undefined;
    return rejectedFor(lasting ?? firstByName(preemption.shortages));
  }
  // A failure that preemption cannot fix rejects even a critical pod, and nothing is preempted.
  if (predicateFailure !== undefined) return rejectedFor(predicateFailure);
  const answer = answerOf(preemption);
  const last = answer.admit ? pidLimitRejection(pod, node) : undefined;
  // The kubelet has already preempted the victims when it makes this check.
  return last === undefined ? answer : { ...rejectedFor(last), preempts: answer.preempts };
}

/** The minor release of a node's kubelet; undefined if it is unknown. */
export function minorOf({ kubeletVersion = '' }: Pick<AdmittingNode, 'kubeletVersion'>): number | undefined {
  return parseMinor(kubeletVersion);
}

/** The kubelet does not run a pod without the PID limit that it asks for. */
export function pidLimitRejection(pod: Pod, node: AdmittingNode): NodeRejection | undefined {
  const hasLimit = podRules(minorOf(node)).hasSwapAndPidLimits && pod.swapAndPidLimits?.has('pids') === true;
  if (!hasLimit || node.appliesPidLimits === true) return undefined;
  return {
    reason: 'PerPodPIDLimitNotSupported',
    message: `pod ${pod.name} specifies spec.resources.limits.pids, but the PerPodPIDLimit feature gate is disabled on this node`,
    cause: 'the pod has limits.pids and the feature gate PerPodPIDLimit is off on the node',
  };
}

/** The kubelet's first checks, none of which the scheduler makes. */
export function nodeRejection(pod: AdmittedPod, node: AdmittingNode): NodeRejection | undefined {
  return pressureRejection(pod, node) ?? platformRejection(pod, node);
}

/** status.allocatable, defaulted to the capacity as in the API. */
export function allocatableOf({ allocatable, capacity }: NodeObject): Resources | undefined {
  return [allocatable, capacity].find((resources) => resources !== undefined && resources.size > 0);
}

const NOTHING: Resources = new Map([['pods', ZERO]]);

function answerOf(preemption: KubeletPreemption): AdmissionAnswer {
  switch (preemption.outcome) {
    case 'planned':
      return { ...ADMITTED, preempts: preemption.victims.map(preempted) };
    case 'no-candidate':
      return rejectedFor(noVictimsRejection(preemption.unmet));
    default:
      return ADMITTED;
  }
}

function rejectedFor(rejection: Rejection | undefined): AdmissionAnswer {
  if (rejection === undefined) return ADMITTED;
  return { admit: false, reason: rejection.reason, message: rejection.message, preempts: [] };
}

/**
 * Critical pods are admitted under any pressure. Memory pressure alone rejects BestEffort pods that do not tolerate its
 * taint; disk and PID pressure reject all other pods.
 */
function pressureRejection(pod: Pod, node: AdmittingNode): NodeRejection | undefined {
  const pressures = NODE_CONDITIONS.filter((type) =>
    node.conditions.some((condition) => condition.type === type && condition.status === 'True'),
  );
  if (pressures.length === 0 || isCritical(pod)) return undefined;
  const isMemoryAlone = pressures.length === 1 && pressures[0] === 'MemoryPressure';
  const toleratesMemoryPressure =
    qosClassInForce(pod) !== 'BestEffort' || pod.tolerations.some((one) => tolerates(one, MEMORY_PRESSURE));
  return isMemoryAlone && toleratesMemoryPressure
    ? undefined
    : {
        reason: 'Evicted',
        message: `The node had condition: [${pressures.join(' ')}].`,
        cause: `the node has ${listed(pressures)}`,
      };
}

function firstByName(all: readonly InsufficientResource[]): Rejection | undefined {
  const [first] = all.toSorted(byText(({ resource }) => resource));
  if (first === undefined) return undefined;
  const { resource, requested, used, capacity } = first;
  return {
    reason: `OutOf${resource}`,
    message: `Node didn't have enough resource: ${resource}, requested: ${requested}, used: ${used}, capacity: ${capacity}`,
  };
}

function noVictimsRejection(unmet: readonly Requirement[]): Rejection {
  const list = unmet.map(({ resource, amount }) => `(res: ${resource}, q: ${amount}), `).join('');
  return {
    reason: 'UnexpectedAdmissionError',
    message: `Unexpected error while attempting to recover from admission failure: preemption: error finding a set of pods to preempt: no set of running pods found to reclaim resources: [${list}]`,
  };
}

function preempted(pod: Pod): PreemptedPod {
  return {
    namespace: pod.namespace,
    name: pod.name,
    uid: pod.uid ?? null,
    qosClass: qosClassInForce(pod),
    priority: pod.priority ?? 0,
  };
}

const OS_LABEL = 'kubernetes.io/os';

/**
 * The checks that precede resources, since preemption cannot fix them (kubelet: predicateAdmitHandler): the pod's OS
 * label, spec.os, and an unsupported supplementalGroupsPolicy.
 */
function platformRejection(pod: AdmittedPod, node: AdmittingNode): NodeRejection | undefined {
  const system = operatingSystemOf(node);
  if ((pod.labels.get(OS_LABEL) ?? system) !== system) {
    return {
      reason: 'PodOSSelectorNodeLabelDoesNotMatch',
      message: `Failed to admit pod as the \`${OS_LABEL}\` label doesn't match node label`,
      cause: `the node runs ${system} and the pod's label ${OS_LABEL} names another system`,
    };
  }
  if ((pod.osName ?? system) !== system) {
    return {
      reason: 'PodOSNotSupported',
      message: "Failed to admit pod as the OS field doesn't match node OS",
      cause: `the node runs ${system} and the pod's spec.os names another system`,
    };
  }
  return pod.supplementalGroupsPolicy === 'Strict' && node.hasSupplementalGroupsPolicy !== true
    ? {
        reason: 'SupplementalGroupsPolicyNotSupported',
        message: 'SupplementalGroupsPolicy=Strict is not supported in this node',
        cause: 'the node does not support the supplementalGroupsPolicy Strict',
      }
    : undefined;
}

/** The OS that the kubelet reports, otherwise the node label, otherwise Linux, which nodeqos runs on. */
function operatingSystemOf({ operatingSystem, labels }: AdmittingNode): string {
  return operatingSystem ?? labels.get(OS_LABEL) ?? 'linux';
}

/**
 * The predicates other than resources, in the kubelet's order: node affinity, the node's name, host ports, NoExecute
 * taints. From 1.38 on the name comes first, since it can never change.
 */
export function predicateRejections(
  pod: SchedulingPod,
  node: AdmittingNode,
  others: readonly Pod[],
): readonly Rejection[] {
  const rejections: Rejection[] = [];
  if (!matchesAffinityAtKubelet(pod, node)) {
    rejections.push(predicate('NodeAffinity', "node(s) didn't match Pod's node affinity/selector"));
  }
  if (pod.nodeName !== undefined && pod.nodeName !== node.name) {
    const ofName = predicate('NodeName', "node(s) didn't match the requested node name");
    if (podRules(minorOf(node)).reportsLastingRejection) rejections.unshift(ofName);
    else rejections.push(ofName);
  }
  const taken = others.flatMap(({ hostPorts = [] }) => hostPorts);
  if ((pod.hostPorts ?? []).some((port) => isPortTaken(port, taken))) {
    rejections.push(predicate('NodePorts', "node(s) didn't have free ports for the requested pod ports"));
  }
  const isUntolerated = node.taints.some(
    (taint) => taint.effect === 'NoExecute' && !pod.tolerations.some((one) => tolerates(one, taint)),
  );
  if (isUntolerated && !isStaticOrMirror(pod)) {
    rejections.push(predicate('TaintToleration', "node(s) had taints that the pod didn't tolerate"));
  }
  return rejections;
}

/** The kubelet sets the label kubernetes.io/os to its own operating system before it matches node affinity. */
function matchesAffinityAtKubelet(pod: SchedulingPod, node: AdmittingNode): boolean {
  const labels = new Map([...node.labels, [OS_LABEL, operatingSystemOf(node)]]);
  return matchesNodeAffinity(pod, { ...node, labels });
}

function predicate(name: string, what: string): Rejection {
  return { reason: name, message: `Predicate ${name} failed: ${what}` };
}
