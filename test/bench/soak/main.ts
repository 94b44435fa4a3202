// Whether anything in the agent grows with the pods that have gone: `npm run bench:soak -- [--pods N] [--source NAME]`.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { API_VERSION } from '#config/api-version.ts';
import { RunningBus } from '#test/fakes/systemd/message-bus.ts';
import { ratioLine } from '../measure.ts';
import { DrivenAgent, type Sample } from './driven-agent.ts';
import { newPod, SoakNode, type SoakPod } from './soak-node.ts';
import { SOURCES, type Source } from './sources.ts';

const STEP_MS = 60_000;
const PODS_PER_STEP = 10;
/** The node alternates between these, so that the protection of the tiers is rewritten too. */
const LIVE_PODS = { few: 20, many: 30 };
const GROWTH_MIB = 200;
const PODS_PER_LEAK = 200;
const LEAK = { fromFreeMib: 3000, toFreeMib: 60, mibPerTick: 400, tickMs: 500, ticks: 30 };
const SAMPLES = 5;

/** Short pods that grow, and now and then one that leaks. */
class Churn {
  readonly totals = { pods: 0, evicted: 0, frozen: 0 };
  readonly #node: SoakNode;
  readonly #source: Source;
  readonly #agent: DrivenAgent;

  constructor(node: SoakNode, source: Source, agent: DrivenAgent) {
    this.#node = node;
    this.#source = source;
    this.#agent = agent;
  }

  async step(): Promise<void> {
    for (const pod of this.#node.pods) this.#node.grow(pod, GROWTH_MIB);
    for (let count = 0; count < PODS_PER_STEP; count += 1) this.#start('Burstable');
    const live = this.#node.pods.size > LIVE_PODS.many ? LIVE_PODS.few : LIVE_PODS.many;
    for (const pod of [...this.#node.pods].slice(0, -live)) this.#end(pod);
    this.totals.pods += PODS_PER_STEP;
    await this.#tick(STEP_MS);
    if (this.totals.pods % PODS_PER_LEAK !== PODS_PER_LEAK / 2) return;
    await this.#leak();
    await this.#agent.metrics();
  }

  async #leak(): Promise<void> {
    const node = this.#node;
    const pod = this.#start('BestEffort');
    node.grow(pod, node.freeMib - LEAK.fromFreeMib);
    let wasFrozen = false;
    for (let tick = 0; tick < LEAK.ticks && !this.#source.isEvicted(pod); tick += 1) {
      node.grow(pod, Math.min(LEAK.mibPerTick, node.freeMib - LEAK.toFreeMib));
      await this.#tick(LEAK.tickMs);
      wasFrozen ||= node.isSet(pod, 'cgroup.freeze');
    }
    if (wasFrozen) this.totals.frozen += 1;
    if (this.#source.isEvicted(pod)) this.totals.evicted += 1;
    this.#end(pod);
    await this.#tick(LEAK.tickMs);
  }

  #start(qosClass: SoakPod['qosClass']): SoakPod {
    const pod = newPod(qosClass);
    this.#source.add?.(pod);
    this.#node.add(pod);
    return pod;
  }

  #end(pod: SoakPod): void {
    this.#node.remove(pod);
    this.#source.remove?.(pod);
  }

  async #tick(afterMs: number): Promise<void> {
    this.#node.sumUp();
    this.#source.beforeTick?.();
    // Gives the source time to deliver the change.
    await sleep(50);
    await this.#agent.tick(afterMs);
  }
}

/** Prints each figure beside its bound, and returns whether all are within them. */
function judge(samples: readonly Sample[]): boolean {
  const most = (figure: keyof Sample): number => Math.max(...samples.map((sample) => sample[figure]));
  const gain = (figure: keyof Sample): number => most(figure) - (samples[0]?.[figure] ?? 0);
  const checks = [
    ['Mi of heap gained since the first sample', gain('heapMib'), 5],
    ['descriptors gained', gain('descriptors'), 5],
    // At most 500 containers have series by workload, up to 22 each.
    ['metric series', most('series'), 12_000],
    ['Ki of journal', most('journalKib'), 1024],
    ['Ki of other state files', most('stateKib'), 4096],
  ] as const;
  for (const [what, value, bound] of checks) console.log(ratioLine(what, value, bound));
  return checks.every(([, value, bound]) => value <= bound);
}

export async function main(args: string[]): Promise<number> {
  const { values } = parseArgs({
    args,
    options: { pods: { type: 'string', default: '10000' }, source: { type: 'string', default: 'api' } },
  });
  const startSource = SOURCES[values.source];
  if (startSource === undefined) throw new Error(`--source is one of ${Object.keys(SOURCES).join(', ')}`);
  const node = new SoakNode();
  const source = await startSource(node);
  const bus = new RunningBus();
  await bus.start();
  await node.systemd.on(bus);
  const settings = {
    apiVersion: API_VERSION,
    kind: 'NodeQosConfiguration',
    profile: 'protect',
    mode: 'enforce',
  };
  mkdirSync(`${node.root}/etc/nodeqos`, { recursive: true });
  writeFileSync(`${node.root}/etc/nodeqos/nodeqos.yaml`, JSON.stringify({ ...settings, ...source.settings }));
  const agent = new DrivenAgent(`soak-${values.source}`, node.root, bus.socket);
  try {
    await agent.tick(0);
    const churn = new Churn(node, source, agent);
    const samples: Sample[] = [];
    for (let index = 1; index <= SAMPLES; index += 1) {
      while (churn.totals.pods < (Number(values.pods) * index) / SAMPLES) await churn.step();
      const sample = await agent.sample();
      samples.push(sample);
      console.log(JSON.stringify({ ...churn.totals, busWrites: node.busWrites, ...sample }));
    }
    // A runtime knows no requests, so its pods get no protection.
    const hasActed = (node.busWrites > 0 || values.source === 'cri') && churn.totals.evicted > 0;
    if (!hasActed) console.log('  MISSED: the agent has to write and to evict; its log is in dist/bench');
    return judge(samples) && hasActed ? 0 : 1;
  } finally {
    await agent.kill();
    await bus.remove();
    await source.stop?.();
    rmSync(dirname(node.root), { recursive: true, force: true });
  }
}
