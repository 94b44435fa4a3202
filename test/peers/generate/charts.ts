// A file of several workloads, as a chart renders it. The cluster may already run an earlier release of it.

import { HOSTNAME, type Manifest } from '../case.ts';
import { type Dice, ZONE } from './draft.ts';
import {
  type Kind,
  neighbourhood,
  REQUIRED,
  strategyOf,
  type Traits,
  type Version,
  WORKLOAD_NAMESPACE,
  type WorkloadCluster,
  workload,
} from './workloads.ts';

const KINDS: readonly Kind[] = [
  'Deployment',
  'Deployment',
  'Deployment',
  'Deployment',
  'StatefulSet',
  'StatefulSet',
  'Job',
  'DaemonSet',
];

const SANDBOX = {
  apiVersion: 'node.k8s.io/v1',
  kind: 'RuntimeClass',
  metadata: { name: 'sandbox' },
  handler: 'sandbox',
  overhead: { podFixed: { memory: '250Mi' } },
  scheduling: { nodeSelector: { [ZONE]: 'z1' } },
};

/** A workload with its autoscaler, before and after the file is applied. */
interface Component {
  readonly installed: readonly Manifest[];
  readonly applied: readonly Manifest[];
}

/** `scale` multiplies the sizes of the nodes and of their pods. At 1, more than half of the files do not fit. */
export function chartCase(dice: Dice, scale: number): WorkloadCluster {
  const { nodes, pods } = neighbourhood(dice, scale);
  const isUpgrade = dice.chance(0.35);
  const components = dice.times(2, 5, (index) => component(dice, index, isUpgrade && dice.chance(0.8)));
  const classes = JSON.stringify(components).includes('runtimeClassName') ? [SANDBOX] : [];
  const file = (release: keyof Component): readonly Manifest[] => [
    ...classes,
    ...dice.some(components, components.length).flatMap((one) => one[release]),
  ];
  return {
    nodes,
    pods,
    objects: [],
    applied: file('applied'),
    installed: isUpgrade ? file('installed') : [],
  };
}

/** The first is the application, and the others are its smaller companions. */
function component(dice: Dice, index: number, isInstalled: boolean): Component {
  const isMain = index === 0;
  const kind = dice.one(isMain ? KINDS.slice(0, -1) : KINDS);
  const name = `app${index + 1}`;
  const traits = { kind, name, spec: strategyOf(dice, kind), podSpec: podSpecOf(dice, kind, name) };
  const first = {
    replicas: dice.whole(1, isMain ? 3 : 2),
    memoryMi: isMain ? dice.whole(5, 16) * 100 : dice.whole(2, 12) * 25,
    image: 'app:1',
  };
  const isScaled = kind === 'Deployment' && dice.chance(0.2);
  const manifests = (version: Version, held: object): readonly Manifest[] => {
    const own: Traits = { ...traits, spec: { ...traits.spec, ...held } };
    return isScaled
      ? [workload({ ...own, spec: { ...own.spec, replicas: undefined } }, version), autoscaler(name, version)]
      : [workload(own, version)];
  };
  const hold = dice.chance(0.15) ? HOLDS[kind] : {};
  if (!isInstalled || kind === 'Job') return { installed: [], applied: manifests(first, hold) };
  const changes: readonly Partial<Version>[] = [
    {},
    {},
    { replicas: first.replicas + 1 },
    { image: 'app:2' },
    { memoryMi: Math.round(first.memoryMi * 1.5) },
  ];
  return { installed: manifests(first, {}), applied: manifests({ ...first, ...dice.one(changes) }, hold) };
}

const HOLDS: Readonly<Record<Kind, object>> = {
  Deployment: { paused: true },
  StatefulSet: { updateStrategy: { type: 'RollingUpdate', rollingUpdate: { partition: 1 } } },
  Job: { suspend: true },
  DaemonSet: {},
};

function podSpecOf(dice: Dice, kind: Kind, name: string): object {
  const apart = [{ labelSelector: { matchLabels: { app: name } }, topologyKey: HOSTNAME }];
  return {
    ...(dice.chance(0.15) && { priority: 110 }),
    ...(kind !== 'DaemonSet' && dice.chance(0.1) && { runtimeClassName: SANDBOX.metadata.name }),
    ...(kind !== 'DaemonSet' && dice.chance(0.2) && { affinity: { podAntiAffinity: { [REQUIRED]: apart } } }),
  };
}

function autoscaler(name: string, { replicas }: Version): Manifest {
  return {
    apiVersion: 'autoscaling/v2',
    kind: 'HorizontalPodAutoscaler',
    metadata: { namespace: WORKLOAD_NAMESPACE, name },
    spec: {
      minReplicas: replicas + 1,
      maxReplicas: 10,
      scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name },
    },
  };
}

/**
 * A chart with hooks, for one node that has 1Gi left beside three pods of 1Gi. The two pre-install hooks and the application each
 * have to preempt, and would cost more pods side by side than one after another.
 */
export function hookedChartCase(dice: Dice): WorkloadCluster {
  const sized = (kind: Kind, name: string, memoryMi: number): Manifest =>
    workload({ kind, name, spec: {}, podSpec: {} }, { replicas: 1, memoryMi, image: 'app:1' });
  const hook = (name: string, events: string, memoryMi: number): Manifest => {
    const job = sized('Job', name, memoryMi);
    return { ...job, metadata: { ...job.metadata, annotations: { 'helm.sh/hook': events } } };
  };
  const pods = [1, 2, 3].map((priority) => ({
    name: `${WORKLOAD_NAMESPACE}/p${priority}`,
    node: 'n1',
    priority,
    requests: { memory: '1Gi' },
  }));
  return {
    nodes: [{ name: 'n1', allocatable: { cpu: '8', memory: '4Gi', pods: '110' } }],
    pods,
    objects: [],
    isChart: true,
    applied: [
      sized('Deployment', 'app', dice.whole(1100, 3000)),
      hook('migrate', 'pre-install,pre-upgrade', dice.whole(1100, 2000)),
      hook('seed', 'Pre-Install', dice.whole(1100, 2000)),
      hook('cleanup', 'pre-upgrade', 5000),
      hook('ping', 'test', 5000),
    ],
  };
}
