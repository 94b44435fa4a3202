import type { RequestListener } from 'node:http';
import { isContinuedBy, withLateEnd } from '#agent/decide/explain/eviction-outcome.ts';
import { evictionReport } from '#agent/decide/explain/eviction-report.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { memoryQosSetupOf } from '#agent/inputs/node-setup.ts';
import { RESUMED_MESSAGE } from '#agent/model/eviction.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { NodeOverview, OverviewEviction } from '#agent/model/overview.ts';
import type { MemorySample, PageDecision, PageMemoryQos, PageSnapshot } from '#agent/model/page.ts';
import { type TickRecord, wallClockMs } from '#agent/model/tick.ts';
import { withEarlierRecords } from '#agent/observe/audit/audit-log.ts';
import { recordedEviction } from '#agent/observe/audit/eviction-record.ts';
import { evictionDecision, newestFirst, pageMemoryQos, pagePlan } from '#agent/report/page/content.ts';
import type { MemorySampleHistory } from '#agent/report/page/history.ts';
import type { DecisionRecorder } from '#agent/report/page/recorder.ts';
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
  const measure = inAgentSpareTime(daemon, (pause) => measuredInputs(daemon, pause));
  return pageRoutes({
    snapshot: async () => {
      const overview = await readOverview();
      if (overview === undefined || agent.last === undefined) return undefined;
      return {
        origin: { kind: 'agent' },
        overview,
        memoryQos: memoryQosOf(daemon, agent.last, overview),
        memory: memoryUntil(overview, history, agent.last),
        decisions: decisions(recorder, overview, agent.last, daemon.evictions.observation),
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
      const kept = recordedEviction(recorder.evictions.get(key)?.record);
      if (kept === undefined) return undefined;
      const { auditFile } = daemon.sinks;
      const isInherited = kept.message === RESUMED_MESSAGE;
      const eviction = isInherited ? await withEarlierRecords(kept, auditFile) : kept;
      return evictionReport(eviction, daemon.inputs.node.nodeName);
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

/** The decisions to list on the page, newest first. Evictions from before a restart come from the audit log. */
function decisions(
  { evictions, others }: DecisionRecorder,
  { recent }: NodeOverview,
  { agent: { startedAtMs }, pending }: TickRecord,
  observation: Observation | undefined,
): readonly PageDecision[] {
  const earlier = (recent?.evictions ?? []).filter(
    (one) => one.atMs < startedAtMs && ![...evictions.values()].some((later) => isContinuedBy(one, later)),
  );
  // If pending.json was lost, nothing will ever record the outcome.
  const isAbandoned = ({ outcome, pod, uid }: OverviewEviction): boolean =>
    outcome === 'evicting' && !pending.some((one) => podName(one) === pod && (one.uid ?? null) === uid);
  return [
    ...others,
    ...earlier.map((one) =>
      evictionDecision(isAbandoned(one) ? { ...one, outcome: 'unknown' } : withLateEnd(one, observation)),
    ),
    ...[...evictions].map(([key, eviction]) => evictionDecision(withLateEnd(eviction, observation), key)),
  ]
    .reverse()
    .sort(newestFirst);
}

function plan({ agent, access }: Daemon): PageSnapshot['plan'] {
  const { memoryQos } = agent.config;
  if (memoryQos === undefined) return { unavailable: 'Memory QoS is off (memoryQos.enabled).' };
  const { differences } = memoryQos;
  return differences === undefined
    ? { unavailable: 'There is no list of pods to plan for.' }
    : pagePlan(differences.differing, differences.summary, access.limits?.journal.journal);
}
