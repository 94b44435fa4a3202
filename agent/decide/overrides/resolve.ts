import { ANNOTATION_PREFIX, type Pod } from '#agent/model/pod.ts';
import type {
  Override,
  OverrideName,
  OverrideRule,
  OverrideSettings,
  OverrideValues,
  PodOverrides,
} from '#config/nodeqos/overrides.ts';
import { readAnnotation } from './annotations.ts';

/** The override in force: from the last matching rule that sets it, else from a valid and allowed annotation. */
export function overrideOf<N extends OverrideName>(
  pod: Pod,
  name: N,
  settings: OverrideSettings | undefined,
): Override<OverrideValues[N]> | undefined {
  if (settings === undefined) return undefined;
  const index = lastRuleSetting(pod, name, settings);
  const value: OverrideValues[N] | undefined = settings.rules[index]?.set[name];
  if (value !== undefined) return { value, source: `overrides.rules[${index}]` };
  const annotation = readAnnotation(pod, name, settings);
  // A rule's factor also overrules a memory-high annotation. Otherwise a pod could escape that factor by declaring a size.
  const isOverruled = name === 'memory-high' && lastRuleSetting(pod, 'throttling-factor', settings) >= 0;
  return annotation?.ok === true && !isOverruled
    ? {
        value: annotation.value,
        source: `annotation ${ANNOTATION_PREFIX}${name}`,
        bounds: settings.annotations,
      }
    : undefined;
}

/** The overrides of a pod's cgroup values. */
export function limitOverrides(pod: Pod, settings: OverrideSettings): PodOverrides {
  return {
    'memory-high': overrideOf(pod, 'memory-high', settings),
    'throttling-factor': overrideOf(pod, 'throttling-factor', settings),
    protection: overrideOf(pod, 'protection', settings),
    'oom-group': overrideOf(pod, 'oom-group', settings),
    'swap-max': overrideOf(pod, 'swap-max', settings),
  };
}

function lastRuleSetting(pod: Pod, name: OverrideName, { rules }: OverrideSettings): number {
  return rules.findLastIndex((rule) => rule.set[name] !== undefined && matches(rule, pod));
}

function matches({ namespaces, labels }: OverrideRule, pod: Pod): boolean {
  return (
    (namespaces.length === 0 || namespaces.includes(pod.namespace)) &&
    Object.entries(labels).every(([key, value]) => pod.labels.get(key) === value)
  );
}
