import { budgetOverriddenText } from '#agent/decide/eviction/message.ts';
import { oomText } from '#agent/decide/explain/oom-figures.ts';
import { noticeText } from '#agent/decide/forecast/describe.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { taintText } from '#agent/decide/taints/taint.ts';
import {
  type AgentComponent,
  type AgentEvent,
  type AgentMode,
  isRoutine,
  type LimitOwner,
  type TimedEvent,
} from '#agent/model/agent-event.ts';
import type { EvictionOrder, FreezeReport, Kill, Unconfirmed } from '#agent/model/eviction.ts';
import { summaryLines } from '#agent/text/configuration-summary.ts';
import { floodLimitEventText } from '#agent/text/flood-limit.ts';
import { humanBytes, humanDuration } from '#agent/text/human.ts';
import { limitChangeText, limitValueText, otherValueText } from '#agent/text/limit-change.ts';
import { makeRoomTaintText } from '#agent/text/make-room-taint.ts';
import { protectionText } from '#agent/text/rereads.ts';
import { withoutFullStop } from '#agent/text/sentences.ts';
import { EFFECT_NOT_KNOWN, unconfirmedEnding } from '#agent/text/unconfirmed-eviction.ts';
import { IMAGES_FIRST } from '#agent/text/verdict.ts';
import { visible } from '#agent/text/visible.ts';
import { evictionModeText } from './eviction-mode-text.ts';
import { orderText } from './eviction-text.ts';
import { preEvictionReclaimLine, reclaimLine, stuckLine } from './mitigation-lines.ts';

/** The syslog levels that the agent uses. */
type LineLevel = 'crit' | 'error' | 'warning' | 'notice' | 'info' | 'debug';

/** An event as a log line. */
export interface EventLine {
  readonly level: LineLevel;
  readonly line: string;
  /** Further lines of the same level. */
  readonly details?: readonly string[];
  /** Whether the line reports a failure, as opposed to a decision. */
  readonly isFailure: boolean;
}

/** The log line of an event. Names in it are untrusted, so control characters are escaped. */
export function eventLine({ event, mode }: TimedEvent): EventLine {
  const { level, text, details, isFailure = false } = lineOf(event, mode);
  return {
    level: isRoutine(event) ? 'debug' : level,
    line: visible(text),
    details: details?.map(visible),
    isFailure,
  };
}

interface Line {
  readonly level: LineLevel;
  readonly text: string;
  readonly details?: readonly string[];
  readonly isFailure?: boolean;
}

/** A new kind of event does not compile until it has its line here. */
function lineOf(event: AgentEvent, mode: AgentMode): Line {
  switch (event.kind) {
    case 'condition':
      return conditionLine(event);
    case 'taint':
      return makeRoomTaintLine(event);
    case 'plan-applied':
      return appliedLine(event);
    case 'write':
      return writeLine(event);
    case 'forecast':
      return forecastLine(event);
    case 'oom-kill':
      return { level: 'warning', text: oomText(event) };
    case 'keep-free':
      return keepFreeLine(event, mode);
    case 'flood-limit':
      return { level: 'info', text: floodLimitEventText(event) };
    case 'protection-failed':
      return protectionLine(event);
    case 'reclaim':
      return reclaimLine(event);
    case 'ladder':
      return preEvictionReclaimLine(event);
    case 'stuck':
      return stuckLine(event);
    case 'drift':
      return driftLine(event);
    case 'evicting':
      return evictingLine(event);
    case 'eviction':
      return evictionLine(event);
    case 'unresumed-eviction':
      return unresumedLine(event);
    case 'pod-ended':
      return { level: 'debug', text: `${podName(event.pod)} has ended` };
    case 'no-eviction':
      return withheldLine(event);
    case 'start':
      return startLine(event, mode);
    case 'standing':
      return evictionModeLine(event);
    case 'reload':
      return reloadLine(event);
    case 'machine':
      return {
        level: 'notice',
        text: `the machine has changed: ${event.changes.map(changeText).join('; ')}`,
      };
    case 'trouble':
      return failureLine(event);
    case 'stop':
      return { level: 'info', text: stopText(event) };
  }
}

function forecastLine(event: EventOf<'forecast'>): Line {
  return { level: event.over ? 'notice' : 'warning', text: noticeText(event) };
}

