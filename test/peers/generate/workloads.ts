// A workload to apply to a small cluster, which may already run another version of it.

import {
  type CaseCluster,
  type CaseNode,
  type CasePod,
  HOSTNAME,
  type Labels,
  type Manifest,
} from '../case.ts';
import { type Dice, timestamp, ZONE, ZONES } from './draft.ts';

export const WORKLOAD_NAMESPACE = 'c';
const PRIORITY = 100;
export const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';

/** `installed` is the version of the manifest that is applied beforehand. */
export interface WorkloadCluster extends CaseCluster {
  readonly applied?: readonly Manifest[];
  readonly installed?: readonly Manifest[];
  /** Helm installs `applied`, instead of kubectl. */
  readonly isChart?: true;
}

export type Kind = 'Deployment' | 'Job' | 'StatefulSet' | 'DaemonSet';

/** What an update may change. */
export interface Version {
  readonly replicas: number;
  readonly memoryMi: number;
  readonly image: string;
}

/** What it does not. */
export interface Traits {
  readonly name: string;
  readonly kind: Kind;
  readonly spec: object;
  readonly podSpec: object;
}

export function workloadCase(dice: Dice): WorkloadCluster {
  const kind = dice.one<Kind>(['Deployment', 'Job', 'StatefulSet', 'DaemonSet']);
  const { nodes, pods } = neighbourhood(dice);
  const storage = dice.chance(kind === 'StatefulSet' ? 0.8 : 0.3) ? storageOf(dice, kind) : undefined;
  const traits = {
    name: 'app',
    kind,
    spec: { ...strategyOf(dice, kind), ...storage?.spec },
    podSpec: { ...placementOf(dice, kind), ...storage?.podSpec },
  };
  const first = { replicas: dice.whole(1, 4), memoryMi: dice.whole(3, 16) * 100, image: 'app:1' };
  const manifestOf = (version: Version): Manifest[] => [
    ...(storage?.claims ?? []),
    workload(traits, version),
  ];
  const objects = [storageClass('standard', 'WaitForFirstConsumer'), storageClass('shared', 'Immediate')];
  if (kind === 'Job' || dice.chance(0.5)) return { nodes, pods, objects, applied: manifestOf(first) };
  const changes: readonly Partial<Version>[] = [
    {},
    { replicas: first.replicas + dice.whole(1, 2) },
    { image: 'app:2' },
    { image: 'app:2' },
    { memoryMi: first.memoryMi + dice.whole(2, 10) * 100 },
    { memoryMi: first.memoryMi + dice.whole(2, 10) * 100 },
  ];
  const applied = manifestOf({ ...first, ...dice.one(changes) });
  return { nodes, pods, objects, installed: manifestOf(first), applied };
}

/** No two nodes are of one size, and no two pods of one priority, so that the scheduler seldom draws lots. */
export function neighbourhood(dice: Dice, scale = 1): { nodes: CaseNode[]; pods: CasePod[] } {
  const zones = ZONES.slice(0, dice.whole(1, 3));
  const levels = Array.from({ length: 30 }, (_, index) => index * 4 + 1);
  const priorities = dice.some(levels, levels.length);
  const pods: CasePod[] = [];
  const nodes = dice.times(3, 5, (index): CaseNode => {
    const name = `n${index + 1}`;
    const sizesMi = dice.times(1, 3, () => dice.whole(400 * scale, 1800 * scale));
    for (const sizeMi of sizesMi) {
      pods.push({
        name: `${WORKLOAD_NAMESPACE}/p${pods.length + 1}`,
        node: name,
        priority: priorities[pods.length],
        requests: { memory: `${sizeMi}Mi` },
        labels: { app: pods.length === 0 || dice.chance(0.15) ? 'cache' : 'other' },
        start: timestamp(pods.length),
      });
    }
    const memoryMi = sizesMi.reduce(
      (sum, one) => sum + one,
      dice.whole(0, dice.one([600, 1500, 3000]) * scale),
    );
    const labels = { [ZONE]: zones[index % zones.length] ?? '' };
    return { name, labels, allocatable: { cpu: '8', memory: `${memoryMi}Mi`, pods: '110' } };
  });
  return { nodes, pods };
}

