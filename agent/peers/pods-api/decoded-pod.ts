import { podName } from '#agent/decide/pods/pod.ts';
import type { Failure } from '#agent/exit.ts';
import type { Pod } from '#agent/model/pod.ts';
import { readPod } from '#agent/observe/pods/podspec.ts';
import { podWarning, type Warning } from '#cgroup/warning.ts';
import { asList, asRecord, type PlainRecord, type PlainValue, valueAt } from '#config/text/plain-value.ts';
import type { WireField } from '../grpc/descriptor.ts';
import { unreadablePod } from '../kubelet/kubelet-pods.ts';
import { POD_MESSAGES } from './wire.ts';

export interface DecodedPod {
  readonly pod: Pod;
  readonly warning?: Warning;
}

/**
 * Converts a decoded Pod message to its JSON form and parses that, so that only one parser is needed. `name` names the server in
 * messages.
 */
export function decodedPod(message: object, name: string): DecodedPod | Failure {
  const document = documentOf(message, 'Pod');
  const reading = readPod(document);
  if (!reading.ok) return unreadablePod(document, reading, name);
  const pod = reading.value;
  const claims = asList(valueAt(asRecord(document['status']), 'extraNodeAllocatableResources')) ?? [];
  if (claims.length === 0) return { pod };
  // Exempt the pod from eviction: its DRA request cannot be read, so it could be evicted for memory that it has requested.
  const text = `pod ${podName(pod)}: its resources from DRA cannot be read from the Pods API, so it is not evicted; set --pods or pods.source to api or kubelet:URL`;
  return { pod: { ...pod, mayBeCritical: true }, warning: podWarning('pods-source', podName(pod), text) };
}

function documentOf(message: object, type: string): PlainRecord {
  const document: Record<string, PlainValue> = {};
  for (const [key, value] of Object.entries(message)) {
    const field = POD_MESSAGES[type]?.[key];
    if (field === undefined) continue;
    if (key === 'inline') Object.assign(document, documentOf(value as object, field.type));
    else document[key] = fieldOf(value, field);
  }
  return document;
}

function fieldOf(value: unknown, { type, rule, keyType }: WireField): PlainValue {
  if (rule === 'repeated') return (value as readonly unknown[]).map((item) => plainOf(item, type));
  if (keyType === undefined) return plainOf(value, type);
  return Object.fromEntries(Object.entries(value as object).map(([key, item]) => [key, plainOf(item, type)]));
}

function plainOf(value: unknown, type: string): PlainValue {
  switch (type) {
    case 'string':
    case 'bool':
    case 'int32':
      return value as PlainValue;
    case 'int64':
      return BigInt(value as string);
    case 'Quantity':
      return (value as { readonly string?: string }).string ?? null;
    case 'Time':
      return timeText(value as { readonly seconds?: string });
    default:
      return documentOf(value as object, type);
  }
}

/** Formats a timestamp. Returns null for the zero time, and for a time outside the range of Date. */
function timeText({ seconds }: { readonly seconds?: string }): string | null {
  const time = new Date(Number(seconds) * 1000);
  return Number.isNaN(time.getTime()) ? null : time.toISOString().replace('.000Z', 'Z');
}
