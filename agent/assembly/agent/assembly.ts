import { setMaxListeners } from 'node:events';
import { CgroupFreezer } from '../../act/eviction/freezer.ts';
import { FrozenRecords } from '../../act/eviction/frozen-records.ts';
import { PendingFile } from '../../act/eviction/pending-file.ts';
import { hostProcesses } from '../../act/eviction/processes.ts';
import { grownPods } from '../../decide/node/last-minute.ts';
import { runningPodsOnly } from '../../decide/pods/list-coverage.ts';
import { EXIT, Failure } from '../../exit.ts';
import { type RunParams } from '../../inputs/params.ts';
import type { RemoteClients } from '../../inputs/remote-clients.ts';
import type { InputRoot } from '../../inputs/root.ts';
import { statsSource } from '../../inputs/stats-source.ts';
import { type Io, interruptibly, reportWarnings } from '../../io.ts';
import type { Mitigations } from '../../mitigation/mitigations.ts';
import type { Observation } from '../../model/observation.ts';
import { loadNative } from '../../native/load-native.ts';
import { isNative, type Native, type NativeUnavailable } from '../../native/native.ts';
import { findStopFile } from '../../observe/agent/stop-file.ts';
import { KubeletSighting } from '../../observe/node/kubelet-sighting.ts';
import { InotifyLimitWatch } from '../../observe/node/limit-watch.ts';
import { readBootId } from '../../observe/node/machine.ts';
import { OomKills } from '../../observe/node/oom-kills.ts';
import { systemClock } from '../../observe/node/system-clock.ts';
import { ContainerWatch } from '../../observe/sizing/container-watch.ts';
import type { ServiceManager } from '../../ports.ts';
import { historyStore } from '../../report/history/history-store.ts';
import { serviceManager } from '../../report/sd-notify.ts';
import { TraceRing } from '../../report/trace/trace-ring.ts';
import { Agent, type ProcessStatus } from '../../run/agent.ts';
import { EventReporter } from '../../run/event-reporter.ts';
import { EvictionStep } from '../../run/eviction/step.ts';
import { HistoryStep } from '../../run/history-step.ts';
import { MemoryQosReconciler } from '../../run/memory-qos/reconciler.ts';
import { Reload } from '../../run/reload.ts';
import { Wakeup } from '../../run/wakeup.ts';
import { VERSION } from '../../version.ts';
import { thawLeftovers } from '../limits/thaw.ts';
import { type WritablePaths, writablePaths } from '../limits/write-session.ts';
import { createMitigations } from './create-mitigations.ts';
import { EvictionModeReporter } from './eviction-mode.ts';
import { type HttpDependencies, type HttpEndpoint, lazyOverviews, prepareHttp } from './http.ts';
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
interface Outputs {
  readonly reporter: EventReporter;
  readonly sinks: RunSinks;
  readonly http: HttpEndpoint;
  readonly page: HttpEndpoint | undefined;
  readonly cluster: ClusterSinks;
  readonly modeReporter: EvictionModeReporter;
}

/** Everything that one run of the agent consists of. */
export interface Assembly extends Outputs {
  readonly env: AgentEnvironment;
  /** What the agent was started with. */
  readonly first: AgentInputs;
  /** The inputs in force, replaced by a reload or a change of the eviction mode. */
  readonly current: { inputs: AgentInputs };
  /** Clients of replaced configurations, kept open while an eviction may still need them. */
  readonly formerClients: RemoteClients[];
  readonly native: Native | NativeUnavailable;
  readonly manager: ServiceManager;
  readonly httpDeps: HttpDependencies;
  readonly access: NodeWriteAccess;
  readonly pending: PendingFile;
  readonly wakeup: Wakeup;
  /** Aborted on shutdown. */
  readonly stopping: AbortController;
  readonly evictions: EvictionStep;
  readonly memoryQos: MemoryQosReconciler;
  readonly mitigations: Mitigations;
  readonly containers: ContainerWatch;
  readonly history: HistoryStep | undefined;
  readonly reload: Reload;
  readonly agent: Agent;
  readonly pressureTrigger: { isArmed: boolean };
}

/**
 * Builds the agent from its adapters and takes the lock. Reads only the configuration, the machine and the pods. Throws
 * Failure if the agent cannot start.
 */
