// The last hours of a cluster as Prometheus would have stored them, from the agents' own metrics and those of kube-state-metrics.
import { byContainer } from '#agent/decide/sizing/history.ts';
import { withListedPods } from '#agent/decide/sizing/listed-pods.ts';
import type { Pod } from '#agent/model/pod.ts';
import { WORKLOAD_SERIES } from '#agent/model/workload-series.ts';
import { createMetrics } from '#agent/report/metrics/metrics.ts';
import { holding, workloadPod } from './workload-pods.ts';

export const HOURS = 6;
/** Fixed, since the steps of a query are aligned to the clock. */
export const NOW_SECONDS: number = Date.parse('2026-03-04T12:11:00Z') / 1000;

export type Labels = Readonly<Record<string, string | undefined>>;

/** The life of a Guaranteed pod of 8Gi. Times are in hours before now. */
export interface Life {
  readonly kind?: string;
  readonly workload: string;
  readonly container?: string;
  readonly revision?: number;
  readonly node?: number;
  readonly from?: number;
  readonly to?: number;
  readonly mib: number;
  /** Only kube-state-metrics reports it. */
  readonly isHidden?: boolean;
  /** When dry-run would have evicted it, oldest first. */
  readonly evicted?: readonly number[];
}

export interface Setup {
  /** For each copy of an agent's series, how its labels differ from those that the PodMonitor gives. */
  readonly agent?: (node: string) => readonly Labels[];
  /** The copies of a series of kube-state-metrics. */
  readonly state?: (own: Labels) => readonly Labels[];
  readonly uptimeHours?: number;
}

const secondsAt = (ago: number): number => Math.round(NOW_SECONDS - ago * 3600);
const isAlive = ({ from = HOURS, to = -1 }: Life, ago: number): boolean => from >= ago && ago > to;

function podOf({ kind = 'Deployment', workload, container = 'app', revision = 0, from = HOURS }: Life): Pod {
  const spec = { containers: [{ name: container, resources: { limits: { cpu: '1', memory: '8Gi' } } }] };
  return workloadPod({ kind, workload, revision, startMs: secondsAt(from) * 1000, spec, template: spec });
}

type Series = readonly [name: string, labels: Labels, value: number | string];

async function workloadSeries(lives: readonly Life[]): Promise<readonly Series[]> {
  const histories = byContainer(lives.flatMap((life) => holding(podOf(life), life.mib)));
  const metrics = await createMetrics('0', {
    workloads: () => withListedPods(histories, lives.map(podOf), undefined),
  });
  return [...(await metrics.text()).matchAll(/^(nodeqos_workload\w+)(\S*) (\S+)$/gm)].map(
    ([, name = '', labels = '', value = '']) => [
      name,
      Object.fromEntries([...labels.matchAll(/(\w+)="(.*?)"/g)].map(([, key = '', text]) => [key, text])),
      value,
    ],
  );
}

function evictionSeries(
  { kind = 'Deployment', workload, evicted = [] }: Life,
  ago: number,
): readonly Series[] {
  const last = evicted.findLast((at) => at >= ago);
  const labels = {
    workload_namespace: 'shop',
    workload_kind: kind,
    workload_name: workload,
    signal: 'memory.available',
    reason: 'growth',
  };
  return last === undefined ? [] : [[WORKLOAD_SERIES.trial, labels, secondsAt(last)]];
}

function stateSeries(life: Life, node: string, uid: string): readonly Series[] {
  const { name, controllerKind, controllerName } = podOf(life);
  const own = { namespace: 'shop', pod: `${name}${uid}`, uid };
  return [
    ['kube_pod_info', { ...own, node, created_by_kind: controllerKind, created_by_name: controllerName }, 1],
    ['kube_pod_status_phase', { ...own, phase: 'Running' }, 1],
  ];
}

function line([name, , value]: Series, labels: Labels): string {
  const pairs = Object.entries(labels).flatMap(([key, text]) =>
    text === undefined ? [] : `${key}="${text}"`,
  );
  return `${name}{${pairs.join()}} ${value}`;
}

/** OpenMetrics lines, with a sample every four minutes. Every series gets the `external` labels. */
export async function scrapedHistory(
  lives: readonly Life[],
  external: Labels,
  setup: Setup = {},
): Promise<string> {
  const { agent = () => [{}], state = (own) => [own], uptimeHours = HOURS } = setup;
  const scrape = async (number: number, alive: readonly Life[], evictions: readonly Series[]) => {
    const [node, pod, address] = [`node-${number}`, `nodeqos-${number}`, `192.0.2.${number}`];
    const ofAgent: readonly Series[] = [
      ...(await workloadSeries(alive.filter(({ isHidden }) => isHidden !== true))),
      ...evictions,
      ['nodeqos_agent_info', { mode: 'dry-run', evictions: 'dry' }, 1],
      ['process_start_time_seconds', {}, secondsAt(uptimeHours)],
    ];
    const ofState: readonly Series[] = [
      ['kube_node_info', { node }, 1],
      ['kube_pod_info', { namespace: 'nodeqos', pod, node, pod_ip: address, created_by_name: 'nodeqos' }, 1],
      ...alive.flatMap((life) => stateSeries(life, node, String(lives.indexOf(life)))),
    ];
    const target = { ...external, job: 'nodeqos', node, pod, instance: `${address}:9477` };
    return [
      ...ofAgent.flatMap((one) => agent(node).map((copy) => line(one, { ...target, ...copy, ...one[1] }))),
      ...ofState.flatMap((one) =>
        state(one[1]).map((copy) => line(one, { ...external, job: 'state', ...copy })),
      ),
    ];
  };
  const scrapes = new Map<string, readonly string[]>();
  let text = '';
  for (const number of new Set(lives.map(({ node = 1 }) => node))) {
    const own = lives.filter(({ node = 1 }) => node === number);
    for (let step = HOURS * 15; step >= 0; step -= 1) {
      const ago = step / 15;
      const shown = [
        number,
        own.filter((life) => isAlive(life, ago)),
        own.flatMap((life) => evictionSeries(life, ago)),
      ] as const;
      const key = JSON.stringify(shown);
      const lines = scrapes.get(key) ?? (await scrape(...shown));
      scrapes.set(key, lines);
      text += [...lines, ''].join(` ${secondsAt(ago)}\n`);
    }
  }
  return text;
}
