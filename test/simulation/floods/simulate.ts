// One seeded run of a full node on which pods flood the page cache, change and are disturbed, while the agent is reloaded, stopped and
// killed. The checks read only the node's files and memory, and share no code with the agent's rules.

import { FloodedNode } from '#test/fakes/memory-qos/flooded-node.ts';
import { SimRandom } from '#test/fakes/simulation/sim-random.ts';

const FLOODERS = ['backup', 'scanner'];
const SECONDS = 120;
/** A limit may outlast its reason by one check of the agent. The node is looked at every 50 ms. */
const LATE_LOOKS = 3;

class Run {
  breaches = new Set();
  met = new Set();
  node = new FloodedNode({
    database: { postgres: { request: 1000, cache: 800 } },
    backup: { main: { cache: 500 }, sidecar: {} },
    scanner: { main: { request: 100, cache: 500 }, sidecar: { request: 32, cache: 20 } },
    idle: { main: { cache: 600 } },
  });
  #random;
  #settings = {};
  #loads = { reads: {}, rereads: {}, allocates: {} };
  /** For each pod, how often in a row it has been seen with a limit that it must not have. */
  #wrongLooks = new Map();

  constructor(seed) {
    this.#random = new SimRandom(seed);
  }

  async play() {
    const { node } = this;
    await node.start();
    for (let second = 0; second < SECONDS; second += 1) {
      await this.#random.weighted(this.#events(this.#random.pick(FLOODERS)), undefined)();
      await node.play(1, this.#loads, () => this.#check());
    }
    await this.#end('a stop', () => node.stop());
    for (const { because } of node.eventsOf('flood-limit')) this.met.add(because ?? 'a limit');
    for (const { kind } of node.eventsOf('stuck', 'drift'))
      this.breaches.add(`the agent has reported ${kind}`);
    if (node.highs.some(({ isRecorded, text }) => !isRecorded && text !== 'max'))
      this.breaches.add('a limit was written without a record');
  }

  #events(pod) {
    const { node } = this;
    const random = this.#random;
    const [main, sidecar] = ['main', 'sidecar'].map((name) => node.at(pod, name));
    const load = (kind, rates) => {
      for (const loads of Object.values(this.#loads)) loads[`${pod}/main`] = 0;
      this.#loads[kind][`${pod}/main`] = random.pick(rates);
    };
    const rarely = (chance, value, otherwise) => (random.chance(chance) ? value : otherwise);
    return [
      [10, () => undefined],
      [8, () => load('reads', [0, 100, 1000, 1000, 3000])],
      [1, () => load('rereads', [1000])],
      [2, () => main.anon < 300 && load('allocates', [50, 200])],
      [2, () => (main.anon = 0)],
      [2, () => (main.dirty = rarely(0.3, Math.min(20, main.cache), 0))],
      [1, () => node.take(random.whole(-300, 200))],
      [2, () => pod === 'backup' && (sidecar.cache = rarely(0.3, 10, 0))],
      [2, () => (node.swapMib = 1000) && (main.files['swap.max'] = rarely(0.3, 'max', '0'))],
      [1, () => (node.at(pod).files.high = 'max')],
      [1, () => (node.highWriteMs = rarely(0.3, 300, 0))],
      [1, () => (node.journalMs = rarely(0.3, 2000, 0))],
      [1, () => (node.journalFails = random.chance(0.2))],
      [1, () => (node.requestMs = rarely(0.2, 3000, 8))],
      [
        2,
        () =>
          this.#reload(
            rarely(0.3, random.pick([{ limitFloods: false }, { keepFree: 0 }, { mode: 'dry-run' }]), {}),
          ),
      ],
      [0.5, () => this.#end('a stop', () => node.stop()).then(() => node.start(this.#settings))],
      [0.5, () => this.#end('a kill and a new agent', () => this.#replaceAgent())],
    ];
  }

  async #reload(settings) {
    this.#settings = settings;
    this.node.configure(settings);
    await this.node.tick();
  }

  async #replaceAgent() {
    this.#settings = {};
    await this.node.start();
    // Each leftover limit is lifted after the record of the one before has been removed.
    await this.node.clock.advance(2 * this.node.journalMs);
  }

  async #end(ending, end) {
    if (this.#limited().length > 0) this.met.add(ending);
    await end();
    for (const pod of this.#limited()) this.breaches.add(`${pod} is still limited after ${ending}`);
  }

  #limited() {
    return this.node.pods.map(({ name }) => name).filter((pod) => this.node.high(pod) !== undefined);
  }

  #check() {
    const limited = this.#limited();
    for (const pod of [...FLOODERS, 'database', 'idle']) {
      const why = limited.includes(pod) ? this.#whyWrong(pod) : undefined;
      const looks = why === undefined ? 0 : (this.#wrongLooks.get(pod) ?? 0) + 1;
      this.#wrongLooks.set(pod, looks);
      if (looks > LATE_LOOKS) this.breaches.add(`${pod} is limited although ${why}`);
    }
  }

  #whyWrong(pod) {
    if (!FLOODERS.includes(pod)) return 'it does not read';
    if (Object.keys(this.#settings).length > 0) return 'the settings forbid it';
    const { node } = this;
    const [main, sidecar] = ['main', 'sidecar'].map((name) => node.at(pod, name));
    const request = (container) => node.manifest(pod).containers[container].request ?? 0;
    const others = sidecar.cache + main.anon + main.dirty;
    if (main.dirty > 8) return 'it is writing';
    if (node.swapMib > 0 && main.files['swap.max'] !== '0') return 'it can swap';
    if (sidecar.cache - request('sidecar') > 2) return 'its sidecar has unprotected cache';
    if (node.high(pod) - others < 15) return 'it has no room';
    return node.high(pod) < request('main') + request('sidecar') ? 'that is below its request' : undefined;
  }
}

/** The rules that the run has broken, and the situations that it has met. */
export async function simulateFloods(seed) {
  const run = new Run(seed);
  await run.play();
  return { breaches: [...run.breaches], met: run.met };
}
