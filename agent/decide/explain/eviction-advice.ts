import type { EvictionCandidate, PromotionReason, StorageLimit } from '#agent/model/eviction.ts';
import type { Taint } from '#agent/model/node.ts';
import type { RecordedEviction, RecordedShortage } from '#agent/model/recorded-eviction.ts';
import { humanBytes } from '#agent/text/human.ts';
import { qosChangeNotes } from '#agent/text/qos-change.ts';
import { MIB } from '#config/numbers/bytes.ts';
import type { Signal } from '#config/signal.ts';
import { evictionOrder, type RankKeys } from '../eviction/ranking/rank.ts';
import { podName } from '../pods/pod.ts';
import { isInBytes, type StarvedResource, starvedResource } from '../signals/usage.ts';

/** A change that would prevent another eviction like this one. */
export interface EvictionAdvice {
  readonly change: 'request' | 'limit' | 'priority' | 'usage' | 'promotion' | 'toleration' | 'node';
  readonly title: string;
  readonly detail: string;
  /** The suggested request or limit as a quantity, the priority, or the toleration in YAML. */
  readonly value?: string;
  /** The pod that ranks first with this change; null if no recorded one does. Absent if the change is not about the ranking. */
  readonly firstInstead?: string | null;
}

const HEADROOM_PERCENT = 20n;
/** Added to the advice on a memory request, because a slow leak does not show in the minute before an eviction. */
const UNLESS_LEAKING =
  'If its usage keeps rising from day to day, look for a leak instead, because no request is large enough for a leak.';
/** Higher values are reserved for system classes. */
const HIGHEST_USER_PRIORITY = 1_000_000_000;

/** The evicted pod's own entry of the recorded ranking. */
export function victimOf(eviction: RecordedEviction): EvictionCandidate | undefined {
  return eviction.rank.find((one) => isVictim(one, eviction));
}

function isVictim(
  pod: Pick<EvictionCandidate, 'namespace' | 'name' | 'uid'>,
  eviction: RecordedEviction,
): boolean {
  return podName(pod) === podName(eviction) && pod.uid === eviction.uid;
}

/** The suggested changes, most effective first. A request or priority is tried on the recorded ranking before it is suggested. */
export function evictionAdvice(eviction: RecordedEviction): readonly EvictionAdvice[] {
  const { cause, rank } = eviction;
  if ('taint' in cause) return [tolerationAdvice(cause.taint)];
  if ('signal' in cause) return storageLimitAdvice(cause.signal);
  // Suggest no specific request or priority after an early eviction. A growing pod's usage says nothing about its needs, and
  // ranking it later would only pass the eviction on to a pod that is not growing.
  if (cause.expectedGrowthBytes !== undefined) return [USAGE_ADVICE.memory, PEAK_ADVICE];
  const { signal } = cause.threshold;
  const resource = starvedResource(signal);
  const victim = victimOf(eviction);
  if (victim === undefined) return [UNRANKED_ADVICE];
  if (victim.usage === null) return [UNMEASURED_ADVICE];
  const contest = { signal, victim, others: rank.filter((one) => one.evictable && one !== victim) };
  if (victim.request !== null && victim.usage <= victim.request)
    return [otherGrowerAdvice(eviction)[0] ?? WITHIN_REQUEST_ADVICE, ...priorityAdvice(contest)];
  const request = isInBytes(signal)
    ? (pageCacheAdvice(victim) ?? [requestAdvice(contest, victim.usage, cause, eviction)])
    : [];
  const promotion = promotionAdvice(contest);
  if (resource !== 'memory')
    return [...request, ...promotion, USAGE_ADVICE[resource], ...priorityAdvice(contest)];
  if (victim.roomFor?.reason === 'lower-priority')
    return [madeRoomAdvice(victim.roomFor.pod), ...request, ...promotion];
  if (victim.roomFor?.reason === 'spared-before') return [...request, ...promotion];
  // Suggest no specific request for a growing pod, since its usage when it was stopped does not show what it needs.
  if (victim.firstBy === 'growth' || growersOf(eviction).some((one) => isVictim(one, eviction)))
    return [...otherGrowerAdvice(eviction), USAGE_ADVICE.memory, EXPECTED_GROWTH_ADVICE, ...promotion];
  return [...otherGrowerAdvice(eviction), ...request, ...promotion, ...priorityAdvice(contest)];
}

