import type { Counter, Gauge, Registry } from 'prom-client';
import type { OomKill } from '../../model/agent-event.ts';
import { visible } from '../../text/visible.ts';
import type { MetricKinds } from './metric-kinds.ts';

/** Pod names are unbounded, so only the latest victims have a series. */
const MAX_VICTIMS = 32;

type VictimLabel = 'namespace' | 'pod' | 'container';

/** Kills by the kernel's OOM killer: how many, and whose. */
export class OomMetrics {
  readonly #kills: Counter<'qos_class'>;
  readonly #lastKill: Gauge<VictimLabel>;
  /** The latest is last. */
  readonly #victims = new Map<string, Record<VictimLabel, string>>();

  constructor({ Counter, Gauge }: MetricKinds, registers: Registry[]) {
    this.#kills = new Counter({
      name: 'nodeqos_oom_kills_total',
      help: "Processes of pods that the kernel's OOM killer killed, by QoS class.",
      labelNames: ['qos_class'],
      registers,
    });
    this.#lastKill = new Gauge({
      name: 'nodeqos_last_oom_kill_timestamp_seconds',
      help: `When an OOM kill in a container was last seen, in seconds since the epoch; the latest ${MAX_VICTIMS} containers.`,
      labelNames: ['namespace', 'pod', 'container'],
      registers,
    });
    for (const qosClass of ['Guaranteed', 'Burstable', 'BestEffort'])
      this.#kills.inc({ qos_class: qosClass }, 0);
  }

  count({ qosClass, processes, pod, container = '' }: OomKill, wallMs: number): void {
    this.#kills.inc({ qos_class: qosClass }, processes);
    if (pod === undefined) return;
    // The exposition format escapes no control character but the line feed, and people read it with curl.
    const labels = {
      namespace: visible(pod.namespace),
      pod: visible(pod.name),
      container: visible(container),
    };
    const key = JSON.stringify(labels);
    this.#lastKill.set(labels, wallMs / 1000);
    this.#victims.delete(key);
    this.#victims.set(key, labels);
    for (const [oldKey, oldLabels] of [...this.#victims].slice(0, -MAX_VICTIMS)) {
      this.#victims.delete(oldKey);
      this.#lastKill.remove(oldLabels);
    }
  }
}
