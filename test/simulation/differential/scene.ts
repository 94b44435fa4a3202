// What a scene of the differential test consists of. Memory and disk are in Mi, and inodes and PIDs are counts.
import type { Signal } from '#config/signal.ts';

export const RESOURCES = ['memory', 'disk', 'inodes', 'pids'] as const;
export type Resource = (typeof RESOURCES)[number];

export const SIGNALS = {
  memory: 'memory.available',
  disk: 'nodefs.available',
  inodes: 'nodefs.inodesFree',
  pids: 'pid.available',
} as const satisfies Record<Resource, Signal>;

export interface Growth {
  readonly resource: Resource;
  readonly perSecond: number;
  readonly fromSeconds?: number;
  readonly untilSeconds?: number;
  /** Set if it grows in steps this far apart, at the same average rate. */
  readonly everySeconds?: number;
}

export interface ScenePod {
  readonly name: string;
  readonly priority?: number;
  readonly requestMi?: number;
  readonly uses: Readonly<Partial<Record<Resource, number>>>;
  readonly growth?: Growth;
  /** How long it takes to shut down after SIGTERM, if its grace period allows. */
  readonly shutdownSeconds?: number;
  /** From its shutdown or kill until its processes have exited, and have released their memory and PIDs. */
  readonly exitSeconds?: number;
  /** From its exit until the kubelet has removed it and its files. */
  readonly cleanUpSeconds?: number;
  /** Its terminationGracePeriodSeconds; 30 by default. */
  readonly graceSeconds?: number;
  /** When somebody else deletes it, with its own grace period. */
  readonly deletedAtSeconds?: number;
  /** A PodDisruptionBudget refuses its eviction. */
  readonly hasBudget?: boolean;
  /** nodeqos is configured never to evict it. */
  readonly isProtected?: boolean;
}

export interface SceneThreshold {
  readonly resource: Resource;
  readonly below: number;
  /** Set for a soft threshold. */
  readonly graceSeconds?: number;
  readonly minimumReclaim?: number;
}

export interface Scene {
  /** Beside a kubelet, nodeqos evicts through the API server. Otherwise it ends pods through their cgroups. */
  readonly hasKubelet: boolean;
  readonly seconds: number;
  readonly thresholds: readonly SceneThreshold[];
  /** What is available at the start. There is plenty of the other resources. */
  readonly available: Readonly<Partial<Record<Resource, number>>>;
  readonly pods: readonly ScenePod[];
  /** Growth outside the pods, as when images are pulled. */
  readonly outside?: Growth;
  readonly maxPodGraceSeconds?: number;
  /** Whether kubepods has a memory limit that is as tight as the node's, so that both memory signals are met together. */
  readonly hasPodsLimit?: boolean;
  /** How long the node's counters take to show released memory. Those of kubepods show it at once. */
  readonly lagSeconds?: number;
  /** `eviction.evictor: api`, with which nodeqos cannot shorten a grace period. */
  readonly neverKills?: boolean;
  readonly outage?: { readonly fromSeconds: number; readonly untilSeconds: number };
}

/** A single rise in usage. */
export function step(resource: Resource, amount: number, atSeconds: number): Growth {
  return { resource, perSecond: amount * 20, fromSeconds: atSeconds, untilSeconds: atSeconds + 0.05 };
}
