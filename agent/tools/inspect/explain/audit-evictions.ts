import * as z from 'zod';
import { isEndAfter } from '#agent/decide/explain/eviction-outcome.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import {
  FORECAST,
  OOM_KILL,
  POD_END,
  type RecordedEviction,
  type RecordedForecast,
  type RecordedOomKill,
  type RecordedPodEnd,
  type RecordedStall,
  STALL,
} from '#agent/model/recorded-eviction.ts';
import { addRecord, forEachLine, IS_EVICTION, IS_POD_END, logFiles } from '#agent/observe/audit/audit-log.ts';
import { recordedEviction } from '#agent/observe/audit/eviction-record.ts';
import { HOST_PATHS } from '#agent/observe/files/input-file.ts';
import { PROFILES, type Profile } from '#config/nodeqos/profile-names.ts';
import { parseAs } from '#config/text/json-schemas.ts';
import type { RecordedPastWithWrites, RecordedWrite } from './rules/pod-past.ts';

/** The audit log's records for one pod name. Of its `stuck` records (stalled containers), only the latest is kept. */
export interface AuditPast extends RecordedPastWithWrites {
  /** The other pods with an eviction, latest first. */
  readonly otherPods: readonly string[];
  /** `FILE:LINE` of each eviction record that cannot be read, such as one that a crash cut off. */
  readonly unreadable: readonly string[];
}

const IS_FORECAST = /"kind":\s*"forecast"/;
const IS_OOM_KILL = /"kind":\s*"oom-kill"/;
const IS_STALL = /"kind":\s*"stuck"/;
const IS_START = /"kind":\s*"start"/;
const START = z.object({ host: z.object({ profile: z.enum(PROFILES) }) });
const IS_WRITE = /"kind":\s*"write"/;
const WRITE = z.object({
  time: z.string(),
  pod: z.string(),
  cgroup: z.string(),
  file: z.string(),
  to: z.string(),
  outcome: z.literal('written'),
});
/** A cap, since a pod in a crash loop adds an OOM kill every few minutes. */
const MAX_OOM_KILLS = 1000;
/** An older forecast is likely to be about another shortage. */
const MAX_FORECAST_AGE_MS = 3_600_000;

/** Reads a log and its rotated files. Throws Failure. */
export async function readAuditPast(log: string, pod: string): Promise<AuditPast> {
  const evictions: RecordedEviction[] = [];
  const oomKills: RecordedOomKill[] = [];
  let stalls: readonly RecordedStall[] = [];
  let podEnd: RecordedPodEnd | undefined;
  let profile: Profile | undefined;
  const otherPods = new Set<string>();
  const unreadable: string[] = [];
  const forecasts = new Map<string, RecordedForecast>();
  const writes = new LatestWrites(pod);
  for (const file of logFiles(log)) {
    await forEachLine(file, (line, number) => {
      if (IS_START.test(line)) profile = parseAs(START, line)?.host.profile;
      writes.take(line);
      const forecast = IS_FORECAST.test(line) ? parseAs(FORECAST, line) : undefined;
      if (forecast !== undefined) forecasts.set(forecast.signal, forecast);
      const kill = IS_OOM_KILL.test(line) ? parseAs(OOM_KILL, line) : undefined;
      if (kill !== undefined && podName(kill) === pod && oomKills.push(kill) > MAX_OOM_KILLS)
        oomKills.shift();
      const stall = IS_STALL.test(line) ? parseAs(STALL, line) : undefined;
      if (stall?.pod === pod) stalls = [stall];
      const end = IS_POD_END.test(line) ? parseAs(POD_END, line) : undefined;
      if (end !== undefined && podName(end) === pod) podEnd = addPodEnd(evictions, end);
      if (!IS_EVICTION.test(line)) return;
      const record = recordedEviction(parseAs(z.unknown(), line));
      if (record === undefined) unreadable.push(`${HOST_PATHS.nameOf(file)}:${number}`);
      else if (podName(record) === pod) addRecord(evictions, withForecast(record, forecasts));
      else {
        otherPods.delete(podName(record));
        otherPods.add(podName(record));
      }
    });
  }
  return {
    evictions,
    oomKills,
    stalls,
    podEnd,
    writes: writes.all,
    profile,
    otherPods: [...otherPods].reverse(),
    unreadable,
  };
}

/** Adds a pod's end to the last eviction, if that pod has outlived it. Otherwise returns the end, to be reported on its own. */
function addPodEnd(evictions: RecordedEviction[], podEnd: RecordedPodEnd): RecordedPodEnd | undefined {
  const last = evictions.at(-1);
  if (last === undefined || !isEndAfter(last, podEnd)) return podEnd;
  evictions[evictions.length - 1] = { ...last, podEnd };
  return undefined;
}

/** Collects the write that gave each file of a pod its latest value. */
class LatestWrites {
  readonly #pod: string;
  readonly #byFile = new Map<string, RecordedWrite & { readonly agentRun: number }>();
  #agentRun = 0;

  constructor(pod: string) {
    this.#pod = pod;
  }

  get all(): readonly RecordedWrite[] {
    return [...this.#byFile.values()];
  }

  take(line: string): void {
    if (IS_START.test(line)) this.#agentRun += 1;
    const write = IS_WRITE.test(line) && line.includes(this.#pod) ? parseAs(WRITE, line) : undefined;
    if (write?.pod !== this.#pod) return;
    const key = `${write.cgroup}/${write.file}`;
    const last = this.#byFile.get(key);
    // Keep the first write of a value within an agent run, since later ones only repair drift. After a restart, take the new
    // write, since the value may have been reset for days.
    if (last?.to !== write.to || last.agentRun !== this.#agentRun)
      this.#byFile.set(key, { ...write, agentRun: this.#agentRun });
  }
}

function withForecast(
  record: RecordedEviction,
  bySignal: ReadonlyMap<string, RecordedForecast>,
): RecordedEviction {
  const forecast = 'threshold' in record.cause ? bySignal.get(record.cause.threshold.signal) : undefined;
  return forecast?.over === false &&
    Date.parse(record.time) - Date.parse(forecast.time) <= MAX_FORECAST_AGE_MS
    ? { ...record, forecast }
    : record;
}
