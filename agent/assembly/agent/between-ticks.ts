// Before each tick, the agent applies any changes to its node, its configuration and its eviction mode.

import { readCapacities, withReadings } from '#agent/inputs/possible-amounts.ts';
import { interruptibly, reportWarnings } from '#agent/io.ts';
import type { Observation } from '#agent/model/observation.ts';
import { hasFoundKubelet } from '#agent/observe/kubelet/detection.ts';
import { liveCgroups, memoryCapacityOf, readMeminfo } from '#agent/observe/node/machine.ts';
import type { Evictor } from '#agent/ports.ts';
import { counted } from '#agent/text/human.ts';
import { readJournalFile } from '#cgroup/disk/journal-file.ts';
import { throttlesInForce } from '#cgroup/write/temporary.ts';
import { hasPreEvictionReclaim } from '#config/nodeqos/mitigation-settings.ts';
import { warningsInForce } from '../agent-warnings.ts';
import { thawLeftFrozen } from '../limits/thaw.ts';
import { writablePaths } from '../limits/write-session.ts';
import type { Daemon } from './daemon.ts';
import { evictionModeUpdater } from './eviction/update-eviction-mode.ts';
import type { AgentEnvironment, AgentInputs } from './node/inputs.ts';
import { nodeChangeChecker } from './node/node-changes.ts';
import { mitigationRules } from './setup.ts';

const NEEDS_CGROUP_STATS =
  'nothing is reclaimed before an eviction, since a summary is too old to show what reclaim gains; set stats.source: cgroup, and leave out any --stats';

/** Returns the step before each tick, which resolves with whether the configuration was reloaded. */
export function betweenTicks(daemon: Daemon): () => Promise<boolean> {
  const { agent, reload, evictions, modeReporter, access, stopping } = daemon;
  const checkNodeForChanges = nodeChangeChecker(daemon);
  const refreshEvictionMode = evictionModeUpdater(daemon);
  const updateMitigations = mitigationUpdate(daemon);
  let prepared: Evictor | undefined;
  return async () => {
    await refreshCapacity(daemon);
    const hasReadNode = await checkNodeForChanges();
    const modeBefore = agent.config.mode;
    const isReloaded = await reload.applyIfRequested();
    // Thaw the pods that an earlier run left frozen. Dry-run only reported them.
    if (modeBefore === 'dry-run' && agent.config.mode === 'enforce')
      await thawLeftFrozen(daemon.env, daemon.inputs.settings);
    if (isReloaded) await daemon.reportConfiguration();
    if (evictions.pending.length === 0) daemon.closeFormerClients();
    await readChangedFiles(daemon);
    if (isReloaded && reload.status.configurationValid)
      reportWarnings(daemon.env.io, warningsInForce(daemon));
    refreshEvictionMode(hasReadNode);
    const { evictor } = agent.config.eviction;
    if (evictor !== prepared) void evictor.prepare?.(stopping.signal);
    prepared = evictor;
    await modeReporter.report(agent.config);
    await access.ensure(agent.config.mode);
    if (hasFoundKubelet(daemon.env.kubelet.detection)) access.noteKubelet();
    await updateMitigations();
    return isReloaded;
  };
}

/** Reads the pod, taint and summary files before the tick needs them, so that a large file or a pipe does not delay a stop signal. */
export async function readChangedFiles(daemon: Daemon): Promise<void> {
  const { env, inputs, agent } = daemon;
  const { io, clock } = env;
  const { node, pods, taints, settings } = inputs;
  const read = (): Observation['readings'] | undefined => {
    if (!pods.isRemote) pods.list.read(clock.nowMs());
    if (settings.taints.evict) taints.read(clock.nowMs());
    return node.stats.kind === 'cgroup' ? undefined : agent.config.reader.signals(clock.nowMs()).readings;
  };
  const readings = await interruptibly(io, read, () => {
    daemon.releasePods();
  });
  // Update the capacities from the summary: it may cover a disk that the agent cannot see, and the first summary may arrive late.
  if (readings !== undefined) await daemon.useCapacities(withReadings(daemon.capacities, readings));
}

/**
 * Applies a change in memory capacity before every tick. It cannot wait for the periodic reading of the node: if the capacity has
 * shrunk below a threshold, the next tick would evict.
 */
async function refreshCapacity(daemon: Daemon): Promise<void> {
  const { node } = daemon.inputs;
  if (node.stats.kind !== 'cgroup') return;
  const bytes = memoryCapacityOf(readMeminfo(daemon.env.root.files), node.machine);
  if (bytes !== undefined && bytes !== daemon.capacities.bySignal.get('memory.available'))
    await daemon.useCapacities(readCapacities(node));
}

/** Returns the step before each tick that gives relief and reclaim before eviction the settings in force. */
export function mitigationUpdate(daemon: Daemon): () => Promise<void> {
  let seen: AgentInputs | undefined;
  return async () => {
    const { inputs, env, reporter, reclaim, throttles } = daemon;
    if (inputs === seen) return;
    const before = seen && mitigationRules(seen, env);
    const mayHaveThrottles = before === undefined || (before.mode === 'enforce' && !before.liftsThrottles);
    if (inputs.settings.mode === 'dry-run' && mayHaveThrottles) warnOfThrottles(inputs, env);
    seen = inputs;
    const lacksStatsForReclaim =
      hasPreEvictionReclaim(inputs.settings.reclaim) && inputs.node.stats.kind !== 'cgroup';
    await reporter.reportFailure('reclaim', lacksStatsForReclaim ? NEEDS_CGROUP_STATS : undefined);
    const rules = mitigationRules(inputs, env);
    reclaim.use(rules);
    throttles.use(rules);
  };
}

/** Warns of memory.high values left by an earlier run or by `apply`, since dry-run cannot raise them if a container stalls. */
function warnOfThrottles({ settings }: AgentInputs, { root, io }: AgentEnvironment): void {
  const read = readJournalFile(writablePaths(root, settings.stateDir).stateDirectory, liveCgroups(root));
  if (read.kind !== 'read') return;
  const inForce = throttlesInForce(read.reading.journal, root.cgroups);
  if (inForce.length === 0) return;
  const count = counted(BigInt(inForce.length), 'container has', 'containers have');
  io.warn(
    `${count} a memory.high that nodeqos wrote earlier, and dry-run does not raise it for a container that stalls; enforce again, or stop the agent and run nodeqos reset (with Helm, upgrade with reset=true)`,
  );
}
