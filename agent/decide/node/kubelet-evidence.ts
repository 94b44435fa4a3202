// Decides whether a node has a kubelet, running or not. On such a node, nodeqos evicts only if the operator has opted in.

import { isClusterSource } from '#agent/model/pod.ts';
import type { RancherDistribution } from '#config/kubelet/rancher.ts';

/** The facts that can show that a node has a kubelet. */
export interface KubeletEvidenceInputs {
  /** Set if the node is known only from files: those given with `--offline`, or a capture of a node that has a kubelet. */
  readonly files?: 'offline' | 'captured';
  readonly hasKubeconfig: boolean;
  readonly hasNodeObject: boolean;
  /** Such as `api`, `file:PATH` or `auto`. */
  readonly podSource: string;
  /** The k3s or RKE2 that is installed or has run. Its kubelet can start long after the distribution itself. */
  readonly distribution?: RancherDistribution;
  /** The evidence that a kubelet is running now, as a clause for messages. */
  readonly running?: string;
  /** Whether an agent has seen a kubelet since the last boot. */
  readonly hasRun: boolean;
}

/**
 * The evidence that the node has a kubelet, as a clause for messages; undefined if there is none. A stopped kubelet still owns its
 * pods, so the evidence never expires. Configuration is checked before processes, so that the answer does not change whenever the
 * kubelet restarts.
 */
export function kubeletEvidence(inputs: KubeletEvidenceInputs): string | undefined {
  const { files, podSource, distribution } = inputs;
  if (files === 'offline') return 'offline, the node is taken to have a kubelet';
  if (files === 'captured') return 'the capture shows that this node has a kubelet';
  if (inputs.hasKubeconfig) return 'api.kubeconfig says that this node has a kubelet';
  if (inputs.hasNodeObject) return 'its Node object shows that this node has a kubelet';
  if (isClusterSource(podSource)) return `the pod source ${podSource} shows that this node has a kubelet`;
  if (distribution !== undefined) return `${distribution} is installed, so this node has a kubelet`;
  return inputs.running ?? (inputs.hasRun ? 'since the last boot, an agent has seen a kubelet' : undefined);
}
