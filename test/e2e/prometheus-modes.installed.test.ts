// The dashboard's first row and the query of the install guide, on a real Prometheus that scrapes running agents in both modes.
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { THROTTLING_SETTINGS } from '#test/fakes/memory-qos/throttling-setup.ts';
import { rolloutQueries } from '../docs/rollout.ts';
import { container } from '../fakes/cluster/pods.ts';
import { BuiltNode, MI, runningPod } from '../fakes/node/built-node.ts';
import type { RealPrometheus } from '../fakes/peers/real-prometheus.ts';
import { PATIENCE_MS, RunningNodeqos } from '../fakes/program/running-nodeqos.ts';
import { lacking } from '../package/support/tools.ts';
import { prometheusFor } from './support/scraping-prometheus.ts';

const PAGES_PER_MIB = 256;
const TIER = 'kubepods/burstable';

type Mode = 'enforce' | 'dry-run';
/** By the legend of each series. */
type Figures = Readonly<Record<string, number>>;

/** What happens on a node. The first three concern its replica of the Deployment. */
interface Load {
  readonly rereadMib: number;
  readonly stalledSeconds: number;
  readonly throttles: number;
  readonly servicesMib: number;
  readonly oomKills: number;
}

const { panels } = JSON.parse(readFileSync('systemd/kustomize/overlays/dashboard/nodeqos.json', 'utf8')) as {
  panels: { title: string; type: string; targets: [{ expr: string; legendFormat: string }] }[];
};
/** Its first panel compares no averages, and has its test beside the alerts. */
const FIRST_ROW = panels.slice(
  2,
  panels.findLastIndex(({ type }) => type === 'row'),
);

/** A fake node with its agent. It runs one replica of the Deployment `api`, and has the cgroups of the next revision's too. */
class ScrapedNode {
  readonly #node: BuiltNode;
  readonly #pods: readonly string[];
  readonly #agent: RunningNodeqos;
  readonly socket: string;
  pod = '';

  static async start(suffix: string, mode: Mode): Promise<ScrapedNode> {
    const pods = [`api-7c5b8d9f6-${suffix}`, `api-6d8f9c7b5d-${suffix}`];
    const usage = Object.fromEntries(pods.map((pod) => [`${pod}/app`, '100Mi']));
    return new ScrapedNode(await BuiltNode.of({ pods: pods.map(replica), usage }), pods, mode);
  }

  private constructor(node: BuiltNode, pods: readonly string[], mode: Mode) {
    this.#node = node;
    this.#pods = pods;
    this.socket = node.scratch.path('agent.sock');
    node.write('all-pods.json', node.read('pods.json'));
    this.runRevision(0);
    this.setMode(mode);
    const options = ['--root', node.root, '--interval', '200ms', '--listen', `unix:${this.socket}`];
    this.#agent = new RunningNodeqos(['run', ...options]);
    onTestFinished(async () => {
      await this.#agent.kill();
    });
  }

  setMode(mode: Mode): void {
    const head =
      'apiVersion: nodeqos.dev/v1alpha1, kind: NodeQosConfiguration, pods: {source: "file:/pods.json"}';
    this.#node.write('etc/nodeqos/nodeqos.yaml', `{${head}, mode: ${mode}, ${THROTTLING_SETTINGS}}`);
  }

