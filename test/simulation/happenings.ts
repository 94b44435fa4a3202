import type { Pod } from '../../agent/model/pod.ts';
import { amountIn } from '../../config/numbers/percent.ts';
import type { Threshold } from '../../config/signal.ts';
import { MI } from '../fakes/eviction/ranking.ts';
import { API_TROUBLES, type SimApi } from '../fakes/simulation/sim-api.ts';
import {
  CAPACITY,
  SIM_SIGNALS,
  type SimCgroup,
  type SimNode,
  type SimSignal,
} from '../fakes/simulation/sim-node.ts';
import { OWNERS, randomInside, randomPod, resizing } from '../fakes/simulation/sim-pods.ts';
import type { SimRandom } from '../fakes/simulation/sim-random.ts';
import type { Sampling, SimVisibility } from '../fakes/simulation/sim-reader.ts';
import type { SimTime } from '../fakes/simulation/sim-time.ts';
import { nameOf, requestBytes, storageLimitBytes } from './pod-rules.ts';

interface WorldParts {
  readonly random: SimRandom;
  readonly time: SimTime;
  readonly node: SimNode;
  readonly sight: SimVisibility;
  readonly api: SimApi;
  readonly count: (what: string) => void;
  /** The thresholds in force, and what evicted pods still hold: boundary values worth approaching. */
  readonly thresholds: () => readonly Threshold[];
  readonly comingBack: (signal: SimSignal) => bigint;
}

const FEWEST_PODS = 4;
const MOST_PODS = 14;
const SAMPLINGS = [
  [8, 'live'],
  [2, 'sampled'],
  [1, 'frozen'],
  [1, 'timeless'],
  [1, 'absent'],
] as const satisfies readonly (readonly [number, Sampling])[];

/** What happens on a node apart from the agent: each step is one event, drawn from the seed. */
export class World {
  readonly #parts: WorldParts;
  #serial = 0;
  /** The pods that should run, according to their owners. */
  #wanted: Pod[] = [];
  /** The pod that every list lacks. */
  #unlisted: string | undefined;
  #olderLists: (readonly Pod[])[] = [];
  readonly #steps: readonly (readonly [number, () => void])[];

