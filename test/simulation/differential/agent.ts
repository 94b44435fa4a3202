// The agent's real loop with the default profile, on the node of a scene.

import { createApiEvictor } from '#agent/act/eviction/evict-api.ts';
import type { TimedEvent } from '#agent/model/agent-event.ts';
import type { EvictionOrder } from '#agent/model/eviction.ts';
import type { Clock, Evictor, Freezer } from '#agent/ports.ts';
import { eventLine } from '#agent/report/log/event-line.ts';
import { type ActiveConfiguration } from '#agent/run/agent.ts';
import type { NodeObject } from '#test/fakes/api-server/node-object.ts';
import { SimApi } from '#test/fakes/simulation/sim-api.ts';
import { SimLoop } from '#test/fakes/simulation/sim-loop.ts';
import { Lifeline, SimClock, untilAllWait } from '#test/fakes/simulation/sim-time.ts';
import { activeConfiguration, testAgent } from '../../fakes/eviction/agent-wiring.ts';
import { MIN_GRACE_SECONDS, type NodePod, type SceneNode } from './node.ts';
import { readerOf } from './reader.ts';
import { settingsOf } from './settings.ts';

const POLL_MS = 50;
/** How long the cgroup evictor waits for a killed pod. */
const EXIT_TIMEOUT_MS = 29_000;

/** Told of what the agent does, before it takes effect. */
export interface Watcher {
  chooses(order: EvictionOrder): void;
  requests(pod: NodePod): void;
}

export async function playAgent(node: SceneNode, object: NodeObject, watcher: Watcher): Promise<void> {
  const lifeline = new Lifeline(() => undefined, false);
  const clock = new SimClock(node.time, lifeline);
  const event = (timed: TimedEvent): void => {
    node.say(`log: ${eventLine(timed).line}`);
    if (timed.event.kind === 'evicting') watcher.chooses(timed.event.order);
  };
  const loop = new SimLoop(clock, [{ name: 'log', event }]);
  const { reporter } = loop;
  const evictions = loop.evictionStep({
    freezer: freezerOf(node),
    requestMakeRoomTaint: node.scene.hasKubelet
      ? object.attach(clock, reporter).requestMakeRoomTaint
      : undefined,
  });
  const agent = testAgent({ clock, reporter, evictions }, configurationOf(node, watcher, clock));
  const live = async (): Promise<void> => {
    await untilAllWait();
    while (!node.isOver) {
      node.time.next();
      await untilAllWait();
    }
  };
  await Promise.race([loop.run(agent), live()]);
  lifeline.kill('the end of the scene');
}

function configurationOf(node: SceneNode, watcher: Watcher, clock: Clock): ActiveConfiguration {
  const { hasKubelet, neverKills = false } = node.scene;
  const { policy, intervals } = settingsOf(node);
  const reader = readerOf(node, policy);
  const api = apiOf(node, watcher);
  api.pods = () => reader.pods(clock.nowMs()).pods ?? [];
  const evictor = hasKubelet
    ? createApiEvictor({ client: api.client(clock, () => undefined), clock })
    : cgroupEvictorOf(node, clock);
  const mayKill = hasKubelet && !neverKills;
  return activeConfiguration({
    reader,
    intervals,
    eviction: { policy, evictor, mayKill, evictions: 'on', maxSampleAgeMs: 3000, isTraced: false },
    remoteInputs: { pods: true, statistics: false },
  });
}

function apiOf(node: SceneNode, watcher: Watcher): SimApi {
  const { time, scene } = node;
  const api = new SimApi();
  for (const { name, hasBudget } of scene.pods) if (hasBudget === true) api.budgets.add(name);
  api.requested = ({ name }) => {
    watcher.requests(node.podNamed(name));
  };
  api.terminate = ({ name }, graceSeconds) => {
    node.terminate(node.podNamed(name), Math.max(MIN_GRACE_SECONDS, graceSeconds));
  };
  if (scene.outage !== undefined) {
    time.in(scene.outage.fromSeconds * 1000, () => {
      api.trouble = 'down';
    });
    time.in(scene.outage.untilSeconds * 1000, () => {
      api.trouble = undefined;
    });
  }
  return api;
}

function cgroupEvictorOf(node: SceneNode, clock: Clock): Evictor {
  return {
    name: 'cgroup',
    evict: async ({ pod: { name }, gracePeriodSeconds, graceCut }, over) => {
      const pod = node.podNamed(name);
      const untilMs = clock.nowMs() + gracePeriodSeconds * 1000 + EXIT_TIMEOUT_MS;
      node.terminate(pod, gracePeriodSeconds);
      while (!pod.hasExited && !over.aborted && clock.nowMs() < untilMs) {
        if (graceCut?.aborted === true) node.terminate(pod, 0);
        await clock.sleep(POLL_MS, over);
      }
      return pod.hasExited ? { kind: 'gone' } : { kind: 'still-there', why: 'it still has processes' };
    },
  };
}

function freezerOf(node: SceneNode): Freezer {
  return {
    repair: () => undefined,
    isRunning: ({ pod }) => !node.podNamed(pod.name).hasExited,
    kill: ({ pod }) => {
      node.terminate(node.podNamed(pod.name), 0);
      return Promise.resolve(undefined);
    },
    freeze: ({ pod: { name } }, release) => {
      const pod = node.podNamed(name);
      pod.freezes += 1;
      release.addEventListener('abort', () => {
        pod.freezes -= 1;
      });
      return Promise.resolve(undefined);
    },
  };
}
