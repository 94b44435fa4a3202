// The reasons for not evicting a pod, and their messages. A message is logged whenever it changes, so most have no figures.

import { amountText, isInBytes } from '#agent/decide/signals/usage.ts';
import type { WithheldEviction } from '#agent/model/eviction.ts';
import { counted, humanBytes } from '#agent/text/human.ts';
import { withoutFullStop } from '#agent/text/sentences.ts';
import { formatDuration, HOUR_MS, MINUTE_MS } from '#config/numbers/duration.ts';
import type { Signal } from '#config/signal.ts';

/** Why one pod, or every pod, is not evicted. Each `pod` field is `namespace/name`. */
export type SkipReason = NodeSkipReason | PodSkipReason | LateSkipReason;

type NodeSkipReason =
  | { readonly kind: 'unanswered'; readonly pod: string }
  | {
      readonly kind: 'being-freed';
      readonly pods: readonly string[];
      readonly areGone: boolean;
      readonly areEvicted: boolean;
    }
  | {
      readonly kind: 'stale-pod-list';
      readonly maxAgeMs: number;
      readonly hasList: boolean;
      readonly error: string | undefined;
    }
  | { readonly kind: 'stale-taints'; readonly maxAgeMs: number }
  | { readonly kind: 'stop-file'; readonly path: string }
  | { readonly kind: 'rate-limit'; readonly limit: 'perMinute' | 'perHour'; readonly count: number }
  | { readonly kind: 'no-statistics' | 'page-cache' | 'host-short' }
  | { readonly kind: 'outside-pods' }
  /** The evictable pods use only `held` of a filesystem's bytes or inodes, and must use at least `needed` for one to be evicted. */
  | {
      readonly kind: 'pods-hold-little';
      readonly signal: Signal;
      readonly held: bigint;
      readonly needed: bigint;
      readonly holder: DiskConsumer;
    }
  | UnhandledShortage
  /** `pod` is causing the shortage, but cannot be evicted. `behind` says why not. */
  | { readonly kind: 'cause-stays'; readonly pod: string; readonly behind: SkipReason }
  /** Every pod is skipped, each for its own reason. */
  | {
      readonly kind: 'all-spared';
      readonly skipReasons: readonly SkipReason[];
      readonly unlistedPods: number;
    };

/** The likely reason why a disk is full although the evictable pods use little of it. */
export type DiskConsumer =
  | { readonly kind: 'skipped-pod'; readonly pod: string; readonly behind: SkipReason }
  | { readonly kind: 'unmeasured-pods'; readonly count: number }
  | { readonly kind: 'images' | 'other-files' };

/** Why `profile: protect` evicts no pod although memory is short. */
type UnhandledShortage =
  /**
   * No pod over its request has grown substantially. `withinRequest` names a pod that has grown but is still within its request,
   * and `furthestOver` the pod that exceeds its request the most. `watchedMs` is how far back the agent's samples go.
   */
  | {
      readonly kind: 'no-cause';
      readonly withinRequest?: string;
      readonly furthestOver?: string;
      readonly watchedMs: number;
      readonly leftTo: LeftTo;
    }
  /** `pod` is growing, but may stop before an eviction is due (`may-fit`), or will reach its limit first (`bounded-growth`). */
  | { readonly kind: 'may-fit' | 'bounded-growth'; readonly pod: string }
  /**
   * The request to evict `refused` did not succeed. It was made for `pod` (`room-refused`), or for another growing pod
   * (`stepped-back`).
   */
  | {
      readonly kind: 'room-refused' | 'stepped-back';
      readonly pod: string;
      readonly refused: string;
      readonly why: string;
      readonly leftTo: LeftTo;
    }
  | { readonly kind: 'room-awaited'; readonly pod: string; readonly victim: string };

/** Who handles a shortage that no growing pod explains. The last resort is nodeqos itself, on a host without a kubelet. */
export type LeftTo = 'kubelet' | 'oom-killer' | 'last-resort';

