import { textOf } from '../../../cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '../../../cgroup/tree/layout.ts';
import { parseCounter } from '../../../cgroup/tree/parse.ts';
import { defined } from '../../../config/text/defined.ts';
import { oncePerPod } from '../../decide/pods/per-pod.ts';
import { isFinished } from '../../decide/pods/pod.ts';
import { qosClassInForce } from '../../decide/pods/qos-class.ts';
import { podMemoryRequestBytes } from '../../decide/pods/resources.ts';
import type { Pod, QosClass } from '../../model/pod.ts';
import type { TierStats } from '../../model/tick.ts';
import type { NodeRoot } from './root.ts';

/**
 * Returns a reader of per-tier statistics. Pod counts and requests are computed once per pod list; usage is read from the
 * tier's cgroup each time. Guaranteed pods have no tier cgroup, so their usage is unknown.
 */
export function tierReader(
  root: NodeRoot,
  layout: CgroupLayout,
): (pods: readonly Pod[]) => readonly TierStats[] {
  let known: { readonly of: readonly Pod[]; readonly tiers: readonly TierStats[] } | undefined;
  return (pods) => {
    if (known?.of !== pods) known = { of: pods, tiers: TIERS.map((qosClass) => requestsOf(qosClass, pods)) };
    return known.tiers.map((tier) => ({
      ...tier,
      ...defined({ usageBytes: usageOf(tier.qosClass, root, layout) }),
    }));
  };
}

const TIERS = ['Guaranteed', 'Burstable', 'BestEffort'] as const satisfies readonly QosClass[];

const requestBytesOf = oncePerPod(podMemoryRequestBytes);

function requestsOf(qosClass: QosClass, pods: readonly Pod[]): TierStats {
  const ofClass = pods.filter((pod) => !isFinished(pod) && qosClassInForce(pod) === qosClass);
  const requestBytes = ofClass.reduce((sum, pod) => sum + requestBytesOf(pod), 0n);
  return { qosClass, pods: ofClass.length, requestBytes };
}

function usageOf(qosClass: QosClass, root: NodeRoot, layout: CgroupLayout): bigint | undefined {
  if (qosClass === 'Guaranteed') return undefined;
  const cgroup = qosClass === 'Burstable' ? layout.burstable : layout.besteffort;
  return parseCounter(textOf(root.cgroups, `${cgroup}/memory.current`));
}
