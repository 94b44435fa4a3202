import { evictionReport, evictionVerdict } from '#agent/decide/explain/eviction-report.ts';
import {
  memoryPressureClauses,
  oomFigureSentences,
  quotedMessage,
  timesText,
} from '#agent/decide/explain/oom-figures.ts';
import { withStatusLimits } from '#agent/decide/memory-qos/limits-in-force.ts';
import { kubeletEviction } from '#agent/decide/pods/kubelet-eviction.ts';
import { oomExit } from '#agent/decide/pods/pod.ts';
import { memoryLimitBytes, podMemoryLimitBytes } from '#agent/decide/pods/resources.ts';
import type { Container, Pod } from '#agent/model/pod.ts';
import type { ContainerExit, Disruption } from '#agent/model/pod-status.ts';
import type {
  RecordedEviction,
  RecordedOomKill,
  RecordedPodEnd,
  RecordedStall,
} from '#agent/model/recorded-eviction.ts';
import { counted, humanBytes, humanDuration } from '#agent/text/human.ts';
import { byNumber } from '#agent/text/ordered-by.ts';
import { listed } from '#agent/text/sentences.ts';
import { podEndText } from '#agent/text/unconfirmed-eviction.ts';
import { bystanderLines } from './bystander.ts';
import type { ContainerPressureCounters, PodPast } from './pod-past.ts';

/**
 * An audit record and a container exit this close together are the same kill. The agent sees a kill within a tick of the runtime,
 * and the extra time allows for a stalling node.
 */
const SAME_KILL_MS = 30_000;
/** 128 + SIGKILL. If a container with an OOM kill exits with another code, the killed process was not its main one. */
const KILLED_EXIT_CODE = 137;
/** One group kill can be counted in two consecutive ticks, so records this close together are the same kill. */
const SAME_GROUP_MS = 1500;

/** The disruption, and the containers' restarts and exits, from a pod's status. */
export function statusPast(pod: Pod | undefined): Pick<PodPast, 'disruption' | 'containers'> {
  return {
    disruption: pod?.disruption ?? null,
    containers: (pod?.containers ?? []).flatMap(({ name, past }) =>
      past === undefined ? [] : { name, ...past },
    ),
  };
}

/** One paragraph for each thing that happened to a pod; empty if nothing did. `pod` is undefined if the pod is gone. */
export function happenedLines(pod: Pod | undefined, past: PodPast): readonly string[] {
  const { disruption, evictions, oomKills, stalls, podEnd, strain, events } = past;
  const eviction = evictions.at(-1);
  const containers = pod?.containers.map(({ name }) => name) ?? [];
  // If the pod is gone, take its UID from the latest record with that name.
  const latest = [...evictions, ...oomKills, ...(podEnd === undefined ? [] : [podEnd])]
    .toSorted(byNumber(({ time }) => Date.parse(time)))
    .at(-1);
  const subject = { pod, uid: pod === undefined ? (latest?.uid ?? undefined) : pod.uid };
  const killed = new Set([...containers, ...oomKills.map(({ container }) => container)]);
  return [
    ...(disruption === null ? [] : [disruptionLine(disruption)]),
    ...(eviction === undefined ? [] : evictionLines(eviction, subject)),
    ...(podEnd === undefined || disruption !== null ? [] : [podEndLine(podEnd, subject)]),
    ...[...killed].flatMap((name) => oomParagraph(name, subject, past)),
    ...strain.flatMap((one) => countedKillLine(one, pod, oomKills)),
    ...past.containers.flatMap(restartLine),
    ...strain.flatMap(strainLine),
    ...stallLine(stalls),
    ...events.map(
      ({ time, reason, message }) => `Event ${reason} at ${clockText(time)}: ${quotedMessage(message)}.`,
    ),
  ];
}

/** Formats a time like `2026-03-01 03:10:00 UTC`. */
export function clockText(time: string): string {
  const date = new Date(time);
  return Number.isNaN(date.getTime()) ? time : date.toISOString().replace('T', ' ').replace(/\..*/, ' UTC');
}

function atText(time: string | undefined): string {
  return time === undefined ? '' : ` at ${clockText(time)}`;
}

/** The opening of the sentence for each `status.reason`, or reason of the condition DisruptionTarget, other than an eviction. */
const DISRUPTIONS: ReadonlyMap<string, string> = new Map([
  ['TerminationByKubelet', 'The kubelet ended it'],
  ['Preempting', 'The kubelet terminated it to admit a critical pod'],
  ['PreemptionByScheduler', 'The scheduler preempted it'],
  ['DeletionByTaintManager', 'It was deleted for a NoExecute taint'],
  ['EvictionByEvictionAPI', 'It was evicted through the Eviction API'],
]);