export async function assemble(params: RunParams, root: InputRoot, io: Io): Promise<Assembly> {
  const native = await loadNative();
  const clock = systemClock;
  const processes = root.kind === 'host' && !root.isFake ? hostProcesses(native) : undefined;
  const wakeup = new Wakeup(clock);
  const wake = (): void => {
    wakeup.wake();
  };
  const env: AgentEnvironment = {
    params,
    root,
    io,
    clock,
    times: new SampleTimes(),
    kubelet: new KubeletSighting(root, clock),
    processes,
    wake: wakeup.wakeSoon.bind(wakeup),
  };
  const first = await initialInputs(env);
  try {
    return await assembleFrom(first, env, { native, wakeup, wake });
  } catch (error) {
    // An open watch would keep the process from exiting, for example when another run holds the lock.
    closeClients(first);
    throw error;
  }
}

async function assembleFrom(
  first: AgentInputs,
  env: AgentEnvironment,
  { native, wakeup, wake }: Pick<Assembly, 'native' | 'wakeup'> & { readonly wake: () => void },
): Promise<Assembly> {
  const { root, io, clock } = env;
  const current = { inputs: first };
  const paths = writablePaths(root, first.settings.stateDir);
  const startedAtMs = clock.wallMs();
  const httpDeps: HttpDependencies = {
    stateDir: paths.stateDirectory,
    clock,
    startedAtMs: clock.nowMs(),
    agent: () => agent,
    parts: () => ({ ...outputs, agent, evictions, containers, current, clock, signal: stopping.signal }),
    overview: lazyOverviews(() => httpDeps.parts()),
  };
  const outputs = await openOutputs(env, current, paths, httpDeps);
  const { reporter } = outputs;
  const limitWriter = () => current.inputs.settings.memoryQos.writer;
  const access = new NodeWriteAccess({
    root,
    paths,
    clock,
    reporter,
    limitWriter,
    listen: first.settings.listen,
  });
  access.acquire();

  const stopping = new AbortController();
  // Every eviction and wake source listens for shutdown, and Node.js warns of a leak above ten listeners.
  setMaxListeners(0, stopping.signal);
  const pending = new PendingFile(paths.stateDirectory, readBootId(root.files) ?? null);
  const trace = tracing(env, current, paths);
  const mitigations = createMitigations({ env, current, access, reporter });
  const evictions = new EvictionStep({
    mitigations,
    freezer: createFreezer(env, paths, access, reporter),
    clock,
    reporter,
    pending,
    trace,
    wake,
    stopFile: () => findStopFile(paths.stateDirectory),
    signal: stopping.signal,
  });
  const limits = () => access.limits;
  const { cgroupMountPath } = root;
  const watch =
    env.params.once || cgroupMountPath === undefined
      ? undefined
      : new InotifyLimitWatch(
          cgroupMountPath,
          stopping.signal,
          () => {
            if (memoryQos.checkForDrift()) env.wake();
          },
          isNative(native) ? native : undefined,
        );
  const memoryQos: MemoryQosReconciler = new MemoryQosReconciler(
    {
      tree: root.cgroups,
      watch,
      limits,
      reporter,
      startsRelieved: (entry) => mitigations.relief.startsRelieved(entry),
      wouldStartRelieved: (entry) => mitigations.wouldStartRelieved(entry),
    },
    memoryQosRules(first, env),
  );
  const manager = serviceManager(io.env, native);
  const pressureTrigger = { isArmed: false };
  const processStatus = (): ProcessStatus => ({
    pid: process.pid,
    version: VERSION,
    startedAtMs,
    psiTrigger: pressureTrigger.isArmed,
    ...reload.status,
  });
  const containers = new ContainerWatch();
  const kills = new OomKills(root.cgroups, containers);
  const store = historyStore(paths.stateDirectory);
  const history = env.params.once ? undefined : new HistoryStep({ clock, reporter, store, containers });
  const agent: Agent = new Agent(
    {
      clock,
      reporter,
      evictions,
      processStatus,
      history,
      watchContainers: (pods, atMs) => {
        const { layout, machine } = current.inputs.node;
        return containers.update(
          { tree: root.cgroups, layout, pageSizeBytes: machine.pageSizeBytes },
          pods,
          atMs,
        );
      },
      oomKills: (pods, atMs) => kills.take(pods, current.inputs.node.layout, atMs),
      grownPods: () => grownPods(containers.all, clock.nowMs()),
    },
    activeConfiguration(first, env, access, memoryQos),
  );
  const formerClients: RemoteClients[] = [];
  const longLived = { access, memoryQos, current, formerClients };
  const load = () => {
    // Loading may block, and a signal ends it without cleaning up.
    evictions.thaw();
    return interruptibly(io, () => reloadConfiguration(env, longLived));
  };
  const reload: Reload = new Reload({ agent, reporter, manager, clock, load }, comparable(first));
  return {
    ...outputs,
    env,
    first,
    current,
    formerClients,
    native,
    manager,
    httpDeps,
    access,
    pending,
    wakeup,
    stopping,
    evictions,
    memoryQos,
    mitigations,
    containers,
    history,
    reload,
    agent,
    pressureTrigger,
  };
}

