import { type EvictionReport, evictionReport } from '../../decide/explain/eviction-report.ts';
import { EXIT, Failure } from '../../exit.ts';
import { loadNodeqosSettings } from '../../inputs/configuration.ts';
import type { LoadContext, NodeQuestion } from '../../inputs/question.ts';
import { hostPath, loadRoot } from '../../inputs/root.ts';
import type { RecordedEviction } from '../../model/recorded-eviction.ts';
import { readAuditEvictions } from '../../observe/audit/audit-evictions.ts';
import { HOST_PATHS } from '../../observe/files/input-file.ts';
import { nearNames } from '../../text/near-names.ts';
import { truncatedList } from '../../text/sentences.ts';

interface EvictionQuestion extends NodeQuestion {
  /** `namespace/name`. */
  readonly pod: string;
  readonly auditLog: string | undefined;
  /** Evictions that began later are ignored. */
  readonly untilMs: number | undefined;
}

/** `nodeqos explain --evicted`: the report of a pod's latest eviction. Throws Failure; 65 if it has none. */
export async function explainEviction(
  question: EvictionQuestion,
  context: LoadContext,
): Promise<EvictionReport & { readonly eviction: RecordedEviction }> {
  const { pod, untilMs = Number.POSITIVE_INFINITY } = question;
  const log = question.auditLog ?? (await configuredLog(question));
  const { evictions, otherPods, unreadable } = await readAuditEvictions(log, pod);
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