function disruptionLine(disruption: Disruption): string {
  const { reason, message, time } = disruption;
  const eviction = kubeletEviction({ disruption });
  const what =
    eviction === undefined
      ? (DISRUPTIONS.get(reason) ?? `It was terminated with the reason ${reason}`)
      : `The kubelet ${eviction.kind === 'rejected' ? 'did not admit' : 'evicted'} it`;
  return `${what}${atText(time)}${message === undefined ? '' : `: ${quotedMessage(message)}`}.`;
}

/** The pod that is explained; only its UID if it is gone. */
interface Subject {
  readonly pod: Pod | undefined;
  readonly uid: string | undefined;
}

/** Whether a record is about an earlier pod of the same name, as happens when a StatefulSet replaces a pod. */
function isOfEarlierPod(
  { uid }: { readonly uid: string | null },
  subject: Pick<Pod, 'uid'> | undefined,
): boolean {
  return uid !== null && subject?.uid !== undefined && uid !== subject.uid;
}

function evictionLines(eviction: RecordedEviction, explained: Subject): readonly string[] {
  const subject = isOfEarlierPod(eviction, explained) ? 'An earlier pod of this name' : 'It';
  const { happened, advice } = evictionReport(eviction);
  const change = advice
    .slice(0, 1)
    .map(({ title }) => `What to change: ${title}; --evicted gives the whole report.`);
  return [`${subject} ${evictionVerdict(eviction)}${atText(eviction.time)}.`, ...happened, ...change];
}

function podEndLine(end: RecordedPodEnd, explained: Subject): string {
  const subject = isOfEarlierPod(end, explained) ? 'an earlier pod of this name' : 'it';
  return `At ${clockText(end.time)}: ${subject} ${podEndText(end)}.`;
}

/** Describes a container's last OOM kill from the audit log, or from the status if that has a later one. */
function oomParagraph(name: string | null, subject: Subject, past: PodPast): readonly string[] {
  const { pod } = subject;
  const records = distinctKills(past.oomKills.filter(({ container }) => container === name));
  const record = records.at(-1);
  const container = pod?.containers.find((one) => one.name === name);
  const exit = container && oomExit(container);
  if (record !== undefined && !isLaterKill(exit, record)) {
    const opening = recordedKillSentence(record, exit, subject);
    return [
      [
        opening,
        ...oomFigureSentences(record),
        ...bystanderLines(record, isOfEarlierPod(record, subject) ? undefined : container),
        ...earlierKills(records.slice(0, -1), subject),
      ].join(' '),
    ];
  }
  if (exit === undefined || container === undefined || pod === undefined) return [];
  return [[...statusLines(exit, container.name, pod), ...earlierKills(records, subject)].join(' ')];
}

/** NaN if the status does not say when the container exited. */
function exitDelayMs(exit: ContainerExit, record: RecordedOomKill): number {
  return Date.parse(exit.finishedAt ?? '') - Date.parse(record.time);
}

function isLaterKill(exit: ContainerExit | undefined, record: RecordedOomKill): boolean {
  return exit !== undefined && exitDelayMs(exit, record) > SAME_KILL_MS && !mainProcessSurvived(exit, record);
}

/** Whether the kill happened during the run that ended with `exit`, and the container's main process survived it. */
function mainProcessSurvived(exit: ContainerExit | undefined, record: RecordedOomKill): boolean {
  return (
    exit?.reason === 'OOMKilled' &&
    exit.exitCode !== KILLED_EXIT_CODE &&
    exitDelayMs(exit, record) >= -SAME_KILL_MS &&
    Date.parse(record.time) >= Date.parse(exit.startedAt ?? '')
  );
}

function recordedKillSentence(
  record: RecordedOomKill,
  exit: ContainerExit | undefined,
  explained: Subject,
): string {
  const { container: name, limit } = record;
  const isOneProcess = mainProcessSurvived(exit, record) || limit?.of === 'inner';
  const subject =
    name === null
      ? 'A process of the pod'
      : `${isOneProcess ? 'A process of container' : 'Container'} ${name}`;
  const whose = isOfEarlierPod(record, explained) ? ' in an earlier pod of this name' : '';
  const ran = exit !== undefined && Math.abs(exitDelayMs(exit, record)) <= SAME_KILL_MS ? ranText(exit) : '';
  return `${subject} was OOM-killed${whose}${atText(record.time)}${ran}.`;
}

function statusLines(exit: ContainerExit, name: string, pod: Pod): readonly string[] {
  if (exit.reason !== 'OOMKilled')
    return [
      `Container ${name} could not start${atText(exit.finishedAt)}: the runtime was OOM-killed while it set the container up.`,
      limitGuess(name, pod),
    ];
  const opening =
    exit.exitCode === KILLED_EXIT_CODE
      ? `Container ${name} was OOM-killed${exitText(exit)}.`
      : `A process of container ${name} was OOM-killed at some time before the container ended with exit code ${exit.exitCode}${exitText(exit)}.`;
  return [opening, limitGuess(name, pod)];
}