export type PodSkipReason =
  | { readonly kind: 'critical'; readonly by: Criticality }
  | { readonly kind: 'unknown-priority' }
  | { readonly kind: 'protected'; readonly by: EvictionProtection }
  /** The last attempt to evict the pod failed. `retrying` means that a disruption budget refused and nodeqos is asking again. */
  | {
      readonly kind: 'refused' | 'retrying' | 'still-there';
      readonly pod: string;
      readonly why: string;
      /** Whether another pod can be evicted instead once memory is about to run out. */
      readonly hasLastResort?: boolean;
    }
  | { readonly kind: 'evicted' | 'backoff' | 'terminating' | 'unmeasured' | 'within-request' }
  | {
      readonly kind: 'owner-limit';
      readonly owner: string;
      readonly count: number;
      readonly windowMs: number;
    }
  /** The skipped pod would be evicted in place of `pod`, which ranks before it and is skipped for the reason `behind`. */
  | { readonly kind: 'stand-in'; readonly pod: string; readonly behind: SkipReason }
  /** Evicting the skipped pod would free too little memory to make up for `pod`, which ranks before it but is skipped. */
  | { readonly kind: 'too-small'; readonly pod: string; readonly behind: SkipReason }
  /** The API server accepted the eviction of `pod`, but the kubelet has not stopped it. */
  | { readonly kind: 'not-carried-out'; readonly pod: string }
  | { readonly kind: 'unlisted-pods' };

/** The reasons that arise outside the checks in verdict.ts, as when an eviction is rechecked just before it starts. */
type LateSkipReason =
  | { readonly kind: 'same-sample' | 'reclaiming' }
  | { readonly kind: 'recovered' | 'unreadable'; readonly signal: Signal }
  | { readonly kind: 'taint-lapsed'; readonly found: 'nothing' | 'gone' | 'terminating' | 'tolerated' };

type Criticality =
  | { readonly kind: 'static' | 'mirror' }
  | { readonly kind: 'priority'; readonly priority: number }
  | { readonly kind: 'group'; readonly group: string; readonly priority: number };

/**
 * The setting that protects a pod from eviction. `value` names the override rule or annotation, the namespace, the label or the
 * priority.
 */
export interface EvictionProtection {
  readonly kind: 'override' | 'namespace' | 'label' | 'priority';
  readonly value: string;
}

interface Wording extends Pick<WithheldEviction, 'why' | 'limit' | 'waitsFor'> {
  /** The text for the pod's row in a ranking, if it differs from `why`. */
  readonly ofPod?: string;
  /** A short name for counts, as in "no pod may be evicted (2 critical, 1 protected)". */
  readonly label?: string;
}

type SkipReasonOf<K extends SkipReason['kind']> = SkipReason & { readonly kind: K };

/** The reasons to skip a pod that is on its way out. */
export const LEAVING_REASONS: readonly SkipReason['kind'][] = ['evicted', 'terminating', 'backoff'];

const NO_STAND_IN = 'it is not evicted in place of a higher-ranked pod whose eviction is blocked';

