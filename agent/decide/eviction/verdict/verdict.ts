// Who is evicted, and why the others are not. The agent and every command ask here; reasons.ts has the sentences.
import type { Signal, Threshold } from '../../../../config/signal.ts';
import type { Hold } from '../../../model/hold.ts';
import type { Pod } from '../../../model/pod.ts';
import type { Candidate, RankingRules } from '../ranking/candidate.ts';
import { rankCandidates } from '../ranking/rank.ts';
import { starvedResource } from '../signals/usage.ts';
import { podKey } from '../state/state.ts';
import type { Context, PassedOver, Place, Shortage, Turn } from './case.ts';
import * as ofNode from './node-checks.ts';
import * as ofPod from './pod-checks.ts';
import * as inTurn from './turn-checks.ts';

/** What an eviction is for. `resumed`: a stopped agent began it. `kubelet`: any, under `--compat kubelet`. */
type Cause = 'threshold' | 'storage-limit' | 'taint' | 'resumed' | 'kubelet';

const PRESSURE: readonly Cause[] = ['threshold', 'storage-limit'];
const ANY_NEW: readonly Cause[] = [...PRESSURE, 'taint'];
const ANY: readonly Cause[] = [...ANY_NEW, 'resumed'];

/** All that can spare a pod, in order. The first that applies is the reason. */
const CHECKS: readonly Check[] = [
  // ---- No pod goes while
  // the API server or the runtime has not answered the last request,
  { node: ofNode.unanswered, causes: PRESSURE },
  // the pods that were evicted will free enough, and in time,
  { shortage: ofNode.beingFreed },
  // a threshold of nodeqos' own is met only by page cache that the kernel can reclaim,
  { shortage: ofNode.pageCache },
  // the pod list or the node's taints are older than pods.maxAge,
  { node: ofNode.stalePodList, causes: [...ANY_NEW, 'kubelet'] },
  { node: ofNode.staleTaints, causes: ['taint'] },
  // the operator's stop file exists,
  { node: ofNode.stopFile, causes: ANY },
  // eviction.limits.perHour or perMinute is reached,
  { node: ofNode.rateLimit, causes: PRESSURE },
  // or there are no pod statistics yet.
  { node: ofNode.noStatistics, causes: ['threshold', 'kubelet'] },

  // ---- A pod stays if it
  // is static or of a critical priority, or may be,
  { pod: ofPod.critical, causes: [...ANY, 'kubelet'] },
  { pod: ofPod.possiblyCritical, causes: ANY },
  // is named by eviction.protected or has `evict: never`,
  { pod: ofPod.protectedPod, causes: ANY },
  // was refused or outlived its eviction a moment ago,
  { pod: ofPod.failed, causes: ANY_NEW },
  // is terminating or was just evicted (but a hard memory threshold cuts a grace period that it cannot wait for),
  { pod: ofPod.leaving, causes: ['storage-limit', 'taint'] },
  { turn: inTurn.leavingInTime },
  // is unmeasured, unless eviction.unmeasured is `evict`,
  { turn: inTurn.unmeasured },
  // is within its request, if eviction.withinRequests is `never`,
  { turn: inTurn.withinRequest },
  // would follow a pod whose eviction the kubelet has not carried out,
  { pod: ofPod.notCarriedOut, causes: PRESSURE },
  // has an owner that keeps sending replacements here (eviction.limits.perOwner),
  { pod: ofPod.ownerLimit, causes: PRESSURE },
  // would pay for a worse pod that cannot go now,
  { turn: inTurn.standIn },
  // would free far less than such a pod takes,
  { turn: inTurn.tooSmall },
  // or may pay for a pod that the list lacks.
  { turn: inTurn.unlistedPods },
];

/** `node` and `pod` name their causes. `shortage` (the node) and `turn` (a pod) are for thresholds, which have a queue. */
type Check =
  | { readonly node: (context: Context) => Hold | undefined; readonly causes: readonly Cause[] }
  | { readonly pod: (pod: Pod, context: Context) => Hold | undefined; readonly causes: readonly Cause[] }
  | { readonly shortage: (shortage: Shortage) => Hold | undefined }
  | { readonly turn: (candidate: Candidate, turn: Turn) => Hold | undefined };

export interface Verdict {
  /** Every pod in eviction order, each with what spares it. */
  readonly queue: readonly Place[];
  /** The first pod that nothing of its own spares. */
  readonly next: Candidate | undefined;
  /** Why no pod is evicted; undefined if `next` is. */
  readonly hold: Hold | undefined;
  /** Whether that is a reason of the node's, which holds whatever the queue. */
  readonly isNodeHeld: boolean;
  readonly rules: RankingRules;
}

