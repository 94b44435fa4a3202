import { basename } from 'node:path';
import { shortageOutcome } from '#agent/assembly/page/what-if.ts';
import { Forecaster } from '#agent/decide/forecast/forecaster.ts';
import { nodeOverview, overviewSample } from '#agent/decide/overview/overview.ts';
import type { DecisionInputs } from '#agent/decide/overview/queue.ts';
import { type OverviewSample, withOverviewSample } from '#agent/decide/overview/rates.ts';
import { countedReadings } from '#agent/decide/signals/accounting.ts';
import type { NodeParams } from '#agent/inputs/params.ts';
import type { Io } from '#agent/io.ts';
import type { Forecast } from '#agent/model/forecast.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { MemorySample, PageDecision, PageSnapshot } from '#agent/model/page.ts';
import { evictionDecision } from '#agent/report/page/content.ts';
import { CHART_SAMPLES, isLower, MemorySampleHistory, memorySample } from '#agent/report/page/history.ts';
import type { PageSource } from '#agent/report/page/routes.ts';
import { REPLAY_ASSUMES, type ReplayedTick } from '../capture/replay/replay.rules.ts';
import { type ReplayOutput, replayTrace } from '../capture/replay/replay.ts';

/** A time of the trace that the page can show. */
interface Moment extends MemorySample {
  readonly inputs: DecisionInputs & { readonly forecasts: readonly Forecast[] };
  /** The signals of the last minute. */
  readonly signals: readonly OverviewSample[];
  /** The earlier observation that the growth of pods is measured against. */
  readonly earlier: Observation;
}

/** Each moment stores the usage of all pods, so fewer moments are kept than chart samples. */
const MAX_MOMENTS = 240;
const MAX_DECISIONS = 200;
const RATE_SPAN_MS = 10_000;
const FORECAST_WINDOW_MS = 120_000;

/** Replays a trace, and keeps a bounded digest of it. Throws Failure. */
export async function traceSource(
  file: string,
  { files, pods: { nodeName } }: NodeParams,
  io: Io,
  flush: ReplayOutput['flush'],
): Promise<PageSource> {
  const digest = new TraceDigest();
  const output = { onDecided: digest.add.bind(digest), add: () => undefined, flush };
  await replayTrace({ trace: file, files, nodeName, compare: undefined, compat: 'nodeqos' }, output, io);
  const { moments, opening } = digest.timeline();
  const warnings = [
    ...((files.kubelet ?? files.nodeqos) === undefined
      ? [
          "a trace holds no configuration, so these are the kubelet's default thresholds; give --kubelet-config or --config",
        ]
      : []),
    ...(digest.isCut ? ['later decisions are left out; nodeqos replay lists them all'] : []),
  ];
  const snapshot = ({ atMs, inputs, signals, earlier }: Moment, moment: number): PageSnapshot => {
    const samples = [
      ...signals.slice(0, -1),
      ...[earlier, inputs.observation].map((one) => overviewSample(one, undefined, inputs.policy.accounting)),
    ].sort((a, b) => a.atMs - b.atMs);
    return {
      origin: {
        kind: 'trace',
        file: basename(file),
        hasClock: digest.hasClock,
        momentsMs: moments.map((one) => one.atMs),
        moment,
      },
      overview: nodeOverview({
        ...inputs,
        wallMs: atMs,
        nodeName,
        samples,
        warnings,
        assumes: REPLAY_ASSUMES,
      }),
      memory: digest.memory.samples,
      decisions: digest.decisions.toReversed(),
      plan: { unavailable: 'A trace holds no cgroup limits; a capture does.' },
    };
  };
  return {
    snapshot: (index = opening) => {
      const moment = moments[index];
      return Promise.resolve(moment && snapshot(moment, index));
    },
    whatIf: async (availableBytes, index = opening) => {
      const moment = moments[index];
      return moment && (await shortageOutcome(moment.inputs, availableBytes));
    },
  };
}

class TraceDigest {
  readonly memory = new MemorySampleHistory(CHART_SAMPLES);
  readonly decisions: PageDecision[] = [];
  isCut = false;
  hasClock = false;
  readonly #lows = new MemorySampleHistory<Moment>(MAX_MOMENTS);
  readonly #evictions: Moment[] = [];
  readonly #forecaster = new Forecaster({ windowMs: FORECAST_WINDOW_MS, horizonMs: 0 });
  #signals: readonly OverviewSample[] = [];
  /** Added to the trace's times to get the times shown. It is set once, so that a jump of the wall clock reorders nothing. */
  #offsetMs: number | undefined;
  #conditions: ReplayedTick['conditions'] = [];
  /** Two observations at least RATE_SPAN_MS apart, the older one first. */
  #checkpoints: readonly [Observation, Observation] | undefined;

  add(inputs: DecisionInputs, tick: ReplayedTick): void {
    const readings = countedReadings(inputs.observation.readings, inputs.policy.accounting);
    const observation = { ...inputs.observation, readings };
    if (this.#offsetMs === undefined) {
      this.hasClock = observation.wallMs !== undefined;
      this.#offsetMs = (observation.wallMs ?? 0) - tick.atMs;
    }
    const [older, newer] = this.#checkpoints ?? [observation, observation];
    this.#checkpoints = tick.atMs - newer.atMs >= RATE_SPAN_MS ? [newer, observation] : [older, newer];
    const sample = memorySample(tick.atMs + this.#offsetMs, readings);
    const forecasts = this.#forecaster.update(
      { ...observation, usage: () => undefined },
      inputs.policy.thresholds,
    );
    this.#signals = withOverviewSample(
      this.#signals,
      overviewSample({ ...observation, usage: undefined }, undefined),
    );
    const moment = {
      ...sample,
      signals: this.#signals,
      inputs: { ...inputs, observation, forecasts },
      earlier: this.#checkpoints[0],
    };
    this.memory.add(sample);
    this.#lows.add(moment);
    const decisions = decisionsOf(tick, this.#conditions, sample.atMs);
    this.#conditions = tick.conditions;
    this.isCut ||= this.decisions.length + decisions.length > MAX_DECISIONS;
    if (this.isCut) return;
    this.decisions.push(...decisions);
    if (tick.evict !== null) this.#evictions.push(moment);
  }

  /** The moments in order, and the index of the one to show first: the first eviction, or else the lowest available memory. */
  timeline(): { readonly moments: readonly Moment[]; readonly opening: number } {
    const moments = [...new Set([...this.#lows.samples, ...this.#evictions])].sort((a, b) => a.atMs - b.atMs);
    const first =
      this.#evictions[0] ?? moments.reduce((lowest, one) => (isLower(one, lowest) ? one : lowest));
    return { moments, opening: moments.indexOf(first) };
  }
}

function decisionsOf(
  { conditions, evict }: ReplayedTick,
  before: ReplayedTick['conditions'],
  atMs: number,
): readonly PageDecision[] {
  const changes = [
    ...conditions.filter((one) => !before.includes(one)).map((one) => ({ atMs, text: `${one} is True` })),
    ...before.filter((one) => !conditions.includes(one)).map((one) => ({ atMs, text: `${one} is False` })),
  ];
  if (evict === null) return changes;
  const pod = `${evict.namespace}/${evict.name}`;
  return [...changes, evictionDecision({ atMs, pod, cause: evict.signal, outcome: 'dry-run' })];
}
