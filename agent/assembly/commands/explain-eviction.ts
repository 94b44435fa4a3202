import { type EvictionReport, evictionReport } from '../../decide/explain/eviction-report.ts';
import { EXIT, Failure } from '../../exit.ts';
import { loadNodeqosSettings } from '../../inputs/configuration.ts';
import { type LoadedNode, loadNode } from '../../inputs/load-node.ts';
import type { LoadContext, NodeQuestion } from '../../inputs/question.ts';
import { hostPath, loadRoot } from '../../inputs/root.ts';
import type { RecordedEviction } from '../../model/recorded-eviction.ts';
import { type AuditPast, readAuditPast } from '../../observe/audit/audit-evictions.ts';
import { HOST_PATHS } from '../../observe/files/input-file.ts';
import { nearNames } from '../../text/near-names.ts';
import { truncatedList } from '../../text/sentences.ts';
import { type PodHistory, podHistory } from './pod-past.ts';

interface EvictionQuestion extends NodeQuestion {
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
export async function explainEviction(
  question: EvictionQuestion,
  context: LoadContext,
): Promise<ExplainedEviction | PodHistory> {
  let recorded: AuditPast | undefined;
  try {
    const log = question.auditLog ?? (await configuredLog(question));
    recorded = await readAuditPast(log, question.pod);
    return lastEviction(question, log, recorded, context);
  } catch (error) {
    const isAboutOptions =
      question.untilMs !== undefined || (question.auditLog !== undefined && recorded === undefined);
    if (!(error instanceof Failure) || isAboutOptions) throw error;
    const node = await listedNode(question, context);
    const history = await podHistory(question.pod, { node, question, recorded }, context);
    if (history === undefined) throw error;
    return history;
  }
}

/** undefined if it cannot be loaded, as on a laptop with only a copy of the audit log. */
async function listedNode(question: NodeQuestion, context: LoadContext): Promise<LoadedNode | undefined> {
  try {
    return await loadNode(question, { pods: 'optional', cgroups: 'unless-summary' }, context);
  } catch (error) {
    if (error instanceof Failure && question.cluster === undefined) return undefined;
    throw error;
  }
}

function lastEviction(
  question: EvictionQuestion,
  log: string,
  { evictions, otherPods, unreadable }: AuditPast,
  context: LoadContext,
): ExplainedEviction {
  const { pod, untilMs = Number.POSITIVE_INFINITY } = question;
  if (unreadable.length > 0)
    context.warn(`damaged eviction records were skipped: ${truncatedList(unreadable)}`);
  const eviction = evictions.findLast(({ time }) => Date.parse(time) <= untilMs);
  const otherTimes = truncatedList(
    evictions.flatMap((one) => (one === eviction ? [] : [one.time])).reverse(),
  );
  if (eviction === undefined) {
    const hint =
      otherTimes === '' ? `; ${othersHint(pod, otherPods)}` : ` by that time, only at ${otherTimes}`;
    throw new Failure(EXIT.badData, `${HOST_PATHS.nameOf(log)} has no eviction of ${pod}${hint}`);
  }
  if (otherTimes !== '')
    context.warn(`${pod} also has evictions at ${otherTimes}; choose one with --at TIME`);
  return { ...evictionReport(eviction, question.pods.nodeName), eviction };
}

function othersHint(pod: string, others: readonly string[]): string {
  if (others.length === 0) return "it has none at all, so check that it is the audit log of the pod's node";
  const near = nearNames(pod, others);
  return near.length > 0
    ? `perhaps ${near.join(' or ')} is meant`
    : `the latest are of ${truncatedList(others)}`;
}

async function configuredLog({ location, files }: NodeQuestion): Promise<string> {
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
