import { ifGiven, type NodeArguments } from '#agent/cli/parse-params.ts';
import { type EvictionReport, evictionReport } from '#agent/decide/explain/eviction-report.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { loadNodeqosSettings } from '#agent/inputs/configuration.ts';
import type { LoadContext, NodeParams } from '#agent/inputs/params.ts';
import { hostPath, loadRoot } from '#agent/inputs/root.ts';
import type { Io } from '#agent/io.ts';
import type { RecordedEviction } from '#agent/model/recorded-eviction.ts';
import { HOST_PATHS } from '#agent/observe/files/input-file.ts';
import { reportHtml } from '#agent/report/owner/report-html.ts';
import { reportText } from '#agent/report/owner/report-text.ts';
import { instantOf } from '#agent/text/instant.ts';
import { nearNames } from '#agent/text/near-names.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { type LoadedNode, loadNode } from '#agent/tools/shared/load-node.ts';
import { nodeParams } from '#agent/tools/shared/options.ts';
import { type OutputFormat, printDocument } from '#agent/tools/shared/print.ts';
import { API_VERSION } from '#config/api-version.ts';
import { type AuditPast, readAuditPast } from './audit-evictions.ts';
import { type PodHistory, podHistory } from './pod-past.ts';

interface EvictionArguments extends NodeArguments {
  readonly auditLog: string | undefined;
  readonly at: string | undefined;
  readonly output: OutputFormat | 'html';
}

/** `nodeqos explain --evicted`. Throws Failure. */
export async function printEvictionReport(pod: string, args: EvictionArguments, io: Io): Promise<void> {
  const { auditLog, at, output } = args;
  const report = await explainEviction(
    { ...nodeParams(args), pod, auditLog, untilMs: ifGiven(at, untilMsOf) },
    io,
  );
  if ('phase' in report) printHistory(report, output, io);
  else if (output === 'html') io.out(reportHtml(report));
  else
    printDocument(io, output, { apiVersion: API_VERSION, kind: 'EvictionReport', ...report }, () =>
      reportText(report),
    );
}

/** Prints the report that tells a pod's owner how the pod ended. If it was not evicted, the report says only what happened. */
export function printHistory(history: PodHistory, output: EvictionArguments['output'], io: Io): void {
  const { pod, phase, sentences } = history;
  const report = history.report ?? {
    title: phase === null ? `${pod}, as far as it is on record` : `${pod} has ended: ${phase}`,
    happened: sentences.length > 0 ? sentences : ['Its status gives no reason and no failed container.'],
    advice: [],
    numbers: [],
    rankingRule: '',
    considered: [],
  };
  if (output === 'html') io.out(reportHtml(report));
  else
    printDocument(io, output, { apiVersion: API_VERSION, kind: 'PodHistory', ...history }, () =>
      reportText(report),
    );
}

/** A time without fractional seconds, as in an Event, includes that whole second. */
function untilMsOf(text: string): number {
  const instant = instantOf(text);
  if (instant === undefined)
    throw new Failure(EXIT.usage, `--at ${text}: give a time such as 2026-03-01T03:10:00Z`);
  return Number(instant / 1_000_000n) + (text.includes('.') ? 0 : 999);
}

interface EvictionParams extends NodeParams {
  /** `namespace/name`. */
  readonly pod: string;
  readonly auditLog: string | undefined;
  /** Evictions that began later are ignored. */
  readonly untilMs: number | undefined;
}

type ExplainedEviction = EvictionReport & { readonly eviction: RecordedEviction };

/**
 * `nodeqos explain --evicted`: the report of a pod's latest eviction by nodeqos, or else what ended the pod. Throws Failure;
 * 65 if neither is known.
 */
