import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Api } from '#test/cluster/api.ts';
import type { ControlPlane } from '#test/cluster/control-plane.ts';
import {
  bestNodes,
  type CasePod,
  type GroupCase,
  HOSTNAME,
  isPending,
  type Manifest,
  nameOf,
  nodeManifest,
  type PodCase,
  podManifest,
} from '../case.ts';
import { WANTED } from '../generate/draft.ts';
import type { Params } from '../generate/families.ts';
import { ComponentLog } from './component-log.ts';
import { create, isGroup, pathOf, remove } from './objects.ts';
import type { Peer } from './peer.ts';
import { bindings, Rounds } from './rounds.ts';
import { firstAttempt, SCHEDULER_VMODULE } from './scheduler-answer.ts';
import { SchedulerPause } from './scheduler-pause.ts';

type Use = (peer: Peer) => Promise<void>;

/** On a node that does not exist, so it has no part in any case. */
const MARKER = podManifest({ name: 'a/marker', node: 'nowhere' });

const WITHOUT_OWN_CYCLE = ['schedulerName', 'schedulingGates', 'schedulingGroup'];

/** Both the API server and the scheduler need these for pod groups. */
export const GROUP_GATES = 'GenericWorkload=true,TopologyAwareWorkloadScheduling=true,CompositePodGroup=true';

/** Runs kube-scheduler with its default filters and scores for `use`. */
export async function withScheduler(plane: ControlPlane, use: Use): Promise<void> {
  await run(plane, use, [], {});
}

/** The same with pod groups. This scheduler never retries after a failure, because `Rounds` decides when it does. */
export async function withGroupScheduler(plane: ControlPlane, use: Use): Promise<void> {
  const backoff = { podInitialBackoffSeconds: 3600, podMaxBackoffSeconds: 3600 };
  await run(plane, use, [GROUP_GATES, 'SchedulerPopFromBackoffQ=false'], backoff);
}

