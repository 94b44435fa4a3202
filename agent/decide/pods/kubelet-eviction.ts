// Parses why the kubelet evicted a pod. Only the message in the pod's status gives that reason.

import type { Pod } from '#agent/model/pod.ts';
import { parseQuantity, quantityToInteger } from '#config/numbers/quantity.ts';
import type { StarvedResource } from '../signals/usage.ts';

export type KubeletEviction =
  /** The kubelet did not admit the pod, so it never ran. */
  | { readonly kind: 'rejected'; readonly conditions: readonly string[] }
  /** The node was short of a resource. `usedBytes` has the usage of the containers that were over their requests. */
  | {
      readonly kind: 'shortage';
      readonly resource: StarvedResource;
      readonly usedBytes: ReadonlyMap<string, bigint>;
    }
  /** The pod exceeded a storage limit. `volume-limit` is the sizeLimit of an emptyDir, which may be memory-backed. */
  | { readonly kind: 'storage-limit' | 'volume-limit' }
  | { readonly kind: 'unknown' };

const RESOURCES: ReadonlyMap<string, StarvedResource> = new Map([
  ['memory', 'memory'],
  ['ephemeral-storage', 'disk'],
  ['inodes', 'inodes'],
  ['pids', 'pids'],
]);

/** The reason for the kubelet's eviction of the pod; undefined if the kubelet has not evicted it. */
export function kubeletEviction({ disruption }: Pick<Pod, 'disruption'>): KubeletEviction | undefined {
  const { reason, message = '' } = disruption ?? {};
  if (reason === 'Evicted') return evictionIn(message) ?? { kind: 'unknown' };
  // A pod that shuts down cleanly may have only the condition DisruptionTarget. The kubelet gives it the same reason when the node
  // shuts down or a critical pod needs room, so the message decides.
  return reason === 'TerminationByKubelet' ? evictionIn(message) : undefined;
}

function evictionIn(message: string): KubeletEviction | undefined {
  const conditions = /The node had condition: \[([^\]]+)\]/.exec(message)?.[1];
  if (conditions !== undefined) return { kind: 'rejected', conditions: conditions.split(' ').toSorted() };
  const resource = RESOURCES.get(/low on resource: ([\w-]+)/.exec(message)?.[1] ?? '');
  if (resource !== undefined) return { kind: 'shortage', resource, usedBytes: usageIn(message) };
  if (message.includes('Usage of EmptyDir volume')) return { kind: 'volume-limit' };
  const isAtLimit = /ephemeral local storage|local ephemeral storage/.test(message);
  return isAtLimit ? { kind: 'storage-limit' } : undefined;
}

function usageIn(message: string): ReadonlyMap<string, bigint> {
  const usages = [...message.matchAll(/Container (\S+) was using (\S+),/g)];
  return new Map(
    usages.flatMap(([, container = '', amount = '']) => {
      const quantity = parseQuantity(amount);
      return quantity.ok ? [[container, quantityToInteger(quantity.value)] as const] : [];
    }),
  );
}