async function explainEviction(
  params: EvictionParams,
  context: LoadContext,
): Promise<ExplainedEviction | PodHistory> {
  let recorded: AuditPast | undefined;
  try {
    const log = params.auditLog ?? (await configuredLog(params));
    recorded = await readAuditPast(log, params.pod);
    return lastEviction(params, log, recorded, context);
  } catch (error) {
    const isAboutOptions =
      params.untilMs !== undefined || (params.auditLog !== undefined && recorded === undefined);
    if (!(error instanceof Failure) || isAboutOptions) throw error;
    const node = await listedNode(params, context);
    const history = await podHistory(params.pod, { node, params, recorded }, context);
    // If a pod of this name is still active, only an Event can show that an earlier pod of the same name was ended.
    const isActive = node?.pods.some((one) => podName(one) === params.pod) === true;
    const hasEnded =
      !isActive || history?.happened.events.some(({ reason }) => reason !== 'OOMKilled') === true;
    if (history === undefined || !hasEnded) throw error;
    return history;
  }
}

/** undefined if the node cannot be loaded, as on a laptop with only a copy of the audit log. */
async function listedNode(params: NodeParams, context: LoadContext): Promise<LoadedNode | undefined> {
  try {
    return await loadNode(
      params,
      { pods: 'optional', cgroups: 'unless-summary', withFinishedPods: true },
      context,
    );
  } catch (error) {
    if (error instanceof Failure && params.cluster === undefined) return undefined;
    throw error;
  }
}

function lastEviction(
  params: EvictionParams,
  log: string,
  { evictions, otherPods, unreadable }: AuditPast,
  context: LoadContext,
): ExplainedEviction {
  const { pod, untilMs = Number.POSITIVE_INFINITY } = params;
  if (unreadable.length > 0)
    context.warn(`damaged eviction records were skipped: ${truncatedList(unreadable)}`);
  const last = evictions.findLast(({ time }) => Date.parse(time) <= untilMs);
  const eviction = last && params.untilMs === undefined ? firstOfRepeatedEvictions(last, evictions) : last;
  const otherTimes = truncatedList(
    evictions.flatMap((one) => (one.time === eviction?.time ? [] : [one.time])).reverse(),
  );
  if (eviction === undefined) {
    const hint =
      otherTimes === '' ? `; ${othersHint(pod, otherPods)}` : ` by that time, only at ${otherTimes}`;
    throw new Failure(EXIT.badData, `${HOST_PATHS.nameOf(log)} has no eviction of ${pod}${hint}`);
  }
  if (otherTimes !== '' && params.untilMs === undefined)
    context.warn(`${pod} also has evictions at ${otherTimes}; choose one with --at TIME`);
  return { ...evictionReport(eviction, params.pods.nodeName), eviction };
}

/**
 * If a pod was evicted through the API more than once for the same type of threshold, returns the first record with the last
 * outcome. The later evictions saw a pod that was already terminating, so their figures say nothing about its size.
 */
function firstOfRepeatedEvictions(
  last: RecordedEviction,
  evictions: readonly RecordedEviction[],
): RecordedEviction {
  const first = evictions.find(
    ({ uid, evictor, cause, outcome = 'gone' }) =>
      uid === last.uid &&
      evictor === 'api' &&
      ['gone', 'still-there'].includes(outcome) &&
      'threshold' in cause &&
      'threshold' in last.cause &&
      cause.threshold.type === last.cause.threshold.type,
  );
  const { outcome, why, unconfirmed, ownReason } = last;
  return first === undefined ? last : { ...first, outcome, why, unconfirmed, ownReason };
}

function othersHint(pod: string, others: readonly string[]): string {
  if (others.length === 0) return "it has none at all, so check that it is the audit log of the pod's node";
  const near = nearNames(pod, others);
  return near.length > 0
    ? `did you mean ${near.join(' or ')}?`
    : `the most recently evicted pods are ${truncatedList(others)}`;
}

async function configuredLog({ location, files }: NodeParams): Promise<string> {
  const root = location && (await loadRoot(location));
  if (root === undefined || root.capture !== undefined) {
    throw new Failure(
      EXIT.usage,
      'evictions are recorded only on their node; run this there, or give a copy of its audit.jsonl as --audit-log FILE',
    );
  }
  const { audit, stateDir } = loadNodeqosSettings(files, root);
  return audit.file ?? hostPath(root, `${stateDir}/audit.jsonl`);
}