export function strategyOf(dice: Dice, kind: Kind): object {
  const rolling = (maxSurge: number, maxUnavailable: number): object => ({
    type: 'RollingUpdate',
    rollingUpdate: { maxSurge, maxUnavailable },
  });
  const choices: Record<Kind, readonly object[]> = {
    Deployment: [{}, {}, { strategy: { type: 'Recreate' } }, { strategy: rolling(0, 1) }],
    Job: [{}, { completionMode: 'Indexed' }],
    StatefulSet: [{}, {}, { podManagementPolicy: 'Parallel' }],
    DaemonSet: [{}, { updateStrategy: rolling(1, 0) }],
  };
  return dice.one(choices[kind]);
}

function placementOf(dice: Dice, kind: Kind): object {
  const matchLabels: Labels = kind === 'Job' ? { 'job-name': 'app' } : { app: 'app' };
  const own = {
    labelSelector: { matchLabels },
    ...(kind === 'Deployment' && dice.chance(0.6) && { matchLabelKeys: ['pod-template-hash'] }),
  };
  const cache = { labelSelector: { matchLabels: { app: 'cache' } }, topologyKey: ZONE };
  const zones = { matchExpressions: [{ key: ZONE, operator: 'In', values: ['z1', 'z2'] }] };
  const ofNodes = { affinity: { nodeAffinity: { [REQUIRED]: { nodeSelectorTerms: [zones] } } } };
  const spread = (whenUnsatisfiable: string): object => ({
    topologySpreadConstraints: [
      { ...own, topologyKey: dice.one([ZONE, HOSTNAME]), maxSkew: 1, whenUnsatisfiable },
    ],
  });
  if (kind === 'DaemonSet') return dice.one([{}, ofNodes]);
  return dice.one([
    {},
    ofNodes,
    { affinity: { podAntiAffinity: { [REQUIRED]: [{ ...own, topologyKey: HOSTNAME }] } } },
    { affinity: { podAntiAffinity: { [REQUIRED]: [{ ...own, topologyKey: HOSTNAME }] } } },
    { affinity: { podAffinity: { [REQUIRED]: [{ ...own, topologyKey: ZONE }] } } },
    { affinity: { podAffinity: { [REQUIRED]: [cache] } } },
    spread('DoNotSchedule'),
    spread('ScheduleAnyway'),
  ]);
}

function storageOf(
  dice: Dice,
  kind: Kind,
): { spec?: object; podSpec?: object; claims?: readonly Manifest[] } {
  const spec = {
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '1Gi' } },
    ...dice.one([{}, {}, {}, {}, { storageClassName: 'standard' }, { storageClassName: 'shared' }]),
  };
  if (kind === 'StatefulSet')
    return { spec: { volumeClaimTemplates: [{ metadata: { name: 'data' }, spec }] } };
  if (kind === 'DaemonSet' || dice.chance(0.4))
    return { podSpec: { volumes: [{ name: 'data', ephemeral: { volumeClaimTemplate: { spec } } }] } };
  const metadata = { namespace: WORKLOAD_NAMESPACE, name: 'data' };
  return {
    podSpec: { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] },
    claims: [{ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec }],
  };
}

function storageClass(name: string, volumeBindingMode: string): Manifest {
  const annotations = { 'storageclass.kubernetes.io/is-default-class': String(name === 'standard') };
  const fields = { provisioner: 'disk.example.com', volumeBindingMode };
  return {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name, annotations },
    ...fields,
  };
}

export function workload(
  { name, kind, spec, podSpec }: Traits,
  { replicas, memoryMi, image }: Version,
): Manifest {
  const labels = { app: name };
  const containers = [{ name: 'main', image, resources: { requests: { memory: `${memoryMi}Mi` } } }];
  const pod = { priority: PRIORITY, containers, ...podSpec };
  const metadata = { namespace: WORKLOAD_NAMESPACE, name };
  if (kind === 'Job') {
    const template = { spec: { ...pod, restartPolicy: 'Never' } };
    const counts = { parallelism: replicas, completions: replicas };
    return { apiVersion: 'batch/v1', kind, metadata, spec: { ...counts, ...spec, template } };
  }
  const own = { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: pod } };
  return {
    apiVersion: 'apps/v1',
    kind,
    metadata,
    spec: { ...(kind !== 'DaemonSet' && { replicas }), ...spec, ...own },
  };
}
