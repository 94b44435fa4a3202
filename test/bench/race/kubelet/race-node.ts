import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ControlPlane, WHOLE_CLUSTER_NODE } from '../../../cluster/control-plane.ts';
import { CHART, helm } from '../../../cluster/helm.ts';
import { KubeletNode, PODS } from '../../../kubelet/kubelet-node.ts';
import { type PodPlan, seededStory } from '../plans.ts';
import { endedActors, isEnded, measure, type RacePod, type Result } from './evidence.ts';
import {
  type ContestantName,
  type Entry,
  NEIGHBOURS,
  NODE_MIB,
  RESERVED_MIB,
  STORIES,
  type Story,
  THRESHOLD_MIB,
} from './stories.ts';
import { BUDGETS, DEPLOYMENTS, JOBS, objectsOf, REPLICA_SETS } from './workloads.ts';

const AGENTS = '/api/v1/namespaces/nodeqos/pods';
const POLL_MS = 250;
/** nodeqos remembers a fall of memory for this long, so an earlier one would give it a head start. */
const QUIET_MS = 5000;
const NOTICEABLE_MIB = 50;

/** What the machine needs from the host. */
export interface Supplies {
  readonly programs: readonly string[];
  /** Only `protect` needs one. */
  readonly image: string | undefined;
}

/** A node with a kubelet, its neighbours and one contestant, which stays up from run to run. */
export class RaceNode {
  readonly #plane: ControlPlane;
  readonly #node: KubeletNode;
  #quietSinceMs = 0;

  /** Boots one for `act`, which starts over if the machine breaks. */
  static async use(
    plane: ControlPlane,
    contestant: ContestantName,
    { programs, image }: Supplies,
    act: (node: RaceNode) => Promise<void>,
  ): Promise<void> {
    const options = {
      name: WHOLE_CLUSTER_NODE,
      linux: '6.1',
      memoryMib: NODE_MIB,
      driver: 'systemd',
      runtime: 'runc',
      configuration: { kubeReserved: { memory: `${RESERVED_MIB}Mi` } },
      files: ['test/bench/race/kubelet/race-node.sh', ...programs, ...(image === undefined ? [] : [image])],
    } as const;
    await KubeletNode.use(plane, options, async (kubeletNode) => {
      const node = new RaceNode(plane, kubeletNode);
      await node.#removeActors();
      if (image !== undefined) await node.#installChart(image);
      await node.#step('prepare');
      if (contestant === 'earlyoom') await node.#step('earlyoom');
      await act(node);
    });
  }

  private constructor(plane: ControlPlane, node: KubeletNode) {
    this.#plane = plane;
    this.#node = node;
  }

  /** A neighbour that ends after the story is counted in the next run: no time between two runs goes unjudged. */
  async run(entry: Entry): Promise<Omit<Result, keyof Entry | 'hostLoad'>> {
    const story = seededStory<Story>(STORIES[entry.story], entry);
    const startMs = Date.now();
    const others = await this.#neighbours();
    const actors = await this.#stage(story);
    await sleep(story.pauseMs);
    const containers = actors.map(({ status }) => status.containerStatuses?.[0]?.containerID?.split('//')[1]);
    const trace = await this.#step('trace', story.timeoutMs, ...containers.map(String));
    this.#quietSinceMs = performance.now();
    const unusedMib = story.cacheLeavesMib === undefined ? null : Number(await this.#step('unused'));

    const settled = await this.#until('the API server knows who has ended', (pods) =>
      endedActors(trace, actors).every((pod) => isEnded(pod, pods)),
    );
    const jobReason =
      story.owner === 'Job' && endedActors(trace, actors).length > 0 ? await this.#jobReason() : null;
    await this.#removeActors();
    const after = [...settled.filter((pod) => !isNeighbour(pod)), ...(await this.#pods())];
    const noted = await this.#step('evidence');
    const evictions = this.#plane.audit
      .requests()
      .filter(({ permission, atMs }) => permission === 'create pods/eviction' && atMs >= startMs);
    const { contestant } = entry;
    const measurement = measure({ contestant, actors, others, after, evictions, trace, noted });
    for (const { name, isActor, endedBy } of measurement.pods)
      if (!isActor && endedBy !== null) await this.#remove((pod) => pod.metadata.name === name);
    return { ...measurement, jobReason, unusedMib };
  }

  /** As docs/guide/install.md has it. */
  async #installChart(image: string): Promise<void> {
    const { api, folder } = this.#plane;
    await this.#node.machine.succeed(`ctr -n k8s.io images import /app/${basename(image)}`);
    // A machine that broke has left its release and its agent behind.
    await api.send('DELETE', `${AGENTS}?gracePeriodSeconds=0`);
    const values = ['--create-namespace', '--set', 'profile=protect', '--set', 'mode=enforce'];
    await helm(folder, 'upgrade', '--install', 'nodeqos', CHART, '-n', 'nodeqos', ...values);
    await this.#node.until('the agent is ready', async () =>
      (await api.list<RacePod>(AGENTS)).some(isRunning),
    );
  }