function createFreezer(
  { root, clock, processes }: AgentEnvironment,
  { stateDirectory }: WritablePaths,
  access: NodeWriteAccess,
  reporter: EventReporter,
): CgroupFreezer {
  return new CgroupFreezer({
    control: () => access.control,
    records: new FrozenRecords(stateDirectory, readBootId(root.files) ?? null),
    processes,
    clock,
    onThawFailure: (why) =>
      void reporter.trouble('freezer', `a pod stays frozen (${why}); run nodeqos reset --thaw-only`),
  });
}

/** The trace writer, sized by the settings at startup. It returns an error message when a write fails. */
function tracing(
  { params, root, clock }: AgentEnvironment,
  current: Assembly['current'],
  { stateDirectory }: WritablePaths,
): (observation: Observation) => string | undefined {
  const ring = new TraceRing({
    file: `${stateDirectory}/trace.jsonl`,
    maxBytes: current.inputs.settings.trace.maxBytes,
  });
  let traced: Observation | undefined;
  return (observation) => {
    const { nodeqos } = current.inputs.node;
    const isFromTree = statsSource(params.stats, { root, nodeqos }).kind === 'cgroup';
    // A pod that is missing from a summary has no statistics yet; one that is missing from the tree is not running.
    traced = isFromTree ? runningPodsOnly(traced, observation) : observation;
    // The write may have been put off.
    return ring.write({ ...traced, wallMs: clock.wallMs() - (clock.nowMs() - observation.atMs) });
  };
}

/**
 * The inputs with their first pod list, whose source determines the evictor. Pod files that cannot be read at startup are
 * an error. A remote source may become available later, so the agent starts without it, except with `--once`. Throws
 * Failure.
 */
async function initialInputs(env: AgentEnvironment): Promise<AgentInputs> {
  const read = readAgentInputs(env);
  try {
    // Before any peer is waited for: a frozen pod neither terminates nor serves.
    const { mode, stateDir } = read.settings;
    const { warnings } = await thawLeftovers(env.root, writablePaths(env.root, stateDir), mode !== 'enforce');
    reportWarnings(env.io, warnings);
    const [failure] = await Promise.all([read.pods.first(), read.summary?.first()]);
    if (failure !== undefined && (env.params.once || !read.pods.isRemote)) throw failure;
    const { pods, whyUnavailable } = read.pods.list.read(env.clock.nowMs());
    if (env.params.once && pods === undefined && whyUnavailable !== undefined)
      throw new Failure(EXIT.badData, whyUnavailable);
    read.taints.first(env.clock.nowMs());
    const resolvedMode = currentEvictionMode(read, env);
    if (resolvedMode.refusal !== undefined) throw new Failure(EXIT.badConfiguration, resolvedMode.refusal);
    return { ...read, resolvedMode };
  } catch (error) {
    closeClients(read);
    throw error;
  }
}

async function openOutputs(
  env: AgentEnvironment,
  current: Assembly['current'],
  { stateDirectory }: WritablePaths,
  httpDeps: HttpDependencies,
): Promise<Outputs> {
  const { clock, io } = env;
  const { settings } = current.inputs;
  const sinks = openSinks(settings, stateDirectory, io, ({ sentence, over }) => {
    void reporter.trouble('audit', over ? undefined : sentence);
  });
  const http = await prepareHttp(settings.listen, httpDeps, env.params.once);
  const page =
    settings.page.listen === 'none' || env.params.once
      ? undefined
      : (await import('../page/endpoint.ts')).preparePage(settings.page.listen, httpDeps);
  const cluster = clusterSinks(current, env, stateDirectory, async (part, sentence) => {
    await reporter.trouble(part, sentence);
  });
  const assembly = [...sinks.sinks, ...http.sinks, ...(page?.sinks ?? []), ...cluster.sinks];
  const reporter = new EventReporter(assembly, clock, settings.mode);
  return { reporter, sinks, http, page, cluster, modeReporter: new EvictionModeReporter(reporter) };
}