  constructor(parts: WorldParts) {
    this.#parts = parts;
    this.#steps = [
      [3, this.#squeeze.bind(this)],
      [3, this.#relax.bind(this)],
      [2, this.#start.bind(this)],
      [0.7, this.#fill.bind(this)],
      [3, this.#grow.bind(this)],
      [1, this.#finish.bind(this)],
      [1, this.#terminate.bind(this)],
      [1, this.#makeAgain.bind(this)],
      [1, this.#replace.bind(this)],
      [1, this.#resample.bind(this)],
      [0.5, this.#failList.bind(this)],
      [0.4, this.#olderList.bind(this)],
      [0.3, this.#loseUsage.bind(this)],
      [0.5, this.#loseMeasure.bind(this)],
      [3, this.#tidy.bind(this)],
      [0.5, this.#troubleApi.bind(this)],
      [0.5, this.#changeBudget.bind(this)],
      [1, this.#resize.bind(this)],
      [0.3, this.#reserveHugepages.bind(this)],
      [0.3, this.#unlist.bind(this)],
      [0.1, this.#touchStopFile.bind(this)],
    ];
    parts.api.pods = () => this.#wanted;
    parts.api.terminate = (pod) => {
      this.#deleted(pod);
    };
    for (let count = 0; count < 2 * FEWEST_PODS; count += 1) this.#start();
    this.#publish();
  }

  step(): void {
    const { random } = this.#parts;
    random.weighted(this.#steps, () => undefined)();
    if (random.chance(0.7)) this.#publish();
  }

  /** The numbers change between a tick's reading and its recheck. */
  jolt(): void {
    if (this.#parts.random.chance(0.5)) this.#relax();
    else this.#grow();
  }

  #publish(): void {
    const { sight } = this.#parts;
    if (sight.listed !== undefined) this.#olderLists = [...this.#olderLists.slice(-3), sight.listed];
    sight.listed = this.#wanted.filter((pod) => nameOf(pod) !== this.#unlisted);
  }

  #start(): void {
    const { random, node } = this.#parts;
    if (this.#wanted.length >= MOST_PODS) return;
    this.#serial += 1;
    const pod = randomPod(random, this.#serial);
    this.#wanted.push(pod);
    if (random.chance(0.95)) node.make(pod, randomInside(random));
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

  /** The API server has accepted an eviction: the kubelet ends the pod, and its controller sends another to this node. */
  #deleted(pod: Pod): void {
    const { random, node, time, count } = this.#parts;
    this.#put(pod, { ...pod, terminating: true });
    this.#publish();
    time.in(node.of(pod)?.temper === 'undying' ? 120_000 : random.whole(1, 8) * 500, () => {
      this.#wanted = this.#wanted.filter((one) => nameOf(one) !== nameOf(pod));
      node.remove(node.cgroupOf(pod) ?? '');
      if (pod.controllerName !== undefined) {
        count('successor');
        this.#serial += 1;
        const uid = `u${this.#serial}`;
        const successor = { ...pod, name: `p${this.#serial}`, uid, cgroupUid: uid };
        this.#wanted.push(successor);
        node.make(successor, randomInside(random));
      }
      this.#publish();
    });
  }

  #resize(): void {
    const { random, count } = this.#parts;
    const pod = random.pick(
      this.#wanted.filter((one) => !one.terminating && requestBytes(one, 'memory') > 0n),
    );
    if (pod === undefined) return;
    count('resize');
    this.#put(pod, resizing(pod, random.pick(['1Mi', '100Gi']) ?? '1Mi'));
  }

  #reserveHugepages(): void {
    const { random, node, count } = this.#parts;
    count('huge pages');
    node.hugepagesBytes = BigInt(random.whole(0, 4)) * 256n * MI;
  }

  #unlist(): void {
    const { random, time } = this.#parts;
    const pod = random.pick(this.#wanted);
    this.#unlisted = pod && nameOf(pod);
    time.in(random.whole(1, 30) * 1000, () => {
      this.#unlisted = undefined;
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
      const limit = storageLimitBytes(pod);
      if (limit !== undefined && containerRuns)
        taken.storageBytes = limit + BigInt(this.#parts.random.whole(0, 1));
    }
  }

  /** A pod comes again in another cgroup of the same name. */
  makeAgain(pod: Pick<Pod, 'namespace' | 'name' | 'uid'>): void {
    const listed = this.#wanted.find((one) => nameOf(one) === nameOf(pod));
    if (listed !== undefined) this.#parts.node.make(listed, randomInside(this.#parts.random));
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
    const pod = this.#parts.random.pick(this.#wanted);
    if (pod === undefined) return;
    this.#parts.node.of(pod)?.end('whole');
    this.#put(pod, { ...pod, phase: this.#parts.random.chance(0.5) ? 'Succeeded' : 'Failed' });
  }

  #terminate(): void {
    const { random, node, time } = this.#parts;
    const pod = random.pick(this.#wanted);
    if (pod === undefined) return;
    const terminating = { ...pod, terminating: true };
    this.#put(pod, terminating);
    const cgroup = node.of(pod);
    time.in(random.whole(0, 20) * 500, () => {
      this.#wanted = this.#wanted.filter((one) => one !== terminating);
      if (cgroup !== undefined && !cgroup.isRemoved) node.remove(cgroup.cgroup);
    });
  }

  /** The same pod in another cgroup of the same name. */
  #makeAgain(): void {
    const { random, node } = this.#parts;
    const pod = random.pick(this.#wanted);
    if (pod !== undefined) node.make(pod, randomInside(random));
  }

  /** Another pod of the same name. */
  #replace(): void {
    const { random, node } = this.#parts;
    const pod = random.pick(this.#wanted);
    if (pod === undefined) return;
    const cgroup = node.of(pod);
    if (cgroup !== undefined) node.remove(cgroup.cgroup);
    this.#serial += 1;
    const next = randomPod(random, this.#serial, pod.name);
    this.#put(pod, next);
    node.make(next, randomInside(random));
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
      this.#publish();
    });
  }

  #olderList(): void {
    const { random, sight } = this.#parts;
    sight.listed = random.pick(this.#olderLists) ?? sight.listed;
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

  /** Owners notice at last what has ended, and start others. */
  #tidy(): void {
    const { node } = this.#parts;
    this.#wanted = this.#wanted.filter((pod) => {
      const cgroup = node.of(pod);
      return pod.terminating || pod.cgroupUid === undefined || cgroup?.isPopulated === true;
    });
    while (this.#wanted.length < FEWEST_PODS) this.#start();
    for (const { cgroup } of node.cgroups.filter(
      ({ pod, isPopulated }) => !isPopulated && !this.#wanted.includes(pod),
    )) {
      node.remove(cgroup);
    }
  }

  #put(before: Pod, after: Pod): void {
    this.#wanted = this.#wanted.map((pod) => (pod === before ? after : pod));
  }

  #someCgroup(): SimCgroup | undefined {
    return this.#parts.random.pick(this.#parts.node.cgroups);
  }
}
