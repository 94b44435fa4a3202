import {
  type RecordedEviction,
  type RecordedShortage,
  UNKNOWN_EVICTOR,
} from '#agent/model/recorded-eviction.ts';
import { humanBytes, humanDuration } from '#agent/text/human.ts';
import { withoutFullStop } from '#agent/text/sentences.ts';
import { EFFECT_NOT_KNOWN, podEndText, unconfirmedEnding } from '#agent/text/unconfirmed-eviction.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Signal } from '#config/signal.ts';
import { budgetOverriddenText } from '../eviction/message.ts';
import { podName } from '../pods/pod.ts';
import { amountText, type StarvedResource, starvedResource, valueText } from '../signals/usage.ts';
import { type EvictionAdvice, evictionAdvice, victimOf } from './eviction-advice.ts';
import { grownSentence, quotedMessage } from './oom-figures.ts';

/** The report on one eviction, written for the pod's owner. The texts are not escaped, so the code that prints them must do that. */
export interface EvictionReport {
  readonly title: string;
  readonly happened: readonly string[];
  readonly advice: readonly EvictionAdvice[];
  readonly numbers: readonly { readonly label: string; readonly value: string }[];
  /** How the pods were ordered, or why there is no ranking. */
  readonly rankingRule: string;
  readonly considered: readonly { readonly pod: string; readonly isVictim: boolean; readonly why: string }[];
}

type Row = readonly [label: string, value: string | undefined];

export const RESOURCE_NAMES: Readonly<Record<StarvedResource, string>> = {
  memory: 'memory',
  disk: 'disk space',
  inodes: 'inodes',
  pids: 'process IDs',
};

const OOM_KILLED = "The kernel's OOM killer killed the pod before its eviction completed.";
const NO_CONTROLLER = 'The pod has no controller, so it will not be recreated after an eviction.';

export function evictionReport(eviction: RecordedEviction, nodeName?: string): EvictionReport {
  const { cause, rank } = eviction;
  const victim = victimOf(eviction);
  const rows: readonly Row[] = [
    ['Time', eviction.time],
    ['Node', nodeName],
    ['Pod UID', eviction.uid ?? undefined],
    ...('threshold' in cause ? [...podRows(eviction, cause.threshold.signal), ...nodeRows(cause)] : []),
    ['Grace period', graceText(eviction)],
    ['Evictor', eviction.evictor],
    ['Attempt', eviction.attempt?.toString()],
  ];
  return {
    title: `${podName(eviction)} ${evictionVerdict(eviction)}`,
    happened: [
      ...causeSentences(eviction),
      ...(eviction.budgetOverridden === true
        ? [`${budgetOverriddenText(eviction.unconfirmed !== true)}.`]
        : []),
      outcomeSentence(eviction),
      ...podEndSentences(eviction),
      ...(eviction.controller === null ? [NO_CONTROLLER] : []),
    ],
    advice: evictionAdvice(eviction),
    numbers: rows.flatMap(([label, value]) => (value === undefined ? [] : [{ label, value }])),
    rankingRule: rankingRule(eviction),
    considered: rank.map((one) => ({ pod: podName(one), isVictim: one === victim, why: one.why })),
  };
}

export function evictionVerdict({
  outcome,
  oomKilled,
  alreadyDeleted,
  unconfirmed,
}: RecordedEviction): string {
  if (outcome === 'gone' && alreadyDeleted !== true) {
    if (oomKilled === true) return 'was OOM-killed during its eviction';
    if (unconfirmed !== true) return 'was evicted';
  }
  return outcome === 'dry-run' ? 'would have been evicted' : 'was chosen for eviction';
}

function causeSentences(eviction: RecordedEviction): readonly string[] {
  const { cause } = eviction;
  const message = `The eviction message: ${quotedMessage(eviction.message)}.`;
  if ('taint' in cause) return [`The node had the NoExecute taint ${cause.taint.key}.`, message];
  if ('signal' in cause) return ['The pod exceeded one of its own local storage limits.', message];
  const victim = victimOf(eviction);
  return [
    `The node ran low on ${RESOURCE_NAMES[starvedResource(cause.threshold.signal)]}: ${shortageText(cause)}.`,
    // If the victim grew, or made room for a growing pod, its reason already states the growth.
    ...(victim?.firstBy === 'growth' || victim?.roomFor !== undefined ? [] : growthSentences(eviction)),
    ...(victim === undefined ? [] : [`Why this pod: it ${victim.why}.`]),
    message,
  ];
}