function protectionLine(event: EventOf<'protection-failed'>): Line {
  const text = protectionText({ state: 'fails', containers: [event], reason: event.reason });
  return { level: 'warning', text: `protection ${text}` };
}

function keepFreeLine(
  { state, bytes = 0n, because = '', limitsFloods }: EventOf<'keep-free'>,
  mode: AgentMode,
): Line {
  if (state === 'stopped')
    return {
      level: 'notice',
      text: `memory ${mode === 'enforce' ? 'is no longer' : 'would not be'} kept free, because ${because}`,
    };
  const how = `reclaiming unprotected page cache${limitsFloods === true ? ' and limiting pods that flood it' : ''}`;
  const what = `up to ${humanBytes(bytes)} of memory free by ${how}, so that memory.low holds under the multi-generational LRU`;
  return { level: 'info', text: `${state === 'wanted' ? 'would keep' : 'keeping'} ${what}` };
}

type EventOf<K extends AgentEvent['kind']> = Extract<AgentEvent, { kind: K }>;

function startLine({ version, pid, host, summary, watched = [] }: EventOf<'start'>, mode: AgentMode): Line {
  const { profile, ...machine } = host;
  const facts = Object.entries(machine)
    .filter(([, fact]) => ['string', 'number', 'bigint', 'boolean'].includes(typeof fact))
    .map(([name, fact]) => factText(name, fact));
  return {
    level: 'info',
    text: `nodeqos ${version} starts (${mode}, PID ${pid}${typeof profile === 'string' ? `, profile ${profile}` : ''})`,
    details: [
      ...(summary === undefined ? [] : summaryLines(summary)),
      ...(facts.length === 0 ? [] : [`node: ${facts.join(', ')}`]),
      ...(watched.length === 0 ? [] : [`watching ${watched.join(', ')}`]),
    ],
  };
}

const VALUES_AT_STOP = {
  kept: 'some cgroup values stay changed, and nodeqos reset restores the originals',
  unrecorded: 'some cgroup values stay changed, and the journal with their originals could not be saved',
  restored: 'the original cgroup values are restored',
  none: 'this run leaves no cgroup value changed',
} as const;

function stopText({ reason, values }: EventOf<'stop'>): string {
  return `nodeqos is stopping: ${reason}${values === undefined ? '' : `; ${VALUES_AT_STOP[values]}`}`;
}

/** Formats a fact about the host. The suffix of its name (`Bytes` or `Ms`) gives the unit. */
function factText(name: string, fact: unknown): string {
  const isNumber = typeof fact === 'number' || typeof fact === 'bigint';
  if (isNumber && name.endsWith('Bytes')) return `${name.replace(/Bytes$/, '')} ${humanBytes(BigInt(fact))}`;
  if (isNumber && name.endsWith('Ms')) return `${name.replace(/Ms$/, '')} ${humanDuration(Number(fact))}`;
  return `${name} ${String(fact)}`;
}

function evictionModeLine(event: EventOf<'standing'>): Line {
  const isAsAsked =
    (event.evictions === 'on' || event.isUnwanted === true) && event.taints?.evictions !== 'dry';
  const level = isAsAsked ? 'notice' : 'warning';
  return { level, text: evictionModeText(event, event.setup) };
}

function changeText({ fact, from, to }: EventOf<'machine'>['changes'][number]): string {
  if (fact === 'cgroupDriver') return `the cgroup driver is ${to}, and was ${from}`;
  const what = fact === 'memoryCapacityBytes' ? 'memory' : 'swap';
  return `it has ${humanBytes(to)} of ${what}${from === null ? '' : `, and had ${humanBytes(from)}`}`;
}

function reloadLine({ ok, changes, error }: EventOf<'reload'>): Line {
  if (!ok) {
    const why = error ?? changes.join('; ');
    return {
      level: 'error',
      isFailure: true,
      text: `configuration rejected, the previous one remains in effect: ${why}`,
    };
  }
  const text =
    changes.length === 0
      ? 'configuration reloaded; nothing changed'
      : `configuration reloaded: ${changes.join('; ')}`;
  return { level: 'info', text };
}

