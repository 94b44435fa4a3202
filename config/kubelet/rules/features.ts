import { type ConfigProblem, problemIf } from '#config/diagnostic.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { FORMER_THROTTLING_FACTOR } from '../defaults.ts';
import { explicitGate, isGateOn } from '../gates.ts';
import { asQuantity, durationMsAt, entriesAt, fieldAt, listAt, textAt } from '../values.ts';
import { choiceProblems, needsGate } from './rule.ts';

type IsUsed = (configuration: PlainRecord, field: string) => boolean;

const isPresent: IsUsed = (...at) => fieldAt(...at) !== undefined;
const isTrue: IsUsed = (...at) => fieldAt(...at) === true;
const hasText: IsUsed = (...at) => textAt(...at) !== '';
const hasItems: IsUsed = (...at) => listAt(...at).length + entriesAt(...at).length > 0;
const hasDuration: IsUsed = (...at) => (durationMsAt(...at) ?? 0) > 0;
const hasAmount: IsUsed = (...at) => (asQuantity(fieldAt(...at))?.unscaled ?? 0n) !== 0n;

/** A field, the gate that it needs, and when it counts as used. */
const GATED_FIELDS: readonly (readonly [string, string, IsUsed])[] = [
  ['cpuCFSQuotaPeriod', 'CustomCPUCFSQuotaPeriod', (...at) => (durationMsAt(...at) ?? 100) !== 100],
  ['crashLoopBackOff.maxContainerRestartPeriod', 'KubeletCrashLoopBackOffMax', isPresent],
  ['defaultPodSysctls', 'DefaultPodSysctls', hasItems],
  ['enableSystemLogQuery', 'NodeLogQuery', isTrue],
  ['imageMaximumGCAge', 'ImageMaximumGCAge', hasDuration],
  ['imagePullCredentialsVerificationPolicy', 'KubeletEnsureSecretPulledImages', hasText],
  ['logging.format', 'LoggingBetaOptions', (...at) => textAt(...at) === 'json'],
  // splitStream is not here: the default of its flag resets it before the kubelet validates.
  ['logging.options.json.infoBufferSize', 'LoggingAlphaOptions', hasAmount],
  ['logging.options.text.infoBufferSize', 'LoggingAlphaOptions', hasAmount],
  ['memorySwap.swapBehavior', 'NodeSwap', hasText],
  ['preloadedImagesVerificationAllowlist', 'KubeletEnsureSecretPulledImages', hasItems],
  ['serverTLSBootstrap', 'RotateKubeletServerCertificate', isTrue],
  ['shutdownGracePeriod', 'GracefulNodeShutdown', hasDuration],
  ['shutdownGracePeriodByPodPriority', 'GracefulNodeShutdownBasedOnPodPriority', hasItems],
  ['topologyManagerPolicyOptions', 'TopologyManagerPolicyOptions', isPresent],
  ['tracing', 'KubeletTracing', isPresent],
];

/** The values of an enum field: those that every release has, and those that 1.38 adds behind a gate. */
const GATED_CHOICES = [
  ['memoryReservationPolicy', ['None', 'TieredReservation'], ['Soft', 'Hard'], 'NodeMemoryReservationPolicy'],
  [
    'memorySwap.swapBehavior',
    ['NoSwap', 'LimitedSwap'],
    ['WorkloadControlledSwap'],
    'WorkloadControlledSwap',
  ],
] as const;

/** Settings whose feature gate is off, or that the release does not have. */
export function featureProblems(configuration: PlainRecord, minor: number): readonly ConfigProblem[] {
  return [
    ...GATED_FIELDS.filter(([field, , isUsed]) => isUsed(configuration, field)).flatMap(([field, gate]) =>
      needsGate(configuration, minor, field, gate),
    ),
    ...GATED_CHOICES.flatMap(([field, always, added, gate]) => {
      if (!added.some((choice) => choice === textAt(configuration, field)))
        return choiceProblems(configuration, { [field]: minor < 38 ? always : [...always, ...added] });
      const message = `${textAt(configuration, field)} is new in 1.38; write ${always.join(' or ')}, or upgrade the kubelet and turn on the feature gate ${gate}`;
      return minor < 38 ? problemIf(true, field, message) : needsGate(configuration, minor, field, gate);
    }),
    ...(isGateOn(configuration, 'MemoryQoS', minor) ? [] : memoryQosProblems(configuration, minor)),
  ];
}

function memoryQosProblems(configuration: PlainRecord, minor: number): readonly ConfigProblem[] {
  const needs = `needs the feature gate MemoryQoS, which is ${explicitGate(configuration, 'MemoryQoS') === false ? 'set to false' : `off in kubelet 1.${minor}`}`;
  const factor = configuration['memoryThrottlingFactor'] ?? FORMER_THROTTLING_FACTOR;
  return [
    ...problemIf(
      minor >= 37 && configuration['memoryReservationPolicy'] === 'TieredReservation',
      'memoryReservationPolicy',
      `TieredReservation ${needs}; turn it on or write None`,
    ),
    ...problemIf(
      minor >= 37 && factor !== FORMER_THROTTLING_FACTOR,
      'memoryThrottlingFactor',
      `a factor other than 0.9 ${needs}; turn it on or remove the factor`,
    ),
  ];
}
