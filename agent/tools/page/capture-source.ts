import { statSync } from 'node:fs';
import { basename } from 'node:path';
import { OverviewSeries } from '#agent/assembly/overview/series.ts';
import { shortageOutcome } from '#agent/assembly/page/what-if.ts';
import { endByKubelet } from '#agent/decide/pods/ended-pods.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { Failure } from '#agent/exit.ts';
import type { LoadContext, NodeParams } from '#agent/inputs/params.ts';
import type { PageDecision, PageOrigin, PageSnapshot } from '#agent/model/page.ts';
import {
  evictionDecision,
  newestFirst,
  pageMemoryQos,
  pagePlan,
  podEndDecision,
} from '#agent/report/page/content.ts';
import type { PageSource } from '#agent/report/page/routes.ts';
import { readMemoryQosStatus } from '../inspect/status/memory-qos.ts';
import { journalForPlan, planOfNode } from '../limits/load-plan.ts';
import type { LoadedNode } from '../shared/load-node.ts';
import { loadForOverview, localOverview, localOverviewInputs } from '../top/own-view.ts';

/** Reads a capture or a fake node once. Throws Failure. */
export async function captureSource(
  file: string,
  params: NodeParams,
  context: LoadContext,
): Promise<PageSource> {
  const node = await loadForOverview({ ...params, location: { root: file } }, context);
  const inputs = localOverviewInputs(node, context);
  const overview = await localOverview(node, new OverviewSeries(), context);
  const snapshot: PageSnapshot = {
    origin: originOf(file, node),
    overview,
    memoryQos: pageMemoryQos(readMemoryQosStatus(node, { isRunning: false }), false),
    memory: [],
    decisions: [
      ...(overview.recent?.evictions ?? []).map((eviction) => evictionDecision(eviction)),
      ...kubeletEvictions(node),
    ].toSorted(newestFirst),
    plan: plan(node),
  };
  return {
    snapshot: () => Promise.resolve(snapshot),
    whatIf: (availableBytes) => shortageOutcome(inputs, availableBytes),
  };
}

function originOf(file: string, { root }: LoadedNode): PageOrigin {
  const takenAt = root?.capture?.takenAt;
  return {
    kind: 'capture',
    file: basename(file),
    takenAtMs: takenAt === undefined ? undefined : Date.parse(takenAt),
    modifiedAtMs: root?.kind === 'archive' ? statSync(file, { throwIfNoEntry: false })?.mtimeMs : undefined,
  };
}

function kubeletEvictions({ podSnapshot }: LoadedNode): readonly PageDecision[] {
  return (podSnapshot?.pods ?? []).flatMap((pod) => {
    const [end, time] = [endByKubelet(pod), pod.disruption?.time];
    if (end === undefined) return [];
    return podEndDecision(podName(pod), end, time === undefined ? undefined : Date.parse(time));
  });
}

function plan(node: LoadedNode): PageSnapshot['plan'] {
  if (node.podSnapshot === undefined) return { unavailable: 'There is no list of pods to plan for.' };
  try {
    const { entries, summary } = planOfNode(node).plan;
    return pagePlan(entries, summary, journalForPlan(node).journal);
  } catch (error) {
    if (error instanceof Failure) return { unavailable: error.message };
    throw error;
  }
}
