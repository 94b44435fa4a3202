// An unknown request is not 0: a memory.high computed from 0 can lie below the real request, and a memory.low of 0 removes
// the pod's protection. The files that depend on such a request are left as they are.

import { MIB } from '#config/numbers/bytes.ts';
import type { DesiredValue, QosInputs, QosPod } from './model.ts';
import { containerMin, lowProtection, minProtection, podRequestAndLimit } from './protection.ts';

/** Marks a value of this pod or its containers if it depends on their requests. */
export function markedIfUnknown(value: DesiredValue, pod: QosPod, inputs: QosInputs): DesiredValue {
  return dependsOnRequest(value, pod, inputs)
    ? { ...value, reason: 'left as it is, since the request is not known', needsRequest: true }
    : value;
}

function dependsOnRequest({ file, level, isOuter }: DesiredValue, pod: QosPod, inputs: QosInputs): boolean {
  const { policy } = inputs;
  const { overrides = {} } = pod;
  const withRequest = { ...podRequestAndLimit(pod), requestBytes: MIB };
  switch (file) {
    case 'memory.min': {
      const minOf = level === 'container' && pod.sandbox === undefined ? containerMin : minProtection;
      return minOf(pod, withRequest, inputs).limit !== 0n;
    }
    case 'memory.low':
      return lowProtection(pod, withRequest, inputs).limit !== 0n;
    case 'memory.high': {
      const throttling =
        overrides['memory-high'] ?? overrides['throttling-factor'] ?? policy.memoryThrottlingFactor;
      const isLifted =
        overrides['memory-high']?.value === 'max' && overrides['memory-high'].bounds === undefined;
      return throttling !== null && !isLifted && isOuter !== true && pod.qosClass !== 'Guaranteed';
    }
    case 'memory.swap.max':
      return (
        policy.swap === 'LimitedSwap' && overrides['swap-max'] === undefined && pod.qosClass === 'Burstable'
      );
    case 'memory.oom.group':
      return false;
  }
}