function conditionLine({ type, status, signals }: EventOf<'condition'>): Line {
  if (!status) return { level: 'notice', text: `${type} is False` };
  const because = signals.length === 0 ? '' : ` (${signals.join(', ')})`;
  return { level: 'warning', text: `${type} is True${because}` };
}

function appliedLine({ written, failed, wanted }: EventOf<'plan-applied'>): Line {
  const parts = [
    ...(written > 0 || (failed === 0 && wanted === 0) ? [`${written} written`] : []),
    ...(failed > 0 ? [`${failed} failed`] : []),
    ...(wanted > 0 ? [`${wanted} would be written`] : []),
  ];
  // A single write has its own line.
  const level = written === 1 && wanted === 0 ? 'debug' : 'info';
  return { level: failed > 0 ? 'warning' : level, text: `Memory QoS values: ${parts.join(', ')}` };
}

/** The log names pods and containers; the audit record has the cgroup path. */
function nameOf({ pod, container, cgroup }: LimitOwner & { readonly cgroup: string }): string {
  if (pod === null) return cgroup === '' ? '/' : cgroup;
  return container === null ? pod : `${pod}, container ${container}`;
}

function writeLine(event: EventOf<'write'>): Line {
  const { file, from, to, reason, outcome, error } = event;
  const change = `${file} of ${nameOf(event)}: ${from === null ? 'unknown ' : ''}${limitChangeText(file, from, to)}`;
  const level = event.isAdjustment === true ? 'debug' : 'info';
  switch (outcome) {
    case 'written':
      return { level, text: `wrote ${change}${writerText(event)} (${reason})` };
    case 'wanted':
      return { level, text: `would write ${change} (${reason})` };
    case 'vanished':
      return { level: 'debug', text: `${change} skipped: the cgroup is gone` };
    case 'failed':
      return { level: 'error', isFailure: true, text: `${change} failed: ${error ?? 'unknown error'}` };
  }
}

function writerText({ writer, because }: EventOf<'write'>): string {
  if (because !== undefined) return `, directly, since ${because}`;
  return writer === 'systemd' ? ' through systemd' : '';
}

function driftLine(event: EventOf<'drift'>): Line {
  const { file, wrote, found, reset } = event;
  if (reset === undefined) return { level: 'warning', text: driftText(event) };
  const { likelyWriter, count = 1 } = reset;
  const to = `to ${limitValueText(file, found)}`;
  const what =
    count === 1 ? `from ${limitValueText(file, wrote)} ${to}` : `${to} ${count} times since the last report`;
  return {
    level: 'info',
    text: `${file} of ${nameOf(event)} was reset ${what}, likely by ${likelyWriter}; every reset is repaired, and reported at most once an hour`,
  };
}

function driftText(event: EventOf<'drift'>): string {
  const { file, wrote, found, leftAlone } = event;
  const change = `drift in ${file} of ${nameOf(event)}: wrote ${limitValueText(file, wrote)}, found ${otherValueText(file, wrote, found)}`;
  if (leftAlone === undefined) return change;
  return `${change}; repairs are paused for ${humanDuration(leftAlone.forMs)}, likely written by ${leftAlone.likelyWriter}`;
}

/** The line for a withheld eviction. Waiting for an earlier eviction to free memory is normal, so it is not a warning. */
function withheldLine(event: EventOf<'no-eviction'>): Line {
  if (!('taint' in event) && event.waitsFor === 'release')
    return { level: 'info', text: `no further eviction for ${event.signal}: ${event.why}` };
  const level = 'waitsFor' in event && event.waitsFor === 'peer' ? 'debug' : 'warning';
  return { level, text: withheldText(event) };
}

function withheldText(event: EventOf<'no-eviction'>): string {
  return 'taint' in event
    ? `${podName(event.pod)} is not evicted for the taint ${taintText(event.taint)}: ${event.why}`
    : `${event.pod === undefined ? 'no eviction' : `${event.pod} is not evicted`} for ${event.signal}: ${event.why}`;
}

/** A retried eviction gets an audit record, but is logged only at debug level. */
function evictingLine({ order, evictor, insteadOf }: EventOf<'evicting'>): Line {
  const text = `evicting ${orderText(order)}`;
  return insteadOf === undefined
    ? { level: order.retry === undefined ? 'notice' : 'debug', text }
    : {
        level: 'warning',
        text: `${text}. The evictor ${evictor} is used, since ${insteadOf} is unreachable`,
      };
}

