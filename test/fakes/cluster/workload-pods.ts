import { historyOfOneReading } from '#agent/decide/sizing/history.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { ContainerHistory } from '#agent/model/sizing.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { podOf } from './pods.ts';
import { mi } from './sizes.ts';

export type PodSpec = Readonly<Record<string, readonly (PlainRecord & { readonly name: string })[]>>;

export interface WorkloadPod {
  readonly kind: string;
  readonly workload: string;
  readonly revision: number;
  readonly startMs: number;
  readonly spec: PodSpec;
  /** What its controller sent, before admission; without it the pod has no managedFields. */
  readonly template?: PodSpec;
  readonly labels?: PlainRecord;
}

/** A pod in the namespace shop, named and labelled as the controller of its kind would. */
export function workloadPod({ kind, workload, revision, startMs, spec, template, labels }: WorkloadPod): Pod {
  const hash = `6d8f7b9c${revision + 4}`;
  const owners: Record<string, [string, string, PlainRecord]> = {
    Deployment: ['ReplicaSet', `${workload}-${hash}`, { 'pod-template-hash': hash }],
    Rollout: ['ReplicaSet', `${workload}-${hash}`, { 'rollouts-pod-template-hash': hash }],
    CronJob: ['Job', `${workload}-${29_000_000 + revision}`, {}],
  };
  const [ownerKind, owner, own] = owners[kind] ?? [kind, workload, {}];
  const fields = Object.entries(template ?? {}).map(
    ([list, containers]) =>
      [
        `f:${list}`,
        Object.fromEntries(containers.map(({ name }) => [`k:{"name":"${name}"}`, { 'f:name': {} }])),
      ] as const,
  );
  return podOf({
    name: `${owner}-q7x2m`,
    metadata: {
      namespace: 'shop',
      labels: { ...own, ...labels },
      ownerReferences: [{ kind: ownerKind, name: owner, controller: true }],
      ...(template && {
        managedFields: [{ manager: 'k3s', fieldsV1: { 'f:spec': Object.fromEntries(fields) } }],
      }),
    },
    spec,
    status: { phase: 'Running', startTime: new Date(startMs).toISOString() },
  });
}

/** The histories of a pod whose containers have each held this much since they started. */
export function holding(pod: Pod, mib: number): readonly ContainerHistory[] {
  const need = { heldBytes: mi(mib), neededBytes: mi(mib), mostBytes: mi(mib), peakBytes: mi(mib) };
  return pod.containers.map((one) => ({
    ...historyOfOneReading(pod, one, need, 1000),
    hasStart: true,
    watchedMs: 600_000,
  }));
}
