import { type Warning } from '../../../cgroup/warning.ts';
import { isFinished, podName } from '../../decide/pods/pod.ts';
import { creationRefusal } from '../../decide/pods/priority.ts';
import { tolerationWarnings } from '../../decide/taints/toleration-warnings.ts';
import { type TaintMatch, taintMatch } from '../../decide/taints/tolerations.ts';
import { EXIT, Failure } from '../../exit.ts';
import { podsOnNode } from '../../inputs/pods.ts';
import { type ConfigurationFiles, type LoadContext } from '../../inputs/question.ts';
import { type SchedulingPod } from '../../model/cluster.ts';
import type { Taint } from '../../model/node.ts';
import { readNodeFile } from '../../observe/cluster/node-object.ts';
import { readSnapshot } from '../../observe/cluster/read-snapshot.ts';
import { nodeWarnings } from '../../whatif/fit/node-fit.ts';
import { affinityWarnings } from '../../whatif/fit/selectors.ts';
import { type AdmissionAnswer, allocatableOf, kubeletAdmission } from '../../whatif/kubelet/admission.ts';

interface AdmitQuestion {
  readonly podFile: string;
  readonly isStatic: boolean;
  readonly nodeFile: string;
  /** Selects one of several Nodes in the file. */
  readonly nodeName?: string | undefined;
  /** The source of the pods that are on the node already. */
  readonly podSource: string;
  readonly files: ConfigurationFiles;
}

/** The kubelet's decision, with the pod and the node that it concerns. */
export interface AdmissionReport extends AdmissionAnswer {
  readonly namespace: string;
  readonly name: string;
  readonly node: string;
  /** The taints that the pod is rejected for; the kubelet's message names none. */
  readonly untolerated: readonly TaintMatch[];
  readonly notModelled: readonly string[];
  readonly warnings: readonly Warning[];
}

/** `nodeqos admit`: whether the node's kubelet would admit the pod. Throws Failure 64, 65, 66, 69 and 77. */
export async function simulateAdmission(
  question: AdmitQuestion,
  context: LoadContext,
): Promise<AdmissionReport> {
  const node = readNodeFile(question.nodeFile, question.nodeName);
  const incoming = incomingPod(question);
  const read = await podsOnNode(question.podSource, question.files, node, context);
  const { pod } = incoming;
  const answer = kubeletAdmission(pod, node, read.pods);
  const allocatable = allocatableOf(node);
  const warnings = [
    ...incoming.warnings,
    ...read.warnings.filter((one) => one.code !== 'pods-without-node' || one.pod !== podName(pod)),
    ...tolerationWarnings(pod),
    ...affinityWarnings(pod),
    ...nodeWarnings([{ name: node.name, ...(allocatable === undefined ? {} : { allocatable }) }]),
  ];
  return {
    namespace: pod.namespace,
    name: pod.name,
    node: node.name,
    ...answer,
    untolerated: answer.reason === 'TaintToleration' ? untolerated(pod, node.taints) : [],
    notModelled: notModelled(pod),
    warnings,
  };
}

function untolerated({ tolerations }: SchedulingPod, taints: readonly Taint[]): readonly TaintMatch[] {
  return taints
    .filter(({ effect }) => effect === 'NoExecute')
    .map((taint) => taintMatch(tolerations, taint))
    .filter(({ tolerated }) => !tolerated);
}

const POD_HINT = 'a pod is what this prints: kubectl get pod NAME -o json';

function incomingPod(question: AdmitQuestion): {
  readonly pod: SchedulingPod;
  readonly warnings: readonly Warning[];
} {
  const { snapshot, templates, warnings } = readSnapshot([question.podFile], POD_HINT);
  const pods = snapshot.pods.length > 0 ? snapshot.pods : templates;
  const [pod] = pods;
  if (pod === undefined || pods.length > 1) {
    throw new Failure(
      EXIT.badData,
      `${question.podFile}: the file holds ${pods.length} pods, and one is wanted; give the one that is meant`,
    );
  }
  if (isFinished(pod)) {
    throw new Failure(
      EXIT.badData,
      `${question.podFile}: pod ${podName(pod)} has ended; give one that is still to be admitted`,
    );
  }
  if (pod.refusal !== undefined) throw new Failure(EXIT.badData, pod.refusal);
  const refusal = question.isStatic ? undefined : creationRefusal(pod);
  if (refusal !== undefined) throw new Failure(EXIT.badData, `${question.podFile}: ${refusal}`);
  const isAboutTheNode = ({ code }: Warning): boolean => code === 'node-not-in-snapshot';
  return {
    pod: question.isStatic ? { ...pod, isStatic: true } : pod,
    warnings: warnings.filter((one) => !isAboutTheNode(one)),
  };
}

/** Features of the pod that the kubelet would check too. */
function notModelled(pod: SchedulingPod): readonly string[] {
  return [
    ...((pod.volumeClaims ?? pod.inlineStorage) === undefined ? [] : ['volumes']),
    ...(pod.resourceClaims === undefined ? [] : ['resource claims']),
  ];
}
