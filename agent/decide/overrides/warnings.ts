import { ANNOTATION_PREFIX, type Pod } from '#agent/model/pod.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { visible } from '#agent/text/visible.ts';
import { whyUnusableHigh } from '#cgroup/memory-qos/throttling-overrides.ts';
import { about, podWarning, type Warning } from '#cgroup/warning.ts';
import { EVICT_VALUES, type OverrideName } from '#config/nodeqos/overrides.ts';
import { type MemoryQosPolicy } from '#config/policy.ts';
import { protectsRequests } from '#config/scheme.ts';
import { podName } from '../pods/pod.ts';
import { qosClassInForce } from '../pods/qos-class.ts';
import { memoryLimitBytes, memoryRequestBytes } from '../pods/resources.ts';
import { OVERRIDE_NAMES, readAnnotation } from './annotations.ts';
import { overrideOf } from './resolve.ts';

const KEYS = OVERRIDE_NAMES.map((name) => ANNOTATION_PREFIX + name);

/** A warning for each annotation that has no effect. */
export function annotationWarnings(pods: readonly Pod[], policy: MemoryQosPolicy): readonly Warning[] {
  return pods
    .filter(({ annotations }) => annotations !== undefined)
    .flatMap((pod) => warningsOf(pod, policy));
}

function warningsOf(pod: Pod, policy: MemoryQosPolicy): readonly Warning[] {
  const ignored = (problem: string): Warning =>
    podWarning('annotation-ignored', podName(pod), visible(`pod ${podName(pod)}: ${problem}`));
  const warnings = OVERRIDE_NAMES.flatMap((name) => {
    const annotation = readAnnotation(pod, name, policy.overrides);
    const why = annotation?.ok === true ? whyIneffective(pod, name, policy) : annotation?.message;
    if (why === undefined) return [];
    const subject = name === 'evict' ? 'own-eviction' : 'memory-qos';
    return about(subject, ignored(`annotation ${ANNOTATION_PREFIX}${name} is ignored: ${why}`));
  });
  const unknown = [...(pod.annotations?.keys() ?? [])].filter((key) => !KEYS.includes(key));
  return unknown.length === 0
    ? warnings
    : [...warnings, ignored(`unknown annotation ${truncatedList(unknown)}; ${remedy(unknown)}`)];
}

/**
 * The remedy for unknown annotations. It has a special hint for keys such as `evict-first`, which is the name of a permission and
 * easily mistaken for an annotation.
 */
function remedy(unknown: readonly string[]): string {
  const value = EVICT_VALUES.find((one) => unknown.includes(`${ANNOTATION_PREFIX}evict-${one}`));
  const names = `the names are ${OVERRIDE_NAMES.join(', ')}`;
  return value === undefined ? names : `write ${ANNOTATION_PREFIX}evict: ${value} (${names})`;
}

/** Why a valid and allowed annotation has no effect; undefined if it has one. */
function whyIneffective(pod: Pod, name: OverrideName, policy: MemoryQosPolicy): string | undefined {
  if (policy.overrides === undefined) return undefined;
  if (overrideOf(pod, name, policy.overrides)?.bounds === undefined)
    return 'overrides.rules of this node takes precedence';
  if (name === 'protection' && !protectsRequests(policy.scheme)) return 'memoryReservationPolicy is None';
  if (name !== 'memory-high' && name !== 'throttling-factor') return undefined;
  if (qosClassInForce(pod) === 'Guaranteed') return 'a Guaranteed pod is not throttled';
  return name === 'memory-high' ? whyNoContainerFits(pod, policy) : undefined;
}

/**
 * Why the memory-high annotation suits none of the pod's containers; undefined if it suits one. One is enough, since a size that is
 * meant for the main container rarely suits its sidecars.
 */
function whyNoContainerFits(pod: Pod, { overrides }: MemoryQosPolicy): string | undefined {
  const high = overrideOf(pod, 'memory-high', overrides)?.value ?? 'max';
  const fits = pod.containers.some(
    (container) =>
      whyUnusableHigh(high, {
        requestBytes: memoryRequestBytes(container),
        limitBytes: memoryLimitBytes(container),
      }) === undefined,
  );
  return fits ? undefined : 'it is not between the request and the limit of any container';
}
