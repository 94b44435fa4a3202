import { type FieldType, struct } from '../../config/kubelet/field-type.ts';
import { KUBELET_FIELDS } from '../../config/kubelet/fields.ts';
import type { KeyPath } from '../../config/text/position.ts';
import type { Pod } from '../model/pod.ts';

/** What of a configuration goes into a capture. */
export interface FieldRules {
  /** Whether the keys of the map at `path` do. */
  keepsKeysOf(path: KeyPath): boolean;
  keepsValue(path: KeyPath, value: string): boolean;
}

/** The fields with free text that nodeqos reads or validates. Any other text may be a credential, and is left out. */
const KUBELET_TEXTS: ReadonlySet<unknown> = new Set([
  'apiVersion',
  'kind',
  'cgroupDriver',
  'cgroupRoot',
  'configMapAndSecretChangeDetectionStrategy',
  'containerRuntimeEndpoint',
  'enforceNodeAllocatable',
  'evictionHard',
  'evictionMinimumReclaim',
  'evictionSoft',
  'evictionSoftGracePeriod',
  'featureGates',
  'hairpinMode',
  'kubeReserved',
  'kubeReservedCgroup',
  'memoryReservationPolicy',
  'reservedSystemCPUs',
  'staticPodPath',
  'systemCgroups',
  'systemReserved',
  'systemReservedCgroup',
  'topologyManagerPolicy',
  'topologyManagerScope',
]);
const WITHOUT_FREE_TEXT: ReadonlySet<unknown> = new Set<FieldType['kind']>([
  'boolean',
  'integer',
  'float',
  'duration',
  'quantity',
]);

/** An unknown field keeps its name, which a warning has, and nothing else. */
export const KUBELET_RULES: FieldRules = {
  keepsKeysOf: (path) => isReadText(path) || kubeletType(path)?.kind === 'struct',
  keepsValue: (path) => isReadText(path) || WITHOUT_FREE_TEXT.has(kubeletType(path)?.kind),
};

/** Every setting is read, and unknown ones are refused. What is no path in the place of a credential's file may be the credential. */
export const NODEQOS_RULES: FieldRules = {
  keepsKeysOf: () => true,
  keepsValue: (path, value) =>
    !/^(?:kubelet\.\w+File|api\.kubeconfig)$/.test(path.join('.')) || /^\.*\/.*$/.test(value),
};

function isReadText(path: KeyPath): boolean {
  return KUBELET_TEXTS.has(knownName(Object.keys(KUBELET_FIELDS), path[0]));
}

function kubeletType(path: KeyPath): FieldType | undefined {
  return path.reduce<FieldType | undefined>((type, key) => {
    if (type?.kind === 'struct') return type.fields[knownName(Object.keys(type.fields), key) ?? ''];
    return type?.kind === 'list' || type?.kind === 'map' ? type.item : undefined;
  }, struct(KUBELET_FIELDS));
}

/** The keys of a drop-in match in any letter case. */
function knownName(names: readonly string[], key: unknown): string | undefined {
  return names.find((name) => name.toLowerCase() === String(key).toLowerCase());
}

/** A URL without user, password, query and fragment, and one of HTTP without its path; any other text as it is. */
export function withoutUrlSecrets(text: string): string {
  if (!text.includes('://'))
    return text.replace(/^(kubelet:|cri:)?(?!file:|dir:|summary:)[^/]*:[^/]*@/, '$1redacted@');
  return text
    .replace(/:\/\/(?!\/).*@/s, '://redacted@')
    .replace(/[?#].+/s, '?redacted')
    .replace(/(https?:\/\/[^/?]*)\/[^?]+/i, '$1/redacted');
}

const SECRET_LABEL = /token|secret|passw|pwd|credential|auth|key$/i;

/**
 * Labels stay, so that other rules of protection can be tried on a capture, but not the values of those that are named like a
 * credential, unless they protect the pod.
 */
export function withoutSecretLabels(pod: Pod, protectedLabels: ReadonlyMap<string, string>): Pod {
  const labels = [...pod.labels].map(([key, value]): [string, string] => {
    if (protectedLabels.get(key) === value) return [key, value];
    return [key, SECRET_LABEL.test(key) ? 'redacted' : withoutUrlSecrets(value)];
  });
  return { ...pod, labels: new Map(labels) };
}
