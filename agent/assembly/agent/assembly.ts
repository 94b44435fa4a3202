import { setMaxListeners } from 'node:events';
import { PendingFile } from '../../act/eviction/pending-file.ts';
import { hostProcesses } from '../../act/eviction/processes.ts';
import { runningPodsOnly } from '../../decide/pods/list-coverage.ts';
import { EXIT, Failure } from '../../exit.ts';
import { type RunQuestion } from '../../inputs/question.ts';
import type { RemoteClients } from '../../inputs/remote-clients.ts';
import type { InputRoot } from '../../inputs/root.ts';
import { statsSource } from '../../inputs/stats-source.ts';
import { type Io, interruptibly } from '../../io.ts';
import type { Observation } from '../../model/observation.ts';
import { loadNative } from '../../native/load-native.ts';
import type { Native, NativeUnavailable } from '../../native/native.ts';
import { findStopFile } from '../../observe/agent/stop-file.ts';
import { readBootId } from '../../observe/node/machine.ts';
import { OomKills } from '../../observe/node/oom-kills.ts';
import { systemClock } from '../../observe/node/system-clock.ts';
import type { ServiceManager } from '../../ports.ts';
import { serviceManager } from '../../report/sd-notify.ts';
import { TraceRing } from '../../report/trace/trace-ring.ts';
import { Agent, type ProcessStatus } from '../../run/agent.ts';
import { EventReporter } from '../../run/event-reporter.ts';
import { EvictionStep } from '../../run/eviction/step.ts';
import { MemoryQosReconciler } from '../../run/memory-qos/reconciler.ts';
import { Reload } from '../../run/reload.ts';
import { Wakeup } from '../../run/wakeup.ts';
import { VERSION } from '../../version.ts';
import { type WritablePaths, writablePaths } from '../limits/write-session.ts';
import { EvictionModeReporter } from './eviction-mode.ts';
import { type AnswerParts, prepareAnswers, type RunAnswers } from './http.ts';
import { comparable, reloadConfiguration } from './reload.ts';
import {
  type AgentEnvironment,
  type AgentInputs,
  activeConfiguration,
  closeClients,
  currentEvictionMode,
  memoryQosRules,
  readAgentInputs,
} from './setup.ts';
import { type ClusterSinks, clusterSinks, openSinks, type RunSinks } from './sinks.ts';
import { SampleTimes } from './summary-reader.ts';
import { NodeWriteAccess } from './write-access.ts';

/** Who hears of the agent, and by which address. */
interface Outlets {
  readonly announcer: EventReporter;
  readonly sinks: RunSinks;
  readonly answers: RunAnswers;
  readonly cluster: ClusterSinks;
  readonly standingNews: EvictionModeReporter;
}

/** Everything that one run of the agent consists of. */
export interface Assembly extends Outlets {
  readonly parts: AgentEnvironment;
  /** What the agent was started with. */
  readonly first: AgentInputs;
  /** What it goes by now. */
  readonly inForce: { run: AgentInputs };
  /** Those who were asked under former settings, until no eviction may need them. */
  readonly formerPeers: RemoteClients[];
  readonly native: Native | NativeUnavailable;
  readonly manager: ServiceManager;
  readonly answerParts: AnswerParts;
  readonly hold: NodeWriteAccess;
  readonly pending: PendingFile;
  readonly wakeup: Wakeup;
  /** Aborted when the agent ends. */
  readonly stopping: AbortController;
  readonly evictions: EvictionStep;
  readonly memoryQos: MemoryQosReconciler;
  readonly reload: Reload;
  readonly agent: Agent;
  readonly pressureTrigger: { isArmed: boolean };
}

/**
 * Puts the agent together from its adapters, and takes the lock. Nothing is looked at yet but the configurations, the machine
 * and the pods. Throws Failure where the agent cannot start at all.
 */
export async function assemble(question: RunQuestion, root: InputRoot, io: Io): Promise<Assembly> {
  const native = await loadNative();
  const clock = systemClock;
  const processes = root.kind === 'host' && !root.isFake ? hostProcesses(native) : undefined;
  const wakeup = new Wakeup(clock);
  const wake = (): void => {
    wakeup.wake();
  };
  const parts: AgentEnvironment = {
    question,
    root,
    io,
    clock,
    times: new SampleTimes(),
    processes,
    wake: wakeup.wakeSoon.bind(wakeup),
  };
  const first = await firstSetup(parts);
  try {
    return await assembleFrom(first, parts, { native, wakeup, wake });
  } catch (error) {
    // A source that is still followed would keep the process from ending, as when the lock is taken.
    closeClients(first);
    throw error;
  }
}

