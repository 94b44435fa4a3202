import type { PlainRecord } from '#config/text/plain-value.ts';
import type { InvolvedObject, KubernetesEvent } from './event-content.ts';

/** The reporting component, which `kubectl get events` shows and field selectors match. */
const COMPONENT = 'nodeqos';
/** Events about cluster-scoped objects are stored in this namespace. */
const CLUSTER_NAMESPACE = 'default';
/** An Event's name has at most 253 characters: the object's name, followed by a dot and 16 hex digits. */
const MAX_PREFIX_LENGTH = 253 - 17;
const NS_PER_MS = 1_000_000n;

/** An Event that was already created, with the fields needed to patch it. */
export interface KnownEvent {
  readonly namespace: string;
  readonly name: string;
  readonly count: number;
}

/** The namespace that stores the Events about an object. */
export function eventNamespace({ namespace }: InvolvedObject): string {
  return namespace ?? CLUSTER_NAMESPACE;
}

/** A unique name from the object's name and the time. `serial` distinguishes Events of the same millisecond. */
export function eventName({ involved, wallMs }: KubernetesEvent, serial: number): string {
  const prefix = involved.name.slice(0, MAX_PREFIX_LENGTH).replace(/[-.]+$/, '');
  const time = BigInt(Math.round(wallMs)) * NS_PER_MS + BigInt(serial);
  return `${prefix}.${time.toString(16)}`;
}

/** A v1 Event for the first occurrence. */
export function eventDocument(content: KubernetesEvent, name: string, nodeName: string): PlainRecord {
  const { involved, reason, message, annotations, wallMs } = content;
  const time = timestamp(wallMs);
  return {
    apiVersion: 'v1',
    kind: 'Event',
    metadata: {
      namespace: eventNamespace(involved),
      name,
      ...(Object.keys(annotations).length === 0 ? {} : { annotations }),
    },
    involvedObject: { apiVersion: 'v1', ...involved },
    reason,
    message,
    type: 'Warning',
    count: 1,
    firstTimestamp: time,
    lastTimestamp: time,
    source: { component: COMPONENT, host: nodeName },
    reportingComponent: COMPONENT,
    reportingInstance: nodeName,
  };
}

/** The patch for an Event that has occurred again. */
export function repeatedEventPatch(
  { message, annotations, wallMs }: KubernetesEvent,
  count: number,
): PlainRecord {
  return {
    ...(Object.keys(annotations).length === 0 ? {} : { metadata: { annotations } }),
    message,
    count,
    lastTimestamp: timestamp(wallMs),
  };
}

/** Formats a time as the API does: whole seconds, UTC. */
export function timestamp(wallMs: number): string {
  return `${new Date(wallMs).toISOString().slice(0, 19)}Z`;
}
