// The workload controllers and the scheduler are real. The kubelets and the volume provisioner are played here.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Api } from '#test/cluster/api.ts';
import type { ControlPlane } from '#test/cluster/control-plane.ts';
import { until } from '#test/cluster/until.ts';
import { type Labels, type Manifest, type ManifestCase, nameOf, nodeManifest, podManifest } from '../case.ts';
import { ZONE } from '../generate/draft.ts';
import type { Params } from '../generate/families.ts';
import { WORKLOAD_NAMESPACE } from '../generate/workloads.ts';
import { apply, create, install, isObserved, pathOf, remove, trimmed } from './objects.ts';
import type { Peer } from './peer.ts';

const RATES = { kubeconfig: 'kubeconfig', 'kube-api-qps': 1000, 'kube-api-burst': 1000 };
const CONTROLLERS =
  'deployment,replicaset,statefulset,daemonset,job,ephemeral-volume,persistentvolume-binder,horizontalpodautoscaling';

const IN_NAMESPACE = `namespaces/${WORKLOAD_NAMESPACE}`;
const PODS = `/api/v1/${IN_NAMESPACE}/pods`;
const CLAIMS = `/api/v1/${IN_NAMESPACE}/persistentvolumeclaims`;
const VOLUMES = '/api/v1/persistentvolumes';
const LEFT_BEHIND = ['replicasets', 'controllerrevisions'].map(
  (kind) => `/apis/apps/v1/${IN_NAMESPACE}/${kind}`,
);

/** A grace period outlasts everything that the scheduler and the controllers do at once. */
const QUIET_MS = 500;
/** The scheduler tries a pod again within its backoff, which begins at 1 s and doubles. */
const PENDING_MS = 5000;

interface Stored extends Manifest {
  readonly metadata: Manifest['metadata'] & { readonly uid: string; readonly annotations?: Labels };
}

export async function withControllers(
  plane: ControlPlane,
  use: (peer: Peer) => Promise<void>,
): Promise<void> {
  await plane.whileRunning('kube-scheduler', RATES, async (schedulerLog) => {
    await plane.whileRunning(
      'kube-controller-manager',
      { ...RATES, controllers: CONTROLLERS, 'horizontal-pod-autoscaler-sync-period': '1s' },
      async (log) => {
        schedulerLog.resume();
        log.resume();
        await use({ ask: (params, settleMs) => new Trial(plane, params, settleMs).run() });
      },
    );
  });
}

class Trial {
  readonly #plane: ControlPlane;
  readonly #api: Api;
  /** Includes the manifest's own pods, which their controllers replace. */
  readonly #preempted = new Set<string>();
  readonly #params: Params;
  readonly #settleMs: number;

  constructor(plane: ControlPlane, params: Params, settleMs: number) {
    this.#plane = plane;
    this.#api = plane.api;
    this.#params = params;
    this.#settleMs = settleMs;
  }