function storageLimitAdvice(limit: StorageLimit): readonly EvictionAdvice[] {
  return [STORAGE_LIMIT_ADVICE[limit], limit === 'emptydirfs.limit' ? VOLUME_ADVICE : USAGE_ADVICE.disk];
}

function madeRoomAdvice(pod: string): EvictionAdvice {
  return {
    change: 'node',
    title: `Tell the owner of ${pod}`,
    detail:
      'This pod made room for that one, which has a higher priority and grew beyond its memory request. Unless it leaks, it needs a request that covers its peak, so that the scheduler keeps the room free.',
  };
}

/** The pods that grew in the minute before the eviction or, if there are none, those that a forecast named. Fastest first. */
function growersOf({
  growing = [],
  forecast,
}: RecordedEviction): readonly Pick<EvictionCandidate, 'namespace' | 'name' | 'uid'>[] {
  return growing.length > 0 ? growing : (forecast?.growing ?? []);
}

/** Advice to look at the fastest-growing pod; empty if that is the victim, or if none grew. */
function otherGrowerAdvice(eviction: RecordedEviction): readonly EvictionAdvice[] {
  const [fastest] = growersOf(eviction);
  if (fastest === undefined || isVictim(fastest, eviction)) return [];
  return [
    {
      change: 'node',
      title: `Tell the owner of ${podName(fastest)}`,
      detail:
        'That pod grew fastest before the shortage. Unless it stops growing or has a memory limit that fits the node, a change to this pod only passes the eviction on to another.',
    },
  ];
}

/** Advice for a victim whose usage was mostly page cache; undefined for any other. */
function pageCacheAdvice({ pageCacheBytes }: EvictionCandidate): readonly EvictionAdvice[] | undefined {
  if (pageCacheBytes === undefined) return undefined;
  return [
    {
      change: 'node',
      title: "Tell the node's operator",
      detail: `${humanBytes(pageCacheBytes)} of the pod's usage was page cache, which counts as used although the kernel can reclaim it. The operator can leave it out with eviction.availability: honest, or reclaim it first with the reclaim settings.`,
    },
    {
      change: 'request',
      title: 'Request only the page cache that the pod needs',
      detail:
        'Page cache grows to fill free memory, so the record cannot tell how much that is. The request should cover it and the rest of the usage.',
    },
  ];
}

/** The victim and the other recorded pods that could have been evicted, in the order of the ranking. */
interface RecordedRanking {
  readonly signal: Signal;
  readonly victim: EvictionCandidate;
  readonly others: readonly EvictionCandidate[];
}

/** The pod that ranks first once the victim has been changed; null if that is still the victim. */
function firstInstead({ signal, others: [next] }: RecordedRanking, changed: RankKeys): string | null {
  return next !== undefined && evictionOrder(signal)(keysOf(next), changed) < 0 ? podName(next) : null;
}

function keysOf({
  namespace,
  name,
  priority,
  usage,
  request,
  firstBecause,
  isPriorityUnknown,
}: EvictionCandidate): RankKeys {
  const exceeds = usage !== null && request !== null && usage > request;
  return {
    pod: { namespace, name },
    priority,
    isPriorityUnknown,
    usage: usage ?? undefined,
    request: request ?? undefined,
    exceeds,
    firstBecause: exceeds ? firstBecause : undefined,
    over: usage === null ? 0n : usage - (request ?? 0n),
  };
}

/**
 * Advice to raise the request. It never suggests a limit: the record lacks the pod's peak usage, and a limit below that peak would
 * get the pod killed.
 */
