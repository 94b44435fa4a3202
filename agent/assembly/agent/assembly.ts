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

/** Everything that the agent reports through. */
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
  /** The inputs in force, replaced by a reload or a change of the eviction mode. */
  readonly inForce: { run: AgentInputs };
  /** Clients of replaced configurations, kept open while an eviction may still need them. */
  readonly formerPeers: RemoteClients[];
  readonly native: Native | NativeUnavailable;
  readonly manager: ServiceManager;
  readonly answerParts: AnswerParts;
  readonly hold: NodeWriteAccess;
  readonly pending: PendingFile;
  readonly wakeup: Wakeup;
  /** Aborted on shutdown. */
  readonly stopping: AbortController;
  readonly evictions: EvictionStep;
  readonly memoryQos: MemoryQosReconciler;
  readonly reload: Reload;
  readonly agent: Agent;
  readonly pressureTrigger: { isArmed: boolean };
}

/**
 * Builds the agent from its adapters and takes the lock. Reads only the configuration, the machine and the pods. Throws
 * Failure if the agent cannot start.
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
    // An open watch would keep the process from exiting, for example when another run holds the lock.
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
  // Every eviction and wake source listens for shutdown, and Node.js warns of a leak above ten listeners.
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
  return {
    ...outlets,
    parts,
    first,
    inForce,
    formerPeers,
    native,
    manager,
    answerParts,
    hold,
    pending,
    wakeup,
    stopping,
    evictions,
    memoryQos,
    reload,
    agent,
    pressureTrigger,
  };
}

/** The trace writer, sized by the settings at startup. It returns an error message when a write fails. */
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
    // A pod that is missing from a summary has no statistics yet; one that is missing from the tree is not running.
    traced = isFromTree ? runningPodsOnly(traced, observation) : observation;
    return ring.write(traced);
  };
}

/**
 * The inputs with their first pod list, whose source determines the evictor. Pod files that cannot be read at startup are
 * an error. A remote source may become available later, so the agent starts without it, except with `--once`. Throws
 * Failure.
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