function evictionLine(event: EventOf<'eviction'>): Line {
  const { freezeReport, warnings = [] } = event;
  const { level, text } = outcomeLine(event);
  const clauses = [
    ...(event.isBudgetOverridden === true ? [budgetOverriddenText(event.unconfirmed === undefined)] : []),
    ...(freezeReport === undefined ? [] : freezeClauses(freezeReport, event.order)),
    ...warnings,
  ];
  const isRaised = clauses.length > 0 && (level === 'debug' || (level === 'notice' && warnings.length > 0));
  return { level: isRaised ? 'warning' : level, text: [text, ...clauses].join('; ') };
}

const KILLS: Readonly<Record<Kill['because'], string>> = {
  'running-out': 'because memory was nearly exhausted or had dropped sharply',
  'grace-cut': 'to cut its longer grace period short',
  overdue: 'because the kubelet had not terminated it',
};

function freezeClauses(
  { frozenMs, killed, alsoFrozen }: FreezeReport,
  { roomFor }: EvictionOrder,
): readonly string[] {
  return [
    ...(frozenMs === undefined ? [] : [`it was frozen for ${humanDuration(frozenMs)}`]),
    ...(killed === undefined ? [] : [`nodeqos killed its containers ${KILLS[killed.because]}`]),
    ...alsoFrozen.map(
      (one) =>
        `${podName(one.pod)} ${one.pod.uid === roomFor?.pod.uid ? 'was meanwhile' : 'was growing too, and was'} frozen for ${humanDuration(one.frozenMs)}`,
    ),
  ];
}

/** Dry-run frees nothing, so it never reports the further pods that a real run would evict. This sentence warns of them. */
const NOT_ENOUGH = 'This pod alone would not be enough, so more pods could follow';

function dryRunText(order: EvictionOrder): string {
  return [
    `would evict ${orderText(order)}`,
    ...(order.isNotEnough === true ? [NOT_ENOUGH] : []),
    ...(order.imagesFirst === true ? [IMAGES_FIRST] : []),
  ].join('. ');
}

function outcomeLine({
  order,
  evictor,
  outcome,
  unconfirmed,
  graceGrantedMs,
  tookMs,
  isHandedOver,
  isFallback,
  isOomKilled,
  freezeReport,
}: EventOf<'eviction'>): Line {
  const name = podName(order.pod);
  if (isHandedOver === true) {
    return {
      level: 'notice',
      text: `the eviction of ${name} stays pending; the next run of nodeqos continues it`,
    };
  }
  switch (outcome.kind) {
    case 'gone': {
      if (outcome.wasAlreadyDeleted === true)
        return {
          level: 'notice',
          text: `${name} was already deleted, so the API server had nothing to evict`,
        };
      const grace = freezeReport === undefined ? graceText(order, graceGrantedMs) : '';
      const gone = `gone after ${humanDuration(tookMs)}${grace} (evictor ${evictor})`;
      if (isOomKilled === true)
        return {
          level: 'warning',
          text: `the kernel's OOM killer killed ${name} before its eviction completed: ${gone}`,
        };
      return unconfirmed === undefined
        ? { level: 'notice', text: `evicted ${name}: ${gone}` }
        : {
            level: 'notice',
            text: `${name} ${unconfirmedEnding(unconfirmed.ownReason)} (evictor ${evictor})`,
          };
    }
    case 'dry-run':
      return {
        level: 'notice',
        text: dryRunText(order),
      };
    case 'still-there':
      return {
        level: 'error',
        text: `${stillRunningText(name, unconfirmed)}: ${withoutFullStop(outcome.why)} (evictor ${evictor})`,
      };
    case 'unreachable':
      if (outcome.wasAccepted === true)
        return {
          level: 'warning',
          text: `it is not known whether ${name} has terminated: ${withoutFullStop(outcome.why)} (evictor ${evictor})`,
        };
      // Debug level is usually enough, since the outage is logged separately as a failure of the component `evictor`.
      return {
        level: isFallback === true ? 'error' : 'debug',
        text: `cannot evict ${name}: ${withoutFullStop(outcome.why)}${unconfirmed === undefined ? '' : `; ${EFFECT_NOT_KNOWN}`} (evictor ${evictor})`,
      };
    case 'refused':
      return {
        level: order.retry?.lastError === outcome.why ? 'debug' : 'error',
        text: `${name} was not evicted: ${withoutFullStop(outcome.why)} (evictor ${evictor})`,
      };
  }
}