function requestAdvice(
  contest: RecordedRanking,
  usage: bigint,
  { capacity }: RecordedShortage,
  { memoryLimitBytes }: RecordedEviction,
): EvictionAdvice {
  const isMemory = starvedResource(contest.signal) === 'memory';
  const resource = isMemory ? 'memory' : 'ephemeral-storage';
  const limit = isMemory ? memoryLimitBytes : undefined;
  const wantedMib = ((usage * (100n + HEADROOM_PERCENT)) / 100n + MIB - 1n) / MIB;
  const mib = limit !== undefined && limit < wantedMib * MIB ? limit / MIB : wantedMib;
  const value = `${mib}Mi`;
  const first = firstInstead(contest, keysOf({ ...contest.victim, request: mib * MIB }));
  const effect =
    first === null
      ? 'It would still have ranked first of the recorded pods, but the scheduler would have placed it only on a node with that much unreserved.'
      : `With that request, ${first} would have ranked first instead.`;
  const fit = mib * MIB > capacity ? ' The pod then needs a larger node than this one.' : '';
  const basis =
    mib < wantedMib
      ? `its limit, of which it used ${humanBytes(usage)}`
      : `the ${humanBytes(usage)} that it used plus ${HEADROOM_PERCENT}%`;
  const limitNote =
    limit === undefined
      ? 'If it has a lower limit, raise that too.'
      : `Its limit of ${humanBytes(limit)} can stay.`;
  const classNotes = isMemory ? qosChangeNotes(contest.victim.request ?? 0n, mib * MIB, limit) : [];
  return {
    change: 'request',
    title: `Request ${value} of ${resource}`,
    detail: `That is ${basis}, for all containers together (resources.requests.${resource}). ${[limitNote, ...classNotes].join(' ')} ${effect}${fit}${isMemory ? ` ${UNLESS_LEAKING}` : ''}`,
    value,
    firstInstead: first,
  };
}

function promotionAdvice(contest: RecordedRanking): readonly EvictionAdvice[] {
  const { firstBecause, firstBy = 'stuck', ...plain } = contest.victim;
  const first = firstInstead(contest, keysOf(plain));
  if (firstBecause === undefined || first === null || firstBy === 'growth' || firstBy === 'stand-in')
    return [];
  const [title, cause] = PROMOTION_REMEDIES[firstBy];
  const detail = `${cause}: ${firstBecause}. Without that, ${first} would have ranked first instead.`;
  return [{ change: 'promotion', title, detail, firstInstead: first }];
}

/**
 * The remedy for each way in which a pod can be moved to the front of the ranking. The pod's owner can remove only an annotation.
 */
const PROMOTION_REMEDIES: Readonly<
  Record<Exclude<PromotionReason, 'growth' | 'stand-in'>, readonly [title: string, cause: string]>
> = {
  annotation: [
    'Remove the annotation, unless the pod is meant to be evicted first',
    'It moved the pod up the ranking',
  ],
  rule: [
    "Ask the node's operator about their rule",
    "A rule in the node's nodeqos.yaml, which only the operator can change, moved the pod up the ranking",
  ],
  stuck: ["Ask the node's operator about throttling", 'The node moved the pod up the ranking'],
};

/**
 * Advice to raise the priority. Empty if that would not help, as for the only pod over its request, or if the victim's priority is
 * unknown.
 */
function priorityAdvice(contest: RecordedRanking): readonly EvictionAdvice[] {
  const { victim, others } = contest;
  if (victim.isPriorityUnknown === true) return [];
  const priority = Math.max(victim.priority, others[0]?.priority ?? 0) + 1;
  const first = firstInstead(contest, keysOf({ ...victim, priority }));
  if (first === null || priority > HIGHEST_USER_PRIORITY) return [];
  const whose = victim.group === undefined ? 'a new pod' : `a new group in place of ${victim.group}`;
  return [
    {
      change: 'priority',
      title: `Raise the priority from ${victim.priority} to ${priority}`,
      detail: `With such a priority, ${first} would have ranked first instead. The value of a PriorityClass cannot be changed, so name another class in the priorityClassName of ${whose}. This only moves the eviction, and the pod may be next if the shortage lasts.`,
      value: String(priority),
      firstInstead: first,
    },
  ];
}

