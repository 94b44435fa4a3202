import { podName } from '#agent/decide/pods/pod.ts';
import { isProtected } from '#agent/decide/rereads/outcome.ts';
import { lastMinute } from '#agent/decide/sizing/samples.ts';
import { type ProtectionOutcome, REREAD_CAUSES } from '#agent/model/rereads.ts';
import type { ContainerSample, WatchedContainer } from '#agent/model/sizing.ts';
import { byNumber, byText, orderedBy } from '#agent/text/ordered-by.ts';
import { visible } from '#agent/text/visible.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import { labelText } from './label-text.ts';
import type { MetricSet, Series, Value } from './metric-set.ts';

/** The most containers that get series. It is enough for a node of 110 pods with a sidecar each. */
const MAX_CONTAINERS = 250;
const LABELS = ['namespace', 'pod', 'container'];

/** `enforced` is the policy whose values the agent writes, if it writes any. Without a tick there are no series. */
type ContainerText = (
  containers: readonly WatchedContainer[],
  enforced: MemoryQosPolicy | undefined,
  outcome: ProtectionOutcome | undefined,
  nowMs: number | undefined,
) => Promise<string>;

/** What the series are computed from. */
interface ContainerView {
  /** Absent before the first tick. */
  readonly ranked?: ReturnType<typeof worstFirst>;
  readonly enforced?: MemoryQosPolicy;
  readonly failing?: readonly string[];
  /** The labels that give the cause of each failure, by `namespace/pod/container`. */
  readonly causes: ReadonlyMap<string, string>;
  readonly pendingBytes: ReadonlyMap<string, number>;
}

/**
 * Declares the metrics that show how each running container suffers from a lack of memory, and returns the function that prints
 * them. The kernel's counters are exported unchanged, so a container's restart resets them.
 */
export function containerMetrics(metrics: MetricSet): ContainerText {
  let view: ContainerView = { causes: new Map(), pendingBytes: new Map() };
  declareMetrics(metrics, () => view);

  // Cache the text: these are most of the agent's series, and on an idle node none changes between two scrapes.
  let last: { readonly containers: readonly WatchedContainer[]; readonly text: string } | undefined;
  return async (containers, enforced, outcome, nowMs) => {
    if (nowMs === undefined) return await metrics.text();
    const [failing, pendingBytes] = [failingNames(outcome), pendingBytesByName(outcome)];
    const causes = causeLabelsByName(outcome);
    if (
      last?.containers.length !== containers.length ||
      enforced !== view.enforced ||
      failing?.join() !== view.failing?.join() ||
      [...causes].join() !== [...view.causes].join() ||
      [...pendingBytes].join() !== [...view.pendingBytes].join() ||
      containers.some((one, at) => one !== last?.containers[at])
    ) {
      view = { ranked: worstFirst(containers, nowMs), enforced, failing, causes, pendingBytes };
      last = { containers, text: await metrics.text() };
    }
    return last.text;
  };
}

function declareMetrics(metrics: MetricSet, view: () => ContainerView): void {
  const shown = () => (view().ranked ?? []).slice(0, MAX_CONTAINERS);
  const counter = (name: string, help: string, read: (sample: ContainerSample) => Value): void => {
    metrics.scraped(name, help, LABELS, () => shown().map(({ key, watched }) => [key, read(watched.latest)]));
  };
  counter(
    'nodeqos_container_memory_stall_seconds_total',
    'Time during which at least one task of a container was waiting for memory, in seconds (PSI).',
    ({ stalledUs }) => (stalledUs === undefined ? undefined : Number(stalledUs) / 1e6),
  );
  counter(
    'nodeqos_container_memory_refaulted_bytes_total',
    'Page cache that a container had to read again after it was reclaimed, in bytes.',
    ({ refaultedBytes }) => refaultedBytes,
  );
  metrics.scraped(
    'nodeqos_container_memory_reread_bytes_total',
    'Page cache that a container had to read again, in bytes, by the reason why it was reclaimed. A cause has no series until its first reread.',
    [...LABELS, 'cause'],
    () => shown().flatMap(rereadSeries),
  );
  metrics.scraped(
    'nodeqos_container_memory_protected',
    "Whether the agent protects a container's memory request, which it never does in dry-run. The series appears once the container has reread page cache that it lost within its request.",
    LABELS,
    () =>
      shown()
        .filter(({ watched }) => watched.rereads?.bytes['within-request'] !== undefined)
        .map(({ key, watched }) => [key, Number(isProtected(watched, view().enforced))]),
  );
  metrics.scraped(
    'nodeqos_container_memory_protection_failing',
    'Whether a protected container has lost page cache within its request and has reread some of it in the last ten minutes.',
    LABELS,
    () => failureSeries(view()),
  );
  metrics.scraped(
    'nodeqos_container_memory_protection_failure_info',
    "The likely cause of a container's failure of protection, and its remedy, as labels. The series exists only while the failure lasts, and its value is always 1.",
    [...LABELS, 'cause', 'message', 'remedy'],
    () => causeSeries(view()),
  );
  metrics.scraped(
    'nodeqos_container_memory_pending_loss_bytes',
    'Page cache that a protected container has lost within its request and has not reread yet, in bytes. The series exists only while that loss is large enough for a failure.',
    LABELS,
    () => (view().ranked ?? []).map(({ key, watched }) => [key, view().pendingBytes.get(nameOf(watched))]),
  );
  counter(
    'nodeqos_container_memory_throttles_total',
    'Number of times that a container was throttled at memory.high.',
    ({ highEvents }) => highEvents,
  );
  metrics.scraped(
    'nodeqos_containers_omitted',
    `Number of running containers that have no series. Only the ${MAX_CONTAINERS} containers that suffer most from a lack of memory are exported.`,
    [],
    () => [[{}, omittedCount(view())]],
  );
}

