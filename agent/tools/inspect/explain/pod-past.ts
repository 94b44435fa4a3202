import { statSync } from 'node:fs';
import { type EvictionReport, evictionReport } from '#agent/decide/explain/eviction-report.ts';
import { isFinished, podName, wasOomKilled } from '#agent/decide/pods/pod.ts';
import { Failure } from '#agent/exit.ts';
import type { ClusterAccess, LoadContext, NodeParams } from '#agent/inputs/params.ts';
import type { Pod } from '#agent/model/pod.ts';
import { readContainers } from '#agent/observe/sizing/read-sample.ts';
import { byNumber } from '#agent/text/ordered-by.ts';
import { stateDirectoryOf } from '#agent/tools/shared/first-tick.ts';
import { fetchPodEvents } from '#agent/tools/shared/from-cluster.ts';
import type { LoadedNode } from '#agent/tools/shared/load-node.ts';
import { textOf } from '#cgroup/tree/file-tree.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { processCgroup } from '#cgroup/tree/placement.ts';
import { parseJson } from '#config/text/document.ts';
import { asRecord, asString, isList, valueAt } from '#config/text/plain-value.ts';
import { readAuditPast } from './audit-evictions.ts';
import { happenedLines, statusPast } from './rules/happened.ts';
import { kubeletEvictionReport } from './rules/kubelet-eviction.ts';
import type {
  ContainerPressureCounters,
  PodEvent,
  PodPast,
  RecordedPast,
  RecordedPastWithWrites,
} from './rules/pod-past.ts';

/** Reclaim keeps a throttled container just below its memory.high. */
const AT_HIGH_PERCENT = 98n;
const NOTHING_RECORDED: RecordedPast = { evictions: [], oomKills: [], stalls: [] };

/** A pod that has finished or is gone; PodHistory without its envelope. */
export interface PodHistory {
  /** `namespace/name`. */
  readonly pod: string;
  /** null if the pod is no longer listed. */
  readonly phase: string | null;
  readonly happened: PodPast;
  readonly sentences: readonly string[];
  /** The report for the pod's owner, if the pod was evicted. It includes everything in `sentences`. */
  readonly report: EvictionReport | null;
}

interface PastSources {
  readonly node: LoadedNode | undefined;
  readonly params: NodeParams;
  readonly recorded?: RecordedPast;
}

/**
 * Collects the history of a pod name from the pod's status, the agent's audit log and the cluster's Events. A source that fails
 * causes only a warning.
 */
export async function readPodPast(
  name: string,
  pod: Pod | undefined,
  { node, params, recorded }: PastSources,
  context: LoadContext,
): Promise<PodPast> {
  const { evictions, oomKills, stalls, podEnd } = recorded ?? (await recordedPast(name, node, context));
  const events = await eventsOf(name, pod, params, context);
  const strain = pressureCountersOf(pod, node);
  return { ...statusPast(pod), evictions, oomKills, stalls, podEnd, strain, events };
}

function pressureCountersOf(
  pod: Pod | undefined,
  node: LoadedNode | undefined,
): readonly ContainerPressureCounters[] {
  if (pod === undefined || node?.root === undefined) return [];
  const sampled = { tree: node.root.cgroups, layout: node.layout, pageSizeBytes: node.machine.pageSizeBytes };
  return readContainers(sampled, [pod], 0).map(({ container, cgroup, latest }) => {
    const { currentBytes, stalledUs, refaultedBytes, highEvents } = latest;
    // The scope around crun's sub-cgroup may have a different memory.high.
    const highBytes = parseCounter(
      textOf(sampled.tree, `${processCgroup(sampled.tree, cgroup)}/memory.high`),
    );
    return {
      container: container.name,
      highEvents,
      atHighBytes:
        highBytes !== undefined && currentBytes * 100n >= highBytes * AT_HIGH_PERCENT ? highBytes : undefined,
      stalledMs: stalledUs === undefined ? undefined : Number(stalledUs / 1000n),
      refaultedBytes,
      oomKills: latest.oomKills === 0n ? undefined : latest.oomKills,
    };
  });
}

