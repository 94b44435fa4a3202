// What the agent catches up on before each tick: its node, its configuration, and its eviction mode.

import { readCapacities, withReadings } from '#agent/inputs/possible-amounts.ts';
import { interruptibly, reportWarnings } from '#agent/io.ts';
import type { Observation } from '#agent/model/observation.ts';
import { liveCgroups, memoryCapacityOf, readMeminfo } from '#agent/observe/node/machine.ts';
import type { Evictor } from '#agent/ports.ts';
import { counted } from '#agent/text/human.ts';
import { readJournalFile } from '#cgroup/disk/journal-file.ts';
import { throttlesInForce } from '#cgroup/write/temporary.ts';
import { hasLadder } from '#config/nodeqos/mitigation-settings.ts';
import { warningsInForce } from '../agent-warnings.ts';
import { thawLeftFrozen } from '../limits/thaw.ts';
import { writablePaths } from '../limits/write-session.ts';
import type { Daemon } from './daemon.ts';
import { evictionModeFollower } from './eviction/follow-eviction-mode.ts';
import { nodeFollower } from './node/follow-node.ts';
import type { AgentEnvironment, AgentInputs } from './node/inputs.ts';
import { mitigationRules } from './setup.ts';

const NEEDS_CGROUP_STATS =
  'nothing is reclaimed before an eviction, since a summary is too old to show what reclaim gains; set stats.source: cgroup, and leave out any --stats';

/** Returns the step before each tick, which resolves with whether the configuration was reloaded. */
export function betweenTicks(daemon: Daemon): () => Promise<boolean> {
  const { agent, reload, evictions, modeReporter, access, stopping } = daemon;
  const followNode = nodeFollower(daemon);
  const followEvictionMode = evictionModeFollower(daemon);
  const updateMitigations = mitigationUpdate(daemon);
  let prepared: Evictor | undefined;
  return async () => {
    await followCapacity(daemon);
    const hasReadNode = await followNode();
    const modeBefore = agent.config.mode;
    const isReloaded = await reload.applyIfRequested();
    // Dry-run has only named the pods that it found frozen.
    if (modeBefore === 'dry-run' && agent.config.mode === 'enforce')
      await thawLeftFrozen(daemon.env, daemon.inputs.settings);
    if (isReloaded) await daemon.reportConfiguration();
    if (evictions.pending.length === 0) daemon.closeFormerClients();
    await readChangedFiles(daemon);
    if (isReloaded && reload.status.configurationValid)
      reportWarnings(daemon.env.io, warningsInForce(daemon));
    followEvictionMode(hasReadNode);
    const { evictor } = agent.config.eviction;
    if (evictor !== prepared) void evictor.prepare?.(stopping.signal);
    prepared = evictor;
    await modeReporter.report(agent.config);
    await access.ensure(agent.config.mode);
    if (daemon.env.kubelet.sighting.hasRun) access.noteKubelet();
    await updateMitigations();
    return isReloaded;
  };
}

/** Reads ahead of a tick what it would read itself, so that a large file or a pipe does not delay a signal. */
export async function readChangedFiles(daemon: Daemon): Promise<void> {
  const { env, inputs, agent } = daemon;
  const { io, clock } = env;
  const { node, pods, taints, settings } = inputs;
  const read = (): Observation['readings'] | undefined => {
    if (!pods.isRemote) pods.list.read(clock.nowMs());
    if (settings.taints.evict) taints.read(clock.nowMs());
    return node.stats.kind === 'cgroup' ? undefined : agent.config.reader.signals(clock.nowMs()).readings;
  };
  // During a slow read no timer ends a freeze, and a signal ends the agent without cleaning up.
  const readings = await interruptibly(io, read, () => {
    daemon.evictions.thaw();
  });
  // A summary can show a disk that the agent cannot see, and its first one may come late.
  if (readings !== undefined) await daemon.useCapacities(withReadings(daemon.capacities, readings));
}

/** This cannot wait for the next reading of the node: a threshold that it has shrunk below would evict at the next tick. */
async function followCapacity(daemon: Daemon): Promise<void> {
  const { node } = daemon.inputs;
  if (node.stats.kind !== 'cgroup') return;
  const bytes = memoryCapacityOf(readMeminfo(daemon.env.root.files), node.machine);
  if (bytes !== undefined && bytes !== daemon.capacities.bySignal.get('memory.available'))
    await daemon.useCapacities(readCapacities(node));
}

/** Returns the step before each tick that gives `mitigations` the settings in force. */
export function mitigationUpdate(daemon: Daemon): () => Promise<void> {
  let seen: AgentInputs | undefined;
  return async () => {
    const { inputs, env, reporter, mitigations } = daemon;
    if (inputs === seen) return;
    const before = seen && mitigationRules(seen, env);
    const mayHaveThrottles = before === undefined || (before.mode === 'enforce' && !before.liftsThrottles);
    if (inputs.settings.mode === 'dry-run' && mayHaveThrottles) warnOfThrottles(inputs, env);
    seen = inputs;
    const isLadderBlind = hasLadder(inputs.settings.reclaim) && inputs.node.stats.kind !== 'cgroup';
    await reporter.reportFailure('reclaim', isLadderBlind ? NEEDS_CGROUP_STATS : undefined);
    mitigations.use(mitigationRules(inputs, env));
  };
}

/** An earlier run or `apply` may have left values of memory.high, which dry-run cannot raise. */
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
