import { oncePerPod } from '#agent/decide/pods/per-pod.ts';
import { memoryDetails } from '#agent/decide/signals/accounting.ts';
import type { Readings, SignalReading } from '#agent/model/node.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { Pod, PodUsage, UsageByUid } from '#agent/model/pod.ts';
import { USAGE_NUMBERS } from '#agent/model/pod.ts';
import { jsonText } from '#agent/text/json-text.ts';
import { defined } from '#config/text/defined.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { groupDocuments, podDocument } from './pod-document.ts';

/** A line of a trace, with the pods and usage that the next line is compared with. */
export interface TraceLine {
  /** The line, including its line break. */
  readonly text: string;
  readonly pods: { readonly list: readonly Pod[]; readonly text: string };
  readonly usage: { readonly byUid: UsageByUid; readonly text: string } | undefined;
}

/**
 * An observation as a trace line. Pods and usage are omitted if they are unchanged; without a previous line everything is
 * included, so that a file can start with it. Pods are reduced to nodeqos' model (pod-document.ts), and readings lose their
 * source.
 */
export function traceLine(observation: Observation, before: TraceLine | undefined): TraceLine {
  const pods = podsOf(observation, before);
  const usage = usageOf(observation, before);
  const { node } = observation;
  const head = {
    atMs: observation.atMs,
    time: observation.wallMs === undefined ? undefined : new Date(observation.wallMs).toISOString(),
    unlistedPods: observation.unlistedPods,
    podsAgeMs: observation.podsAgeMs,
    node: node && { hasKubelet: node.hasKubelet, kernelBytes: node.kernelBytes },
    signals: signalsDocument(observation.readings),
  };
  const parts = [
    jsonText(head, 0).slice(0, -1),
    ...(before !== undefined && pods.text === before.pods.text ? [] : [pods.text]),
    ...(usage === undefined || usage.text === before?.usage?.text ? [] : [`"usage":${usage.text}`]),
  ];
  return { text: `${parts.join(',')}}\n`, pods, usage };
}

const podText = oncePerPod((pod) => jsonText(podDocument(pod), 0));

function podsOf({ pods }: Observation, before: TraceLine | undefined): TraceLine['pods'] {
  if (pods === before?.pods.list) return before.pods;
  const groups = groupDocuments(pods);
  const beside = groups.length === 0 ? '' : `,"podGroups":${jsonText(groups, 0)}`;
  return { list: pods, text: `"pods":[${pods.map(podText).join(',')}]${beside}` };
}

/**
 * Keeps the previous usage if there is none now. Readers carry the last usage forward, so a trace cannot say that it became
 * unknown.
 */
function usageOf({ usage }: Observation, before: TraceLine | undefined): TraceLine['usage'] {
  if (usage === undefined || usage === before?.usage?.byUid) return before?.usage;
  return { byUid: usage, text: jsonText(mapped(usage, usageDocument), 0) };
}

function signalsDocument(readings: Readings): Readonly<Record<string, Omit<SignalReading, 'source'>>> {
  return mapped(readings, ({ available, capacity, atMs, ...details }) => ({
    available,
    capacity,
    ...memoryDetails(details),
    atMs,
  }));
}

function usageDocument(usage: PodUsage): PlainRecord {
  const numbers = USAGE_NUMBERS.flatMap((key) => {
    const count = usage[key];
    return count === undefined ? [] : [[key, count] as const];
  });
  const { volumeBytes, containerStorage, containerMemoryBytes, containerHeldBytes } = usage;
  return {
    ...Object.fromEntries(numbers),
    ...defined({
      volumeBytes: volumeBytes && mapped(volumeBytes, (bytes) => bytes),
      containerStorage:
        containerStorage && mapped(containerStorage, (storage): PlainRecord => ({ ...storage })),
      containerMemoryBytes: containerMemoryBytes && mapped(containerMemoryBytes, (bytes) => bytes),
      containerHeldBytes: containerHeldBytes && mapped(containerHeldBytes, (bytes) => bytes),
    }),
  };
}

function mapped<V, T>(map: ReadonlyMap<string, V>, of: (value: V) => T): Readonly<Record<string, T>> {
  return Object.fromEntries([...map].map(([key, value]) => [key, of(value)]));
}
