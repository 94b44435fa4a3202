// Finds the problems that a pod meets after it gets a node. The scheduler checks only that the pod tolerates the node's taints, and
// not whether the kubelet admits the pod, or how long a toleration lasts.

import { isStaticOrMirror, podName } from '#agent/decide/pods/pod.ts';
import { taintText } from '#agent/decide/taints/taint.ts';
import { noExecuteOutcome } from '#agent/decide/taints/tolerations.ts';
import type { Pod } from '#agent/model/pod.ts';
import { podWarning } from '#cgroup/warning.ts';
import type { PlacementProblem } from '../notice.ts';
import { type AdmittedPod, type AdmittingNode, nodeRejection, pidLimitRejection } from './admission.ts';

/** Why a pod that is bound to this node would not start or stay there. Empty if it would. */
export function placementProblems(pod: AdmittedPod, node: AdmittingNode): readonly PlacementProblem[] {
  const rejection = nodeRejection(pod, node) ?? pidLimitRejection(pod, node);
  if (rejection === undefined) return [...notReady(pod, node), ...taintEviction(pod, node)];
  const message = `the kubelet of ${node.name} rejects ${podName(pod)}, because ${rejection.cause}`;
  return [problem('kubelet-rejects', pod, node, message)];
}

/** A node that is not ready may still start some pods, such as those of a network plugin. */
function notReady(pod: Pod, node: AdmittingNode): readonly PlacementProblem[] {
  const status = node.conditions.find(({ type }) => type === 'Ready')?.status;
  if (status !== 'False' && status !== 'Unknown') return [];
  const state = status === 'False' ? 'is not ready' : 'is unreachable';
  const message = `node ${node.name} ${state}, so ${podName(pod)} may not start until the node recovers`;
  return [problem('node-not-ready', pod, node, message)];
}

function taintEviction(pod: Pod, node: AdmittingNode): readonly PlacementProblem[] {
  const { noExecute, evictAfterSeconds, decidedBy } = noExecuteOutcome(pod, node.taints);
  if (noExecute === 'stay' || decidedBy === null || isStaticOrMirror(pod)) return [];
  const when = evictAfterSeconds === null ? 'immediately' : `after ${evictAfterSeconds} s`;
  const message = `the taint ${taintText(decidedBy.taint)} evicts ${podName(pod)} from ${node.name} ${when}, when its toleration ends`;
  return [{ ...problem('taint-evicts', pod, node, message), evictAfterSeconds: evictAfterSeconds ?? 0n }];
}

function problem(
  code: PlacementProblem['code'],
  pod: Pod,
  node: AdmittingNode,
  message: string,
): PlacementProblem {
  const found = podWarning(code, podName(pod), message);
  return { ...found, code, kind: 'placement-problem', node: node.name, evictAfterSeconds: null };
}
