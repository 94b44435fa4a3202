// Summarises what an agent would do with a configuration, and warns if it would enforce nothing.

import { configurationSummary, expectedPodSource } from '#agent/decide/node/configuration-summary.ts';
import { type ConfigProblem, problemIf } from '#config/diagnostic.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { recommendedSettings } from '#config/nodeqos/recommended.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { isMemoryQosOff, memoryQosPolicy, reliefScope } from '#config/policy.ts';
import type { ConfigurationSummary } from '#config/summary.ts';

/** `check` does not connect to any evictor. It assumes that they all work, so that it never understates what the agent will do. */
export function expectedSummary(
  kubelet: KubeletSettings,
  nodeqos: NodeQosSettings,
  hasKubelet: boolean,
  lacksClusterAccess = false,
): ConfigurationSummary {
  return configurationSummary(nodeqos, memoryQosPolicy(kubelet, nodeqos), {
    kubelet: hasKubelet ? 'the node has a kubelet' : undefined,
    podSource: expectedPodSource(nodeqos.pods.source, { hasKubelet, lacksClusterAccess }),
  });
}

/** Warns if the mode is enforce, but the agent would neither write a value, nor evict a pod, nor mark its Node. */
export function nothingToEnforce(
  kubelet: KubeletSettings,
  nodeqos: NodeQosSettings,
  hasKubelet: boolean,
): readonly ConfigProblem[] {
  const { mode, memoryQos, api } = nodeqos;
  const writesValues = memoryQos.enabled && !isMemoryQosOff(memoryQosPolicy(kubelet, nodeqos));
  const evicts = expectedSummary(kubelet, nodeqos, hasKubelet).evictions.action === 'evict';
  const marksNode = api.conditions || api.taints === true;
  // An explicit mode also relieves containers that another program throttles.
  const relieves = reliefScope(nodeqos) === 'all';
  const remedy = memoryQos.enabled ? `set ${recommendedSettings()}` : 'remove memoryQos.enabled: false';
  return problemIf(
    mode === 'enforce' && !writesValues && !evicts && !marksNode && !relieves,
    'mode',
    `there is nothing to enforce, because these settings protect, throttle and evict nothing; ${remedy}`,
  );
}
