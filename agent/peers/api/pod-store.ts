import { isDeepStrictEqual } from 'node:util';
import { comparePods } from '#agent/decide/pods/pod.ts';
import type { Pod } from '#agent/model/pod.ts';

/** A pod in the state of one resourceVersion. */
interface VersionedPod {
  readonly pod: Pod;
  readonly resourceVersion: string;
}

/** The pods of a node as of a resourceVersion, from which a watch resumes. */
export interface PodStore {
  readonly resourceVersion: string;
  /** The pods by UID. The map keeps its identity as long as nothing in it changes. */
  readonly pods: ReadonlyMap<string, Pod>;
}

/** The content of a watch event. */
export type PodChange =
  /** Added or modified. */
  | ({ readonly kind: 'put' } & VersionedPod)
  | ({ readonly kind: 'gone' } & VersionedPod)
  /** Nothing has changed up to this version. */
  | { readonly kind: 'bookmark'; readonly resourceVersion: string };

/** A store from a complete list, which replaces any earlier one. */
export function storeOf(pods: readonly Pod[], resourceVersion: string): PodStore {
  return { resourceVersion, pods: new Map(pods.map((pod) => [keyOf(pod), pod])) };
}

/**
 * Applies a change. Events arrive in version order, so one that is not newer than the store is a replay, after a reconnect
 * or from a lagging server. Deletions always apply, since a UID never returns. Of two pods with one name, the later event
 * wins.
 */
export function afterChange(store: PodStore, change: PodChange): PodStore {
  const resourceVersion = later(store.resourceVersion, change.resourceVersion);
  const pods = podsAfter(store, change);
  return { resourceVersion, pods };
}

function podsAfter({ pods, resourceVersion }: PodStore, change: PodChange): PodStore['pods'] {
  if (change.kind === 'bookmark') return pods;
  const { pod } = change;
  const key = keyOf(pod);
  if (change.kind === 'gone') {
    if (!pods.has(key)) return pods;
    return copyWithout(pods, key);
  }
  const isSeen = isLaterOrSame(resourceVersion, change.resourceVersion);
  if (isSeen || isDeepStrictEqual(pods.get(key), pod)) return pods;
  if (pods.has(key)) return copyWithout(pods, undefined).set(key, pod);
  const namesake = [...pods.values()].find(
    ({ namespace, name }) => name === pod.name && namespace === pod.namespace,
  );
  return copyWithout(pods, namesake && keyOf(namesake)).set(key, pod);
}

/** Copies the map without one key. This runs for every event, so it uses `forEach`, which allocates no pair for each entry. */
function copyWithout(pods: PodStore['pods'], omitted: string | undefined): Map<string, Pod> {
  const copy = new Map<string, Pod>();
  pods.forEach((pod, key) => {
    if (key !== omitted) copy.set(key, pod);
  });
  return copy;
}

/** The pods sorted by namespace, name and UID, so that the order of arrival does not matter. */
export function podsInOrder({ pods }: PodStore): readonly Pod[] {
  return [...pods.values()].sort(comparePods);
}

function keyOf({ uid, namespace, name }: Pod): string {
  return uid ?? `${namespace}/${name}`;
}

function later(known: string, received: string): string {
  return received === '' || isLaterOrSame(known, received) ? known : received;
}

/** Versions are comparable if both are integers (API conventions since 1.35; etcd revisions always were). */
function isLaterOrSame(known: string, received: string): boolean {
  return NUMBER.test(known) && NUMBER.test(received) && BigInt(known) >= BigInt(received);
}

const NUMBER = /^\d{1,30}$/;