function tolerationAdvice({ key }: Taint): EvictionAdvice {
  const value = `{key: ${JSON.stringify(key)}, operator: Exists, effect: NoExecute}`;
  return {
    change: 'toleration',
    title: 'Tolerate the taint, if the pod has to stay on such a node',
    detail: `Put ${value} first in spec.tolerations. Ask the node's operator before you do: the taint is there to empty the node. Requests and limits make no difference.`,
    value,
  };
}

const WITHIN_REQUEST_ADVICE: EvictionAdvice = {
  change: 'node',
  title: "Tell the node's operator",
  detail:
    'The pod stayed within its request, so the shortage came from the system or from pods that may not be evicted. The operator can raise systemReserved and kubeReserved, or set eviction.withinRequests: never.',
};

const UNRANKED_ADVICE: EvictionAdvice = {
  change: 'node',
  title: "Ask the node's operator",
  detail:
    "The record does not include the pod's usage, so no advice can be given. The agent's log may say more.",
};

const UNMEASURED_ADVICE: EvictionAdvice = {
  change: 'node',
  title: "Tell the node's operator",
  detail:
    'There were no statistics for the pod, and this node evicts such pods first. nodeqos doctor shows why statistics are missing, and eviction.unmeasured: skip spares such pods.',
};

const PEAK_ADVICE: EvictionAdvice = {
  change: 'request',
  title: 'If that growth is expected, request its peak',
  detail:
    'The node evicts a fast-growing pod shortly before memory runs low (eviction.lookahead), but never one that is within its request.',
};

const EXPECTED_GROWTH_ADVICE: EvictionAdvice = {
  change: 'request',
  title: PEAK_ADVICE.title,
  detail: 'It was still growing when it was chosen, so the peak is higher than the usage in this report.',
};

const USAGE_ADVICE: Readonly<Record<StarvedResource, EvictionAdvice>> = {
  memory: {
    change: 'usage',
    title: 'Find out why its memory grew',
    detail:
      'A leak or an unbounded cache will eventually exceed any request. Files in an emptyDir with medium: Memory count too.',
  },
  disk: {
    change: 'usage',
    title: "Write less to the node's disk",
    detail: "Logs, emptyDir volumes and the containers' writable layers count. A PersistentVolume does not.",
  },
  inodes: {
    change: 'usage',
    title: "Keep fewer files on the node's disk",
    detail: 'Inodes cannot be requested. Delete small files, or move them to a PersistentVolume.',
  },
  pids: {
    change: 'usage',
    title: 'Run fewer processes and threads',
    detail:
      "Process IDs cannot be requested. Bound thread pools and reap child processes. The node's operator can cap every pod with podPidsLimit.",
  },
};

/** This advice suits any emptyDir, since the record does not say whether the volume is on disk or in memory. */
const VOLUME_ADVICE: EvictionAdvice = {
  change: 'usage',
  title: 'Write less to that volume',
  detail: 'Delete its files sooner, or keep them on a PersistentVolume.',
};

const OWN_LIMIT = 'The limit applies even while the node has room, and a higher request makes no difference.';

const STORAGE_LIMIT_ADVICE: Readonly<Record<StorageLimit, EvictionAdvice>> = {
  'emptydirfs.limit': {
    change: 'limit',
    title: 'Raise emptyDir.sizeLimit of that volume',
    detail: OWN_LIMIT,
  },
  'ephemeralcontainerfs.limit': {
    change: 'limit',
    title: 'Raise resources.limits.ephemeral-storage of that container',
    detail: OWN_LIMIT,
  },
  'ephemeralpodfs.limit': {
    change: 'limit',
    title: 'Raise resources.limits.ephemeral-storage of its containers',
    detail: `The pod's limit is their sum, to which a container without one adds nothing. ${OWN_LIMIT}`,
  },
};