function shortageText({
  threshold,
  isHonest,
  cacheInUseBytes,
  expectedGrowthBytes,
}: RecordedShortage): string {
  const { signal, type, value } = threshold;
  const limit = `its ${type} threshold of ${valueText(signal, value)}`;
  if (cacheInUseBytes !== undefined)
    return `${signal}, minus the ${humanBytes(cacheInUseBytes)} of page cache in use, was below ${limit}`;
  const counted = isHonest === true ? ', counted as free or reclaimable memory,' : '';
  return `${signal}${counted} ${expectedGrowthBytes === undefined ? 'met' : 'was about to meet'} ${limit}`;
}

function growthSentences({ forecast, growing = [] }: RecordedEviction): readonly string[] {
  if (growing.length > 0) return [grownSentence(growing)];
  if (forecast === undefined || forecast.growing.length === 0) return [];
  const pods = forecast.growing.map(
    (one) =>
      `${podName(one)} by ${amountText(forecast.signal, BigInt(Math.round(one.growthPerSecond * 60)))}/min`,
  );
  return [`Growing beforehand, at ${forecast.time}: ${pods.join(', ')}.`];
}

function outcomeSentence(eviction: RecordedEviction): string {
  const reason = eviction.why ?? eviction.because;
  const ending = reason === undefined ? '.' : `: ${withoutFullStop(reason)}.`;
  switch (eviction.outcome) {
    case 'gone':
      if (eviction.alreadyDeleted === true)
        return 'The pod was already deleted, so the API server had nothing to evict.';
      if (eviction.unconfirmed !== true) return `${graceSentence(eviction)}${replacementSentence(eviction)}`;
      return eviction.oomKilled === true ? OOM_KILLED : `The pod ${unconfirmedEnding(eviction.ownReason)}.`;
    case 'dry-run':
      return `This was a dry run, so nodeqos left the pod alone${ending}`;
    case 'refused':
      return `${refusalText(eviction)}${ending}`;
    case 'unreachable':
      return `The API server or the container runtime failed, so ${eviction.unconfirmed === true ? EFFECT_NOT_KNOWN : 'the eviction was not confirmed'}${ending}`;
    case 'still-there':
      return eviction.handedOver === true
        ? 'The agent stopped before the pod had terminated. Its next run continues the eviction.'
        : `The pod had not terminated when the agent stopped waiting${ending}`;
    case undefined:
      return 'The eviction began, but no outcome is recorded: it is still under way, or the agent was killed.';
  }
}

function refusalText({ withdrawn, unconfirmed, podEnd }: RecordedEviction): string {
  if (withdrawn === true)
    return `nodeqos gave up this attempt${unconfirmed === true ? `, and ${EFFECT_NOT_KNOWN}` : ''}`;
  return `The eviction was refused${podEnd === undefined ? ', and may be tried again' : ''}`;
}

function podEndSentences({ podEnd, unconfirmed }: RecordedEviction): readonly string[] {
  return podEnd === undefined
    ? []
    : [`Later, at ${podEnd.time}: the pod ${podEndText(podEnd, unconfirmed)}.`];
}

/** The grace period that was granted, followed by the requested one if that differs. */
function graceText({ gracePeriodSeconds: asked, graceGrantedMs: grantedMs }: RecordedEviction): string {
  if (grantedMs === undefined) return `${asked} s`;
  if (grantedMs < asked * 1000) return `${humanDuration(grantedMs)}, cut from ${asked} s`;
  const seconds = Math.floor(grantedMs / 1000);
  return seconds === asked
    ? `${asked} s`
    : `${seconds} s (nodeqos asked for ${asked} s, and the kubelet gave more)`;
}

