// One seeded life of a node: its peers start, stop and change in random order around a running agent. In the end, that agent
// must equal a fresh one. Its requests to reclaim and what its stop leaves are judged too.

import { hostname } from 'node:os';
import { isDeepStrictEqual } from 'node:util';
import { Failure } from '#agent/exit.ts';
import { settingsDiff } from '#agent/run/settings-diff.ts';
import { DrivenAgent } from '#test/fakes/program/driven-agent.ts';
import { ChangingNode, type Credentials, GUARANTEED_POD } from './changing-node.ts';
import { ReclaimReferee } from './reclaim-referee.ts';
import { playStop, STOPS, type Stop, throttlesOn } from './stops.ts';

const CREDENTIALS: readonly Credentials[] = ['certificate', 'token', 'none'];
/** Consecutive seeds take the setups in turn. */
export const SETUPS = [hostname().trim().toLowerCase(), 'kiln-4.fired.example']
  .flatMap((name) => CREDENTIALS.map((credentials) => ({ name, credentials })))
  .map((setup, index) => ({ ...setup, isRecommended: index % 2 === 0 }));
const CATCH_UP_SECONDS = 120;
/** A fresh agent finds its pod source, writes its values and marks its Node within a few ticks. */
const START_SECONDS = 15;

export interface Life {
  /** What happened, in order. */
  readonly story: readonly string[];
  /** `running -> fresh`, a broken rule, or why an agent did not start. */
  readonly differences: readonly string[];
  readonly log: string;
  /** How much there was to judge; absent if an agent did not start. */
  readonly met?: { readonly reclaims: number; readonly throttlesAtStop: number };
}

/** Over 18 seeds, each setup meets each way of stopping. */
export function stopOf(seed: number): Stop {
  return STOPS[(Math.floor(seed / 2) + Math.floor(seed / SETUPS.length)) % STOPS.length] as Stop;
}

export async function playLife(seed: number): Promise<Life> {
  const setup = SETUPS[seed % SETUPS.length] as (typeof SETUPS)[number];
  const scene = await ChangingNode.create(seed, setup);
  const { node, random, story } = scene;
  const referee = new ReclaimReferee(node, GUARANTEED_POD);
  let agent: DrivenAgent | undefined;
  try {
    for (let left = random.whole(0, 5); left > 0; left -= 1) await scene.change();
    story.push('the agent starts');
    agent = await DrivenAgent.start(node, referee.reclaim);
    for (let left = random.whole(1, 6); left > 0; left -= 1) {
      await agent.live(random.pick([0, 5, 20, 40, 70]), 10);
      referee.noteProtection();
      await scene.change();
    }
    await scene.bringPeersBack();
    await agent.live(CATCH_UP_SECONDS);
    const [running, { log }] = [stateOf(agent, scene), agent];
    const met = { reclaims: referee.requests, throttlesAtStop: throttlesOn(node).length };
    const ofStop = await playStop(stopOf(seed), agent, scene);
    // A stop under `protect` removes values, also those that no agent would plan now. Only the fresh agent's writes may differ.
    node.writeCgroups(running.limits);
    agent = await DrivenAgent.start(node, referee.reclaim);
    await agent.live(START_SECONDS);
    const fresh = stateOf(agent, scene);
    const differences = isDeepStrictEqual(running, fresh) ? [] : settingsDiff(running, fresh);
    return { story, log, met, differences: [...referee.breaches, ...ofStop, ...differences] };
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return { story, log: '', differences: [`an agent did not start: ${error.message}`] };
  } finally {
    await agent?.stop();
    await node.end();
  }
}

/** What the agent works with, and what it has made of the node and its Node object. */
function stateOf({ daemon }: DrivenAgent, { node }: ChangingNode) {
  const { inputs, agent } = daemon;
  const { podSource, evictor, fallbacks } = inputs.resolvedMode;
  const { evictions, policy } = agent.config.eviction;
  // Under `protection: safe`, the memory.min of kubepods follows the usage that an agent has seen over time.
  const isCompared = (file: string) =>
    /memory\.(?:min|low|high)$/.test(file) &&
    !(
      inputs.settings.memoryQos.protection === 'safe' && file === `${inputs.node.layout.kubepods}/memory.min`
    );
  const limits = Object.entries(node.cgroups()).filter(([file]) => isCompared(file));
  const marked = SETUPS.map(({ name }) => name).filter((name) =>
    JSON.stringify(node.api.store.get('nodes', name) ?? {}).includes('nodeqos.dev/'),
  );
  return {
    settings: inputs.settings,
    kubelet: inputs.node.kubelet,
    isConfigurationValid: daemon.reload.status.configurationValid,
    nodeName: inputs.peers.nodeName,
    markedNodes: [...new Set(marked)],
    podSource,
    pods: agent.last?.podCount,
    evictions: { evictions, evictor, fallbacks, thresholds: policy.thresholds },
    plannedValues: agent.last?.memoryQos && agent.last.memoryQos.keep + agent.last.memoryQos.write,
    limits: Object.fromEntries(limits),
  };
}
