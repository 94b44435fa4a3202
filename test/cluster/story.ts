import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { SimRandom } from '../fakes/simulation/sim-random.ts';
import type { Api } from './api.ts';
import type { Cluster } from './cluster.ts';
import { ClusterNode, type Credentials, type Workload } from './cluster-node.ts';
import { until } from './until.ts';

const EVICT = 'create pods/eviction';

/**
 * One seed's node: a `hog` that will cause the shortage, a `cache` a little above its request, and the innocent: a Guaranteed
 * `db` and some `web`, within theirs. Every wait fails at once when a pod that has to stay is asked to go.
 */
export class Story {
  readonly node: ClusterNode;
  readonly random: SimRandom;
  /** The pods that the agent may try to end. */
  readonly mayGo = new Set<string>();
  /** The pod that causes the shortage, once there is one. */
  hog = '';
  readonly #api: Api;
  readonly #seed: number;
  readonly #budgets: string;

  constructor(cluster: Cluster, seed: number, credentials?: Credentials) {
    this.node = new ClusterNode(cluster, credentials);
    this.random = new SimRandom(seed);
    this.#api = cluster.plane.api;
    this.#seed = seed;
    this.#budgets = `/apis/policy/v1/namespaces/${this.node.name}/poddisruptionbudgets`;
  }

  /** Brings up the node and its pods, without an agent. */
  async prepare(settings: object = {}): Promise<void> {
    const { node, random } = this;
    const loop = { interval: `${random.whole(700, 1300)}ms`, minInterval: `${random.whole(300, 700)}ms` };
    node.configure({ loop, ...settings });
    await node.join(workloads(random));
    for (const cache of node.running('cache')) node.tree.grow(cache, random.whole(20, 40));
  }

  async start(settings: object = {}): Promise<void> {
    await this.prepare(settings);
    await this.node.startAgent();
  }

  /** The hog grows until less is left than the threshold of components/evict; only its own end makes up for that. */
  async beginShortage(leftMib = this.random.whole(60, 200)): Promise<void> {
    const { node, random } = this;
    await sleep(random.whole(0, 1000));
    [this.hog = ''] = node.running('hog');
    this.mayGo.add(this.hog);
    node.tree.grow(this.hog, node.tree.availableMib - leftMib);
  }

  /** A PodDisruptionBudget that never lets the hog go. */
  async protectHog(name: string): Promise<void> {
    const spec = { minAvailable: 1, selector: { matchLabels: { app: 'hog' } } };
    await this.#api.send('POST', this.#budgets, { metadata: { name }, spec });
    await this.until('the budgets count their pod', async () => {
      const budgets = await this.#api.list<{ readonly status: { readonly currentHealthy: number } }>(
        this.#budgets,
      );
      return budgets.every(({ status }) => status.currentHealthy === 1);
    });
  }

  async removeBudgets(): Promise<void> {
    await this.#api.send('DELETE', this.#budgets);
  }

  /** Waits until the server has answered the eviction of the hog so often with this status. */
  async hogAnswered(status: number, times = 1): Promise<void> {
    await this.until(`${times} evictions of the hog are answered with ${status}`, () => {
      const answered = this.node
        .requests(EVICT)
        .filter((one) => one.name === this.hog && one.status === status);
      return answered.length >= times;
    });
  }

  /** Waits until the hog is gone, its successor runs on the node, and the agent has seen the shortage end. */
  async hogReplaced(): Promise<void> {
    await this.until('the hog has a successor', () => {
      const hogs = this.node.running('hog');
      return hogs.length === 1 && hogs[0] !== this.hog;
    });
    await this.shortageOver();
    expect(this.node.tree.killed, 'pods killed behind the API server’s back').toEqual([]);
  }

  /** Waits until the audit log and an Event say that the hog was evicted, and returns the Event's message. */
  async hogReported(): Promise<string | undefined> {
    const { node } = this;
    await this.until('the eviction is recorded as done', () =>
      node.records('eviction').some(({ name, outcome }) => name === this.hog && outcome === 'gone'),
    );
    const events = () =>
      this.#api.list<{ readonly message: string }>(
        `/api/v1/namespaces/${node.name}/events?fieldSelector=reason=Evicted,involvedObject.name=${this.hog}`,
      );
    await this.until('the eviction is posted as done', async () => (await events()).length > 0);
    return (await events())[0]?.message;
  }

  async shortageOver(): Promise<void> {
    await this.until('the agent sees no shortage', async () => {
      const state = await this.node.state();
      return state?.pending.length === 0 && !state.thresholds.some(({ met }) => met);
    });
  }

  async until(what: string, isMet: () => boolean | Promise<boolean>): Promise<void> {
    await until(what, async () => {
      this.expectOthersSpared();
      return await isMet();
    });
  }

  /** By the server's audit log, by the agent's own (for requests that never arrived), and by the cgroups. */
  expectOthersSpared(): void {
    const { node } = this;
    const asked = [
      ...node.requests(EVICT, 'delete pods').map(({ name }) => name),
      ...node.records('evicting').map(({ name }) => name),
      ...node.tree.killed,
    ];
    const wronged = [...new Set(asked.map(String))].filter((name) => !this.mayGo.has(name));
    if (wronged.length > 0) throw new Error(`asked to go, and should have stayed: ${wronged.join(', ')}`);
  }

  /** Runs a step; its failure gets the seed and the agent's log. */
  async step(run: Step): Promise<void> {
    try {
      await run(this);
    } catch (cause) {
      const log = this.node.log.replace(/^.* wrote memory\..*\n/gm, '');
      throw new Error(
        `seed ${this.#seed}, as the ${this.node.credentials}: ${String(cause)}\n${log.slice(-6000)}`,
        { cause },
      );
    }
  }
}

type Step = (story: Story) => Promise<void>;
/** Runs a step on the nodes of all seeds at once, and waits for all of them. */
type OnEachNode = (step: Step) => Promise<void>;

/** Plays a story on one node for each seed and kind of credentials, side by side, so that they share the control plane's outages. */
export async function play(
  cluster: Cluster,
  seeds: readonly number[],
  script: (each: OnEachNode) => Promise<void>,
  credentials: readonly Credentials[] = ['service account'],
): Promise<void> {
  const stories = seeds.flatMap((seed) => credentials.map((one) => new Story(cluster, seed, one)));
  const each: OnEachNode = async (step) => {
    const results = await Promise.allSettled(stories.map((story) => story.step(step)));
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  };
  try {
    await script(each);
  } finally {
    await each(async (story) => {
      await story.node.stop();
      story.expectOthersSpared();
    });
  }
}

function workloads(random: SimRandom): readonly Workload[] {
  const requesting = (mib: number): object => ({ requests: { memory: `${mib}Mi` } });
  return [
    {
      app: 'hog',
      replicas: 1,
      usageMib: 20,
      resources: random.chance(0.5) ? {} : requesting(random.whole(64, 2048)),
    },
    { app: 'cache', replicas: 1, usageMib: 20, resources: requesting(32) },
    {
      app: 'db',
      replicas: 1,
      usageMib: random.whole(600, 1020),
      resources: { limits: { cpu: '1', memory: '1Gi' } },
    },
    { app: 'web', replicas: random.whole(1, 4), usageMib: random.whole(10, 250), resources: requesting(256) },
  ].map((workload) => ({ ...workload, endsInMs: random.whole(0, 1500) }));
}
