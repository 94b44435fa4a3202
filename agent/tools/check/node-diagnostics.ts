import { writingKubelet } from '#agent/decide/memory-qos/writing-kubelet.ts';
import { settingWarnings } from '#agent/decide/node/setting-warnings.ts';
import type { NodeSetup } from '#agent/inputs/node-setup.ts';
import type { ConfigurationFiles } from '#agent/inputs/params.ts';
import { locatedProblem, readCapacities } from '#agent/inputs/possible-amounts.ts';
import type { Diagnostic } from '#config/diagnostic.ts';
import { withinCapacity } from '#config/eviction/capacity.ts';
import type { NodeFacts } from '#config/eviction/derived.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { settingsOnNode } from '#config/nodeqos/profile.ts';
import { memoryQosPolicy } from '#config/policy.ts';

type CheckedNode = Pick<
  NodeSetup,
  'nodeqos' | 'withoutKubelet' | 'texts' | 'root' | 'layout' | 'machine' | 'nodeObject'
>;

/**
 * Checks the settings against the node's capacity. A file named on the command line may be meant for another machine, so an amount
 * in it that is too large is only a warning.
 */
export function nodeDiagnostics(
  node: CheckedNode,
  kubelet: KubeletSettings | undefined,
  files: ConfigurationFiles,
  facts: NodeFacts,
): { readonly errors: readonly Diagnostic[]; readonly warnings: readonly Diagnostic[] } {
  if (kubelet === undefined) return { errors: [], warnings: [] };
  const mayBeOtherNode = node.root?.kind === 'host' && namesFiles(files);
  const hasNode = node.nodeObject?.memoryCapacityBytes !== undefined;
  const capacities = readCapacities(mayBeOtherNode && hasNode ? { ...node, root: undefined } : node);
  const nodeqos = settingsOnNode(node.nodeqos, node.withoutKubelet, facts.hasKubelet);
  const possible = withinCapacity({ kubelet, nodeqos }, capacities);
  const impossible = possible.impossible.map((problem) => locatedProblem(problem, node.texts));
  // Assume that a kubelet may be running, unless this is the live node, which alone can show that it has none.
  const context = { capacities, facts, mayHaveKubelet: node.root?.kind !== 'host' };
  const isCapacityUncertain = mayBeOtherNode && !hasNode;
  const ofSettings = settingWarnings(possible, context).map((one) => {
    const diagnostic = locatedProblem(one, node.texts);
    return isCapacityUncertain && DEPEND_ON_CAPACITY.includes(one.code)
      ? withOtherMachineHint(diagnostic)
      : diagnostic;
  });
  const warnings = [...ofSettings, ...(facts.hasKubelet ? writingKubeletWarnings(node, kubelet) : [])];
  return isCapacityUncertain
    ? { errors: [], warnings: [...impossible.map(withOtherMachineHint), ...warnings] }
    : { errors: impossible, warnings };
}

/** Warns if nodeqos has a reservation policy of its own, and the kubelet's Memory QoS would be in its way. */
function writingKubeletWarnings(node: CheckedNode, kubelet: KubeletSettings): readonly Diagnostic[] {
  const { memoryQos, profile } = node.nodeqos;
  if (!memoryQos.enabled || (memoryQos.reservationPolicy === undefined && profile !== 'protect')) return [];
  const policy = memoryQosPolicy(kubelet, node.nodeqos);
  return (writingKubelet({ ...node, kubelet, policy })?.warnings ?? []).map((message) => ({
    file: 'KubeletConfiguration',
    path: '',
    message,
  }));
}

const DEPEND_ON_CAPACITY = ['threshold-never-met', 'threshold-always-met', 'keep-free-too-large'];

function withOtherMachineHint(diagnostic: Diagnostic): Diagnostic {
  return {
    ...diagnostic,
    message: `${diagnostic.message}. If the file is not for this machine, give --node FILE`,
  };
}

/** Whether the command line names a configuration file. Files that the DaemonSet mounts do not count: they are the node's own. */
function namesFiles(files: ConfigurationFiles): boolean {
  const named =
    files.kubeletText ?? (files.areMounted === true ? undefined : (files.kubelet ?? files.kubeletDropIns));
  return (named ?? files.nodeqos) !== undefined;
}