function graceSentence({
  gracePeriodSeconds,
  graceGrantedMs,
  oomKilled,
  unresumed,
}: RecordedEviction): string {
  if (oomKilled === true) return OOM_KILLED;
  if (unresumed === true)
    return 'The pod has terminated. The agent was restarted during the eviction, and did not see when.';
  if (graceGrantedMs === undefined || graceGrantedMs >= gracePeriodSeconds * 1000)
    return `The pod was given ${Math.max(gracePeriodSeconds, Math.floor((graceGrantedMs ?? 0) / 1000))} s to shut down, and has terminated.`;
  return graceGrantedMs === 0
    ? 'The pod was killed at once, since there was no time left for its grace period.'
    : `The pod has terminated. Its grace period was cut to ${humanDuration(graceGrantedMs)}.`;
}

/** Says whether the pod will be replaced. Controllers react to the deletion of the Pod object, and only the API evictor deletes it. */
function replacementSentence({ evictor, controller }: RecordedEviction): string {
  if (evictor === UNKNOWN_EVICTOR) return '';
  if (evictor !== 'api') return ' The Pod object was not deleted, so a kubelet may restart its containers.';
  return typeof controller === 'string' ? ` Its ${controller} is responsible for replacing it.` : '';
}

function podRows(eviction: RecordedEviction, signal: Signal): readonly Row[] {
  const victim = victimOf(eviction);
  if (victim === undefined) return [];
  const { usage, request, priority } = victim;
  const limit =
    eviction.memoryLimitBytes === undefined ? 'none recorded' : humanBytes(eviction.memoryLimitBytes);
  return [
    ['Usage of the pod', usage === null ? 'not measured' : amountText(signal, usage)],
    ['Request of the pod', request === null || request === 0n ? 'none' : amountText(signal, request)],
    ['Limit of the pod', starvedResource(signal) === 'memory' ? limit : undefined],
    ['Priority', String(priority)],
  ];
}

function nodeRows(shortage: RecordedShortage): readonly Row[] {
  const { threshold, available, capacity, psi } = shortage;
  const { signal } = threshold;
  const bytes = (amount: bigint | undefined): string | undefined =>
    amount === undefined ? undefined : humanBytes(amount);
  const memoryRows: readonly Row[] = [
    ['Of that, held by nodeqos', bytes(shortage.ownProtectedBytes)],
    ['Free or reclaimable', bytes(shortage.honestBytes)],
    ['Page cache in use', bytes(shortage.cacheInUseBytes)],
    ['Expected growth of pods', bytes(shortage.expectedGrowthBytes)],
    ['MemAvailable', bytes(shortage.memAvailableBytes)],
    ['Stalled on memory', psi ? `${psi.some.avg10}% of the last 10 s` : undefined],
  ];
  return [
    [signal, `${amountText(signal, available)} of ${amountText(signal, capacity)}`],
    ...(starvedResource(signal) === 'memory' ? memoryRows : []),
    ['Threshold', `${amountText(signal, amountIn(threshold.value, capacity))} (${threshold.type})`],
    ['Threshold met since', shortage.metSince],
  ];
}

function rankingRule({ cause, rank }: RecordedEviction): string {
  if (!('threshold' in cause)) return 'No other pod: this kind of eviction does not compare pods.';
  if (rank.length === 0) return 'The ranking is not known: an earlier run of the agent began this eviction.';
  const resource = starvedResource(cause.threshold.signal);
  const isMovedUpBy = (...reasons: readonly unknown[]): boolean =>
    rank.some(({ firstBecause, firstBy }) => firstBecause !== undefined && reasons.includes(firstBy));
  const promoted = [
    isMovedUpBy('growth', 'stand-in') ? 'a cause of the shortage (or a pod evicted in its place), then ' : '',
    isMovedUpBy('annotation', 'rule', 'stuck', undefined) ? 'those marked first or stuck, then ' : '',
  ].join('');
  const order =
    resource === 'pids' || resource === 'inodes'
      ? `Pods are ranked by lowest priority, then by most ${RESOURCE_NAMES[resource]}.`
      : `Pods over their requests rank first. Among them, the order is: ${promoted}the lowest priority, then the largest excess.`;
  return `${order} The top of the ranking was:`;
}
