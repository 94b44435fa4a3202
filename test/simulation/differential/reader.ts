// What the agent reads of a scene's node.
import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import { countedReadings } from '#agent/decide/signals/accounting.ts';
import type { SignalReading } from '#agent/model/node.ts';
import type { Pod, PodUsage } from '#agent/model/pod.ts';
import type { NodeReader } from '#agent/ports.ts';
import type { Signal } from '#config/signal.ts';
import { container, podOf } from '#test/fakes/cluster/pods.ts';
import { type NodePod, POD_GRACE_SECONDS, type SceneNode } from './node.ts';
import { RESOURCES, type Resource, SIGNALS } from './scene.ts';

export const PROTECTED_NAMESPACE = 'vital';

/** An amount of a scene in bytes, inodes or PIDs. */
export function inUnits(resource: Resource, amount: number): bigint {
  return BigInt(Math.round(resource === 'memory' || resource === 'disk' ? amount * 2 ** 20 : amount));
}

/** The kernel has no PSI, so a threshold needs no stall to confirm it, as in the kubelet. */
export function readerOf(node: SceneNode, { accounting }: EvictionPolicy): NodeReader {
  const readingOf = (resource: Resource, amount: number, atMs: number): SignalReading => ({
    available: inUnits(resource, amount),
    honestBytes: resource === 'memory' ? accounting && inUnits(resource, amount) : undefined,
    capacity: inUnits(resource, node.capacity(resource)),
    source: 'the scene',
    atMs,
  });
  const isDeleted = (pod: NodePod): boolean => node.scene.hasKubelet && pod.stop !== undefined;
  let list = { key: '', pods: [] as readonly Pod[] };
  return {
    signals: (atMs) => {
      const readings = new Map<Signal, SignalReading>(
        RESOURCES.map((resource) => [SIGNALS[resource], readingOf(resource, node.shown(resource), atMs)]),
      );
      if (node.scene.hasPodsLimit === true)
        readings.set('allocatableMemory.available', readingOf('memory', node.available('memory'), atMs));
      return { readings: countedReadings(readings, accounting), layout: 'single', unavailableReasons: [] };
    },
    memAvailableBytes: () => inUnits('memory', node.shown('memory')),
    pods: () => {
      const key = node.listed.map((pod) => `${pod.name} ${String(isDeleted(pod))}`).join();
      if (key !== list.key) list = { key, pods: node.listed.map((pod) => listedPod(pod, isDeleted(pod))) };
      return { pods: list.pods, ageMs: 0 };
    },
    usage: () => new Map(node.listed.map((pod) => [pod.name, usageOf(pod)])),
    isRunning: ({ name }) => !node.podNamed(name).hasExited,
    placeOf: ({ name }) => ({ cgroup: `kubepods/pod${name}`, inode: 1n }),
  };
}

function listedPod({ spec, name, priority }: NodePod, isDeleted: boolean): Pod {
  return podOf({
    metadata: {
      name,
      namespace: spec.isProtected === true ? PROTECTED_NAMESPACE : 'shop',
      uid: name,
      ownerReferences: [{ kind: 'ReplicaSet', name, controller: true }],
      ...(isDeleted ? { deletionTimestamp: '2026-01-01T00:00:00Z' } : {}),
    },
    spec: {
      priority,
      terminationGracePeriodSeconds: spec.graceSeconds ?? POD_GRACE_SECONDS,
      containers: [container('app', { memory: `${spec.requestMi ?? 0}Mi` })],
    },
    status: { phase: 'Running' },
  });
}

function usageOf({ uses }: NodePod): PodUsage {
  return {
    memoryWorkingSetBytes: inUnits('memory', uses.memory),
    ephemeralStorageBytes: inUnits('disk', uses.disk),
    inodes: inUnits('inodes', uses.inodes),
    taskCount: inUnits('pids', uses.pids),
  };
}
