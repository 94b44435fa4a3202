// The table of reasons to skip a pod, and the effect of each reason. reasons.ts has the messages.

import { podName } from '#agent/decide/pods/pod.ts';
import type { Pod } from '#agent/model/pod.ts';
import { isWithinRequest, type RankedCandidate } from '../ranking/candidate.ts';
import { hasLowerPriority } from '../ranking/rank.ts';
import type { EvictionPolicy } from '../state/policy.ts';
import {
  type Context,
  type RankingContext,
  type SkipCheckContext,
  TRIGGERS,
  type Trigger,
} from './context.ts';
import * as ofPod from './pod-checks.ts';
import * as ofRanking from './ranking-checks.ts';
import type { PodSkipReason } from './reasons.ts';

/**
 * A skip check. `pod` runs for the given triggers, and `ranking` for thresholds. `--compat kubelet` runs only checks marked
 * `kubelet`.
 */
interface Check<Inputs> {
  readonly pod?: (pod: Pod, context: Inputs) => PodSkipReason | undefined;
  readonly triggers?: readonly Trigger[];
  readonly ranking?: (candidate: RankedCandidate, context: RankingContext) => PodSkipReason | undefined;
  readonly kubelet?: true;
}

/** Whether `later` must not be evicted in place of `skipped`, which ranks before it. */
type HoldsBack = (later: RankedCandidate, skipped: RankedCandidate, policy: EvictionPolicy) => boolean;

/**
 * What a reason means for the pod:
 * - `exempt`: it is never evicted.
 * - `blocked`: it keeps running for the time being, however much it grows.
 * - `skipped`: it is skipped for now.
 * - `skipped-within-priority`: it is skipped, unless a pod of higher priority would be evicted instead.
 */
type Row = { readonly holdsBack: HoldsBack } & (
  | { readonly effect: 'exempt' | 'blocked'; readonly check: Check<Context> }
  | { readonly effect: 'skipped' | 'skipped-within-priority'; readonly check: Check<SkipCheckContext> }
);

const noPod: HoldsBack = () => false;
const everyPod: HoldsBack = () => true;
const podsWithinRequest: HoldsBack = (later) => isWithinRequest(later);
const podsWithinRequestIfItExceeds: HoldsBack = (later, skipped) => skipped.exceeds && isWithinRequest(later);

/**
 * Holds back pods within their requests. PIDs have no request, so in a PID shortage it holds back pods that use no more than the
 * refused one.
 */
const podsThatUseLittle: HoldsBack = (later, skipped) =>
  later.request === undefined ? later.over <= skipped.over : isWithinRequest(later);

/**
 * Holds back every pod except those that are further over their requests and have no higher priority. The priority is ignored under
 * `profile: protect`, which has its own rule for priorities and must stay free to evict a leaking pod.
 */
const allButWorsePodsOfItsPriority: HoldsBack = (later, skipped, { evictsGrowingPod }) =>
  isWithinRequest(later) ||
  later.over <= skipped.over ||
  (evictsGrowingPod !== true && hasLowerPriority(skipped, later));

const FAILED: Check<Context> = { pod: ofPod.checkLastAttemptFailed, triggers: TRIGGERS.new };
/** For a hard threshold, a terminating pod stays evictable if its grace period has to be shortened. */
const LEAVING: Check<Context> = {
  pod: ofPod.checkLeaving,
  triggers: ['storage-limit', 'taint'],
  ranking: ofRanking.checkLeavingInTime,
};