/** Reads the audit log's records for a pod name. An unreadable log causes only a warning. */
export async function recordedPast(
  name: string,
  node: LoadedNode | undefined,
  context: LoadContext,
): Promise<RecordedPastWithWrites> {
  const stateDirectory = node && stateDirectoryOf(node);
  if (stateDirectory === undefined) return NOTHING_RECORDED;
  const log = node?.nodeqos.audit.file ?? `${stateDirectory}/audit.jsonl`;
  try {
    return isWorthReading(log) ? await readAuditPast(log, name) : NOTHING_RECORDED;
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    context.warn(`the audit log is left out: ${error.message}`);
    return NOTHING_RECORDED;
  }
}

/**
 * Accepts only regular files, since reading a pipe would take records from its real reader. If stat fails, the read reports the
 * error.
 */
function isWorthReading(log: string): boolean {
  try {
    return statSync(log, { throwIfNoEntry: false })?.isFile() === true;
  } catch {
    return true;
  }
}

/**
 * Fetches the pod's Events, which replace the audit log when the command runs outside the node. They are fetched only if they can
 * add to the pod's status.
 */
async function eventsOf(
  name: string,
  pod: Pod | undefined,
  { cluster }: NodeParams,
  context: LoadContext,
): Promise<readonly PodEvent[]> {
  const isWanted =
    pod === undefined ||
    pod.disruption?.reason === 'EvictionByEvictionAPI' ||
    pod.containers.some(wasOomKilled);
  if (cluster === undefined || !isWanted) return [];
  return await podEvents(name, cluster, context);
}

/** The history of a pod that is not active; undefined if nothing is known about that name. */
export async function podHistory(
  name: string,
  sources: PastSources,
  context: LoadContext,
): Promise<PodHistory | undefined> {
  const { node, params } = sources;
  const pod = node?.podSnapshot?.pods.findLast((one) => podName(one) === name && isFinished(one));
  const happened = await readPodPast(name, pod, sources, context);
  const sentences = happenedLines(pod, happened);
  if (pod === undefined && sentences.length === 0) return undefined;
  const ofKubelet = pod && kubeletEvictionReport(pod, sentences);
  const eviction = happened.evictions.findLast(({ uid }) => pod === undefined || uid === pod.uid);
  const own = eviction && evictionReport(eviction, params.pods.nodeName);
  // Keep only the evicted pod's OOM kills, since a StatefulSet reuses the name for other pods.
  const oomKills = happened.oomKills.filter(({ uid }) => uid === null || uid === eviction?.uid);
  const others = happenedLines(pod, { ...happened, evictions: [], oomKills, podEnd: undefined });
  const report = ofKubelet ?? (own && { ...own, happened: [...own.happened, ...others] });
  const lines = report === undefined ? [...sentences, ...whereToLook(pod, params)] : sentences;
  return { pod: name, phase: pod?.phase ?? null, happened, sentences: lines, report: report ?? null };
}

function whereToLook(pod: Pod | undefined, { cluster }: NodeParams): readonly string[] {
  if (pod !== undefined)
    return pod.containers.some(wasOomKilled) ? ['Run nodeqos advise to find out which limit to set.'] : [];
  return cluster === undefined
    ? []
    : ["If nodeqos evicted it, run explain in this node's agent pod for the full report."];
}

/** The reasons of the Events (from the kubelet, scheduler, taint controller and nodeqos) that say how a pod or container ended. */
const REASONS = ['Evicted', 'EvictionFailed', 'OOMKilled', 'Preempted', 'Preempting', 'TaintManagerEviction'];

/** The last Event about `namespace/name` for each of REASONS, oldest first. Events outlast their pod, by default for an hour. */
async function podEvents(
  pod: string,
  access: ClusterAccess,
  context: LoadContext,
): Promise<readonly PodEvent[]> {
  const answer = await fetchPodEvents(pod, access, context);
  if (answer instanceof Failure) {
    context.warn(answer.message);
    return [];
  }
  const items = valueAt(asRecord(parseJson(answer.text)), 'items') ?? [];
  const events = (isList(items) ? items : []).flatMap((item) => {
    const [reason = '', message, last, first] = ['reason', 'message', 'lastTimestamp', 'eventTime'].map(
      (key) => asString(valueAt(asRecord(item), key)),
    );
    const time = last ?? first;
    return REASONS.includes(reason) && message !== undefined && time !== undefined
      ? { time, reason, message }
      : [];
  });
  return events
    .toSorted(byNumber(({ time }) => Date.parse(time)))
    .filter((event, _, all) => event === all.findLast(({ reason }) => reason === event.reason));
}
