import type { CgroupLayout } from '../../../cgroup/tree/layout.ts';
import { ReclaimSurvey } from '../../../cgroup/tree/reclaimable.ts';
import type { Signal, Threshold } from '../../../config/signal.ts';
import { countedReadings, type MemoryAccounting } from '../../decide/eviction/signals/accounting.ts';
import {
  displacedBytesIn,
  isSurveyOutdated,
  isSurveyStale,
  isTooUrgentToSurvey,
  type Survey,
  type Surveyed,
  withMemoryDetails,
} from '../../decide/eviction/signals/honest.ts';
import { type HostSample, withHostSample } from '../../decide/eviction/signals/host-share.ts';
import { type MemoryTrend, withSamples } from '../../decide/eviction/signals/memory-trend.ts';
import type { MemoryTotals, Readings } from '../../model/node.ts';
import type { NodeReader } from '../../ports.ts';
import type { Machine } from './machine.ts';
import type { NodeRoot } from './root.ts';

interface SurveyedNode {
  readonly root: NodeRoot;
  readonly layout: CgroupLayout;
  readonly machine: Machine;
}

interface SurveyRules {
  readonly hasOwnThresholds?: boolean;
  readonly accounting?: MemoryAccounting | undefined;
  readonly thresholds: readonly Threshold[];
  /** A trace may be replayed under any accounting. */
  readonly isTraced: boolean;
}

/** A survey with the readings that it gave. */
interface PastSurvey {
  readonly survey: Survey;
  readonly readings: Readings;
  readonly atMs: number;
  readonly maxAgeMs: number;
}

const MAX_SURVEY_AGE_MS = 900_000;
/** The first survey comes before the agent has written its limits. */
const FIRST_SURVEY_AGE_MS = 5000;

/** Walks the cgroup tree for protected page cache, and for swap if the node has any, unless `swapOf` has that. Throws nothing. */
export function surveyMemory(
  { root, layout, machine }: SurveyedNode,
  { swapFreeBytes }: MemoryTotals,
  swapOf?: Survey,
): Survey {
  const survey = new ReclaimSurvey(root.cgroups, machine.memoryRecursiveProt === true);
  const of = (signal: Signal, target: string): Surveyed => {
    const cache = survey.protectedCache(target);
    if (swapFreeBytes === undefined) return cache;
    const known = swapOf?.get(signal)?.swap;
    if (known !== undefined) return { ...cache, swap: known };
    const maySwap = target === '' || swapsAtLimits(root);
    const roomBytes = maySwap ? survey.swappableBytes(layout.kubepods, target) : 0n;
    return { ...cache, swap: { roomBytes, freeBytes: swapFreeBytes } };
  };
  return new Map([
    ['memory.available', of('memory.available', '')],
    ['allocatableMemory.available', of('allocatableMemory.available', layout.kubepods)],
  ]);
}

/** With a swappiness of 0 the kernel swaps only when the whole node is out of memory. */
function swapsAtLimits({ files }: NodeRoot): boolean {
  const read = files.readFile('proc/sys/vm/swappiness');
  return read.kind !== 'read' || read.text.trim() !== '0';
}

function isOld(past: PastSurvey, readings: Readings, nowMs: number): boolean {
  const ageMs = nowMs - past.atMs;
  return ageMs >= past.maxAgeMs || isSurveyOutdated(past.readings, readings, ageMs);
}

/** Adds honest availability to a reader's signals, and marks what counts. Surveys are rare unless a decision depends on them. */
export function withHonestMemory(
  reader: NodeReader,
  node: SurveyedNode,
  { accounting, thresholds, hasOwnThresholds = false, isTraced }: SurveyRules,
): NodeReader {
  const watched = accounting !== undefined || hasOwnThresholds || isTraced ? thresholds : [];
  const isSwapOnlyReported = accounting?.swap !== 'count' && !isTraced;
  let last: PastSurvey | undefined;
  /** The last one that did not skip swap. */
  let whole: PastSurvey | undefined;
  let previous: { readonly totals: MemoryTotals; readonly atMs: number } | undefined;
  let displacedBytes = 0;
  let trend: MemoryTrend = new Map();
  let ofHost: readonly HostSample[] = [];
  return {
    ...reader,
    signals: (nowMs) => {
      const signals = reader.signals(nowMs);
      trend = withSamples(trend, signals.readings, nowMs);
      const host = signals.nested?.host;
      if (host !== undefined) ofHost = withHostSample(ofHost, { ...host, atMs: nowMs });
      if (previous !== undefined)
        displacedBytes += displacedBytesIn(nowMs - previous.atMs, previous.totals, signals);
      previous = { totals: signals, atMs: nowMs };
      const readingsBy = (survey: Survey): Readings =>
        countedReadings(withMemoryDetails(signals.readings, signals, survey, ofHost), accounting);
      let swapOf: Survey | undefined;
      if (last !== undefined && whole !== undefined) {
        const [then, readings, ageMs] = [last.readings, readingsBy(last.survey), nowMs - last.atMs];
        if (!isOld(whole, readings, nowMs) || isTooUrgentToSurvey(trend)) {
          if (!watched.some((one) => isSurveyStale(one, then, readings, { ageMs, displacedBytes })))
            return { ...signals, readings };
          if (isSwapOnlyReported && signals.swapFreeBytes !== undefined) swapOf = last.survey;
        }
      }
      const survey = surveyMemory(node, signals, swapOf);
      displacedBytes = 0;
      const maxAgeMs = last === undefined ? FIRST_SURVEY_AGE_MS : MAX_SURVEY_AGE_MS;
      last = { survey, readings: readingsBy(survey), atMs: nowMs, maxAgeMs };
      if (swapOf === undefined) whole = last;
      return { ...signals, readings: last.readings };
    },
  };
}
