import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { type KubeletEvidenceInputs, kubeletEvidence } from '../decide/node/kubelet-evidence.ts';
import type { NodeObject } from '../model/node.ts';
import type { InputRoot } from './root.ts';

/** The parts of a NodeSetup that can give evidence of a kubelet. */
export interface KubeletEvidenceSources {
  /** undefined when offline. */
  readonly root: InputRoot | undefined;
  readonly nodeqos: Pick<NodeQosSettings, 'pods' | 'api'>;
  readonly namedSource?: string;
  readonly nodeObject?: NodeObject;
}

/**
 * The evidence that a kubelet manages this node, as a clause for messages; undefined if there is none. The agent and every
 * command use it.
 */
export function kubeletEvidenceOf({
  root,
  nodeqos,
  namedSource,
  nodeObject,
}: KubeletEvidenceSources): string | undefined {
  return kubeletEvidence({
    files: filesOf(root),
    hasKubeconfig: nodeqos.api.kubeconfig !== undefined,
    hasNodeObject: nodeObject !== undefined,
    podSource: namedSource ?? nodeqos.pods.source,
    distribution: root?.kubelet.distribution,
    running: root?.kubelet.running,
    hasRun: root?.kubelet.hasRun === true,
  });
}

/** The evidence from files. A KubeletConfiguration does not count, because a host without a kubelet may have one for nodeqos. */
function filesOf(root: InputRoot | undefined): KubeletEvidenceInputs['files'] {
  if (root === undefined) return 'offline';
  const { kubeletStartup, statsSummary } = root.captured ?? {};
  return (kubeletStartup ?? statsSummary) === undefined ? undefined : 'captured';
}
