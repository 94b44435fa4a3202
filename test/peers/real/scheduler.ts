import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Api } from '#test/cluster/api.ts';
import type { ControlPlane } from '#test/cluster/control-plane.ts';
import {
  bestNodes,
  type CasePod,
  HOSTNAME,
  type Manifest,
  nodeManifest,
  type PodCase,
  podManifest,
} from '../case.ts';
import { WANTED } from '../generate/draft.ts';
import type { Params } from '../generate/families.ts';
import { ComponentLog } from './component-log.ts';
import { create, pathOf, remove } from './objects.ts';
import type { Peer } from './peer.ts';
import { firstAttempt, SCHEDULER_VMODULE } from './scheduler-answer.ts';
import { SchedulerPause } from './scheduler-pause.ts';

/** On a node that does not exist, so it has no part in any case. */
const MARKER = podManifest({ name: 'a/marker', node: 'nowhere' });

/** Runs kube-scheduler with its default filters and scores for `use`. */
export async function withScheduler(plane: ControlPlane, use: (peer: Peer) => Promise<void>): Promise<void> {
  const pause = new SchedulerPause();
  const configuration = {
    apiVersion: 'kubescheduler.config.k8s.io/v1',
    kind: 'KubeSchedulerConfiguration',
    clientConnection: { kubeconfig: 'kubeconfig', qps: 5000, burst: 5000 },
    // Binding would wait for a volume controller, after the node has been chosen.
    profiles: [{ plugins: { preBind: { disabled: [{ name: 'VolumeBinding' }] } } }],
    extenders: [await pause.listen()],
  };
  const flags = {
    config: 'scheduler.json',
    vmodule: SCHEDULER_VMODULE,
    // Victims are deleted within the attempt, and not during the next case.
    'feature-gates': 'SchedulerAsyncPreemption=false',
  };
  try {
    writeFileSync(join(plane.folder, flags.config), JSON.stringify(configuration));
    await create(plane.api, MARKER);
    await plane.whileRunning('kube-scheduler', flags, async (output) => {
      const log = new ComponentLog(output);
      await log.find('the first pod', ({ message }) => message === 'Add event for scheduled pod');
      await use(new Scheduler(plane.api, log, pause));
    });
  } finally {
    pause.close();
  }
}

class Scheduler implements Peer {
  readonly #api: Api;
  readonly #log: ComponentLog;
  readonly #pause: SchedulerPause;

  constructor(api: Api, log: ComponentLog, pause: SchedulerPause) {
    this.#api = api;
    this.#log = log;
    this.#pause = pause;
  }

  async ask(params: Params, settleMs: number): Promise<PodCase> {
    const nodes = params.nodes.map(nodeManifest);
    const objects = [...params.objects.filter(({ kind }) => kind !== 'Namespace'), ...nodes];
    await Promise.all(objects.map((object) => create(this.#api, object)));
    const { running, pending } = await this.#pause.during(this.#api, this.#log, async () => {
      const pods = await this.#createPods(params.pods);
      for (const node of nodes.slice(0, 1)) await this.#flush(node, 'Update event for node');
      await this.#flush(MARKER, 'Update event for scheduled pod');
      await sleep(settleMs);
      return pods;
    });
    const expected = await firstAttempt(this.#log, WANTED);
    const pods = [...running];
    for (const pod of pending) pods.push(await this.#withTieResolved(pod));
    // Pending pods first, or they would be scheduled into the room of the others.
    await remove(this.#api, pending.map(podManifest));
    await remove(this.#api, [...running.map(podManifest), ...objects]);
    return { ...params, pods, pod: WANTED, expected };
  }

  async #createPods(pods: readonly CasePod[]): Promise<Record<'running' | 'pending', readonly CasePod[]>> {
    const running = await Promise.all(
      pods.filter(({ node }) => node !== undefined).map((pod) => this.#createPod(pod)),
    );
    const pending: CasePod[] = [];
    for (const pod of pods.filter(({ node }) => node === undefined)) pending.push(await this.#createPod(pod));
    return { running, pending };
  }

  /** Returns the pod as a snapshot has it: the API server merges matchLabelKeys into the selectors. */
  async #createPod(pod: CasePod): Promise<CasePod> {
    const { affinity, topologySpreadConstraints } = (await create(this.#api, podManifest(pod))).spec ?? {};
    return pod.spec === undefined
      ? pod
      : { ...pod, spec: { ...pod.spec, affinity, topologySpreadConstraints } };
  }

  /** Events of one kind are handled in order: once this change is logged, all earlier ones are in the cache. */
  async #flush(object: Manifest, event: string): Promise<void> {
    this.#log.clear();
    await this.#api.send('PATCH', pathOf(object), { metadata: { annotations: { flush: randomUUID() } } });
    await this.#log.find(
      event,
      ({ message, fields: { node, pod } }) =>
        message === event && (pod ?? node ?? '').endsWith(object.metadata.name),
    );
  }

  /** Where the scheduler drew lots among the best nodes for another pod, the case ties that pod to the winner. */
  async #withTieResolved(pod: CasePod): Promise<CasePod> {
    const { spec = {} } = pod;
    if (pod.name === WANTED || 'schedulerName' in spec || 'schedulingGates' in spec) return pod;
    const { scores = {}, nodes } = await firstAttempt(this.#log, pod.name);
    return bestNodes(scores).length > 1
      ? { ...pod, spec: { ...spec, nodeSelector: { [HOSTNAME]: nodes[0] } } }
      : pod;
  }
}