const WORDINGS: { readonly [K in SkipReason['kind']]: (skipReason: SkipReasonOf<K>) => Wording } = {
  unanswered: ({ pod }) => ({
    why: `the request to evict ${pod} has not been accepted yet`,
    waitsFor: 'peer',
  }),
  // Say "gone" rather than "evicted", because the kernel may have killed the pod while its request was open. Only the eviction's
  // outcome tells which.
  'being-freed': ({ pods, areGone, areEvicted }) => {
    const terminating = areEvicted ? 'being evicted' : 'terminating';
    return {
      why: `${pods.join(', ')}: ${areGone ? 'gone' : terminating}, and enough will be freed`,
      waitsFor: 'release',
    };
  },
  'stale-pod-list': ({ hasList, maxAgeMs, error }) => {
    const what = hasList
      ? `the list of pods is older than ${formatDuration(maxAgeMs)}`
      : 'there is no usable list of pods';
    return { why: error === undefined ? what : `${what}: ${error}` };
  },
  'stale-taints': ({ maxAgeMs }) => ({
    why: `the taints of the node could not be read for longer than ${formatDuration(maxAgeMs)}`,
  }),
  'stop-file': ({ path }) => ({
    why: `${path} exists; remove it to allow evictions again`,
    limit: 'stopFile',
  }),
  'rate-limit': ({ limit, count }) => ({
    why: `the limit of ${count} per ${limit === 'perHour' ? 'hour' : 'minute'} is reached; raise eviction.limits.${limit} if the shortage is real`,
    limit,
  }),
  'no-statistics': () => ({ why: 'there are no pod statistics yet' }),
  'page-cache': () => ({
    why: 'only page cache keeps it below the threshold, and the kernel can reclaim that; eviction.availability: honest does not count it',
  }),
  'host-short': () => ({
    why: "this node is a container that is within its own limit; other processes have used up the host's memory",
  }),
  'pods-hold-little': (skipReason) => ({
    why: `${diskShareText(skipReason)}; ${diskConsumerText(skipReason.holder)}`,
  }),
  'no-cause': (skipReason) => ({ why: noGrowingPodText(skipReason) }),
  'bounded-growth': ({ pod }) => ({
    why: `${pod} is growing, but there is room for it to reach its limit; raise the memory request of ${pod}`,
  }),
  'may-fit': ({ pod }) => ({
    why: `${pod} is using up the memory, but may stop in time, so no pod is evicted yet`,
  }),
  'room-refused': (skipReason) => ({
    why: `no pod can make room for ${skipReason.pod} now, so ${afterRefusalText(skipReason)}`,
  }),
  'stepped-back': (skipReason) => ({
    why: `${skipReason.pod} is using up the memory, but nodeqos is deferring to the kubelet for another pod and handles no other leak meanwhile, so ${afterRefusalText(skipReason)}`,
  }),
  'room-awaited': ({ pod, victim }) => ({
    why: `${victim} is making room for ${pod}, and its grace period has not ended yet`,
    waitsFor: 'release',
  }),
  'outside-pods': () => ({
    why: 'memory usage is growing outside the pods, so evicting a pod would not help; check the system services',
  }),
  'cause-stays': ({ pod, behind }) =>
    LEAVING_REASONS.includes(behind.kind)
      ? { why: `${pod} caused the shortage and is already terminating`, waitsFor: 'release' }
      : {
          why: `${pod} is using up the memory, but cannot be evicted: ${whyOf(behind)}`,
        },
  'all-spared': (skipReason) => ({ why: allSkipped(skipReason) }),

  critical: ({ by }) => ({ why: criticalText(by), label: 'critical' }),
  'unknown-priority': () => ({
    why: 'its source does not report its priority or its whole request',
    label: 'of unknown priority',
  }),
  protected: ({ by }) => ({ why: protectionText(by), label: 'protected' }),
  refused: failure,
  'still-there': failure,
  retrying: ({ pod, why }) => ({
    why: `${pod} is first in line, and its eviction is being retried (eviction.budgetRefused: retry): ${withoutFullStop(why)}`,
    ofPod: 'its eviction was refused and will be retried shortly',
    label: 'refused',
  }),
  evicted: () => ({ why: 'it is being evicted', label: 'being evicted' }),
  backoff: () => ({ why: 'it is in backoff after an eviction (eviction.backOff)', label: 'in backoff' }),
  terminating: () => ({ why: 'it is already terminating', label: 'terminating' }),
  unmeasured: () => ({
    why: 'it has no usage statistics (set eviction.unmeasured: evict to allow evicting it)',
    label: 'unmeasured',
  }),
  'within-request': () => ({
    why: 'eviction.withinRequests is never',
    label: 'within request',
  }),
  'owner-limit': ({ owner, count, windowMs }) => ({
    why:
      `the pods of ${owner} keep coming back to this node after eviction (eviction.limits.perOwner: ` +
      `${count} in ${formatDuration(windowMs)}); taint the node to keep them away ` +
      '(api.taints: true does so under pressure), or correct their requests',
    ofPod: 'its owner keeps replacing evicted pods here (eviction.limits.perOwner)',
    label: 'blocked by eviction.limits.perOwner',
    limit: 'perOwner',
  }),
  'stand-in': (skipReason) => ({
    ...shieldedBy(skipReason),
    ofPod: NO_STAND_IN,
    label: 'behind a blocked pod',
  }),
  'too-small': ({ pod, behind }) => ({
    why:
      behind.kind === 'evicted' || behind.kind === 'terminating'
        ? `waiting for ${pod} to terminate; the pods after it are too small to help`
        : `${pod} cannot be evicted now, and the pods after it are too small to help: ${whyOf(behind)}`,
    waitsFor: behind.kind === 'evicted' ? 'release' : undefined,
    ofPod: `it is too small to make up for ${pod}`,
    label: 'too small to help',
  }),
  'not-carried-out': ({ pod }) => ({
    why: `the eviction of ${pod} is overdue, and the pod is still running; until it terminates, only growing pods are evicted; check the kubelet`,
    ofPod: `the eviction of ${pod} has not been carried out`,
    label: 'waiting for the kubelet',
  }),
  'unlisted-pods': () => ({
    why: 'the pod list is incomplete, and the cause may be a pod that is missing from it; check pods.source',
    ofPod: 'the cause may be a pod that is missing from the pod list',
    label: 'exempt while the list is incomplete',
  }),

  'same-sample': () => ({ why: 'no new sample since the last tick', waitsFor: 'sample' }),
  reclaiming: () => ({ why: 'memory is being reclaimed first', waitsFor: 'reclaim' }),
  recovered: ({ signal }) => ({ why: `${signal} was read again and the threshold is not met any more` }),
  unreadable: ({ signal }) => ({ why: `${signal} could not be read again` }),
  'taint-lapsed': ({ found }) => ({ why: TAINT_RECHECKS[found] }),
};