/** Reports the OOM kills that memory.events counts for a running container, unless the audit log has a record of one. */
function countedKillLine(
  { container, oomKills = 0n }: ContainerPressureCounters,
  pod: Pod | undefined,
  records: readonly RecordedOomKill[],
): readonly string[] {
  if (oomKills === 0n || records.some((one) => one.container === container && !isOfEarlierPod(one, pod)))
    return [];
  return [
    `Since container ${container} started, the kernel has OOM-killed ${counted(oomKills, 'process', 'processes')} in it; its memory.events says neither when nor at which limit.`,
  ];
}

function distinctKills(records: readonly RecordedOomKill[]): readonly RecordedOomKill[] {
  return records.filter(
    ({ time }, index) => !(Date.parse(time) - Date.parse(records[index - 1]?.time ?? '') < SAME_GROUP_MS),
  );
}

function earlierKills(records: readonly RecordedOomKill[], subject: Subject): readonly string[] {
  const sentence = (opening: string, kills: readonly RecordedOomKill[]): readonly string[] =>
    kills.length === 0
      ? []
      : [`${opening} ${timesText(kills.length)} before, last${atText(kills.at(-1)?.time)}.`];
  const ofEarlier = records.filter((one) => isOfEarlierPod(one, subject));
  return [
    ...sentence(
      'It had been OOM-killed',
      records.filter((one) => !ofEarlier.includes(one)),
    ),
    ...sentence('In earlier pods of this name, it had been OOM-killed', ofEarlier),
  ];
}

/** The status says OOMKilled for any OOM kill, so it does not show whether the container's limit or the node's was reached. */
function limitGuess(name: Container['name'], listedPod: Pod): string {
  const { pod } = withStatusLimits(listedPod);
  const container = pod.containers.find((one) => one.name === name);
  const [own, ofPod] = [container && memoryLimitBytes(container), podMemoryLimitBytes(pod)];
  const bytes = own ?? ofPod;
  if (bytes === null)
    return 'It has no memory limit, so the node, one of its NUMA nodes or its share for pods ran out of memory.';
  return `${own === null ? "Its pod's" : 'Its'} limit is ${humanBytes(bytes)}; the status does not say whether that was reached or the node ran out of memory.`;
}

function exitText(exit: ContainerExit): string {
  return `${atText(exit.finishedAt)}${ranText(exit)}`;
}

function ranText({ startedAt = '', finishedAt = '' }: ContainerExit): string {
  const ranMs = Date.parse(finishedAt) - Date.parse(startedAt);
  return ranMs > 0 ? `, after running for ${humanDuration(ranMs)}` : '';
}

function restartLine({
  name,
  restarts,
  exit,
  exitBefore,
  isBackingOff,
}: PodPast['containers'][number]): readonly string[] {
  const last = exit ?? exitBefore;
  // The kubelet reports ContainerStatusUnknown for containers that it has lost track of, as after an eviction.
  const isReportedElsewhere =
    last === undefined || last.reason === 'OOMKilled' || last.reason === 'ContainerStatusUnknown';
  const clauses = [
    ...(restarts > 0 ? [`has restarted ${timesText(restarts)}`] : []),
    ...(isBackingOff === true ? ['is waiting in CrashLoopBackOff'] : []),
    ...(isReportedElsewhere
      ? []
      : [`last ended with exit code ${last.exitCode}${reasonText(last)}${exitText(last)}`]),
  ];
  return clauses.length === 0 ? [] : [`Container ${name} ${listed(clauses)}.`];
}

function reasonText({ exitCode, reason }: ContainerExit): string {
  if (exitCode === KILLED_EXIT_CODE) return ' (SIGKILL, not reported as an OOM kill)';
  return reason === undefined || reason === 'Error' ? '' : ` (${reason})`;
}

function strainLine(strain: ContainerPressureCounters): readonly string[] {
  const { container, atHighBytes, stalledMs = 0, highEvents = 0n } = strain;
  // Every container has some stalls and refaults, so small amounts are not reported.
  if (highEvents === 0n && stalledMs < 1000) return [];
  const now = atHighBytes === undefined ? '' : ` It is at its memory.high of ${humanBytes(atHighBytes)} now.`;
  return [`Since it started, container ${container} ${listed(memoryPressureClauses(strain))}.${now}`];
}

function stallLine(stalls: readonly RecordedStall[]): readonly string[] {
  const last = stalls.at(-1);
  if (last === undefined) return [];
  const subject = last.container === null ? 'the pod' : `container ${last.container}`;
  const what = STALL_ACTIONS.get(last.action);
  return [
    `nodeqos last found ${subject} stuck under a memory.high of ${humanBytes(last.highBytes)}${atText(last.time)}${what === undefined ? '' : `, ${what}`}.`,
  ];
}

const STALL_ACTIONS: ReadonlyMap<string, string> = new Map([
  ['relax', 'and decided to raise it'],
  ['no-room', 'when the node had no room to raise it'],
  ['evict-first', 'and moved the pod up the eviction order'],
  ['at-limit', 'when it could be raised no further'],
  ['release', 'and decided to release it'],
]);
