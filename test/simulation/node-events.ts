import type { Pod } from '#agent/model/pod.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Threshold } from '#config/signal.ts';
import { MI } from '../fakes/eviction/ranking.ts';
import { API_TROUBLES, type SimApi } from '../fakes/simulation/sim-api.ts';
import type { SimKubelet } from '../fakes/simulation/sim-kubelet.ts';
import {
  CAPACITY,
  SIM_SIGNALS,
  type SimCgroup,
  type SimNode,
  type SimSignal,
} from '../fakes/simulation/sim-node.ts';
import { limitBytes, OWNERS, resizing } from '../fakes/simulation/sim-pods.ts';
import type { SimRandom } from '../fakes/simulation/sim-random.ts';
import type { Sampling, SimVisibility } from '../fakes/simulation/sim-reader.ts';
import type { SimTime } from '../fakes/simulation/sim-time.ts';
import { nameOf, requestBytes } from './pod-rules.ts';

export interface WorldParts {
  readonly random: SimRandom;
  readonly time: SimTime;
  readonly node: SimNode;
  readonly sight: SimVisibility;
  readonly api: SimApi;
  readonly kubelet: SimKubelet;
  readonly count: (what: string) => void;
  /** The thresholds in force, and what evicted pods still hold: boundary values worth approaching. */
  readonly thresholds: () => readonly Threshold[];
  readonly comingBack: (signal: SimSignal) => bigint;
}

const SAMPLINGS = [
  [8, 'live'],
  [2, 'sampled'],
  [1, 'frozen'],
  [1, 'timeless'],
  [1, 'absent'],
] as const satisfies readonly (readonly [number, Sampling])[];

/** Things that can happen, each with its weight. */
export type WeightedEvents = readonly (readonly [number, () => void])[];

/** What happens on a node apart from the agent: each is one event, drawn from the seed. */
export class NodeEvents {
  /** On any node: pods come and go, and the agent's peers and inputs fail. */
  readonly mishaps: WeightedEvents;
  /** On a node without a kernel, numbers jump to the very edges of the rules. */
  readonly jumps: WeightedEvents;
  readonly #parts: WorldParts;