  runRevision(revision: number): void {
    this.pod = this.#pods[revision] ?? '';
    const list = JSON.parse(this.#node.read('all-pods.json')) as { items: { metadata: { name: string } }[] };
    const items = list.items.filter(({ metadata }) => metadata.name === this.pod);
    this.#node.write('pods.json', JSON.stringify({ ...list, items }));
  }

  /** Raises the kernel's counters. */
  suffer({ rereadMib, stalledSeconds, throttles, servicesMib, oomKills }: Load): void {
    this.#agent.whileStopped(() => {
      this.#add('system.slice/memory.stat', 'workingset_refault_file ', servicesMib * PAGES_PER_MIB);
      const [leaf = ''] = this.#upwards();
      this.#add(`${leaf}/memory.events.local`, 'high ', throttles);
      for (const cgroup of this.#upwards()) {
        this.#add(`${cgroup}/memory.stat`, 'workingset_refault_file ', rereadMib * PAGES_PER_MIB);
        this.#add(`${cgroup}/memory.pressure`, 'total=', stalledSeconds * 1e6);
        this.#add(`${cgroup}/memory.events`, 'high ', throttles);
        this.#add(`${cgroup}/memory.events`, 'oom_kill ', oomKills);
      }
    });
  }

  /** Lets the replica outgrow its memory.high, which the agent answers with one relief. */
  async stall(): Promise<void> {
    const [leaf = ''] = this.#upwards();
    await this.#agent.says(new RegExp(`wrote memory.high of default/${this.pod}`));
    this.#agent.whileStopped(() => {
      this.#add(`${leaf}/memory.current`, '', 800 * MI);
      this.#add(`${leaf}/memory.events.local`, 'high ', 1);
    });
  }

  /** The replica's container, and the cgroups above it. */
  #upwards(): readonly string[] {
    const leaves = this.#node.containerCgroups(`${TIER}/pod${this.pod}`);
    const leaf = leaves.find((one) => this.#node.read(`sys/fs/cgroup/${one}/memory.max`) !== 'max\n') ?? '';
    return [leaf, dirname(leaf), TIER, dirname(TIER)];
  }

  #add(file: string, key: string, amount: number): void {
    this.#node.edit(`sys/fs/cgroup/${file}`, (text) =>
      text.replace(new RegExp(`(?<=${key})\\d+`), (old) => String(Number(old) + amount)),
    );
  }
}

function replica(name: string): ReturnType<typeof runningPod> {
  return runningPod(name, '0', {
    spec: { containers: [container('app', { memory: '256Mi' }, { memory: '1Gi' })] },
  });
}

/**
 * What each panel and the guide's query show for the window that ends at `toMs`. Every rate is multiplied by the window's length,
 * so the figures are the amounts of a `Load`, however long the test has taken.
 */
async function shown(
  prometheus: RealPrometheus,
  fromMs: number,
  toMs: number,
): Promise<Record<string, Figures>> {
  const window = `${toMs - fromMs}ms`;
  const figures = async (query: string, legend: string, unit: number): Promise<Figures> =>
    Object.fromEntries(
      (await prometheus.samples(query, toMs)).map(({ labels, value }) => [
        legend.replaceAll(/{{(\w+)}}/g, (_, name: string) => labels[name] ?? ''),
        (value * (toMs - fromMs)) / 1000 / unit,
      ]),
    );
  // A subquery with steps of a millisecond is evaluated right at `toMs`.
  const guide = rolloutQueries().byMode.replace('1d:5m', '1ms:1ms').replaceAll('5m', window);
  const all: Record<string, Figures> = { guide: await figures(guide, '{{workload}}{{cgroup}} {{mode}}', MI) };
  for (const { title, targets } of FIRST_ROW) {
    const [{ expr, legendFormat }] = targets;
    const unit = title.includes('reread') ? MI : title.endsWith('hour') ? 3600 : 1;
    all[title] = await figures(
      expr.replaceAll('$node', '.*').replaceAll(/\$__\w+/g, window),
      legendFormat,
      unit,
    );
  }
  return all;
}

/** The figures for these averages of each mode. Prometheus extrapolates to the edges of a window, so they are near, not equal. */
function expected(modes: Partial<Record<Mode, Load & { readonly reliefs: number }>>): Record<string, object> {
  const near = (wanted: number): unknown =>
    expect.toSatisfy((value: number) => Math.abs(value - wanted) <= wanted / 10, `near ${wanted}`);
  const each = (prefix: string, key?: keyof Load | 'reliefs'): object =>
    Object.fromEntries(
      Object.entries(modes).map(([mode, load]) => [prefix + mode, near(key ? load[key] : 0)]),
    );
  const api = 'default/api/app ';
  return {
    guide: { ...each('api ', 'rereadMib'), ...each('system.slice ', 'servicesMib'), ...each('init.scope ') },
    'Page cache reread, per replica': each(api, 'rereadMib'),
    "Page cache reread by the system's services, per node": each('', 'servicesMib'),
    'Time stalled on memory, per replica': each(api, 'stalledSeconds'),
    'Throttling at memory.high, per replica': each(api, 'throttles'),
    'Reliefs, per node and hour': each('', 'reliefs'),
    'OOM kills, per node and hour': each('', 'oomKills'),
  };
}

