import { EXIT, Failure } from '#agent/exit.ts';
import type { Pod } from '#agent/model/pod.ts';
import { SharedAmounts } from '#agent/observe/files/fields.ts';
import { readPod } from '#agent/observe/pods/podspec.ts';
import {
  asInteger,
  asList,
  asRecord,
  asString,
  type PlainValue,
  valueAt,
  valueIn,
} from '#config/text/plain-value.ts';
import { formatPath, type KeyPath } from '#config/text/position.ts';
import type { WatchEvent } from './api-port.ts';
import type { PodChange } from './pod-store.ts';

/** One page of a pod list. */
export interface PodPage {
  readonly pods: readonly Pod[];
  /** The version of the whole list, not only of this page. */
  readonly resourceVersion: string;
  /** The continue token; undefined on the last page. */
  readonly next: string | undefined;
}

/** Reads a PodList from the server `name`. Throws Failure 65 for anything else, or for an invalid pod. */
export function readPodPage(name: string, body: PlainValue | undefined): PodPage {
  const list = asRecord(body);
  // A list that is empty may be written as null (a nil slice of Go), or not at all.
  const items = asList(valueAt(list, 'items') ?? []);
  const metadata = asRecord(valueAt(list, 'metadata'));
  if (asString(valueAt(list, 'kind')) !== 'PodList' || items === undefined) {
    throw new Failure(EXIT.badData, `${name} did not return a pod list; check that it is an API server`);
  }
  const amounts = new SharedAmounts();
  return {
    pods: items.map((item, index) => podOf(name, item, ['items', index], amounts)),
    resourceVersion: asString(valueAt(metadata, 'resourceVersion')) ?? '',
    next: asString(valueAt(metadata, 'continue')) || undefined,
  };
}

/** A parsed watch event: a change, an expired resourceVersion, or a server error. */
export type ReadEvent = PodChange | { readonly kind: 'expired' } | { readonly kind: 'error' };

/** Reads a watch event from the server `name`; unknown types are ignored. Throws Failure 65 for an invalid pod. */
export function readPodEvent(name: string, { type, object }: WatchEvent): ReadEvent | undefined {
  switch (type) {
    case 'ADDED':
    case 'MODIFIED':
      return { kind: 'put', pod: podOf(name, object), resourceVersion: versionOf(object) };
    case 'DELETED':
      return { kind: 'gone', pod: podOf(name, object), resourceVersion: versionOf(object) };
    case 'BOOKMARK':
      return { kind: 'bookmark', resourceVersion: versionOf(object) };
    case 'ERROR':
      return { kind: isExpired(object) ? 'expired' : 'error' };
    default:
      return undefined;
  }
}

/** Whether a Status means that the resourceVersion has expired (410). */
function isExpired(status: PlainValue): boolean {
  const record = asRecord(status);
  const reason = asString(valueAt(record, 'reason'));
  return asInteger(valueAt(record, 'code')) === 410n || reason === 'Expired' || reason === 'Gone';
}

function versionOf(object: PlainValue): string {
  return asString(valueIn(object, ['metadata', 'resourceVersion'])) ?? '';
}

function podOf(name: string, value: PlainValue, path: KeyPath = [], amounts?: SharedAmounts): Pod {
  const pod = readPod(value, amounts);
  if (pod.ok) return pod.value;
  const place = formatPath([...path, ...pod.path]);
  const message = `${name} returns a pod that cannot be read: ${place}: ${pod.message}; the last valid list stays in use`;
  throw new Failure(EXIT.badData, message);
}
