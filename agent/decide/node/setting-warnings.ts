// Warns about settings that are each valid, but do not suit each other or the node. The agent and all commands get these warnings
// from here. Mistakes within one file are found when it is read, in config/.

import { type ConfigProblem, problemIf } from '#config/diagnostic.ts';
import {
  type BothSettings,
  type Capacities,
  invertedThresholds,
  type SettingProblem,
  thresholdPlace,
  unreachableSoftThresholds,
} from '#config/eviction/capacity.ts';
import type { NodeFacts } from '#config/eviction/derived.ts';
import { isMemoryQosOn, statedFactor } from '#config/kubelet/memory-qos.ts';
import { rulesMinor } from '#config/kubelet/version.ts';
import { idleReclaimSteps } from '#config/nodeqos/consistency.ts';
import { preciseBytes } from '#config/numbers/bytes.ts';
import { amountIn } from '#config/numbers/percent.ts';
import { evictionThresholds, ignoresUsableSwap, memoryQosPolicy, type WhatIf } from '#config/policy.ts';
import type { Signal } from '#config/signal.ts';
import { alwaysMetWarnings } from '../eviction/thresholds/thresholds.ts';
import { MAX_FREE_DIVISOR } from '../memory-qos/keep-free/unprotected-memory.ts';
import { diskThresholdsBeforeKubelet, thresholdsBehindKubelet } from './behind-kubelet.ts';
import { softThresholdWarning } from './soft-threshold.ts';

export interface SettingWarning extends SettingProblem {
  readonly code: string;
}

/** The facts about the node that the settings are checked against. */
export interface SettingContext {
  readonly capacities: Capacities;
  readonly facts: NodeFacts;
  /** No kubelet was found, but the files may be for a node that has one. */
  readonly mayHaveKubelet?: boolean;
  readonly whatIf?: WhatIf;
}

const SWAP_NOT_COUNTED =
  'pods may swap, but swap is not counted, so a pod can be evicted before the kernel has swapped anything; set eviction.swap: count';

/** All warnings for these settings. The caller has already removed impossible amounts from `settings`, since those are errors. */
export function settingWarnings(settings: BothSettings, context: SettingContext): readonly SettingWarning[] {
  const { kubelet, nodeqos } = settings;
  const { capacities, facts, mayHaveKubelet = false, whatIf = {} } = context;
  const behind = thresholdsBehindKubelet(kubelet, nodeqos, facts).map(({ path, message }) => ({
    path: path.split('.'),
    message,
  }));
  const soft = facts.hasKubelet || mayHaveKubelet ? softThresholdWarning(kubelet, nodeqos, facts) : undefined;
  return [
    ...coded('threshold-behind-kubelet', 'nodeqos', behind),
    ...coded(
      'disk-threshold-before-kubelet',
      'nodeqos',
      diskThresholdsBeforeKubelet(settings, capacities, facts.hasKubelet || mayHaveKubelet),
    ),
    ...coded(
      'swap-not-counted',
      'nodeqos',
      problemIf(ignoresUsableSwap(kubelet, nodeqos), 'eviction.swap', SWAP_NOT_COUNTED),
    ),
    ...coded('reclaim-has-no-effect', 'nodeqos', idleReclaimSteps(nodeqos)),
    ...unreachableSoftThresholds(settings, capacities).map((one) => ({
      ...one,
      code: 'threshold-never-met',
    })),
    ...invertedThresholds(settings, capacities).map((one) => ({ ...one, code: 'threshold-inverted' })),
    ...alwaysMet(settings, context),
    ...coded(
      'soft-threshold-first',
      'kubelet',
      soft === undefined ? [] : [{ path: ['evictionSoft'], message: soft }],
    ),
    ...writtenDespiteGate(settings, whatIf),
    ...coded('keep-free-too-large', 'nodeqos', excessiveKeepFree(settings, capacities)),
  ];
}

function coded(
  code: string,
  configuration: keyof BothSettings,
  problems: readonly ConfigProblem[],
): readonly SettingWarning[] {
  return problems.map((problem) => ({ ...problem, code, configuration }));
}

function alwaysMet(
  { kubelet, nodeqos }: BothSettings,
  { capacities, facts }: SettingContext,
): readonly SettingWarning[] {
  const { enabled, availability, thresholds } = nodeqos.eviction;
  if (!enabled) return [];
  const limitBytes = availability === 'honest' ? capacities.limitBytes : undefined;
  const capacityOf = (signal: Signal): bigint | undefined =>
    (signal === 'memory.available' ? limitBytes : undefined) ?? capacities.bySignal.get(signal);
  return evictionThresholds(kubelet, nodeqos, facts).flatMap((threshold) => {
    const place = thresholdPlace(threshold, thresholds === undefined ? 'kubelet' : 'nodeqos');
    return alwaysMetWarnings([threshold], capacityOf).map(({ code, message }) => ({
      ...place,
      code,
      message,
    }));
  });
}

/**
 * Warns if memoryQos.keepFree is more than a quarter of the node's memory. The agent would instead keep a quarter of the
 * unprotected memory free, and the page cache would lose that much.
 */
function excessiveKeepFree({ nodeqos }: BothSettings, { bySignal }: Capacities): readonly ConfigProblem[] {
  const { keepFree } = nodeqos.memoryQos;
  const memoryBytes = bySignal.get('memory.available');
  if (keepFree === undefined || memoryBytes === undefined) return [];
  const bytes = amountIn(keepFree, memoryBytes);
  return problemIf(
    bytes > memoryBytes / MAX_FREE_DIVISOR,
    'memoryQos.keepFree',
    `${preciseBytes(bytes)} cannot be kept free: the agent keeps at most a quarter of the node's ${preciseBytes(memoryBytes)} free; check the unit, or lower it`,
  );
}

/**
 * Warns if nodeqos writes Memory QoS values from the KubeletConfiguration although its MemoryQoS gate is off. Values that
 * nodeqos.yaml or an option asks for get no warning, since turning the gate off is how Memory QoS is handed over to nodeqos.
 */
function writtenDespiteGate({ kubelet, nodeqos }: BothSettings, whatIf: WhatIf): readonly SettingWarning[] {
  const { memoryQos } = nodeqos;
  const writes = memoryQos.enabled || whatIf.withoutAgent === true;
  if (isMemoryQosOn(kubelet) || !writes) return [];
  const throttles =
    statedFactor(kubelet) !== null &&
    memoryQosPolicy(kubelet, nodeqos, whatIf).memoryThrottlingFactor !== null &&
    (whatIf.throttlingFactor ?? memoryQos.throttlingFactor) === undefined;
  const protects =
    kubelet.memoryReservationPolicy !== 'None' &&
    (whatIf.reservationPolicy ?? memoryQos.reservationPolicy) === undefined;
  const gate = kubelet.isMemoryQosExplicitlyOff
    ? 'false'
    : `off by default in 1.${rulesMinor(kubelet.version)}`;
  const despite = `although the MemoryQoS gate is ${gate}, which stops only the kubelet; to turn that off, delete this field`;
  return [
    ...coded(
      'throttling-from-kubelet',
      'kubelet',
      problemIf(
        throttles,
        'memoryThrottlingFactor',
        `nodeqos throttles containers with this factor ${despite}`,
      ),
    ),
    ...coded(
      'protection-from-kubelet',
      'kubelet',
      problemIf(protects, 'memoryReservationPolicy', `nodeqos protects requests by this policy ${despite}`),
    ),
  ];
}