const PATIENTLY = { timeout: PATIENCE_MS, interval: 500 };
const LIGHT: Load = { rereadMib: 8, stalledSeconds: 1, throttles: 40, servicesMib: 3, oomKills: 1 };
const HEAVY: Load = { rereadMib: 100, stalledSeconds: 4, throttles: 0, servicesMib: 50, oomKills: 2 };
const WORST: Load = { rereadMib: 300, stalledSeconds: 8, throttles: 0, servicesMib: 150, oomKills: 4 };

it.skipIf(lacking('the comparison of modes', { prometheus: 'prometheus' }))(
  "the dashboard's first row and the guide's query give each mode's averages, across a rollout and a change of mode",
  async () => {
    const first = await ScrapedNode.start('9wz7l', 'enforce');
    const second = await ScrapedNode.start('x2k4q', 'dry-run');
    const third = await ScrapedNode.start('kk8dp', 'dry-run');
    const nodes = [first, second, third];
    const prometheus = await prometheusFor(nodes);
    /** Waits until Prometheus has the present pods, and so many nodes that enforce. Returns a time at which it had them. */
    const scraped = (enforcing: number): Promise<number> =>
      vi.waitFor(async () => {
        const atMs = Date.now();
        // A rate needs a sample from before the rise within its window.
        await vi.waitFor(async () => {
          const later = `count(timestamp(nodeqos_agent_info) > ${atMs / 1000})`;
          expect(await prometheus.values(later)).toEqual([nodes.length]);
        }, PATIENTLY);
        const pods = await prometheus.samples('nodeqos_container_memory_throttles_total', atMs);
        expect(pods.map(({ labels }) => labels['pod']).sort()).toEqual(nodes.map(({ pod }) => pod).sort());
        expect(await prometheus.samples('nodeqos_agent_info{mode="enforce"}', atMs)).toHaveLength(enforcing);
        return atMs;
      }, PATIENTLY);
    /** Waits until the window from `fromMs` shows these figures, and returns its end. */
    const untilShown = (fromMs: number, figures: object): Promise<number> =>
      vi.waitFor(async () => {
        // A scrape that is under way will still add a sample with the time of its start.
        const toMs = Date.now() - 1000;
        expect(await shown(prometheus, fromMs, toMs)).toEqual(figures);
        return toMs;
      }, PATIENTLY);

    const startMs = await scraped(1);
    await first.stall();
    first.suffer(LIGHT);
    second.suffer(HEAVY);
    third.suffer(WORST);
    const enforce = { ...LIGHT, reliefs: 1 };
    const dryRun = {
      rereadMib: 200,
      stalledSeconds: 6,
      throttles: 0,
      servicesMib: 100,
      oomKills: 3,
      reliefs: 0,
    };
    const before = expected({ enforce, 'dry-run': dryRun });
    const changeMs = await untilShown(startMs, before);

    // A pod that ran for only a part of the window does not dilute the average of the replicas.
    second.runRevision(1);
    await scraped(1);
    const { rereadMib, stalledSeconds } = WORST;
    await untilShown(startMs, expected({ enforce, 'dry-run': { ...dryRun, rereadMib, stalledSeconds } }));

    // A node that changed its mode within the window counts for neither.
    second.setMode('enforce');
    await scraped(2);
    await untilShown(startMs, expected({ enforce, 'dry-run': { ...WORST, reliefs: 0 } }));

    first.runRevision(1);
    third.runRevision(1);
    const rolledMs = await scraped(2);
    await second.stall();
    first.suffer(LIGHT);
    second.suffer({ rereadMib: 24, stalledSeconds: 3, throttles: 80, servicesMib: 9, oomKills: 0 });
    third.suffer(HEAVY);
    const both = {
      rereadMib: 16,
      stalledSeconds: 2,
      throttles: 60,
      servicesMib: 6,
      oomKills: 0.5,
      reliefs: 0.5,
    };
    await untilShown(rolledMs, expected({ enforce: both, 'dry-run': { ...HEAVY, reliefs: 0 } }));
    expect(await shown(prometheus, startMs, changeMs)).toEqual(before);
  },
  4 * PATIENCE_MS,
);
