import { type EvictionPolicy, evictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import { withCapacities } from '#agent/decide/eviction/thresholds/thresholds.ts';
import { incompleteList } from '#agent/decide/pods/list-coverage.ts';
import type { Compatibility } from '#agent/decide/pods/resources.ts';
import {
  memoryCapacityIn,
  plausiblePodUsage,
  plausibleReadings,
} from '#agent/decide/signals/plausibility.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { type Configuration, loadConfiguration } from '#agent/inputs/configuration.ts';
import type { ConfigurationFiles } from '#agent/inputs/params.ts';
import { impossibleAmountText, withReadings } from '#agent/inputs/possible-amounts.ts';
import type { Io } from '#agent/io.ts';
import type { Observation } from '#agent/model/observation.ts';
import { type Capacities, withinCapacity } from '#config/eviction/capacity.ts';
import { hasPreEvictionReclaim } from '#config/nodeqos/mitigation-settings.ts';
import { settingsOnNode } from '#config/nodeqos/profile.ts';
import { isDiskThresholdMet } from './compare.rules.ts';
import { LazyMap } from './lazy-map.ts';
import { Replay, type ReplayedTick } from './replay.rules.ts';
import { type TraceLines, traceLines } from './trace-file.ts';
import { TraceReader } from './trace-reader.ts';

interface ReplayParams {
  readonly trace: string;
  readonly files: ConfigurationFiles;
  /** A second KubeletConfiguration file. */
  readonly compare?: string;
  readonly compat: Compatibility;
  readonly nodeName?: string;
}

/** Receives the results while the trace is read, since a trace may not fit in memory. */
export interface ReplayOutput {
  /** The result of one observation; `compared` is the result under the second configuration, if there is one. */
  add(tick: ReplayedTick, compared: ReplayedTick | undefined): void;
  /** Called before `add`, with the inputs of the first configuration's decision. */
  readonly onDecided?: Parameters<Replay['tick']>[1];
  /** Called after each chunk of the trace. `done` is the fraction read so far, or undefined if the trace's size is unknown. */
  flush(done: number | undefined): void;
}

const NO_MITIGATIONS =
  'reclaim and stuckContainers are not replayed: the agent may avoid an eviction that is shown here, or choose a stuck pod';
const NO_GARBAGE_COLLECTION =
  'nodeqos does not garbage-collect: a kubelet under the same disk threshold first removes dead containers and unused images, and may then evict no pod';

const TOO_COARSE =
  'the observations are too far apart for eviction.lookahead, so the agent may evict earlier or more than is shown; record with an --interval of at most a quarter of it';

const NO_KERNEL_AVAILABILITY =
  "the trace lacks the numbers for eviction.availability and eviction.swap, so thresholds use the kubelet's; record a new one on the node";

/** `nodeqos replay`. Stops early when stdout is closed. A truncated last line is skipped. Throws Failure. */
export async function replayTrace(params: ReplayParams, output: ReplayOutput, io: Io): Promise<void> {
  const { trace, files, compare, compat, nodeName } = params;
  const first = replayer(files, params, io);
  const second =
    compare === undefined
      ? undefined
      : replayer({ ...files, kubelet: compare, kubeletDropIns: undefined }, params, io);
  const reader = new TraceReader(trace, {
    nodeName,
    warn: (message) => {
      io.warn(message);
    },
  });
  let observations = 0;
  for await (const chunk of traceLines(trace)) {
    for (const recorded of observationsIn(chunk, reader, io)) {
      const observation = compat === 'kubelet' ? recorded : withoutImpossibleReadings(recorded, io);
      const tick = first(observation, output.onDecided);
      const compared = second?.(observation);
      if (tick.thresholdsMet.length + (compared?.thresholdsMet.length ?? 0) > 0) reader.warnIfWithoutPods();
      output.add(tick, compared);
      observations += 1;
    }
    output.flush(chunk.totalBytes === undefined ? undefined : chunk.bytesRead / chunk.totalBytes);
    if (io.readerGone?.aborted === true) return;
  }
  if (observations === 0)
    throw new Failure(EXIT.badData, `${trace}: contains no observations; create a trace with nodeqos record`);
}

/** Returns a function that decides on successive observations under the configuration in `files`. */
function replayer(files: ConfigurationFiles, { compare, compat }: ReplayParams, io: Io): Replay['tick'] {
  const configuration = loadConfiguration(files, undefined, io);
  const { nodeqos } = configuration;
  if (compare !== undefined && nodeqos.eviction.thresholds !== undefined) {
    io.warn(
      `${files.nodeqos ?? 'nodeqos.yaml'}: its eviction.thresholds override those of both KubeletConfigurations`,
    );
  }
  const policyAt = policies(configuration, compat, io);
  const hasMitigations =
    hasPreEvictionReclaim(nodeqos.reclaim) || nodeqos.stuckContainers.withoutRoom === 'evict-first';
  if (hasMitigations && compat === 'nodeqos') io.warn(NO_MITIGATIONS);
  const replay = new Replay(policyAt({ readings: new Map() }), nodeqos.forecast);
  return (observation, onDecided) => {
    const policy = policyAt(observation);
    replay.use(policy);
    const tick = replay.tick(observation, onDecided);
    const memory = policy.accounting && observation.readings.get('memory.available');
    if (memory !== undefined && memory.honestBytes === undefined) io.warn(NO_KERNEL_AVAILABILITY);
    if (replay.isTooCoarse(observation)) io.warn(TOO_COARSE);
    if (isDiskThresholdMet(tick)) io.warn(NO_GARBAGE_COLLECTION);
    return tick;
  };
}

/**
 * Returns a function that gives the policy for each observation. As in the agent, the policy tracks the node's capacities, and
 * ignores configured amounts that exceed them.
 */
function policies(
  configured: Configuration,
  compat: Compatibility,
  io: Io,
): (observation: Pick<Observation, 'readings' | 'node'>) => EvictionPolicy {
  const reported = new Set<string>();
  let capacities: Capacities = { bySignal: new Map() };
  let last: { readonly key: string; readonly policy: EvictionPolicy } | undefined;
  return ({ readings, node }) => {
    if (compat === 'nodeqos') capacities = withReadings(capacities, readings);
    const facts = withCapacities(node ?? { hasKubelet: false }, readings);
    // A trace that does not say whether its node has a kubelet gets the defaults of one that has, as any offline input does.
    const hasKubelet = node?.hasKubelet !== false;
    const key = [hasKubelet, ...Object.entries(facts), ...capacities.bySignal].join();
    if (key === last?.key) return last.policy;
    const { kubelet, nodeqos, impossible } = withinCapacity(configured, capacities);
    for (const problem of impossible.filter(({ id }) => !reported.has(id))) {
      reported.add(problem.id);
      io.warn(impossibleAmountText(problem, configured.texts));
    }
    const settings = settingsOnNode(nodeqos, configured.withoutKubelet, hasKubelet);
    last = { key, policy: evictionPolicy(kubelet, settings, compat, facts) };
    return last.policy;
  };
}

/** Throws Failure 65 for a line that is not an observation. */
function* observationsIn(
  { lines, firstNumber, isUnterminated: isTorn }: TraceLines,
  reader: TraceReader,
  io: Io,
): Generator<Observation> {
  for (const [index, line] of lines.entries()) {
    if (line.trim() === '') continue;
    const reading = reader.read(line, firstNumber + index);
    if (reading.ok) {
      const { unlistedPods = 0 } = reading.value;
      if (unlistedPods > 0) io.warn(`when it was recorded: ${incompleteList(unlistedPods)}`);
      yield reading.value;
    } else if (reading.isInvalidJson && isTorn) {
      io.warn(`${reading.place}: the last line is truncated and was skipped`);
    } else {
      throw new Failure(EXIT.badData, reading.message);
    }
  }
}

/** The agent drops impossible readings; the kubelet has no such guard. */
function withoutImpossibleReadings(observation: Observation, io: Io): Observation {
  const { readings, usage, pods } = observation;
  const ofNode = plausibleReadings(readings);
  for (const message of ofNode.unavailableReasons) io.warn(message);
  const plausibleUsage =
    usage &&
    new LazyMap(() => {
      const ofPods = plausiblePodUsage(usage, pods, memoryCapacityIn(readings));
      for (const message of ofPods.unavailableReasons) io.warn(message);
      return ofPods.usage;
    });
  return { ...observation, readings: ofNode.readings, usage: plausibleUsage };
}
