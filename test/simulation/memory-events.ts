import { greatest, least } from '#config/numbers/bytes.ts';
import { amountIn } from '#config/numbers/percent.ts';
import { GI, MI } from '../fakes/eviction/ranking.ts';
import type { SimKernel } from '../fakes/simulation/sim-kernel.ts';
import type { SimCgroup } from '../fakes/simulation/sim-node.ts';
import type { WeightedEvents, WorldParts } from './node-events.ts';
import type { SimSettings } from './settings.ts';

/** In Mi a second. A slow leak leaves the agent time to wait too long, a fast one outgrows any stand-in. */
const SLOW = [12, 16];
const FAST = [150, 300];
const ANY = [4, 8, ...SLOW, 60, 60, ...FAST, 800];

/** What programs and people do to the memory of a node with a kernel. */
export class MemoryEvents {
  #quietUntilMs = 0;
  readonly #parts: WorldParts;
  readonly #kernel: SimKernel;

  constructor(parts: WorldParts, kernel: SimKernel) {
    this.#parts = parts;
    this.#kernel = kernel;
  }

  /** Nothing else happens, so that a story can run its course. */
  get isQuiet(): boolean {
    return this.#parts.time.nowMs < this.#quietUntilMs;
  }

  step(settings: SimSettings): void {
    const { random, time } = this.#parts;
    if (random.chance(0.6)) {
      this.#calm();
      this.#quietUntilMs = time.nowMs + 35_000;
    }
    random.weighted(this.#events(settings), () => undefined)();
  }

  /** Anything can happen, and what these settings could get wrong happens most. */
  #events({ policy, evictor, hasOwnThresholds }: SimSettings): WeightedEvents {
    const isHonest = policy.accounting?.availability === 'honest';
    const weight = (matters: boolean, often: number): number => (matters ? often : 0.3);
    return [
      [3, this.#leak.bind(this)],
      [weight(evictor !== 'cgroup', 4), this.#leakUnderBudget.bind(this)],
      [weight(policy.lookaheadMs !== undefined, 5), this.#leakToLimit.bind(this)],
      [2.5, this.#leakBehindBigPod.bind(this)],
      [4, this.#takeVictimsMemory.bind(this)],
      [1, this.#bloat.bind(this)],
      [2, this.#drainBigPod.bind(this)],
      [weight(policy.withinRequests === 'last', 2), this.#crashWithTmpfs.bind(this)],
      [weight(!isHonest, hasOwnThresholds ? 8 : 1), this.#rereadFile.bind(this)],
      [weight(isHonest, 2), this.#stallOnProtectedCache.bind(this)],
      [
        weight(
          policy.thresholds.some(({ basis }) => basis !== undefined),
          3,
        ),
        this.#squeezeFromOutside.bind(this),
      ],
      [weight(evictor === 'api', 4), this.#loseKubelet.bind(this)],
      [1, this.#resizeNode.bind(this)],
      [1, this.#calm.bind(this)],
    ];
  }

  /** Whatever took memory gives it back. */
  #calm(): void {
    const { node } = this.#parts;
    this.#kernel.systemBytes = 300n * MI;
    this.#kernel.dropProtectedCache();
    node.leftCacheBytes = 0n;
    for (const cgroup of node.cgroups) {
      Object.assign(cgroup, { leak: undefined, onRelease: undefined, tmpfsBytes: 0n, cacheBytes: 0n });
      if (cgroup.taken.memoryBytes > 360n * MI) cgroup.taken.memoryBytes = 200n * MI;
    }
  }

  /** A leak that is some seconds from the hard threshold. Half of them come back in place when their processes are killed. */
  #leak(cgroup = this.#somePod(), rates = ANY, restarts = this.#parts.random.pick([0, 2]) ?? 0): void {
    const { random, time, kubelet, node, count } = this.#parts;
    if (cgroup === undefined) return;
    const perSecond = BigInt(random.pick(rates) ?? 1) * MI;
    this.#take(cgroup, this.#thresholdBytes('hard') + perSecond * BigInt(random.whole(2, 6)));
    cgroup.leak = { bytesPerMs: Number(perSecond) / 1000, sinceMs: time.nowMs, stopsAtLimit: false };
    const watch = (): void => {
      const pod = kubelet.pods.find(({ name, terminating }) => name === cgroup.pod.name && !terminating);
      if (pod === undefined || pod.phase !== 'Running') return;
      if (cgroup.leak !== undefined) time.in(2000, watch);
      else if (node.of(pod)?.containerRuns !== true) {
        count('restart in place');
        this.#leak(kubelet.run(pod), rates, restarts - 1);
      }
    };
    if (restarts > 0) watch();
  }

  #leakUnderBudget(): void {
    const { random, api, time } = this.#parts;
    const cgroup = this.#parts.kubelet.startExposed({ priority: -2, tolerates: true });
    const owner = cgroup?.pod.controllerName;
    if (owner === undefined) return;
    api.budgets.add(owner);
    time.in(random.whole(5, 40) * 1000, () => api.budgets.delete(owner));
    this.#leak(cgroup, random.pick([SLOW, FAST, FAST]));
  }

  /** A heap fills up to its limit, at which the node still has room. */
  #leakToLimit(): void {
    const { random, time } = this.#parts;
    const kernel = this.#kernel;
    const cgroup = this.#parts.kubelet.startExposed({ priority: -2, limit: '1536Mi', tolerates: true });
    if (cgroup === undefined) return;
    const leftBytes = this.#thresholdBytes('hard') + BigInt(random.whole(30, 200)) * MI;
    kernel.systemBytes += greatest(
      0n,
      kernel.correctedMemAvailableBytes - (kernel.makeRoomRecordOf(cgroup) ?? 0n) - leftBytes,
    );
    cgroup.leak = { bytesPerMs: random.whole(100, 300) * 1000, sinceMs: time.nowMs, stopsAtLimit: true };
  }

  /** While a big pod has its grace period, for a soft threshold or a taint, another leaks. */
  #leakBehindBigPod(): void {
    const { random, time, sight, kubelet } = this.#parts;
    sight.isTainted = true;
    const big = kubelet.startExposed({ priority: -3, tolerates: false });
    this.#take(big, (this.#thresholdBytes('soft') + this.#thresholdBytes('hard')) / 2n);
    time.in(random.whole(4, 8) * 1000, () => {
      sight.isTainted = false;
      this.#leak(kubelet.startExposed({ priority: -2, tolerates: true }), SLOW);
    });
  }

  /**
   * A big pod is first in line. A new pod or a service takes its memory in the instant in which it ends, and another pod then leaks what
   * is left within eight seconds.
   */
  #takeVictimsMemory(): void {
    const { random, time, kubelet, count } = this.#parts;
    const leaker = kubelet.startExposed({ priority: -2, tolerates: true });
    const big = kubelet.startExposed({ priority: -3, tolerates: true });
    if (leaker === undefined || big === undefined) return;
    leaker.taken.memoryBytes = 200n * MI;
    this.#take(big, this.#thresholdBytes('hard') + 60n * MI);
    big.leak = { bytesPerMs: Number(30n * MI) / 1000, sinceMs: time.nowMs, stopsAtLimit: false };
    const isService = random.chance(0.5);
    big.onRelease = (bytes) => {
      if (!leaker.containerRuns) return;
      const late = isService ? undefined : kubelet.startExposed({ priority: 2_000_000_000, tolerates: true });
      if (late === undefined) this.#kernel.systemBytes += bytes;
      else late.taken.memoryBytes = bytes;
      count(`a victim's memory goes to a ${late === undefined ? 'service' : 'new pod'}`);
      const bytesPerMs = Number(this.#kernel.correctedMemAvailableBytes) / 8000;
      leaker.leak = { bytesPerMs, sinceMs: time.nowMs, stopsAtLimit: false };
    };
  }

  #bloat(): void {
    this.#take(this.#somePod(), this.#nearThreshold());
  }

  #drainBigPod(): void {
    const big = this.#parts.kubelet.startExposed({ priority: -2, tolerates: true });
    const pod = this.#parts.kubelet.pods.find(({ name }) => name === big?.pod.name);
    if (pod === undefined) return;
    this.#parts.kubelet.delete(pod, pod.terminationGracePeriodSeconds ?? 30, false);
    this.#leak(big, SLOW);
  }

  #crashWithTmpfs(): void {
    const cgroup = this.#somePod();
    if (cgroup === undefined) return;
    this.#take(cgroup, this.#nearThreshold());
    cgroup.tmpfsBytes += cgroup.taken.memoryBytes;
    cgroup.end('whole');
    this.#parts.count('tmpfs without processes');
  }

  #rereadFile(): void {
    const cgroup = this.#somePod();
    if (cgroup === undefined) return;
    const bytes = greatest(0n, this.#kernel.freeBytes - 20n * MI);
    cgroup.cacheBytes += least(bytes, this.#kernel.makeRoomRecordOf(cgroup) ?? bytes);
  }

  /** The node rests on protected page cache, and then it stalls: as a whole, or in one throttled container. */
  #stallOnProtectedCache(): void {
    const { random, time } = this.#parts;
    const kernel = this.#kernel;
    this.#calm();
    kernel.protectedCacheBytes = greatest(0n, kernel.freeBytes - 20n * MI);
    const what = random.chance(0.6) ? 'isThrottling' : 'isThrashing';
    kernel[what] = true;
    time.in(random.whole(4, 14) * 1000, () => {
      kernel[what] = false;
    });
  }

  #squeezeFromOutside(): void {
    this.#kernel.systemBytes += greatest(0n, this.#kernel.correctedMemAvailableBytes - this.#nearThreshold());
  }

  #loseKubelet(): void {
    const { kubelet, time } = this.#parts;
    kubelet.isAway = true;
    time.in(45_000, () => {
      kubelet.isAway = false;
    });
    this.#take(this.#somePod(), this.#thresholdBytes('hard') / 4n);
  }

  #resizeNode(): void {
    this.#calm();
    this.#kernel.totalBytes = BigInt(this.#parts.random.whole(3, 7)) * GI;
    this.#parts.count('node resized');
    this.#take(this.#somePod(), BigInt(this.#parts.random.pick([60, 1000]) ?? 0) * MI);
  }

  /** A pod takes memory until so much is left, as far as its limit allows. */
  #take(cgroup: SimCgroup | undefined, leftBytes: bigint): void {
    if (cgroup === undefined) return;
    const bytes = greatest(0n, this.#kernel.correctedMemAvailableBytes - leftBytes);
    cgroup.taken.memoryBytes +=
      (least(bytes, this.#kernel.makeRoomRecordOf(cgroup) ?? bytes) / 4096n) * 4096n;
  }

  #nearThreshold(): bigint {
    const percent = this.#parts.random.pick([30n, 30n, 80n, 120n]) ?? 0n;
    return ((this.#thresholdBytes('hard') * percent) / 100n / MI) * MI;
  }

  #thresholdBytes(type: 'hard' | 'soft'): bigint {
    const ofMemory = this.#parts.thresholds().filter(({ signal }) => signal === 'memory.available');
    const threshold = ofMemory.find((one) => one.type === type) ?? ofMemory[0];
    return threshold === undefined ? 0n : (amountIn(threshold.value, this.#kernel.totalBytes) / MI) * MI;
  }

  #somePod(): SimCgroup | undefined {
    const { random, node } = this.#parts;
    return random.pick(node.cgroups.filter(({ containerRuns }) => containerRuns));
  }
}
