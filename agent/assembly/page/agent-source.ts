import type { RequestListener } from 'node:http';
import { isEndAfter, isOfPod } from '#agent/decide/explain/eviction-outcome.ts';
import { evictionReport } from '#agent/decide/explain/eviction-report.ts';
import { withProgress } from '#agent/decide/overview/eviction-progress.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { memoryQosSetupOf } from '#agent/inputs/node-setup.ts';
import type { NodeOverview } from '#agent/model/overview.ts';
import type {
  MemorySample,
  PageDecision,
  PageMemoryQos,
  PageSnapshot,
  RecordedEnds,
} from '#agent/model/page.ts';
import { type TickRecord, wallClockMs } from '#agent/model/tick.ts';
import { readEarlierEnds, withEarlierRecords } from '#agent/observe/audit/audit-log.ts';
import { recordedEviction } from '#agent/observe/audit/eviction-record.ts';
import {
  evictionDecision,
  newestFirst,
  pageMemoryQos,
  pagePlan,
  podEndDecision,
} from '#agent/report/page/content.ts';
import type { MemorySampleHistory } from '#agent/report/page/history.ts';
import { type DecisionRecorder, KEPT_DECISIONS, type KeptEviction } from '#agent/report/page/recorder.ts';
import { pageRoutes } from '#agent/report/page/routes.ts';
import type { Daemon } from '../agent/daemon.ts';
import { memoryQosOutcome } from '../agent/report/memory-qos-outcome.ts';
import { inAgentSpareTime, measuredInputs, type OverviewReader } from '../overview/agent-view.ts';
import { shortageOutcome } from './what-if.ts';

/** The routes of a running agent's page. */
export function agentRoutes(
  daemon: Daemon,
  readOverview: OverviewReader,
  history: MemorySampleHistory,
  recorder: DecisionRecorder,
): RequestListener {
  const { agent } = daemon;
  const { auditFile } = daemon.sinks;
  let earlier: Promise<RecordedEnds> | undefined;
  const recorded = async (tick: TickRecord): Promise<RecordedEnds<KeptEviction>> => {
    earlier ??= readEarlierEnds(auditFile, tick.agent.startedAtMs, KEPT_DECISIONS);
    return recorder.after(await earlier);
  };
  const measure = inAgentSpareTime(daemon, (pause) => measuredInputs(daemon, pause));
  return pageRoutes({
    snapshot: async () => {
      const overview = await readOverview();
      if (overview === undefined || agent.last === undefined) return undefined;
      const ends = await recorded(agent.last);
      return {
        origin: { kind: 'agent' },
        overview,
        memoryQos: memoryQosOf(daemon, agent.last, overview),
        memory: memoryUntil(overview, history, agent.last),
        decisions: decisions(ends, recorder.others, daemon),
        plan: plan(daemon),
      };
    },
    whatIf: async (availableBytes) => {
      const inputs = await measure();
      return (
        inputs &&
        (await inAgentSpareTime(daemon, (pause) => shortageOutcome(inputs, availableBytes, pause))())
      );
    },
    report: async (key) => {
      if (agent.last === undefined) return undefined;
      const { evictions, podEnds } = await recorded(agent.last);
      const last = recordedEviction(evictions.find((one) => reportKey(one, evictions) === key)?.record);
      if (last === undefined) return undefined;
      const podEnd = podEnds.findLast((end) => isEndAfter(last, end));
      const eviction = await withEarlierRecords(last, auditFile);
      return evictionReport({ ...eviction, podEnd }, daemon.inputs.node.nodeName);
    },
  });
}

function memoryQosOf(daemon: Daemon, tick: TickRecord, { protected: covered }: NodeOverview): PageMemoryQos {
  const summary = {
    setup: memoryQosSetupOf(daemon.inputs.node),
    values: tick.memoryQos && { asPlanned: tick.memoryQos.keep, toWrite: tick.memoryQos.write },
    protected: covered && {
      podsBytes: BigInt(covered.podsBytes),
      servicesBytes: BigInt(covered.servicesBytes),
    },
    ...memoryQosOutcome(daemon, tick),
  };
  return pageMemoryQos(summary, tick.agent.mode === 'dry-run');
}

/** The memory history in wall-clock time. Its last point is the overview's own reading, not the minimum of the last interval. */
function memoryUntil(
  { atMs, signals }: NodeOverview,
  history: MemorySampleHistory,
  tick: TickRecord,
): readonly MemorySample[] {
  const earlier = history.samples
    .map((sample) => ({ ...sample, atMs: Math.floor(wallClockMs(tick, sample.atMs)) }))
    .filter((sample) => sample.atMs < atMs);
  const now = (name: string): number | null =>
    signals.find(({ signal }) => signal === name)?.available ?? null;
  return [
    ...earlier,
    { atMs, availableBytes: now('memory.available'), allocatableBytes: now('allocatableMemory.available') },
  ];
}

/** The decisions to list on the page, newest first. */
function decisions(
  { evictions, podEnds }: RecordedEnds<KeptEviction>,
  others: readonly PageDecision[],
  { evictions: { state, observation, pending } }: Daemon,
): readonly PageDecision[] {
  const ofEvictions = evictions.map((recorded) => {
    const eviction = observation === undefined ? recorded : withProgress(recorded, state, observation);
    if (eviction.record !== undefined) return evictionDecision(eviction, reportKey(recorded, evictions));
    // If pending.json was lost, nothing will ever record the outcome.
    const isAbandoned = eviction.outcome === 'evicting' && !pending.some((one) => isOfPod(eviction, one));
    return evictionDecision({ ...eviction, isAbandoned });
  });
  const ofPodEnds = podEnds.map((end) => {
    const eviction = evictions.find((one) => isOfPod(one, end));
    return podEndDecision(podName(end), end, Date.parse(end.time), eviction?.unconfirmed);
  });
  return [...ofPodEnds, ...ofEvictions, ...others.toReversed()].sort(newestFirst);
}

/** The pod's UID, or its name if it has none. A time is added if this run has evicted the pod before. */
function reportKey(eviction: KeptEviction, evictions: readonly KeptEviction[]): string {
  const { uid, pod, atMs } = eviction;
  const first = evictions.findLast((one) => one.record !== undefined && one.pod === pod && one.uid === uid);
  return eviction === first ? (uid ?? pod) : `${uid ?? pod}@${atMs}`;
}

function plan({ agent, access }: Daemon): PageSnapshot['plan'] {
  const { memoryQos } = agent.config;
  if (memoryQos === undefined) return { unavailable: 'Memory QoS is off (memoryQos.enabled).' };
  const { differences } = memoryQos;
  return differences === undefined
    ? { unavailable: 'There is no list of pods to plan for.' }
    : pagePlan(differences.differing, differences.summary, access.limits?.journal.journal);
}
