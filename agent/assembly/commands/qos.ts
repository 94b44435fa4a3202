import { type Warning } from '../../../cgroup/warning.ts';
import { asAllocated } from '../../decide/pods/allocated.ts';
import { type PodEntry, podEntry } from '../../decide/pods/pod-entry.ts';
import {
  distinctPods,
  otherNodeWarning,
  podsNamingNode,
  podWarnings,
} from '../../decide/pods/pods-of-node.ts';
import { EXIT, Failure } from '../../exit.ts';
import { loadConfiguration } from '../../inputs/configuration.ts';
import { withClusterObjects } from '../../inputs/load-node.ts';
import { machineOf, nodeObjectOf } from '../../inputs/machine.ts';
import {
  type PodOrigin,
  podOrigin,
  podSourceName,
  podsInText,
  podsNamed,
  podsNotKnown,
} from '../../inputs/pod-files.ts';
import { listPodsOnce } from '../../inputs/pods.ts';
import { type ConfigurationFiles, type LoadContext, type NodeQuestion } from '../../inputs/question.ts';
import { loadRoot } from '../../inputs/root.ts';
import { type Pod, type PodSnapshot } from '../../model/pod.ts';
import { isRemote, parseSourceName } from '../../observe/pods/source-name.ts';

/**
 * `nodeqos qos`: every pod of the source in its order, finished ones included. A node name filters out other nodes' pods, and
 * a mirror pod is dropped if its static pod is listed. Needs no cgroup tree. Throws Failure: 64 without a source, 65 for
 * malformed pods and duplicate UIDs, 66 and 77 for missing or unreadable files.
 */
export async function classifyPods(
  asked: NodeQuestion,
  context: LoadContext,
): Promise<{ readonly pods: readonly PodEntry[]; readonly warnings: readonly Warning[] }> {
  const question = await withClusterObjects(asked, context);
  const root = question.location && (await loadRoot(question.location));
  const nodeObject = nodeObjectOf(question.machine, root?.captured);
  const { memoryCapacityBytes } = machineOf(question.machine, root, nodeObject, root?.captured);
  const origin = podOrigin(question.pods, root, nodeObject);
  const { text } = question.pods;
  const read = text === undefined ? await podsOf(origin, question.files, context) : podsInText(text);
  const pods = listedPods(read.pods, origin.nodeName, podSourceName(origin));
  return {
    pods: pods.map((pod) => podEntry(pod, memoryCapacityBytes)),
    warnings: [
      ...read.warnings,
      ...otherNodeWarning(read.pods, pods, origin.nodeName),
      ...pods.flatMap(podWarnings),
    ],
  };
}

/** QoS classes follow from the pods alone, so the configurations are read only if named, or needed to get the pods. */
async function podsOf(
  origin: PodOrigin,
  files: ConfigurationFiles,
  context: LoadContext,
): Promise<PodSnapshot> {
  const { namedSource, root } = origin;
  const named =
    namedSource !== undefined && isRemote(parseSourceName(namedSource)) ? undefined : podsNamed(origin);
  if (named !== undefined && (files.kubelet ?? files.kubeletDropIns ?? files.nodeqos) === undefined)
    return named;
  const configuration = loadConfiguration(files, root, context);
  const read = named ?? (await listPodsOnce({ ...configuration, ...origin }, context));
  if (read === undefined) throw podsNotKnown();
  return read;
}

/** The pods to list, each once. Without a node's name all nodes' pods are listed. Throws Failure 65. */
function listedPods(pods: readonly Pod[], nodeName: string | undefined, source: string): readonly Pod[] {
  const distinct = distinctPods(nodeName === undefined ? pods : podsNamingNode(pods, nodeName));
  if (!distinct.ok) {
    throw new Failure(EXIT.badData, `${source}${distinct.message}`);
  }
  return distinct.value.map(asAllocated);
}