async function assembleFrom(
  first: AgentInputs,
  parts: AgentEnvironment,
  { native, wakeup, wake }: Pick<Assembly, 'native' | 'wakeup'> & { readonly wake: () => void },
): Promise<Assembly> {
  const { root, io, clock } = parts;
  const inForce = { run: first };
  const places = writablePaths(root, first.settings.stateDir);
  const startedAtMs = clock.wallMs();
  const answerParts: AnswerParts = {
    stateDir: places.stateFolder,
    clock,
    startedAtMs: clock.nowMs(),
    agent: () => agent,
  };
  const outlets = await openOutlets(parts, inForce, places, answerParts);
  const { announcer } = outlets;
  const limitWriter = () => inForce.run.settings.memoryQos.writer;
  const hold = new NodeWriteAccess({
    root,
    places,
    clock,
    announcer,
    limitWriter,
    listen: first.settings.listen,
  });
  hold.begin();

  const stopping = new AbortController();
  // Every eviction and every wake source listens for the end, and Node.js takes more than ten for a leak.
  setMaxListeners(0, stopping.signal);
  const pending = new PendingFile(places.stateFolder, readBootId(root.files) ?? null);
  const trace = tracing(parts, inForce, places);
  const evictions = new EvictionStep({
    clock,
    announcer,
    pending,
    trace,
    wake,
    stopFile: () => findStopFile(places.stateFolder),
    signal: stopping.signal,
  });
  const limits = () => hold.limits;
  const memoryQos = new MemoryQosReconciler(
    { tree: root.cgroups, limits, announcer },
    memoryQosRules(first, parts),
  );
  const manager = serviceManager(io.env, native);
  const pressureTrigger = { isArmed: false };
  const figures = (): ProcessStatus => ({
    pid: process.pid,
    version: VERSION,
    startedAtMs,
    psiTrigger: pressureTrigger.isArmed,
    ...reload.figures,
  });
  const kills = new OomKills(root.cgroups);
  const agent: Agent = new Agent(
    { clock, announcer, evictions, figures, oomKills: (pods) => kills.take(pods, inForce.run.node.layout) },
    activeConfiguration(first, parts, hold, memoryQos),
  );
  const formerPeers: RemoteClients[] = [];
  const lasting = { hold, memoryQos, inForce, formerPeers };
  const load = () => interruptibly(io, () => reloadConfiguration(parts, lasting));
  const reload: Reload = new Reload({ agent, announcer, manager, clock, load }, comparable(first));
  const turns = { evictions, memoryQos, reload, agent, pressureTrigger };
  const holding = { hold, pending, wakeup, stopping };
  return {
    ...outlets,
    parts,
    first,
    inForce,
    formerPeers,
    native,
    manager,
    answerParts,
    ...holding,
    ...turns,
  };
}

/** Keeps observations as the settings at the start say; gives a sentence where one could not be kept. */
function tracing(
  { question, root }: AgentEnvironment,
  inForce: Assembly['inForce'],
  { stateFolder }: WritablePaths,
): (observation: Observation) => string | undefined {
  const ring = new TraceRing({
    file: `${stateFolder}/trace.jsonl`,
    maxBytes: inForce.run.settings.trace.maxBytes,
  });
  let traced: Observation | undefined;
  return (observation) => {
    const { nodeqos } = inForce.run.node;
    const isFromTree = statsSource(question.stats, { root, nodeqos }).kind === 'cgroup';
    // A summary says of a pod that it has no statistics yet; the tree, that it does not run.
    traced = isFromTree ? runningPodsOnly(traced, observation) : observation;
    return ring.write(traced);
  };
}

/**
 * The setup with its first list of pods, by whose source it is known who evicts. A source of files that does not answer at the
 * start is a mistake that somebody should hear of; one that is asked over a connection may answer later, and until then the
 * agent goes on without, unless there is no later. Throws Failure.
 */
async function firstSetup(parts: AgentEnvironment): Promise<AgentInputs> {
  const read = readAgentInputs(parts);
  try {
    const [failure] = await Promise.all([read.pods.first(), read.summary?.first()]);
    if (failure !== undefined && (parts.question.once || !read.pods.isRemote)) throw failure;
    const { pods, lack } = read.pods.list.look(parts.clock.nowMs());
    if (parts.question.once && pods === undefined && lack !== undefined)
      throw new Failure(EXIT.badData, lack);
    read.taints.first(parts.clock.nowMs());
    const standing = currentEvictionMode(read, parts);
    if (standing.refusal !== undefined) throw new Failure(EXIT.badConfiguration, standing.refusal);
    return { ...read, standing };
  } catch (error) {
    closeClients(read);
    throw error;
  }
}

async function openOutlets(
  parts: AgentEnvironment,
  inForce: Assembly['inForce'],
  { stateFolder }: WritablePaths,
  answerParts: AnswerParts,
): Promise<Outlets> {
  const { clock, io } = parts;
  const { settings } = inForce.run;
  const sinks = openSinks(settings, stateFolder, io, ({ sentence, over }) => {
    void announcer.trouble('audit', over ? undefined : sentence);
  });
  const answers = await prepareAnswers(settings.listen, answerParts, parts.question.once);
  const cluster = clusterSinks(inForce, parts, async (part, sentence) => {
    await announcer.trouble(part, sentence);
  });
  const all = [...sinks.sinks, ...answers.sinks, ...cluster.sinks];
  const announcer = new EventReporter(all, clock, settings.mode);
  return { announcer, sinks, answers, cluster, standingNews: new EvictionModeReporter(announcer) };
}