/** The verdict for a signal at one of its thresholds. Without a threshold, it is as at a hard one. */
export function verdict(signal: Signal, threshold: Threshold | undefined, context: Context): Verdict {
  const { observation, policy } = context;
  const rules = { ...policy, signal, layout: observation.layout };
  const ranking = rankCandidates(observation.pods, observation.usage ?? new Map(), rules);
  const shortage = { ...context, signal, threshold, ranking };
  const first = queueOf(shortage);
  // A refused pod is asked for again when no other may go.
  const queue = first.some(isFree) ? first : withRetry(first, queueOf({ ...shortage, isRetry: true }));
  const next = nextIn(queue, shortage);
  const general = nodeHold(causeOf('threshold', context), context, shortage);
  const hold = general ?? (next === undefined ? whyNobody(queue, context) : undefined);
  return { queue, next, hold, isNodeHeld: general !== undefined, rules };
}

/** What spares a pod from an eviction that needs no ranking. Its own reason comes before the node's. */
export function holdOf(
  pod: Pod,
  cause: 'storage-limit' | 'taint' | 'resumed',
  context: Context,
): Hold | undefined {
  const which = causeOf(cause, context);
  return podHold(which, pod, context) ?? nodeHold(which, context);
}

function causeOf(cause: Cause, { policy }: Context): Cause {
  return policy.compat === 'kubelet' ? 'kubelet' : cause;
}

function nodeHold(cause: Cause, context: Context, shortage?: Shortage): Hold | undefined {
  return firstHold((check) => {
    if ('node' in check) return check.causes.includes(cause) ? check.node(context) : undefined;
    return 'shortage' in check && cause === 'threshold' ? shortage && check.shortage(shortage) : undefined;
  });
}

function podHold(cause: Cause, pod: Pod, context: Context, ranked?: [Candidate, Turn]): Hold | undefined {
  return firstHold((check) => {
    if ('pod' in check) return check.causes.includes(cause) ? check.pod(pod, context) : undefined;
    return 'turn' in check && cause === 'threshold' ? ranked && check.turn(...ranked) : undefined;
  });
}

function firstHold(apply: (check: Check) => Hold | undefined): Hold | undefined {
  for (const check of CHECKS) {
    const hold = apply(check);
    if (hold !== undefined) return hold;
  }
  return undefined;
}

function queueOf(shortage: Shortage): readonly Place[] {
  const cause = causeOf('threshold', shortage);
  const passedOver: PassedOver[] = [];
  const turn = { ...shortage, ...ofNode.outlookOf(shortage), passedOver };
  return shortage.ranking.map((candidate) => {
    const hold = podHold(cause, candidate.pod, shortage, [candidate, turn]);
    // Pods within their requests are many, and shield nobody.
    if (hold !== undefined && hold.kind !== 'within-request') passedOver.push({ candidate, hold });
    return { candidate, hold };
  });
}

function isFree({ hold }: Place): boolean {
  return hold === undefined;
}

/** The first queue, in which the refused pod that is due again has its turn. */
function withRetry(first: readonly Place[], second: readonly Place[]): readonly Place[] {
  const due = second.find((place, index) => isFree(place) && first[index]?.hold?.kind === 'refused');
  return first.map((place) => (place.candidate === due?.candidate ? due : place));
}

/** During an outage the pod that was asked for loses its turn only to a far worse one, so that two similar pods do not take turns. */
function nextIn(queue: readonly Place[], { state: { outage }, signal }: Shortage): Candidate | undefined {
  const free = queue.filter(isFree).map(({ candidate }) => candidate);
  const [first] = free;
  if (first === undefined || outage?.resource !== starvedResource(signal)) return first;
  const asked = free.find((one) => podKey(one.pod) === outage.key) ?? first;
  return first.over > 0n && first.over > 2n * asked.over ? first : asked;
}

/** The hold that tells most: of a pod that would go but for another, then of one that should go and cannot. */
function whyNobody(queue: readonly Place[], { observation: { unlistedPods = 0 } }: Context): Hold {
  const holds = queue.flatMap(({ hold }) => hold ?? []);
  const among = (...kinds: Hold['kind'][]): Hold | undefined =>
    holds.find(({ kind }) => kinds.includes(kind));
  return (
    among('not-carried-out', 'stand-in', 'too-small', 'unlisted-pods') ??
    among('refused', 'retrying', 'still-there', 'owner-limit') ?? { kind: 'all-spared', holds, unlistedPods }
  );
}