const CONSEQUENCES: Readonly<Record<LeftTo, string>> = {
  kubelet: 'the shortage is left to the kubelet',
  'oom-killer': 'the shortage is left to the OOM killer, since no hard threshold of the kubelet comes first',
  'last-resort': 'no pod is evicted yet',
};

const TAINT_RECHECKS = {
  nothing: 'taints and pods could not be read again',
  gone: 'it was gone on recheck',
  terminating: 'it was already terminating on recheck',
  tolerated: 'no taint evicts it on recheck',
} as const;

function wordingOf<K extends SkipReason['kind']>(skipReason: SkipReasonOf<K>): Wording {
  const kind: K = skipReason.kind;
  return WORDINGS[kind](skipReason);
}

/** Converts a skip reason to the fields that are recorded for a withheld eviction. */
export function withheldFor(
  skipReason: SkipReason,
): Pick<WithheldEviction, 'reason' | 'why' | 'limit' | 'waitsFor'> {
  const { why, limit, waitsFor } = wordingOf(skipReason);
  return { reason: skipReason.kind, why, limit, waitsFor };
}

/** Why a pod is skipped, as the rest of a sentence that starts with "skipped: ". */
export function skipText(skipReason: SkipReason): string {
  const { ofPod, why } = wordingOf(skipReason);
  return ofPod ?? why;
}

/** A short name for a reason, as in "no pod may be evicted (2 critical, 1 protected)". */
export function skipLabel(skipReason: SkipReason): string {
  return wordingOf(skipReason).label ?? skipReason.kind;
}

/**
 * An agent that has run for less than the longest of these periods may have missed a slow leak. Rounding to a few periods keeps
 * the message from changing at every tick.
 */
const BRIEF_WATCHES = [
  { belowMs: MINUTE_MS, text: 'a minute' },
  { belowMs: 10 * MINUTE_MS, text: '10 minutes' },
  { belowMs: HOUR_MS, text: 'an hour' },
] as const;

function noGrowingPodText({
  withinRequest,
  furthestOver,
  watchedMs,
  leftTo,
}: SkipReasonOf<'no-cause'>): string {
  const growth =
    withinRequest === undefined
      ? 'no pod over its request has grown substantially'
      : `${withinRequest} is growing within its request`;
  const diagnostic = `${growth}, so ${CONSEQUENCES[leftTo]}`;
  const brief = BRIEF_WATCHES.find(({ belowMs }) => watchedMs < belowMs);
  // Do not advise raising a request after such a short time, since the pod that is furthest over its request may be the missed
  // leak.
  if (brief !== undefined)
    return `${diagnostic}; nodeqos has watched the pods for less than ${brief.text}, and may have missed a slow leak`;
  return furthestOver === undefined
    ? diagnostic
    : `${diagnostic}; raise the memory request of ${furthestOver}, which exceeds it the most`;
}