  /** Starts those that the last run has ended, or all at first. */
  async #neighbours(): Promise<readonly RacePod[]> {
    const present = (await this.#pods()).filter(isNeighbour);
    const missing = NEIGHBOURS.filter(({ name }) => !present.some(({ metadata }) => metadata.name === name));
    if (missing.length === 0) return present;
    await this.#step('fill', 1000);
    return [...present, ...(await this.#start(missing, {}))];
  }

  /** Starts the story's pods, which wait for the signal, and leaves the node at rest at the story's distance from the threshold. */
  async #stage(story: Story): Promise<readonly RacePod[]> {
    const leftMib = THRESHOLD_MIB + story.leadMib;
    const fill = async (mib: number): Promise<void> => {
      if (Number(await this.#step('fill', mib)) > NOTICEABLE_MIB) this.#quietSinceMs = performance.now();
    };
    // kubepods is filled by the leaker itself, while the node keeps room.
    const isPods = story.limit === 'kubepods';
    await fill(isPods ? NODE_MIB : story.pods.reduce((mib, plan) => mib + (plan.heldMib ?? 0), leftMib));
    const sizes = {
      ...(isPods && { heldMib: Number(await this.#step('room')) - leftMib }),
      ...(story.cacheLeavesMib !== undefined && {
        fileMib: Number(await this.#step('unused')) - story.cacheLeavesMib,
      }),
    };
    const actors = await this.#start(
      story.pods.map((plan) => ({ ...plan, ...sizes })),
      story,
    );
    if (!isPods) await fill(leftMib);
    if (story.hasBudget)
      await this.#node.until('the budget counts its pod', () => this.#isBudgetKnown(), POLL_MS);
    await sleep(Math.max(0, this.#quietSinceMs + QUIET_MS - performance.now()));
    return actors;
  }

  async #start(
    plans: readonly PodPlan[],
    setting: Parameters<typeof objectsOf>[1],
  ): Promise<readonly RacePod[]> {
    for (const [path, object] of plans.flatMap((plan) => objectsOf(plan, setting)))
      await this.#plane.api.send('POST', path, object);
    const own = (pods: readonly RacePod[]): readonly RacePod[] =>
      pods.filter(({ metadata }) => plans.some(({ name }) => metadata.name.startsWith(name)));
    const started = own(
      await this.#until('the pods run', (pods) => {
        const failed = own(pods).find(({ status }) => status.phase === 'Failed');
        if (failed !== undefined) throw new Error(`a pod failed to start: ${JSON.stringify(failed.status)}`);
        return own(pods).filter(isRunning).length === plans.length;
      }),
    );
    await this.#step('ready', ...started.map(({ metadata }) => metadata.name));
    if (plans.some(({ heldMib = 0 }) => heldMib > NOTICEABLE_MIB)) this.#quietSinceMs = performance.now();
    return started;
  }

  async #isBudgetKnown(): Promise<boolean> {
    const [budget] = await this.#plane.api.list<{ readonly status: { readonly currentHealthy: number } }>(
      BUDGETS,
    );
    return budget?.status.currentHealthy === 1;
  }

  async #jobReason(): Promise<string> {
    interface Job {
      readonly status: { readonly conditions?: readonly { readonly reason: string }[] };
    }
    const reason = async (): Promise<string | undefined> =>
      (await this.#plane.api.list<Job>(JOBS))[0]?.status.conditions?.[0]?.reason;
    return await this.#node.until('the Job has failed', reason, POLL_MS);
  }

  /** Sooner than the garbage collector would. */
  async #removeActors(): Promise<void> {
    for (const path of [DEPLOYMENTS, REPLICA_SETS, JOBS, BUDGETS])
      await this.#plane.api.send('DELETE', `${path}?propagationPolicy=Background`);
    await this.#remove((pod) => !isNeighbour(pod));
  }

  async #remove(isMeant: (pod: RacePod) => boolean): Promise<void> {
    const isGone = async (): Promise<boolean> => {
      const pods = (await this.#pods()).filter(isMeant);
      // The garbage collector grants a pod its whole grace period.
      for (const { metadata } of pods.filter((pod) => (pod.metadata.deletionGracePeriodSeconds ?? 30) > 1))
        await this.#plane.api.send(
          'DELETE',
          `${PODS}?gracePeriodSeconds=1&fieldSelector=metadata.name=${metadata.name}`,
        );
      return pods.length === 0;
    };
    await this.#node.until('the pods are gone', isGone, POLL_MS);
  }

  async #pods(): Promise<readonly RacePod[]> {
    return await this.#plane.api.list<RacePod>(PODS);
  }

  /** Gives the list of pods for which it holds. */
  async #until(what: string, holds: (pods: readonly RacePod[]) => boolean): Promise<readonly RacePod[]> {
    const find = async (): Promise<readonly RacePod[] | false> => {
      const pods = await this.#pods();
      return holds(pods) && pods;
    };
    return await this.#node.until(what, find, POLL_MS);
  }

  async #step(...args: readonly (string | number)[]): Promise<string> {
    return await this.#node.machine.succeed(`set -- ${args.join(' ')}; . /app/race-node.sh`);
  }
}

function isNeighbour({ metadata }: RacePod): boolean {
  return NEIGHBOURS.some(({ name }) => name === metadata.name);
}

function isRunning(pod: RacePod): boolean {
  return pod.status.containerStatuses?.[0]?.ready === true;
}
