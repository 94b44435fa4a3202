// The entry point for every memory.high: applies the formula of throttling.ts, with the pod's overrides if it has any.

import type { Override } from '#config/nodeqos/overrides.ts';
import { humanLimit } from '#config/numbers/bytes.ts';
import { compareLimits, type Limit, toKernelLimit } from '../tree/memory-files.ts';
import type { QosContainer, QosInputs, QosPod } from './model.ts';
import { containerThrottling, type ExplainedLimit, podThrottling } from './throttling.ts';

/** Computes one cgroup's memory.high as request + factor × (limit − request). */
type Formula = (inputs: QosInputs) => ExplainedLimit;

/** The host cannot reclaim the page cache inside a gVisor or Kata sandbox, so throttling would only stall it. */
const SANDBOXED: ExplainedLimit = {
  limit: 'max',
  reason: 'a sandbox would only stall, so it is not throttled',
};

/**
 * memory.high of a container, with its pod's overrides applied unless the pod is Guaranteed. A `memory-high` override that is at
 * or below the container's request, or above its limit, is ignored, and the value is computed from the throttling factor instead.
 */
export function containerHigh(pod: QosPod, container: QosContainer, inputs: QosInputs): ExplainedLimit {
  if (pod.overrides === undefined || pod.qosClass === 'Guaranteed')
    return containerThrottling(pod, container, inputs);
  const formula: Formula = (changed) => containerThrottling(pod, container, changed);
  const high = pod.overrides['memory-high'];
  if (high === undefined) return byFactor(pod, formula, inputs);
  const explicit = explicitLimit(high, inputs);
  const why = whyUnusableHigh(explicit.limit, container);
  return why === undefined
    ? withinBounds(explicit, high, formula, inputs)
    : withNote(
        byFactor(pod, formula, inputs),
        `${humanLimit(explicit.limit)} from ${high.source} is ignored: it is ${why}`,
      );
}

/**
 * memory.high of a pod's own cgroup, with its overrides applied. A `memory-high` override affects this cgroup only if it is
 * `max`; a size applies only to the containers.
 */
export function podHigh(pod: QosPod, inputs: QosInputs): ExplainedLimit {
  if (pod.sandbox !== undefined) return SANDBOXED;
  if (pod.overrides === undefined || pod.qosClass === 'Guaranteed' || !pod.podLevel)
    return podThrottling(pod, inputs);
  const formula: Formula = (changed) => podThrottling(pod, changed);
  const high = pod.overrides['memory-high'];
  return high?.value === 'max'
    ? withinBounds(explicitLimit(high, inputs), high, formula, inputs)
    : byFactor(pod, formula, inputs);
}

/** Why a memory.high cannot be used for a container; undefined if it is `max`, or above the request and not above the limit. */
export function whyUnusableHigh(
  high: Limit,
  { requestBytes, limitBytes }: Pick<QosContainer, 'requestBytes' | 'limitBytes'>,
): string | undefined {
  if (high === 'max') return undefined;
  if (high <= requestBytes) return 'not above the request';
  return limitBytes !== null && high > limitBytes ? 'above the limit' : undefined;
}

/** The explicit size in an override, in bytes rounded down to a multiple of the page size, or `max`. */
export function explicitLimit({ value, source }: Override<Limit>, { node }: QosInputs): ExplainedLimit {
  const limit = value === 'max' ? value : toKernelLimit(value, node.pageSizeBytes);
  return { limit, reason: source };
}

function byFactor(pod: QosPod, formula: Formula, inputs: QosInputs): ExplainedLimit {
  const factor = pod.overrides?.['throttling-factor'];
  if (factor === undefined) return formula(inputs);
  const value = withNote(formula(withFactor(inputs, factor.value)), `factor from ${factor.source}`);
  return withinBounds(value, factor, formula, inputs);
}

/**
 * Clamps an overridden memory.high to the bounds that the operator has set for annotations. Clamping the factor would not be
 * enough: with a tiny factor the value rounds down to the request, which results in `max` and so turns throttling off.
 */
function withinBounds(
  value: ExplainedLimit,
  { bounds, source }: Override<unknown>,
  formula: Formula,
  inputs: QosInputs,
): ExplainedLimit {
  if (bounds === undefined) return value;
  const floor = explicitLimit(
    { value: bounds.minMemoryHighBytes, source: `${source}, raised to overrides.annotations.minMemoryHigh` },
    inputs,
  );
  const raised = compareLimits(value.limit, floor.limit) < 0 ? floor : value;
  if (bounds.maxThrottlingFactor === 1) return raised;
  const ceiling = formula(withFactor(inputs, bounds.maxThrottlingFactor));
  return ceiling.needsCapacity === true || compareLimits(raised.limit, ceiling.limit) > 0
    ? withNote(ceiling, `${source}, capped by overrides.annotations.maxThrottlingFactor`)
    : raised;
}

function withFactor(inputs: QosInputs, memoryThrottlingFactor: number): QosInputs {
  return { ...inputs, policy: { ...inputs.policy, memoryThrottlingFactor } };
}

/** Appends a note to the reason, unless the value is unknown for lack of the node's capacity. */
function withNote(value: ExplainedLimit, note: string): ExplainedLimit {
  return value.needsCapacity === true ? value : { ...value, reason: `${value.reason}; ${note}` };
}
