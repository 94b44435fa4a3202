// The agent as the chart runs it with the story's profile. Everything on its way to an eviction is real, except for the ports.

import { createApiEvictor } from '#agent/act/eviction/evict-api.ts';
import { CgroupFreezer } from '#agent/act/eviction/freezer.ts';
import { evictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import type { TimedEvent } from '#agent/model/agent-event.ts';
import { withKernelAvailableMemory } from '#agent/observe/node/kernel-availability.ts';
import { observeMachine } from '#agent/observe/node/machine.ts';
import { nodeReader } from '#agent/observe/node/node-reader.ts';
import { withReclaimCounts } from '#agent/observe/node/reclaim-counts.ts';
import type { Clock, Freezer, NodeReader } from '#agent/ports.ts';
import { type ActiveConfiguration } from '#agent/run/agent.ts';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { hard } from '#test/fakes/eviction/eviction.ts';
import { kubeletSettings } from '#test/fakes/memory-qos/planning.ts';
import { SimApi } from '#test/fakes/simulation/sim-api.ts';
import { SimControl } from '#test/fakes/simulation/sim-control.ts';
import { SimLoop } from '#test/fakes/simulation/sim-loop.ts';
import { Lifeline, SimClock, untilAllWait } from '#test/fakes/simulation/sim-time.ts';
import { activeConfiguration, testAgent } from '../../fakes/eviction/agent-wiring.ts';
import { FastForward } from './fast-forward.ts';
import { twinRoot } from './files.ts';
import type { Life } from './short-stories.ts';
import type { Twin } from './twin.ts';
import { bytesOf, type PodWorkload } from './workload.ts';

/** Told of what the agent does to a pod, before it takes effect. */
export interface Watcher {
  starts(): void;
  chooses(pod: PodWorkload): void;
  requests(pod: PodWorkload): void;
  ends(pod: PodWorkload): void;
  freezes(pod: PodWorkload): void;
}

/** From `cgroup.kill` to the exit, as in SimControl. */
const DIES_AFTER_MS = 40;

/** With `profile: kubelet`, the kubelet stands behind the agent, at this share of the agent's threshold. */
const KUBELET_SHARE = 1 / 3;

/** Lives the story through with the agent on the node. */
export async function playWithAgent(twin: Twin, watcher: Watcher): Promise<void> {
  const { agentMi = 0, agentRestartSeconds = Infinity } = twin.life.long ?? {};
  twin.kernel.leftovers.heldMi = agentMi;
  if (twin.life.profile === 'kubelet')
    twin.kubelet.thresholdMi = Math.round(twin.kubelet.thresholdMi * KUBELET_SHARE);
  await runAgent(twin, watcher, agentRestartSeconds * 1000);
  if (twin.isOver) return;
  twin.say('the agent restarts');
  await runAgent(twin, watcher, Infinity);
}

/** One process of the agent. It is not stopped during an eviction, which the other simulation covers. */
async function runAgent(twin: Twin, watcher: Watcher, untilMs: number): Promise<void> {
  watcher.starts();
  const lifeline = new Lifeline(() => undefined, false);
  const clock = new SimClock(twin.time, lifeline);
  const log = {
    name: 'log',
    event: (timed: TimedEvent) => {
      tell(twin, timed);
      const chosen = timed.event.kind === 'evicting' ? twin.podNamed(timed.event.order.pod.name) : undefined;
      if (chosen !== undefined) watcher.chooses(chosen);
    },
  };
  const loop = new SimLoop(clock, [log]);
  const { reporter } = loop;
  twin.kubelet.onChange = loop.wakeup.wakeSoon;
  const evictions = loop.evictionStep({
    freezer: freezerOf(twin, watcher, lifeline, clock),
    requestMakeRoomTaint: twin.object.attach(clock, reporter).requestMakeRoomTaint,
  });
  const agent = testAgent({ clock, reporter, evictions }, configurationOf(twin, watcher, clock));
  const fastForward = twin.life.long && new FastForward(twin, twin.life.long);
  const isEvicting = () => evictions.pending.some(({ goneAtMs }) => goneAtMs === undefined);
  const betweenTicks = async () => {
    if (!isEvicting()) await fastForward?.hold();
    return false;
  };
  const live = async (): Promise<void> => {
    await untilAllWait();
    while (!twin.isOver && (twin.time.nowMs < untilMs || isEvicting())) {
      (fastForward ?? twin).advance();
      await untilAllWait();
    }
  };
  await Promise.race([loop.run(agent, betweenTicks), live()]);
  lifeline.kill('its end');
}

/** What the chart's `profile=protect` or `evict.enabled=true` sets. */
function settingsOf({ profile = 'protect', node }: Life): NodeQosSettings {
  const eviction = {
    alongsideKubelet: 'act',
    thresholds: { hard: { 'memory.available': `${node.thresholdMi}Mi` } },
  };
  const evicting = profile === 'kubelet' ? { pods: { source: 'api' }, eviction } : {};
  const text = JSON.stringify({ profile, mode: 'enforce', ...evicting });
  const { settings } = readNodeQosConfiguration(undefined, [{ file: 'nodeqos.yaml', text }]);
  if (settings === undefined) throw new Error(`the configuration is invalid: ${text}`);
  return settings;
}

function configurationOf(twin: Twin, watcher: Watcher, clock: Clock): ActiveConfiguration {
  const settings = settingsOf(twin.life);
  const { node, kernel, kubelet } = twin;
  const threshold = `${kubelet.thresholdMi}Mi`;
  const evictionThresholds =
    kubelet.thresholdMi === 0
      ? []
      : [hard('allocatableMemory.available', threshold), hard('memory.available', threshold)];
  const facts = {
    hasKubelet: true,
    capacityBytes: BigInt(bytesOf(kernel.node.capacityMi)),
    podsLimitBytes: BigInt(bytesOf(kernel.podsLimitMi)),
    kernelBytes: BigInt(bytesOf(kernel.ownMi)),
  };
  const policy = evictionPolicy(kubeletSettings({ evictionThresholds }), settings, 'nodeqos', facts);
  const root = twinRoot(node, kernel);
  const place = { root, layout: node.layout, machine: observeMachine(root) };
  const plain = nodeReader({ ...place, pods: { read: () => ({ pods: kubelet.listed, ageMs: 0 }) } });
  const reader: NodeReader = {
    ...plain,
    usage: (pods, detail) => {
      if (pods === kubelet.listed)
        for (const pod of kernel.pods) pod.samples.push({ atMs: clock.nowMs(), mi: pod.heldMi });
      return plain.usage(pods, detail);
    },
  };
  const { minIntervalMs } = settings.loop;
  const client = apiOf(twin, watcher).client(clock, () => undefined);
  return activeConfiguration({
    reader: withReclaimCounts(
      withKernelAvailableMemory(reader, place, { ...policy, isTraced: false }),
      root,
      node.layout,
    ),
    eviction: {
      policy: { ...policy, overridesBudgets: twin.life.overridesBudgets || undefined },
      evictor: createApiEvictor({ client, clock }),
      mayKill: true,
      evictions: 'on',
      maxSampleAgeMs: 3 * settings.loop.intervalMs,
      isTraced: false,
      node: facts,
    },
    // In a long story, FastForward does the waiting and the polling.
    intervals: twin.life.long === undefined ? settings.loop : { intervalMs: minIntervalMs, minIntervalMs },
    remoteInputs: { pods: true, statistics: false },
  });
}

function apiOf(twin: Twin, watcher: Watcher): SimApi {
  const api = new SimApi();
  for (const owner of twin.life.budgets) api.budgets.add(owner);
  api.pods = () => twin.kubelet.listed;
  api.requested = ({ name }) => {
    const pod = twin.podNamed(name);
    if (pod !== undefined) watcher.requests(pod);
  };
  api.terminate = ({ name }, graceSeconds) => {
    const pod = twin.podNamed(name);
    if (pod === undefined) return;
    if (!twin.kubelet.isEnding(pod)) watcher.ends(pod);
    twin.kubelet.delete(pod, graceSeconds);
  };
  return api;
}

function freezerOf(twin: Twin, watcher: Watcher, lifeline: Lifeline, clock: Clock): Freezer {
  const { node, time } = twin;
  const control = new SimControl({
    node,
    time,
    lifeline,
    touched: (cgroup, what) => {
      const pod = twin.podNamed(cgroup.pod.name);
      if (pod === undefined) return;
      if (what === 'cgroup.freeze 1') watcher.freezes(pod);
      if (what !== 'cgroup.kill 1') return;
      watcher.ends(pod);
      time.in(DIES_AFTER_MS, () => {
        twin.kubelet.exited(pod);
      });
    },
  });
  const recorded = () => Promise.resolve(undefined);
  return new CgroupFreezer({
    control: () => control,
    records: { add: recorded, remove: recorded },
    processes: control.processes,
    clock,
    onThawFailure: (sentence) => {
      throw new Error(sentence);
    },
  });
}

function tell(twin: Twin, { event }: TimedEvent): void {
  if (event.kind === 'evicting')
    twin.say(
      `the agent evicts ${event.order.pod.name}: ${event.order.candidates.find(({ evictable }) => evictable)?.why ?? ''}`,
    );
  if (event.kind === 'no-eviction') twin.say(`the agent waits: ${event.why}`);
}
