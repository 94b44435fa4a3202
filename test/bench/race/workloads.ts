import { WHOLE_CLUSTER_NODE } from '#test/cluster/control-plane.ts';
import { PODS } from '#test/kubelet/kubelet-node.ts';
import { loadArguments, type PodPlan } from './plans.ts';

/** The node's folder with the start signal, and with a file for each pod of what it has printed. */
export const NOTES = '/run/race';

export const DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments';
export const REPLICA_SETS = '/apis/apps/v1/namespaces/default/replicasets';
export const JOBS = '/apis/batch/v1/namespaces/default/jobs';
export const BUDGETS = '/apis/policy/v1/namespaces/default/poddisruptionbudgets';

/** Priority classes by their names. A pod without one has 0. */
export const PRIORITIES = { low: -1000, high: 1000 } as const;

/** How a pod is deployed. */
interface Setting {
  readonly priority?: keyof typeof PRIORITIES | 'system-cluster-critical';
  readonly owner?: 'Deployment' | 'Job';
  readonly replicas?: number;
  /** It allows no disruption. */
  readonly hasBudget?: true;
  /** Each of its containers sets to work this long after its own start, without the signal. */
  readonly delaySeconds?: number;
  /** The scheduler places it, so a taint keeps it off the node. */
  readonly isScheduled?: true;
  readonly preStop?: 'quick' | 'long';
  /** An init container writes this much to an emptyDir on disk, at the pace of a download, in files of 50 MiB. */
  readonly unpackMib?: number;
  /** It also has an init container and an idle sidecar, both without a limit. */
  readonly hasOtherContainers?: true;
  /** What the container runs, if it does more than `loads`. It has /data. */
  readonly script?: string;
  /** Paths of the node, by where the container has them. */
  readonly hostPaths?: Readonly<Record<string, string>>;
}

export type Workload = PodPlan & Setting;

/** What their pods take as they start. */
export function heldMibOf(workloads: readonly Workload[]): number {
  return workloads.reduce((mib, { heldMib = 0, replicas = 1 }) => mib + replicas * heldMib, 0);
}

/** The objects that make up a pod of a story, each with the path that it is created at. */
export function objectsOf(plan: Workload): readonly (readonly [string, object])[] {
  const metadata = { name: plan.name, labels: { app: plan.name } };
  const selector = { matchLabels: metadata.labels };
  const template = { metadata, spec: podSpec(plan) };
  const budget = [BUDGETS, { metadata, spec: { selector, minAvailable: plan.replicas ?? 1 } }] as const;
  const budgets = plan.hasBudget ? [budget] : [];
  if (plan.owner === undefined) return [[PODS, template], ...budgets];
  if (plan.owner === 'Job') {
    // The Job's own status then tells whether its controller saw the condition.
    const rules = [{ action: 'FailJob', onPodConditions: [{ type: 'DisruptionTarget', status: 'True' }] }];
    return [[JOBS, { metadata, spec: { template, backoffLimit: 0, podFailurePolicy: { rules } } }]];
  }
  const spec = { selector, template, replicas: plan.replicas };
  return [[DEPLOYMENTS, { metadata, spec }], ...budgets];
}

const PAST_THE_SCHEDULER = {
  // The scheduler would keep the pod off a node that is tainted from the last run.
  nodeName: WHOLE_CLUSTER_NODE,
  // Or the kubelet would refuse a BestEffort pod for five minutes after a shortage.
  tolerations: [{ key: 'node.kubernetes.io/memory-pressure', operator: 'Exists' }],
} as const;

function loadScript(plan: Workload): string {
  const load = `exec /loads container ${loadArguments(plan).join(' ')} >>${NOTES}/$POD`;
  if (plan.delaySeconds === undefined) return `${load} <>${NOTES}/.go`;
  // /dev is new in each container.
  return `mkfifo /dev/go; (sleep ${plan.delaySeconds}; echo >/dev/go) & ${load} <>/dev/go`;
}

function podSpec(plan: Workload): object {
  const { owner, preStop, priority, unpackMib, script } = plan;
  const hostPaths = Object.entries({ '/loads': '/app/loads', ...plan.hostPaths });
  const shell = (text: string): readonly string[] => ['/bin/busybox', 'sh', '-ec', text];
  const hooks = {
    // A web server of the node notes it. To start a process in a container can take this machine all of the second that a hook has.
    quick: { httpGet: { host: '127.0.0.1', port: 8080, path: `/${plan.name}` } },
    long: { exec: { command: shell('sleep 20') } },
  };
  const container = {
    name: 'main',
    image: 'localhost/busybox:1',
    imagePullPolicy: 'Never',
    command: shell(script ?? loadScript(plan)),
    env: [{ name: 'POD', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } }],
    resources: resourcesOf(plan),
    lifecycle: preStop === undefined ? undefined : { preStop: hooks[preStop] },
    volumeMounts: [
      ...hostPaths.map(([mountPath], index) => ({ name: `host-${index}`, mountPath, readOnly: true })),
      { name: 'notes', mountPath: NOTES },
      ...((plan.fileMib ?? unpackMib ?? script) === undefined ? [] : [{ name: 'data', mountPath: '/data' }]),
    ],
  };
  const unpack = (mib: number): object => ({
    ...container,
    name: 'unpack',
    command: shell(
      `for part in $(seq ${mib / 50}); do dd if=/dev/zero of=/data/$part bs=1M count=50; sleep 0.5; done`,
    ),
    lifecycle: undefined,
  });
  const { image, imagePullPolicy } = container;
  const others = [
    { name: 'prepare', image, imagePullPolicy, command: shell('true') },
    {
      name: 'sidecar',
      image,
      imagePullPolicy,
      command: shell('trap exit TERM; sleep 3600 & wait'),
      restartPolicy: 'Always',
    },
  ];
  return {
    ...(plan.isScheduled ? {} : PAST_THE_SCHEDULER),
    hostNetwork: true,
    automountServiceAccountToken: false,
    restartPolicy: owner === 'Deployment' ? 'Always' : 'Never',
    priorityClassName: priority,
    initContainers: [
      ...(unpackMib === undefined ? [] : [unpack(unpackMib)]),
      ...(plan.hasOtherContainers ? others : []),
    ],
    containers: [container],
    volumes: [
      ...hostPaths.map(([, path], index) => ({ name: `host-${index}`, hostPath: { path } })),
      { name: 'notes', hostPath: { path: NOTES } },
      { name: 'data', emptyDir: {} },
    ],
  };
}

function resourcesOf({ class: qosClass, requestMib, limitMib }: PodPlan): object {
  const cpu = qosClass === 'Guaranteed' ? { cpu: '50m' } : {};
  const amounts = (mib?: number): object | undefined =>
    mib === undefined ? undefined : { ...cpu, memory: `${mib}Mi` };
  return { requests: amounts(requestMib), limits: amounts(limitMib) };
}