/** The checks run in this order, and the first that applies gives the reason. */
const SKIP_TABLE: Readonly<Record<PodSkipReason['kind'], Row>> = {
  // The pod is static, or has or may have a critical priority.
  critical: {
    check: { pod: ofPod.checkCritical, triggers: TRIGGERS.all, kubelet: true },
    effect: 'exempt',
    holdsBack: noPod,
  },
  'unknown-priority': {
    check: { pod: ofPod.checkPossiblyCritical, triggers: TRIGGERS.all },
    effect: 'exempt',
    holdsBack: noPod,
  },
  // The pod matches eviction.protected, or has `evict: never`.
  protected: {
    check: { pod: ofPod.checkProtectedPod, triggers: TRIGGERS.all },
    effect: 'exempt',
    holdsBack: noPod,
  },
  // A recent attempt to evict the pod was refused, or did not stop it.
  refused: { check: FAILED, effect: 'blocked', holdsBack: podsThatUseLittle },
  retrying: { check: FAILED, effect: 'skipped', holdsBack: everyPod },
  'still-there': { check: FAILED, effect: 'skipped', holdsBack: podsWithinRequest },
  // The pod is terminating or was just evicted.
  evicted: { check: LEAVING, effect: 'skipped', holdsBack: podsWithinRequestIfItExceeds },
  terminating: { check: LEAVING, effect: 'skipped', holdsBack: podsWithinRequestIfItExceeds },
  backoff: { check: LEAVING, effect: 'skipped', holdsBack: podsWithinRequestIfItExceeds },
  // The pod has no usage statistics, and eviction.unmeasured is `skip`.
  unmeasured: { check: { ranking: ofRanking.checkUnmeasured }, effect: 'skipped', holdsBack: noPod },
  // The pod is within its request, and eviction.withinRequests is `never`.
  'within-request': { check: { ranking: ofRanking.checkWithinRequest }, effect: 'skipped', holdsBack: noPod },
  // The kubelet has not carried out the eviction of another pod.
  'not-carried-out': {
    check: { pod: ofPod.checkNotCarriedOut, triggers: TRIGGERS.pressure },
    effect: 'skipped',
    holdsBack: podsWithinRequestIfItExceeds,
  },
  // The pod's controller keeps replacing evicted pods on this node (eviction.limits.perOwner).
  'owner-limit': {
    check: { pod: ofPod.checkOwnerLimit, triggers: TRIGGERS.pressure },
    effect: 'blocked',
    holdsBack: allButWorsePodsOfItsPriority,
  },
  // A skipped pod that ranks before this one holds it back.
  'stand-in': { check: { ranking: standIn }, effect: 'skipped-within-priority', holdsBack: noPod },
  // The pod would free too little to make up for a higher-ranked pod whose eviction is blocked.
  'too-small': {
    check: {
      ranking: (next, context) => ofRanking.checkTooSmall(next, context, (pod) => isExempt(pod, context)),
    },
    effect: 'skipped-within-priority',
    holdsBack: podsWithinRequest,
  },
  // The shortage may be caused by a running pod that is missing from the pod list, rather than by this one.
  'unlisted-pods': {
    check: { ranking: ofRanking.checkUnlistedPods },
    effect: 'skipped-within-priority',
    holdsBack: noPod,
  },
};

const ROWS = Object.values(SKIP_TABLE);
/** The distinct checks, so that a check that several rows share runs only once. */
const CHECKS = [...new Set(ROWS.map(({ check }) => check))];

/** Why a pod is not evicted for this trigger. A threshold also needs the pod's place in the ranking. */
export function podSkipReason(
  trigger: Trigger,
  pod: Pod,
  context: SkipCheckContext,
  ranked?: [RankedCandidate, RankingContext],
): PodSkipReason | undefined {
  for (const check of CHECKS) {
    if (context.policy.compat === 'kubelet' && check.kubelet !== true) continue;
    const skipReason = check.triggers?.includes(trigger)
      ? check.pod?.(pod, context)
      : ranked && check.ranking?.(...ranked);
    if (skipReason !== undefined) return skipReason;
  }
  return undefined;
}

/** Whether the pod is never evicted. */
export function isExempt(pod: Pod, context: Context): boolean {
  return ROWS.some((row) => row.effect === 'exempt' && applies(row, pod, context));
}

/** Whether the pod will keep running for the time being, however much it grows. */
export function isBlocked(pod: Pod, context: Context): boolean {
  return isExempt(pod, context) || ROWS.some((row) => row.effect === 'blocked' && applies(row, pod, context));
}

function applies(row: Row & { readonly check: Check<Context> }, pod: Pod, context: Context): boolean {
  const skipReason = row.check.pod?.(pod, context);
  return skipReason !== undefined && SKIP_TABLE[skipReason.kind] === row;
}

/** Whether a pod that is skipped for this reason is still evicted before any pod of higher priority. */
export function isSkippedWithinPriority({ kind }: PodSkipReason): boolean {
  return SKIP_TABLE[kind].effect === 'skipped-within-priority';
}

/** Keeps `next` from being evicted in place of a higher-ranked pod whose eviction is blocked or under way. */
function standIn(next: RankedCandidate, context: RankingContext): PodSkipReason | undefined {
  const ahead = context.skipped.find(
    ({ candidate, skipReason: { kind } }) =>
      ofRanking.checkUnmeasured(candidate, context) === undefined &&
      SKIP_TABLE[kind].holdsBack(next, candidate, context.policy),
  );
  return ahead && { kind: 'stand-in', pod: podName(ahead.candidate.pod), behind: ahead.skipReason };
}