async function run(plane: ControlPlane, use: Use, gates: readonly string[], settings: object): Promise<void> {
  const pause = new SchedulerPause();
  const configuration = {
    apiVersion: 'kubescheduler.config.k8s.io/v1',
    kind: 'KubeSchedulerConfiguration',
    clientConnection: { kubeconfig: 'kubeconfig', qps: 5000, burst: 5000 },
    // Binding would wait for a volume controller, after the node has been chosen.
    profiles: [{ plugins: { preBind: { disabled: [{ name: 'VolumeBinding' }] } } }],
    extenders: [await pause.listen()],
    ...settings,
  };
  const flags = {
    config: 'scheduler.json',
    vmodule: SCHEDULER_VMODULE,
    // Victims are deleted within the attempt, and not during the next case.
    'feature-gates': ['SchedulerAsyncPreemption=false', ...gates].join(),
  };
  try {
    writeFileSync(join(plane.folder, flags.config), JSON.stringify(configuration));
    await create(plane.api, MARKER);
    await plane.whileRunning('kube-scheduler', flags, async (output) => {
      const log = new ComponentLog(output);
      await log.find('the first pod', ({ message }) => message === 'Add event for scheduled pod');
      await use(new Scheduler(plane.api, log, pause));
    });
    await remove(plane.api, [MARKER]);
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

  async ask(params: Params, settleMs: number): Promise<PodCase | GroupCase> {
    const nodes = params.nodes.map(nodeManifest);
    const groups = params.objects.filter(isGroup);
    const objects = [...params.objects.filter((one) => one.kind !== 'Namespace' && !isGroup(one)), ...nodes];
    await Promise.all(objects.map((object) => create(this.#api, object)));
    // The pause needs a node that is free of the last case's pods, or it would back off.
    for (const node of nodes.slice(0, 1)) await this.#flush(node, 'Update event for node');
    await this.#flushPods();
    const pods = await this.#pause.during(this.#api, this.#log, async () => {
      await this.#createGroups(groups);
      const created = await this.#createPods(params);
      await this.#flushPods();
      await sleep(settleMs);
      return created;
    });
    const { group } = params;
    const answer = await (group === undefined ? this.#answerForPod(pods) : this.#answerForGroup(group, pods));
    await remove(this.#api, [...groups, ...objects]);
    return { ...params, ...answer };
  }

  async #answerForPod(created: readonly CasePod[]): Promise<Pick<PodCase, 'pods' | 'pod' | 'expected'>> {
    const expected = await firstAttempt(this.#log, WANTED);
    const pods = await this.#withTiesResolved(created);
    // Pending pods first, or they would be scheduled into the room of the others.
    await remove(this.#api, pods.filter(isPending).map(podManifest));
    await remove(this.#api, pods.filter((pod) => !isPending(pod)).map(podManifest));
    return { pods, pod: WANTED, expected };
  }

  async #answerForGroup(
    group: string,
    created: readonly CasePod[],
  ): Promise<Pick<GroupCase, 'pods' | 'group' | 'expected'>> {
    const rounds = new Rounds(this.#api, group, created);
    let pods: readonly CasePod[] | undefined;
    for (let isSettled = false; !isSettled; ) {
      isSettled = await this.#pause.during(this.#api, this.#log, async () => {
        await this.#flushPods();
        await bindings(this.#log);
        pods ??= await this.#withTiesResolved(created);
        const isLast = await rounds.finishRound(this.#log.entries);
        await this.#flushPods();
        return isLast;
      });
    }
    return { pods: pods ?? created, group, expected: rounds.answer() };
  }

  /** One by one and in the order of their names, which is then also their order by age. */
  async #createGroups(groups: readonly Manifest[]): Promise<void> {
    for (const group of groups) await create(this.#api, group);
    for (const name of groups.map(nameOf)) {
      await this.#log.find(
        `the group ${name}`,
        ({ message, fields }) =>
          message.startsWith('Add event for') && (fields['podGroup'] ?? fields['compositePodGroup']) === name,
      );
    }
  }

  async #createPods({ pods, release }: Params): Promise<readonly CasePod[]> {
    const created = await Promise.all(
      pods.filter((pod) => !isPending(pod)).map((pod) => this.#createPod(pod, release === '1.38')),
    );
    for (const pod of pods.filter(isPending)) created.push(await this.#createPod(pod, false));
    return created;
  }

  /** Returns the pod as a snapshot has it: the API server gives it a UID, and merges matchLabelKeys into the selectors. */
  async #createPod(pod: CasePod, needsUid: boolean): Promise<CasePod> {
    const { metadata, spec: { affinity, topologySpreadConstraints } = {} } = await create(
      this.#api,
      podManifest(pod),
    );
    return {
      ...pod,
      ...(needsUid && { metadata: { ...pod.metadata, uid: metadata['uid'] } }),
      ...(pod.spec && { spec: { ...pod.spec, affinity, topologySpreadConstraints } }),
    };
  }

  async #flushPods(): Promise<void> {
    await this.#flush(MARKER, 'Update event for scheduled pod');
  }

  /** Events of one kind are handled in order: once this change is logged, all earlier ones are in the cache. */
  async #flush(object: Manifest, event: string): Promise<void> {
    const from = this.#log.entries.length;
    await this.#api.send('PATCH', pathOf(object), { metadata: { annotations: { flush: randomUUID() } } });
    await this.#log.find(
      event,
      ({ message, fields: { node, pod } }, index) =>
        index >= from && message === event && (pod ?? node ?? '').endsWith(object.metadata.name),
    );
  }

  async #withTiesResolved(pods: readonly CasePod[]): Promise<readonly CasePod[]> {
    const resolved: CasePod[] = [];
    for (const pod of pods) resolved.push(isPending(pod) ? await this.#withTieResolved(pod) : pod);
    return resolved;
  }

  /** Where the scheduler drew lots among the best nodes for another pod, the case ties that pod to the winner. */
  async #withTieResolved(pod: CasePod): Promise<CasePod> {
    const { spec = {} } = pod;
    if (pod.name === WANTED || WITHOUT_OWN_CYCLE.some((field) => field in spec)) return pod;
    const { scores = {}, nodes } = await firstAttempt(this.#log, pod.name);
    return bestNodes(scores).length > 1
      ? { ...pod, spec: { ...spec, nodeSelector: { [HOSTNAME]: nodes[0] } } }
      : pod;
  }
}
