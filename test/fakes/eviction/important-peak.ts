// Nodes on which a database of high priority grows under `profile: protect`.
import { derivedThresholds } from '#config/eviction/derived.ts';
import { hard } from './eviction.ts';
import { type Racer, RacingNode } from './racing-node.ts';

const NODE = { hasKubelet: true, capacityBytes: 8n << 30n };
/** An eviction is due at 132Mi, and without a threshold of the kubelet at about 50Mi. */
const KUBEADM = derivedThresholds([hard('memory.available', '100Mi')], NODE, 'kubelet');
export const K3S = derivedThresholds([], NODE, 'kubelet');

/** It starts at its request of 500Mi. */
export function db(mibPerSecond: number, more: Partial<Racer> = {}): Racer {
  return { name: 'db', usedMib: 500, requestMib: 500, priority: 1000, mibPerSecond, ...more };
}

export function steady(name: string, usedMib: number, more: Partial<Racer> = {}): Racer {
  return { name, usedMib, mibPerSecond: 0, ...more };
}

/** Equal pods of the default priority, named from `a` on. */
export function smallPods(count: number, usedMib: number): readonly Racer[] {
  return Array.from({ length: count }, (_, at) => steady(String.fromCharCode(97 + at), usedMib));
}

export const TINY = steady('tiny', 12, { priority: -10 });

/** The API server answers at once, and the kubelet ends a pod two seconds later. */
export function protect(leftMib: number, racers: readonly Racer[], thresholds = KUBEADM): RacingNode {
  const node = Object.assign(new RacingNode(leftMib, racers), { kubeletMs: 2000, answerMs: 20 });
  node.policy = { ...node.policy, thresholds, evictsGrowingPod: true };
  return node;
}

/** With the shipped intervals and accounting. */
export function shipped(leftMib: number, racers: readonly Racer[], thresholds = KUBEADM): RacingNode {
  const node = protect(leftMib, racers, thresholds);
  const intervals = { intervalMs: 1000, minIntervalMs: 100, pollMemory: true };
  const accounting = { availability: 'honest', swap: 'ignore', stall: { share: 0.1, durationMs: 5000 } };
  return Object.assign(node, {
    intervals,
    stepMs: 20,
    unmountMs: 1900,
    policy: { ...node.policy, accounting },
  });
}

export async function untilAsked(node: RacingNode): Promise<void> {
  await node.runUntil(() => node.done.some((what) => what.startsWith('POST')));
}

/** The requests, freezes, kills and thaws so far. */
export function actionsOf(node: RacingNode): string {
  return node.done.filter((what) => !/^(record|accept)/.test(what)).join(', ');
}
