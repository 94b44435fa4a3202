import { size, sizeOrMax } from './value-schemas.ts';

/** The values that can be set for a single pod, keyed by annotation name. */
export type OverrideValues = Required<z.output<typeof rule>['set']>;

export type OverrideName = keyof OverrideValues;

export const PROTECTIONS = ['kubelet', 'safe', 'none'] as const;
export const EVICT_VALUES = ['never', 'first', 'default'] as const;

/** The entries of `annotations.allow`. `evict` has two, since `first` harms only the pod itself and `never` harms its neighbours. */
export const PERMISSIONS = [
  'memory-high',
  'throttling-factor',
  'protection',
  'oom-group',
  'swap-max',
  'evict-first',
  'evict-never',
] as const;

/** The bounds on the values that a pod's annotations may set. */
interface AnnotationBounds {
  readonly minMemoryHighBytes: bigint;
  readonly maxThrottlingFactor: number;
  readonly maxSwapBytes: bigint | 'max';
}

/** Applies to the pods that are in any of the namespaces and have all of the labels; an empty condition always matches. */
export type OverrideRule = Required<Omit<z.output<typeof rule>, 'set'>> & {
  readonly set: Partial<OverrideValues>;
};

/** `overrides` of nodeqos.yaml. */
export interface OverrideSettings {
  readonly annotations: AnnotationBounds & {
    readonly allow: readonly (typeof PERMISSIONS)[number][];
    /** The namespaces whose pods may use annotations; an empty list means all. */
    readonly namespaces: readonly string[];
  };
  readonly rules: readonly OverrideRule[];
}

/** One override in force. */
export interface Override<T> {
  readonly value: T;
  /** Names the annotation or the rule, for the reasons that users read. Never contains text from the pod. */
  readonly source: string;
  /** Absent for a rule, since rules come from the operator and are not bounded. */
  readonly bounds?: AnnotationBounds;
}

/** The overrides in force for one pod. */
export type PodOverrides = { readonly [N in OverrideName]?: Override<OverrideValues[N]> };

import * as z from 'zod';

const NAMESPACES = z.array(z.string().min(1, { error: 'is empty; write a namespace or remove it' }));
const FACTOR = z.number().gt(0).lte(1);

const annotations = z.strictObject({
  allow: z
    .array(z.enum(PERMISSIONS))
    .default([])
    .describe(
      `The nodeqos.dev/ annotations that pods may use. Choose from ${PERMISSIONS.join(', ')}. None is allowed by default, since anyone who can edit a pod can set them`,
    ),
  namespaces: NAMESPACES.default([]).describe(
    'The namespaces whose pods may use these annotations. An empty list allows all namespaces',
  ),
  minMemoryHigh: size()
    .prefault('32Mi')
    .describe(
      'Lowest memory.high that an annotation can set. A container that is throttled far below its needs stalls and keeps the disk busy',
    ),
  maxThrottlingFactor: FACTOR.default(1).describe(
    'Highest memory.high that an annotation can set, expressed as a throttling factor. 1 lets a pod opt out of throttling, although its limit still applies',
  ),
  maxSwap: sizeOrMax()
    .prefault('1Gi')
    .describe(
      "Maximum swap that an annotation can give each container, or max for no bound. The default has a bound because no quota covers the node's swap",
    ),
});

const rule = z.strictObject({
  namespaces: NAMESPACES.optional().describe(
    'Pods in any of these namespaces; if unset, pods in all namespaces',
  ),
  labels: z.record(z.string(), z.string()).default({}).describe('Pods that have all of these labels'),
  set: z
    .strictObject({
      'memory-high': sizeOrMax().optional(),
      'throttling-factor': FACTOR.optional(),
      protection: z.enum(PROTECTIONS).optional(),
      'oom-group': z.boolean().optional(),
      'swap-max': sizeOrMax().optional(),
      evict: z.enum(EVICT_VALUES).optional(),
    })
    .describe('The values, named like the annotations'),
});

/** `overrides` of nodeqos.yaml. */
export const OVERRIDES_SCHEMA = z.strictObject({
  annotations: annotations.prefault({}),
  rules: z
    .array(rule)
    .prefault([])
    .describe(
      'Overrides for pods that you cannot annotate. Each rule has namespaces, labels and set. A rule wins over an annotation, and a later rule wins over an earlier one',
    ),
});

/** Undefined if no pod can have an override. */
export function overrideSettings(document: z.output<typeof OVERRIDES_SCHEMA>): OverrideSettings | undefined {
  const { minMemoryHigh: minMemoryHighBytes, maxSwap: maxSwapBytes, ...rest } = document.annotations;
  if (rest.allow.length === 0 && document.rules.length === 0) return undefined;
  const rules = document.rules.map(({ namespaces = [], ...others }) => ({ namespaces, ...others }));
  return { annotations: { ...rest, minMemoryHighBytes, maxSwapBytes }, rules };
}