  async run(): Promise<ManifestCase> {
    const { name, nodes, pods, objects, installed = [], applied = [] } = this.#params;
    const setting = [...objects, ...nodes.map(nodeManifest)];
    await Promise.all([...setting, ...pods.map(podManifest)].map((object) => create(this.#api, object)));
    await sleep(QUIET_MS + this.#settleMs);
    await apply(this.#plane, installed);
    const before = await this.#settled(installed);
    const exported = [
      ...(await Promise.all(
        installed.filter(isWorkload).map((one) => this.#api.send<Stored>('GET', pathOf(one))),
      )),
      ...(await this.#list(CLAIMS, 'PersistentVolumeClaim')),
      ...(await this.#list(VOLUMES, 'PersistentVolume')),
      ...before.filter(isReplica),
    ];
    const neighbours = pods.filter((pod) => before.some((one) => nameOf(one) === pod.name));
    this.#preempted.clear();
    const created = this.#params.isChart ? await this.#install(applied) : applied;
    if (!this.#params.isChart) await apply(this.#plane, applied);
    const after = await this.#settled(created);
    await this.#clear(created, setting);
    const gone = neighbours.map((pod) => pod.name).filter((one) => !after.map(nameOf).includes(one));
    const victims = [...new Set([...gone, ...this.#preempted])];
    const outcome = victims.length > 0 ? 'planned' : 'not-needed';
    return {
      name,
      nodes,
      pods: neighbours,
      objects: [...objects, ...exported.map(trimmed)],
      applied,
      expected: { outcome: after.some(isPending) ? 'no-candidate' : outcome, victims },
    };
  }

  /** Plays the kubelets while Helm runs, and lets each hook succeed. Returns the objects that Helm has created. */
  async #install(chart: readonly Manifest[]): Promise<readonly Manifest[]> {
    const installing = install(this.#plane, this.#params.name, chart).then(() => true);
    while (!(await Promise.race([installing, sleep(QUIET_MS, false)]))) {
      const pods = await this.#list(PODS, 'Pod');
      for (const pod of pods.filter(isPreempted)) this.#preempted.add(nameOf(pod));
      await this.#advance(pods.filter((pod) => 'deletionTimestamp' in pod.metadata || isStarting(pod)));
      for (const pod of pods.filter(isRunningJob))
        await this.#api.send('PATCH', `${pathOf(pod)}/status`, { status: { phase: 'Succeeded' } });
    }
    const statuses = await Promise.all(chart.map((object) => this.#api.status(pathOf(object))));
    return chart.filter((_, at) => statuses[at] === 200);
  }

  async #list(path: string, kind: string): Promise<readonly Stored[]> {
    return (await this.#api.list<Stored>(path)).map((object) => ({ ...object, apiVersion: 'v1', kind }));
  }

  /** Plays the kubelets until nothing changes any more, and returns the pods. */
  async #settled(manifest: readonly Manifest[]): Promise<readonly Stored[]> {
    for (const autoscaler of manifest.filter(({ kind }) => kind === 'HorizontalPodAutoscaler'))
      await until('its autoscaler has seen it', () => this.#isScaled(autoscaler));
    for (const workload of manifest.filter(isWorkload))
      await until('its controller has seen it', () => isObserved(this.#api, workload));
    let [state, sinceMs] = ['', 0];
    for (;;) {
      const pods = await this.#list(PODS, 'Pod');
      if (manifest.length === 0) return pods;
      for (const pod of pods.filter(isPreempted)) this.#preempted.add(nameOf(pod));
      const claims = await this.#list(CLAIMS, 'PersistentVolumeClaim');
      const now = JSON.stringify([pods, claims]);
      if (now !== state) [state, sinceMs] = [now, performance.now()];
      await this.#provision(claims, pods);
      const quietMs = performance.now() - sinceMs - this.#settleMs;
      const moving = pods.filter((pod) => 'deletionTimestamp' in pod.metadata || isStarting(pod));
      if (quietMs > QUIET_MS && moving.length > 0) await this.#advance(moving);
      else if (quietMs > (pods.some(isPending) ? PENDING_MS : 2 * QUIET_MS)) return pods;
      await sleep(150);
    }
  }

  /** An autoscaler may take a second to raise the replicas. */
  async #isScaled({ metadata, spec = {} }: Manifest): Promise<boolean> {
    const path = `/apis/apps/v1/${IN_NAMESPACE}/deployments/${metadata.name}`;
    const target = await this.#api.send<Manifest>('GET', path);
    return Number(target.spec?.['replicas']) >= Number(spec['minReplicas']);
  }

  async #advance(pods: readonly Stored[]): Promise<void> {
    const now = new Date().toISOString().replace(/\.\d+/, '');
    const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: now }];
    await Promise.all(
      pods.map(async (pod) => {
        const response =
          'deletionTimestamp' in pod.metadata
            ? await this.#api.open('DELETE', `${pathOf(pod)}?gracePeriodSeconds=0`)
            : await this.#api.open('PATCH', `${pathOf(pod)}/status`, {
                status: { phase: 'Running', startTime: now, conditions },
              });
        response.resume();
      }),
    );
  }

  /** A claim that waits for its pod gets a volume in that pod's zone, any other one that every node reaches. */
  async #provision(claims: readonly Stored[], pods: readonly Stored[]): Promise<void> {
    for (const claim of claims) {
      const { uid, namespace, name, annotations = {}, ownerReferences } = claim.metadata;
      const isOrphan = (ownerReferences as { uid: string }[] | undefined)?.every(
        (owner) => !pods.some(({ metadata }) => metadata.uid === owner.uid),
      );
      if (isOrphan === true) await this.#collect(claim);
      if (isOrphan === true || claim.spec?.['volumeName'] !== undefined) continue;
      if (!('volume.kubernetes.io/storage-provisioner' in annotations)) continue;
      const node = this.#params.nodes.find(
        (one) => one.name === annotations['volume.kubernetes.io/selected-node'],
      );
      const matchExpressions = [{ key: ZONE, operator: 'In', values: [node?.labels?.[ZONE]] }];
      const spec = {
        capacity: { storage: '1Gi' },
        accessModes: ['ReadWriteOnce'],
        storageClassName: claim.spec?.['storageClassName'],
        claimRef: { uid, namespace, name },
        csi: { driver: 'disk.example.com', volumeHandle: uid },
        nodeAffinity: node && { required: { nodeSelectorTerms: [{ matchExpressions }] } },
      };
      (await this.#api.open('POST', VOLUMES, { metadata: { name: uid }, spec })).resume();
    }
  }

  /** As the garbage collector would, for an ephemeral volume. Its pod may be newer than the list of pods. */
  async #collect(claim: Stored): Promise<void> {
    const pod = claim.metadata.name.replace(/-data$/, '');
    if ((await this.#api.status(`${PODS}/${pod}`)) === 404) await remove(this.#api, [claim]);
  }

  async #clear(applied: readonly Manifest[], setting: readonly Manifest[]): Promise<void> {
    for (const object of applied.filter(({ kind }) => kind !== 'PersistentVolumeClaim'))
      await this.#api.send('DELETE', `${pathOf(object)}?propagationPolicy=Background`);
    await remove(this.#api, setting);
    await until('the pods of the case have gone', async () => {
      for (const path of [...LEFT_BEHIND, PODS, CLAIMS, VOLUMES])
        await this.#api.send('DELETE', `${path}?gracePeriodSeconds=0`);
      await sleep(200);
      return (await this.#api.list(PODS)).length === 0;
    });
  }
}

function isReplica({ metadata }: Manifest): boolean {
  return 'ownerReferences' in metadata;
}

function isPending({ spec }: Manifest): boolean {
  return spec?.['nodeName'] === undefined;
}

function isStarting(pod: Manifest): boolean {
  return !isPending(pod) && pod.status?.['phase'] === 'Pending';
}

function isRunningJob({ spec, status }: Manifest): boolean {
  return spec?.['restartPolicy'] === 'Never' && status?.['phase'] === 'Running';
}

function isWorkload({ spec = {} }: Manifest): boolean {
  return 'template' in spec;
}

function isPreempted({ status }: Manifest): boolean {
  return JSON.stringify(status).includes('PreemptionByScheduler');
}
