import type { Counter, Gauge, Registry } from 'prom-client';
import { lastMinute } from '../../decide/sizing/samples.ts';
import type { WatchedContainer } from '../../model/sizing.ts';
import { byNumber, byText, orderedBy } from '../../text/ordered-by.ts';
import { visible } from '../../text/visible.ts';
import type { MetricKinds } from './metric-kinds.ts';

/** More than a node of 110 pods with a sidecar each. */
const MAX_CONTAINERS = 250;
const labelNames = ['namespace', 'pod', 'container'] as const;
type ContainerCounter = Counter<(typeof labelNames)[number]>;

/** What a lack of memory costs each running container. The kernel's counters are shown as they are, so a restart resets them. */
export class ContainerMetrics {
  readonly #stalls: ContainerCounter;
  readonly #refaults: ContainerCounter;
  readonly #throttles: ContainerCounter;
  readonly #omitted: Gauge;
  readonly #registry: Registry;
  #last: { readonly containers: readonly WatchedContainer[]; readonly text: string } | undefined;

  constructor({ Counter, Gauge }: MetricKinds, registry: Registry) {
    const registers = [registry];
    this.#registry = registry;
    const counter = (name: string, help: string): ContainerCounter =>
      new Counter({ name, help, labelNames, registers });
    this.#stalls = counter(
      'nodeqos_container_memory_stall_seconds_total',
      'Time in which some task of a container waited for memory, in seconds (PSI).',
    );
    this.#refaults = counter(
      'nodeqos_container_memory_refaulted_bytes_total',
      'Page cache that a container read back after reclaim had taken it, in bytes.',
    );
    this.#throttles = counter(
      'nodeqos_container_memory_throttles_total',
      'How often a container was throttled at memory.high.',
    );
    this.#omitted = new Gauge({
      name: 'nodeqos_containers_omitted',
      help: `Running containers without series: only the ${MAX_CONTAINERS} that suffer most have them.`,
      registers,
    });
    // It would start at 0, which looks like a measurement.
    this.#omitted.remove();
  }

  /** These are most of the series, and on a node at rest none changes between two scrapes. Without a tick there are none. */
  async text(containers: readonly WatchedContainer[], nowMs: number | undefined): Promise<string> {
    if (nowMs === undefined) return await this.#registry.metrics();
    const last = this.#last;
    if (
      last?.containers.length === containers.length &&
      containers.every((one, at) => one === last.containers[at])
    )
      return last.text;
    this.#show(containers, nowMs);
    const text = await this.#registry.metrics();
    this.#last = { containers, text };
    return text;
  }

  #show(containers: readonly WatchedContainer[], nowMs: number): void {
    const running = containers
      .filter(({ endedAtMs }) => endedAtMs === undefined)
      .map((one) => {
        const { pod, container, latest } = one;
        const labels = {
          namespace: visible(pod.namespace),
          pod: visible(pod.name),
          container: visible(container.name),
        };
        return { labels, key: JSON.stringify(labels), latest, rise: lastMinute(one, nowMs) };
      });
    // Of a pod and its replacement under the same name, the later one counts.
    const distinct = [...new Map(running.map((one) => [one.key, one])).values()].sort(
      orderedBy(
        byNumber(({ rise }) => -(rise.stalledUs ?? 0n)),
        byNumber(({ rise }) => -(rise.highEvents ?? 0n)),
        byNumber(({ rise }) => -rise.refaultedBytes),
        byText(({ key }) => key),
      ),
    );
    for (const counter of [this.#stalls, this.#refaults, this.#throttles]) counter.reset();
    for (const { labels, latest } of distinct.slice(0, MAX_CONTAINERS)) {
      if (latest.stalledUs !== undefined) this.#stalls.inc(labels, Number(latest.stalledUs) / 1e6);
      if (latest.highEvents !== undefined) this.#throttles.inc(labels, Number(latest.highEvents));
      this.#refaults.inc(labels, Number(latest.refaultedBytes));
    }
    this.#omitted.set(Math.max(0, distinct.length - MAX_CONTAINERS));
  }
}
