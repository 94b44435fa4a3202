import type { Pod } from '#agent/model/pod.ts';
import { type FieldType, KUBELET_FIELDS, struct } from '#config/kubelet/fields.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { defined } from '#config/text/defined.ts';
import type { KeyPath } from '#config/text/position.ts';

/** Which parts of a configuration a capture keeps. */
export interface FieldRules {
  /** Whether the keys of the map at `path` are kept. */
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
  'reservedMemory',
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

/** An unknown field keeps only its name, which appears in a warning. */
export const KUBELET_RULES: FieldRules = {
  keepsKeysOf: (path) => isReadText(path) || kubeletType(path)?.kind === 'struct',
  keepsValue: (path) => isReadText(path) || WITHOUT_FREE_TEXT.has(kubeletType(path)?.kind),
};

/**
 * Keeps all settings, since nodeqos reads each one and rejects unknown ones. The exception is the path of a credential that does
 * not look like a path, since it may be the credential itself.
 */
export const NODEQOS_RULES: FieldRules = {
  keepsKeysOf: () => true,
  keepsValue: (path, value) =>
    !/^(?:kubelet\.\w+File|api\.kubeconfig)$/.test(path.join('.')) || /^\.*\/.*$/.test(value),
};

function isReadText(path: KeyPath): boolean {
  return (
    /^memorySwap\.swapBehavior$/i.test(path.join('.')) ||
    KUBELET_TEXTS.has(knownName(Object.keys(KUBELET_FIELDS), path[0]))
  );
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

/** Strips user, password, query and fragment from a URL, and the path from an HTTP URL. Other text is unchanged. */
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
 * Keeps labels and our own annotations, so that other settings can be tried on a capture. Redacts any value whose key looks like a
 * credential, unless the configuration selects pods by it.
 */
export function withoutSecretMetadata(pod: Pod, { eviction, overrides }: NodeQosSettings): Pod {
  const isSelector = (key: string, value: string): boolean =>
    eviction.protected.labels.get(key) === value ||
    overrides?.rules.some(({ labels }) => labels[key] === value) === true;
  const redacted = (texts: ReadonlyMap<string, string>): ReadonlyMap<string, string> =>
    new Map(
      [...texts].map(([key, value]) => {
        if (isSelector(key, value)) return [key, value];
        return [key, SECRET_LABEL.test(key) ? 'redacted' : withoutUrlSecrets(value)];
      }),
    );
  return {
    ...pod,
    labels: redacted(pod.labels),
    ...defined({ annotations: pod.annotations && redacted(pod.annotations) }),
  };
}