function omittedCount({ ranked }: ContainerView): number | undefined {
  return ranked && Math.max(0, ranked.length - MAX_CONTAINERS);
}

function rereadSeries({
  key,
  watched: { rereads },
}: ReturnType<typeof worstFirst>[number]): readonly Series[] {
  return rereads === undefined
    ? []
    : REREAD_CAUSES.map((cause) => [`${key},${labelText({ cause })}`, rereads.bytes[cause]]);
}

/** The containers whose protection is failing, as `namespace/pod/container`; undefined if the verdict is unknown. */
function failingNames(outcome: ProtectionOutcome | undefined): readonly string[] | undefined {
  if (outcome?.state === 'unknown') return undefined;
  return outcome?.containers.map(({ pod, container }) => `${pod}/${container}`);
}

/** A failure keeps its words as long as it keeps its cause, so the text in these labels does not multiply the series. */
function causeLabelsByName(outcome: ProtectionOutcome | undefined): ReadonlyMap<string, string> {
  const worst = outcome?.state === 'fails' ? outcome.containers.slice(0, MAX_CONTAINERS) : [];
  return new Map(
    worst.flatMap(({ pod, container, cause }) => {
      if (cause === undefined) return [];
      const labels = { cause: cause.code, message: visible(cause.message), remedy: cause.remedy };
      return [[`${pod}/${container}`, labelText(labels)] as const];
    }),
  );
}

function causeSeries({ ranked = [], causes }: ContainerView): readonly Series[] {
  return ranked.flatMap(({ key, watched }): readonly Series[] => {
    const labels = causes.get(nameOf(watched));
    return labels === undefined ? [] : [[`${key},${labels}`, 1]];
  });
}

/** The largest losses that have not been reread, by `namespace/pod/container`. */
function pendingBytesByName(outcome: ProtectionOutcome | undefined): ReadonlyMap<string, number> {
  const largest = outcome?.pendingLosses?.slice(0, MAX_CONTAINERS) ?? [];
  return new Map(largest.map(({ pod, container, lostBytes }) => [`${pod}/${container}`, lostBytes]));
}

function nameOf({ pod, container }: WatchedContainer): string {
  return `${podName(pod)}/${container.name}`;
}

/**
 * A series for each protected container: 1 if its protection is failing, otherwise 0. It covers the first MAX_CONTAINERS of `ranked`,
 * and up to as many failing containers wherever they rank. Returns no series while it is unknown whether protection is failing.
 */
function failureSeries({ ranked = [], enforced, failing }: ContainerView): readonly Series[] {
  if (failing === undefined) return [];
  const names = new Set(failing.slice(0, MAX_CONTAINERS));
  return ranked.flatMap(({ key, watched }, index): readonly Series[] => {
    const name = nameOf(watched);
    const isShown = index < MAX_CONTAINERS || names.has(name);
    return isShown && isProtected(watched, enforced) ? [[key, Number(failing.includes(name))]] : [];
  });
}

function worstFirst(containers: readonly WatchedContainer[], nowMs: number) {
  const running = containers
    .filter(({ endedAtMs }) => endedAtMs === undefined)
    .map((one) => {
      const key = labelText(containerLabels(one.pod, one.container.name));
      return { key, watched: one, rise: lastMinute(one, nowMs) };
    });
  // If a pod and its replacement have the same name, keep the later one.
  const unique = [...new Map(running.map((one) => [one.key, one])).values()];
  if (unique.length <= MAX_CONTAINERS) return unique;
  return unique.sort(
    orderedBy(
      byNumber(({ rise }) => -(rise.stalledUs ?? 0n)),
      byNumber(({ rise }) => -(rise.highEvents ?? 0n)),
      byNumber(({ rise }) => -rise.refaultedBytes),
      byText(({ key }) => key),
    ),
  );
}

/**
 * A container's labels, with control characters escaped. The exposition format escapes only the line feed, and people read it with
 * curl.
 */
export function containerLabels(
  pod: { readonly namespace: string; readonly name: string },
  container: string,
): Record<'namespace' | 'pod' | 'container', string> {
  return { namespace: visible(pod.namespace), pod: visible(pod.name), container: visible(container) };
}
