import { parseQuantity, quantityToInteger } from '../numbers/quantity.ts';

/** What can be set for a single pod, by the names of its annotations. */
export interface OverrideValues {
  readonly 'memory-high': bigint | 'max';
  readonly 'throttling-factor': number;
  readonly protection: (typeof PROTECTIONS)[number];
  readonly 'oom-group': boolean;
  readonly 'swap-max': bigint | 'max';
  readonly evict: (typeof EVICT_VALUES)[number];
}

export type OverrideName = keyof OverrideValues;

export const PROTECTIONS = ['kubelet', 'safe', 'none'] as const;
export const EVICT_VALUES = ['never', 'first', 'default'] as const;

/** `evict` has two, since `first` harms only the pod itself and `never` harms its neighbours. */
export const PERMISSIONS = [
  'memory-high',
  'throttling-factor',
  'protection',
  'oom-group',
  'swap-max',
  'evict-first',
  'evict-never',
] as const;

/** How far the owner of a pod may move its values. */
interface AnnotationBounds {
  readonly minMemoryHighBytes: bigint;
  readonly maxThrottlingFactor: number;
  readonly maxSwapBytes: bigint | 'max';
}

/** Applies to the pods that are in any of the namespaces and have all of the labels; an empty condition always holds. */
export interface OverrideRule {
  readonly namespaces: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
  readonly set: { readonly [N in OverrideName]?: OverrideValues[N] };
}

/** `overrides` of nodeqos.yaml. */
export interface OverrideSettings {
  readonly annotations: AnnotationBounds & {
    readonly allow: readonly (typeof PERMISSIONS)[number][];
    /** Empty: all. */
    readonly namespaces: readonly string[];
  };
  readonly rules: readonly OverrideRule[];
}

/** One override in force. */
export interface Override<T> {
  readonly value: T;
  /** For reasons: the annotation or the rule. Never contains text from the pod. */
  readonly source: string;
  /** Absent for a rule, which is the operator's own. */
  readonly bounds?: AnnotationBounds;
}

/** The overrides in force for one pod. */
export type PodOverrides = { readonly [N in OverrideName]?: Override<OverrideValues[N]> };

/** Bytes from a quantity, or `max`; undefined for anything else. */
export function parseSizeOrMax(text: string): bigint | 'max' | undefined {
  if (text === 'max') return text;
  const quantity = parseQuantity(text);
  // 512m is half a byte, and always a typo for 512Mi.
  return quantity.ok && quantity.value.unscaled >= 0n && !/[mun]$/.test(text)
    ? quantityToInteger(quantity.value)
    : undefined;
}
