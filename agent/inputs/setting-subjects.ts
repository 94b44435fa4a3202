// Says what each setting is about, so that a command can leave out the warnings that do not affect its answer. The commands name
// their subjects in `Command.subjects`.

import { about, type Subject, type Warning, warning } from '#cgroup/warning.ts';
import { type Diagnostic, formatDiagnostic } from '#config/diagnostic.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { isEvictionUnwanted } from '../decide/node/eviction-mode.ts';
import { type KubeletEvidenceSources, kubeletEvidenceOf } from './kubelet-evidence.ts';

/** The top-level keys of both configurations. Any other key, such as kubeReserved or a misspelt one, can affect every answer. */
const KEYS = {
  eviction: [
    'evictionHard',
    'evictionSoft',
    'evictionSoftGracePeriod',
    'evictionMinimumReclaim',
    'evictionMaxPodGracePeriod',
    'evictionPressureTransitionPeriod',
    'mergeDefaultEvictionSettings',
    'eviction',
    'forecast',
    'loop',
    'reclaim',
    'taints',
  ],
  memoryQos: ['memoryThrottlingFactor', 'memoryReservationPolicy', 'memoryQos', 'stuckContainers'],
  agent: ['listen', 'page', 'audit', 'trace', 'log'],
};

type ConfiguredNode = KubeletEvidenceSources & { readonly nodeqos: NodeQosSettings };

/** The subject of the setting at a path such as `evictionHard.memory.available`; undefined if it can affect every answer. */
export function subjectOf(path: string, node: ConfiguredNode): Subject | undefined {
  const [key = ''] = path.split(/[.[]/, 1);
  if (KEYS.eviction.includes(key)) return isMeantToEvict(node) ? 'own-eviction' : 'kubelet-eviction';
  if (KEYS.memoryQos.includes(key)) return 'memory-qos';
  return KEYS.agent.includes(key) ? 'agent' : undefined;
}

/** The subject that all of these settings share, if there is one. */
export function commonSubjectOf(paths: readonly string[], node: ConfiguredNode): Subject | undefined {
  const [first, ...others] = new Set(paths.map((path) => subjectOf(path, node)));
  return others.length === 0 ? first : undefined;
}

/** A warning with the place and the subject of its setting. */
export function settingWarning(code: string, diagnostic: Diagnostic, node: ConfiguredNode): Warning {
  return about(subjectOf(diagnostic.path, node), warning(code, formatDiagnostic(diagnostic)));
}

/** Always true under `protect`, since a setting that turns off its evictions is itself worth a warning. */
function isMeantToEvict(node: ConfiguredNode): boolean {
  const { profile, eviction } = node.nodeqos;
  return profile === 'protect' || !isEvictionUnwanted({ eviction, kubelet: kubeletEvidenceOf(node) });
}