function diskShareText({ signal, held, needed }: SkipReasonOf<'pods-hold-little'>): string {
  const amount = isInBytes(signal) ? humanBytes(held) : counted(held, 'inode', 'inodes');
  const share = held === 0n ? 'nothing' : `only ${amount}`;
  return `the evictable pods hold ${share} on this filesystem, less than half of the threshold (${amountText(signal, needed)})`;
}

function diskConsumerText(holder: DiskConsumer): string {
  switch (holder.kind) {
    case 'skipped-pod':
      return `${holder.pod} holds the most of the other pods, but is skipped: ${skipText(holder.behind)}`;
    case 'unmeasured-pods':
      return `${counted(BigInt(holder.count), 'pod is', 'pods are')} not measured, and may hold more`;
    case 'images':
      return 'images or other files fill it, and unlike a kubelet, nodeqos cannot delete unused images first';
    case 'other-files':
      return 'files outside the pods fill it';
  }
}

function afterRefusalText({ refused, why, leftTo }: SkipReasonOf<'room-refused' | 'stepped-back'>): string {
  return `${CONSEQUENCES[leftTo]}. The request to evict ${refused} did not succeed: ${withoutFullStop(why)}`;
}

function shieldedBy({ pod, behind }: SkipReasonOf<'stand-in'>): Wording {
  if (!LEAVING_REASONS.includes(behind.kind)) return wordingOf(behind);
  const state = behind.kind === 'terminating' ? 'is terminating' : 'is being evicted';
  return {
    why: `${pod} ${state} and still uses more than its request; pods within their requests are not evicted`,
  };
}

function whyOf(skipReason: SkipReason): string {
  return 'why' in skipReason ? withoutFullStop(skipReason.why) : wordingOf(skipReason).why;
}

function failure({ kind, pod, why, hasLastResort }: SkipReasonOf<'refused' | 'still-there'>): Wording {
  const others =
    hasLastResort === true
      ? 'another pod can go in its place only when memory is about to run out'
      : 'none of the remaining pods may be evicted in its place, even if that leads to an OOM kill';
  return {
    why: `${pod} is first in line, and ${others}: ${withoutFullStop(why)}`,
    ofPod: 'it is in backoff after a failed eviction (eviction.backOff)',
    label: kind === 'refused' ? 'eviction refused' : 'eviction overdue',
  };
}

function allSkipped({ skipReasons, unlistedPods }: SkipReasonOf<'all-spared'>): string {
  if (skipReasons.length === 0)
    return unlistedPods === 0
      ? 'there is no pod on this node'
      : 'the pod list contains none of the pods that run on this node';
  const labels = skipReasons.map(skipLabel);
  const counts = [...new Set(labels)].map(
    (label) => `${labels.filter((one) => one === label).length} ${label}`,
  );
  // A kubelet measures pods itself, so the lack of figures says nothing about what it does.
  const outcome = skipReasons.some(({ kind }) => kind === 'unmeasured')
    ? 'nodeqos lacks the usage figures to choose a pod'
    : 'no pod may be evicted';
  return `${outcome} (${counts.toSorted().join(', ')})`;
}

function criticalText(by: Criticality): string {
  switch (by.kind) {
    case 'mirror':
      return 'it is the mirror of a static pod, which the kubelet would restart';
    case 'static':
      return 'it is a static pod, which the kubelet would restart';
    case 'priority':
      return `it is critical (priority ${by.priority} is at least 2000000000)`;
    case 'group':
      return `its group ${by.group} is critical (priority ${by.priority})`;
  }
}

function protectionText({ kind, value }: EvictionProtection): string {
  switch (kind) {
    case 'override':
      return `${value} is set to never`;
    case 'namespace':
      return `the configuration protects the namespace ${value}`;
    case 'label':
      return `the configuration protects pods with the label ${value}`;
    case 'priority':
      return `the configuration protects priorities of at least ${value}`;
  }
}