  constructor(parts: WorldParts) {
    this.#parts = parts;
    const { kubelet } = parts;
    this.mishaps = [
      [2, kubelet.start.bind(kubelet)],
      [3, kubelet.tidy.bind(kubelet)],
      [1, this.#finish.bind(this)],
      [1, this.#terminate.bind(this)],
      [1, this.#makeAgain.bind(this)],
      [1, this.#replace.bind(this)],
      [1, this.#resize.bind(this)],
      [0.5, this.#failList.bind(this)],
      [0.4, this.#olderList.bind(this)],
      [0.3, this.#unlist.bind(this)],
      [0.3, this.#loseUsage.bind(this)],
      [0.5, this.#loseMeasure.bind(this)],
      [0.5, this.#troubleApi.bind(this)],
      [0.5, this.#changeBudget.bind(this)],
      [0.1, this.#loseKubelet.bind(this)],
      [0.1, this.#touchStopFile.bind(this)],
    ];
    this.jumps = [
      [3, this.#squeeze.bind(this)],
      [3, this.#relax.bind(this)],
      [0.7, this.#fill.bind(this)],
      [3, this.#grow.bind(this)],
      [1, this.#resample.bind(this)],
      [0.3, this.#reserveHugepages.bind(this)],
    ];
  }

  publish(): void {
    this.#parts.kubelet.publish();
  }

  /** The numbers change between a tick's reading and its recheck. */
  jolt(): void {
    if (this.#parts.random.chance(0.5)) this.#relax();
    else this.#grow();
  }

  #loseKubelet(): void {
    const { random, kubelet, time } = this.#parts;
    kubelet.isAway = true;
    time.in(random.pick([5000, 45_000, 100_000]) ?? 0, () => {
      kubelet.isAway = false;
    });
  }

  #troubleApi(): void {
    const { random, api, time } = this.#parts;
    api.trouble = random.pick(API_TROUBLES);
    time.in(random.pick([1000, 5000, 20_000, 60_000]) ?? 0, () => {
      api.trouble = undefined;
    });
  }

  #changeBudget(): void {
    const { random, api } = this.#parts;
    const owner = random.pick(OWNERS) ?? '';
    if (!api.budgets.delete(owner)) api.budgets.add(owner);
  }

  #resize(): void {
    const { random, count } = this.#parts;
    const pod = random.pick(
      this.#parts.kubelet.pods.filter((one) => !one.terminating && requestBytes(one, 'memory') > 0n),
    );
    if (pod === undefined) return;
    count('resize');
    this.#parts.kubelet.put(pod, resizing(pod, random.pick(['1Mi', '100Gi']) ?? '1Mi'));
  }

  #reserveHugepages(): void {
    const { random, node, count } = this.#parts;
    count('huge pages');
    node.hugepagesBytes = BigInt(random.whole(0, 4)) * 256n * MI;
  }

  #unlist(): void {
    const { random, time } = this.#parts;
    const pod = random.pick(this.#parts.kubelet.pods);
    this.#parts.kubelet.unlisted = pod?.name;
    time.in(random.whole(1, 30) * 1000, () => {
      this.#parts.kubelet.unlisted = undefined;
    });
  }

  #touchStopFile(): void {
    const { random, sight, time } = this.#parts;
    sight.isStopped = true;
    time.in(random.whole(1, 20) * 1000, () => {
      sight.isStopped = false;
    });
  }

  #squeeze(): void {
    const { random, node, thresholds, comingBack } = this.#parts;
    const threshold = random.pick(thresholds());
    const signal = SIM_SIGNALS.find((one) => one === threshold?.signal);
    if (threshold === undefined || signal === undefined) return;
    const capacity = CAPACITY[signal];
    const value = amountIn(threshold.value, capacity);
    const reclaim = threshold.minReclaim === null ? 0n : amountIn(threshold.minReclaim, capacity);
    const edge = random.pick([value, value + reclaim, value - comingBack(signal), value / 2n]) ?? value;
    const beside = random.pick([
      -1n,
      0n,
      1n,
      -BigInt(random.whole(1, 300)) * (signal === 'pid.available' ? 1n : MI),
    ]);
    node.leave(signal, edge + (beside ?? 0n));
  }

  /** All pods that have a limit of local storage write more than that. */
  #fill(): void {
    for (const { pod, taken, containerRuns } of this.#parts.node.cgroups) {
      const limit = limitBytes(pod, 'ephemeral-storage');
      if (limit !== undefined && containerRuns)
        taken.storageBytes = limit + BigInt(this.#parts.random.whole(0, 1));
    }
  }

  /** A pod comes again in another cgroup of the same name. */
  makeAgain(pod: Pick<Pod, 'namespace' | 'name' | 'uid'>): void {
    const listed = this.#parts.kubelet.pods.find((one) => nameOf(one) === nameOf(pod));
    if (listed !== undefined) this.#parts.kubelet.run(listed);
  }

  #relax(): void {
    const { random, node } = this.#parts;
    const signal = random.pick(SIM_SIGNALS) ?? 'memory.available';
    node.leave(signal, CAPACITY[signal] / BigInt(random.whole(1, 4)));
  }

  #grow(): void {
    const { random } = this.#parts;
    const cgroup = this.#someCgroup();
    if (cgroup?.containerRuns !== true) return;
    const { taken } = cgroup;
    taken.memoryBytes = (taken.memoryBytes * BigInt(random.whole(50, 180))) / 100n + 4096n;
    taken.storageBytes = (taken.storageBytes * BigInt(random.whole(60, 200))) / 100n + 4096n;
    taken.processes = BigInt(random.whole(2, 120));
  }

  #finish(): void {
    const pod = this.#parts.random.pick(this.#parts.kubelet.pods);
    if (pod === undefined) return;
    this.#parts.node.of(pod)?.end('whole');
    this.#parts.kubelet.put(pod, { ...pod, phase: this.#parts.random.chance(0.5) ? 'Succeeded' : 'Failed' });
  }

  #terminate(): void {
    const { random, kubelet } = this.#parts;
    const pod = random.pick(kubelet.pods);
    if (pod !== undefined) kubelet.delete(pod, pod.terminationGracePeriodSeconds ?? 30, false);
  }

  /** The same pod in another cgroup of the same name. */
  #makeAgain(): void {
    const { random, kubelet } = this.#parts;
    const pod = random.pick(kubelet.pods);
    if (pod !== undefined) kubelet.run(pod);
  }

  #replace(): void {
    const { random, kubelet } = this.#parts;
    const pod = random.pick(kubelet.pods);
    if (pod !== undefined) kubelet.replace(pod);
  }

  #resample(): void {
    const { random, sight, node } = this.#parts;
    const signal = random.pick(SIM_SIGNALS) ?? 'memory.available';
    sight.sampling.set(signal, random.weighted(SAMPLINGS, 'live'));
    sight.samplePeriodMs = random.pick([300, 1000, 2500, 6000]) ?? 1000;
    node.sumsLagMs = random.pick([0, 0, 600, 4000, 12_000]) ?? 0;
  }

  #failList(): void {
    const { random, sight, time } = this.#parts;
    sight.listFails = true;
    time.in(random.whole(1, 40) * 500, () => {
      sight.listFails = false;
      this.#parts.kubelet.publish();
    });
  }

  #olderList(): void {
    const { random, sight } = this.#parts;
    sight.listed = random.pick(this.#parts.kubelet.olderLists) ?? sight.listed;
  }

  #loseUsage(): void {
    const { random, sight, time } = this.#parts;
    sight.usageFails = true;
    time.in(random.whole(1, 10) * 300, () => {
      sight.usageFails = false;
    });
  }

  #loseMeasure(): void {
    const cgroup = this.#someCgroup();
    if (cgroup === undefined) return;
    if (this.#parts.random.chance(0.5)) cgroup.isMeasured = !cgroup.isMeasured;
    else cgroup.isMemoryMeasured = !cgroup.isMemoryMeasured;
  }

  #someCgroup(): SimCgroup | undefined {
    return this.#parts.random.pick(this.#parts.node.cgroups);
  }
}
