// Finds a parent cgroup whose memory.min or memory.low is 0 and will stay 0, which cancels the protection of the pods below it. A
// value that the agent is going to write or repair is not considered here.

import type { WatchedContainer } from '#agent/model/sizing.ts';
import { listed } from '#agent/text/sentences.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { recommendedSettings } from '#config/nodeqos/recommended.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import { covers } from '#config/scheme.ts';
import { FOLLOW_HAND_OVER } from '../memory-qos/likely-writer.ts';
import { qosClassInForce } from '../pods/qos-class.ts';
import { isProtected } from './outcome.ts';

const CLASSES = ['Guaranteed', 'Burstable'] as const;
const KINDS = ['min', 'low'] as const;

export interface ParentFacts {
  readonly policy: MemoryQosPolicy;
  readonly layout: CgroupLayout;
  /** The files that the agent leaves to the kubelet, by `targetKey`, and whether each is 0 now. */
  readonly leftToKubelet: ReadonlyMap<string, { readonly isZero: boolean }>;
}

/** Says which running pods have no effective protection because of their parents, why, and what helps. */
export function emptyParentsText(
  watched: readonly WatchedContainer[],
  facts: ParentFacts,
): string | undefined {
  const { policy, leftToKubelet } = facts;
  const isRunning = (qosClass: string): boolean =>
    watched.some(
      (one) =>
        one.endedAtMs === undefined && qosClassInForce(one.pod) === qosClass && isProtected(one, policy),
    );
  const affected = CLASSES.flatMap((qosClass) => {
    const file = cancellingFile(qosClass, facts);
    return file !== undefined && isRunning(qosClass) ? { qosClass, file } : [];
  });
  const [first] = affected;
  if (first === undefined) return undefined;
  const consequence = `so ${listed(affected.map(({ qosClass }) => qosClass))} pods have no effective protection`;
  return leftToKubelet.has(first.file)
    ? `the kubelet manages ${first.file} and leaves it at 0, ${consequence}; to hand over to nodeqos, ${FOLLOW_HAND_OVER}`
    : `the rules of ${policy.scheme.name} leave ${first.file} at 0, ${consequence}; set ${recommendedSettings()} in nodeqos.yaml`;
}

/** A parent's file that cancels this class's protection; undefined if either its memory.min or its memory.low has an effect. */
function cancellingFile(
  qosClass: (typeof CLASSES)[number],
  { policy: { scheme }, layout, leftToKubelet }: ParentFacts,
): string | undefined {
  const parents = qosClass === 'Burstable' ? [layout.kubepods, layout.burstable] : [layout.kubepods];
  const staysZero = (file: string): boolean =>
    leftToKubelet.get(file)?.isZero ?? (file === `${layout.kubepods}/memory.low` && !scheme.hasRootLow);
  const files = KINDS.filter((kind) => covers(scheme[kind], qosClass)).map((kind) =>
    parents.map((parent) => `${parent}/memory.${kind}`).find(staysZero),
  );
  return files.includes(undefined) ? undefined : files[0];
}
