// The watch, the day's sums and the files together, on a cgroup tree in memory.
import { readdirSync } from 'node:fs';
import { onTestFinished } from 'vitest';
import { byContainer } from '#agent/decide/sizing/history.ts';
import type { OomKill } from '#agent/model/agent-event.ts';
import type { Lru } from '#agent/model/node.ts';
import type { Pod } from '#agent/model/pod.ts';
import { ContainerWatch } from '#agent/observe/sizing/container-watch.ts';
import { readHistoryFile } from '#agent/observe/sizing/history-files.ts';
import { historyStore } from '#agent/report/history/history-store.ts';
import { HistoryStep } from '#agent/run/history-step.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { container, podOf } from '../cluster/pods.ts';
import { TempFolder } from '../files/temp-folder.ts';

export const MI = 2 ** 20;
export const DAY_MS = 86_400_000;
export const mi = (count: number) => BigInt(count * MI);

/** In Mi. */
const NO_USE = { anon: 0, active: 0, inactive: 0, refaulted: 0, reclaimed: 0, atLimit: 0 };
type Use = typeof NO_USE;

const BURSTABLE = { requests: { memory: '64Mi' }, limits: { memory: '256Mi' } };

export function podNamed(name: string, kind = 'StatefulSet', owner = name, resources = BURSTABLE): Pod {
  return podOf({
    name,
    metadata: {
      uid: name,
      ownerReferences: [{ apiVersion: 'v1', kind, name: owner, uid: owner, controller: true }],
    },
    spec: { containers: [container('app', resources.requests, resources.limits)] },
    status: { phase: 'Running', containerStatuses: [{ name: 'app', containerID: `containerd://${name}` }] },
  });
}

export class WatchedNode {
  readonly #place = new TempFolder();
  readonly directory = this.#place.path('history');
  readonly #uses = new Map<string, Use>();
  readonly troubles: string[] = [];
  pods: readonly Pod[] = [];
  lru: Lru = 'classic';
  hasRoom = false;
  hasMemoryPeak = false;
  readonly #peaksMi = new Map<string, number>();
  reads = 0;
  nowMs = 0;
  #writes: Promise<unknown>[] = [];
  #agent = this.#started();

  constructor() {
    onTestFinished(() => {
      this.#place.remove();
    });
  }

  add(pod: Pod, use: Partial<Use>): void {
    this.pods = [...this.pods, pod];
    this.use(pod.name, use);
  }

  remove(name: string): void {
    this.pods = this.pods.filter((pod) => pod.name !== name);
    this.#uses.delete(name);
    this.#peaksMi.delete(name);
  }

  use(name: string, use: Partial<Use>): void {
    const now = { ...NO_USE, ...this.#uses.get(name), ...use };
    this.#uses.set(name, now);
    this.#peaksMi.set(name, Math.max(this.#peaksMi.get(name) ?? 0, now.anon + now.active + now.inactive));
  }

  get watch(): ContainerWatch {
    return this.#agent.watch;
  }

  async tick(times = 1, afterMs = 1000, kills: readonly OomKill[] = []): Promise<void> {
    const node = { tree: this.#tree, layout: cgroupLayout('cgroupfs', '/'), pageSizeBytes: 4096 };
    for (let count = 0; count < times; count += 1) {
      this.nowMs += afterMs;
      this.#agent.step.run(
        this.pods,
        this.#agent.watch.update(node, this.pods, this.nowMs, this.hasRoom),
        kills,
      );
      await Promise.all(this.#writes.splice(0));
    }
  }

  /** What the metrics get: the peak in Mi and the replicas, by workload. */
  get recent() {
    const all = this.#agent.step.recent(undefined);
    return Object.fromEntries(
      all.map((one) => [one.workload, [Number(one.heldBytes) / MI, one.listed?.replicas]]),
    );
  }

  /** Restarts the agent, and gives what is stored by workload. */
  async stored() {
    await this.#agent.step.close();
    this.#agent = this.#started();
    const all = readdirSync(this.directory).flatMap(
      (name) => readHistoryFile(diskTree(this.directory), name).histories,
    );
    return Object.fromEntries([...byContainer(all).values()].map((one) => [one.workload, one]));
  }

  #started() {
    const clock = {
      nowMs: () => this.nowMs,
      wallMs: () => 20_000 * DAY_MS + this.nowMs,
      sleep: () => new Promise<void>(() => undefined),
    };
    const files = historyStore(this.#place.path(''));
    const write: typeof files.write = (day, histories) => {
      const written = files.write(day, histories);
      this.#writes.push(written);
      return written;
    };
    const reportFailure = (_: string, sentence?: string) => {
      if (sentence !== undefined) this.troubles.push(sentence);
      return Promise.resolve();
    };
    const watch = new ContainerWatch();
    return {
      watch,
      step: new HistoryStep({
        oomCounters: () => ({}),
        clock,
        reporter: { reportFailure },
        store: { ...files, write },
        containers: watch,
        lru: () => this.lru,
      }),
    };
  }

  readonly #tree = {
    readFile: (path: string) => {
      this.reads += 1;
      const [file, name = ''] = path.split('/').reverse();
      const use = name === 'kubepods' ? this.#sum() : this.#uses.get(name);
      const isPeak = file === 'memory.peak' && this.hasMemoryPeak;
      const text = use && (isPeak ? `${(this.#peaksMi.get(name) ?? 0) * MI}\n` : fileOf(use, file));
      return text === undefined ? { kind: 'missing' } : { kind: 'read', text };
    },
    readDirectory: () => ({ kind: 'missing' }),
  } as unknown as FileTree;

  #sum(): Use {
    const sum = { ...NO_USE };
    for (const use of this.#uses.values())
      for (const key of Object.keys(sum) as (keyof Use)[]) sum[key] += use[key];
    return sum;
  }
}

function fileOf(
  { anon, active, inactive, refaulted, reclaimed, atLimit }: Use,
  file?: string,
): string | undefined {
  if (file === 'memory.current') return `${(anon + active + inactive) * MI}\n`;
  if (file === 'memory.events') return `high 0\nmax ${atLimit}\n`;
  if (file !== 'memory.stat') return undefined;
  return `anon ${anon * MI}\nactive_file ${active * MI}\ninactive_file ${inactive * MI}\nworkingset_refault_file ${refaulted * 256}\npgsteal ${reclaimed * 256}\n`;
}