function stillRunningText(name: string, unconfirmed: Unconfirmed | undefined): string {
  return unconfirmed === undefined
    ? `${name} is still running after its eviction`
    : `${name} is still running, and ${EFFECT_NOT_KNOWN}`;
}

function unresumedLine({ pod, outcome, unconfirmed }: EventOf<'unresumed-eviction'>): Line {
  const name = podName(pod);
  if (!('why' in outcome)) {
    const ending =
      unconfirmed === undefined
        ? 'has terminated; an earlier run of nodeqos had evicted it'
        : `${unconfirmedEnding(unconfirmed.ownReason)}; an earlier run of nodeqos had chosen it`;
    return { level: 'notice', text: `${name} ${ending}` };
  }
  return outcome.kind === 'still-there'
    ? { level: 'error', text: `${stillRunningText(name, unconfirmed)}: ${outcome.why}` }
    : { level: 'notice', text: `${name} was not evicted: ${outcome.why}` };
}

function graceText({ trigger, gracePeriodSeconds }: EvictionOrder, grantedMs = Infinity): string {
  if (trigger.kind !== 'threshold' || grantedMs >= gracePeriodSeconds * 1000) return '';
  return grantedMs === 0
    ? ', with no grace period because memory was nearly exhausted or had dropped sharply'
    : `, with its grace period cut to ${humanDuration(grantedMs)} because available memory kept falling`;
}

function makeRoomTaintLine(event: EventOf<'taint'>): Line {
  if (event.outcome === 'set') return { level: 'notice', text: makeRoomTaintText(event) };
  if (event.outcome === 'ended')
    return { level: 'notice', text: 'the Node is no longer tainted to keep room free' };
  return {
    level: 'warning',
    text: `nodeqos may not taint the Node, so a replacement can take the room that an eviction makes: ${withoutFullStop(event.error)}. Use credentials that may, or set api.taints: false`,
  };
}

function failureLine({ part, sentence, over }: EventOf<'trouble'>): Line {
  if (over) {
    const now = RECOVERY.get(part) ?? `${part}: recovered`;
    return { level: 'notice', isFailure: true, text: `${now} (was: ${sentence})` };
  }
  return { level: SEVERITY.get(part) ?? 'error', isFailure: true, text: `${part}: ${sentence}` };
}

/**
 * The log level of each component's failure; the default is `error`. Without statistics or pods the agent is blind, but without the
 * native module or the service manager it is only degraded.
 */
const SEVERITY: ReadonlyMap<AgentComponent, LineLevel> = new Map([
  ['blindness', 'crit'],
  ['pods', 'crit'],
  ['statistics', 'crit'],
  // Each paused repair has been logged already.
  ['drift', 'debug'],
  ['events', 'warning'],
  ['kubelet', 'warning'],
  ['native', 'warning'],
  ['node', 'warning'],
  ['notify', 'warning'],
  ['plan', 'warning'],
  // The eviction's outcome has been logged already.
  ['refusals', 'debug'],
  ['stop-file', 'warning'],
  ['unlisted', 'warning'],
  ['verdict', 'warning'],
]);

/** The recovery message of each component for which "recovered" would be misleading. */
const RECOVERY: ReadonlyMap<AgentComponent, string> = new Map([
  ['blindness', 'no longer blind'],
  ['drift', 'all repairs have resumed'],
  ['evictor', 'no eviction is waiting for the API server or the runtime any more'],
  ['kubelet', "the kubelet's configuration agrees with its Node"],
  ['plan', 'the warnings about the planned limits have cleared'],
  ['protection', 'the planned protection is no longer missing'],
  ['refusals', 'no refused eviction is outstanding any more'],
  ['stop-file', 'the stop file is gone'],
  ['unlisted', 'every pod on the node is in the list'],
]);
