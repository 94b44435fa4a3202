import type { Pod } from '#agent/model/pod.ts';
import { humanBytes } from '#agent/text/human.ts';
import { listed } from '#agent/text/sentences.ts';
import { quantityToMilli } from '#config/numbers/quantity.ts';
import { asAllocated } from './allocated.ts';
import { podMemoryLimitBytes, podMemoryRequestBytes, podRequest } from './resources.ts';

/** An in-place resize that the kubelet has not granted. */
interface PendingResize {
  /** A deferred resize is retried when resources become free. An infeasible one is not. */
  readonly reason: 'Deferred' | 'Infeasible';
  /** Such as `its resize (memory request from 2Gi to 6Gi)`. */
  readonly description: string;
}

const AMOUNTS: readonly (readonly [name: string, amountOf: (pod: Pod) => string])[] = [
  ['memory request', (pod) => humanBytes(podMemoryRequestBytes(pod))],
  ['memory limit', memoryLimitText],
  ['cpu request', (pod) => `${quantityToMilli(podRequest(pod, 'cpu'))}m`],
];

/** The pod's pending resize, if any. `pod` must have the resources of its spec, not those that are allocated to it. */
export function pendingResizeOf(pod: Pod): PendingResize | undefined {
  if (pod.isResizeDeferred !== true && pod.isResizeInfeasible !== true) return undefined;
  const allocated = asAllocated(pod);
  const changes = AMOUNTS.flatMap(([name, amountOf]) => {
    const [now, wanted] = [amountOf(allocated), amountOf(pod)];
    return now === wanted ? [] : `${name} from ${now} to ${wanted}`;
  });
  return {
    reason: pod.isResizeDeferred === true ? 'Deferred' : 'Infeasible',
    description: changes.length === 0 ? 'its resize' : `its resize (${listed(changes)})`,
  };
}

function memoryLimitText(pod: Pod): string {
  const bytes = podMemoryLimitBytes(pod);
  return bytes === null ? 'none' : humanBytes(bytes);
}
