// Whether a node belongs to a kubelet, running or not. There, nodeqos evicts only if somebody has turned that on.

import { isClusterSource } from '#agent/model/pod.ts';

/** What can show that a node has a kubelet. */
export interface KubeletSigns {
  /** Set for the files of a node that is out of reach: those given with `--offline`, or a capture with a kubelet's. */
  readonly files?: 'offline' | 'captured';
  readonly hasKubeconfig: boolean;
  readonly hasNodeObject: boolean;
  /** Such as `api`, `file:PATH` or `auto`. */
  readonly podSource: string;
  /** What shows that a kubelet runs now. */
  readonly running?: string;
  /** Whether one has run since the agent started. */
  readonly hasRun: boolean;
}

/**
 * Why the node is a kubelet's, as a clause for messages; undefined if it is not. A kubelet that is stopped still owns its pods, so
 * no timer ends that. What is configured comes first, so that the answer does not change whenever the kubelet restarts.
 */
export function kubeletEvidence(signs: KubeletSigns): string | undefined {
  const { files, podSource } = signs;
  if (files === 'offline') return 'offline, the node is taken to have a kubelet';
  if (files === 'captured') return 'the capture shows that this node has a kubelet';
  if (signs.hasKubeconfig) return 'api.kubeconfig says that this node has a kubelet';
  if (signs.hasNodeObject) return 'its Node object shows that this node has a kubelet';
  if (isClusterSource(podSource)) return `the pod source ${podSource} shows that this node has a kubelet`;
  return signs.running ?? (signs.hasRun ? 'since it started, the agent has seen a kubelet' : undefined);
}
