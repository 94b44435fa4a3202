import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { type KubeletSigns, kubeletEvidence } from '../decide/node/kubelet-evidence.ts';
import type { NodeObject } from '../model/node.ts';
import type { InputRoot } from './root.ts';

/** The part of a NodeSetup that can show a kubelet. */
export interface KubeletSignSources {
  /** undefined when offline. */
  readonly root: InputRoot | undefined;
  readonly nodeqos: Pick<NodeQosSettings, 'pods' | 'api'>;
  readonly namedSource?: string;
  readonly nodeObject?: NodeObject;
}

/** Why this node is a kubelet's, for the agent and every command; undefined if it is not. */
export function kubeletOf({
  root,
  nodeqos,
  namedSource,
  nodeObject,
}: KubeletSignSources): string | undefined {
  return kubeletEvidence({
    files: filesOf(root),
    hasKubeconfig: nodeqos.api.kubeconfig !== undefined,
    hasNodeObject: nodeObject !== undefined,
    podSource: namedSource ?? nodeqos.pods.source,
    running: root?.kubelet.running,
    hasRun: root?.kubelet.hasRun === true,
  });
}

/** A KubeletConfiguration shows nothing: a host without a kubelet has one too, for nodeqos. */
function filesOf(root: InputRoot | undefined): KubeletSigns['files'] {
  if (root === undefined) return 'offline';
  const { kubeletStartup, statsSummary } = root.captured ?? {};
  return (kubeletStartup ?? statsSummary) === undefined ? undefined : 'captured';
}
