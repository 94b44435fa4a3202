import { describe, expect, it } from 'vitest';
import { podName } from '#agent/decide/pods/pod.ts';
import type { ClusterSnapshot } from '#agent/model/cluster.ts';
import { readSnapshotTexts } from '#agent/tools/whatif/read/read-snapshot.ts';
import { clusterOf, withPodBound } from '#agent/tools/whatif/rules/fit/cluster.ts';
import { PodFilters } from '#agent/tools/whatif/rules/fit/pod-filters.ts';
import type { CheaperPlacement } from '#agent/tools/whatif/rules/group/group-plan.ts';
import type { SchedulerRelease } from '#agent/tools/whatif/rules/releases.ts';
import { groupPlanFor } from '../fakes/cluster/group-cluster.ts';
import { snapshotText } from '../peers/case.ts';
import { WANTED } from '../peers/generate/draft.ts';
import { FAMILIES, type Params, questionOf } from '../peers/generate/families.ts';
import { sized } from '../tools/sizes.ts';

const GROUP = { namespace: 'a', name: 'job' };

/** Turns the pending pod into a gang of its replicas. */
function asGang(params: Params, size: number): ClusterSnapshot {
  const pods = params.pods.flatMap((pod) => {
    // The answer would depend on when a terminating pod ends.
    if (pod.metadata?.['deletionTimestamp'] !== undefined) return [];
    if (pod.name !== WANTED) return [pod];
    const spec = { ...pod.spec, schedulingGroup: { podGroupName: GROUP.name } };
    return Array.from({ length: size }, (_, index) => ({ ...pod, name: `a/m${index}`, spec, status: {} }));
  });
  const spec = { priority: pods.at(-1)?.priority, schedulingPolicy: { gang: { minCount: size } } };
  const objects = [
    ...params.objects,
    { apiVersion: 'scheduling.k8s.io/v1beta1', kind: 'PodGroup', metadata: GROUP, spec },
  ];
  return readSnapshotTexts([{ file: params.name, text: snapshotText({ ...params, pods, objects }) }])
    .snapshot;
}

/** Binds the members one by one with the filters for single pods, which are compared with a real scheduler. */
function holds(
  snapshot: ClusterSnapshot,
  release: SchedulerRelease,
  { placement, victims }: CheaperPlacement,
): boolean {
  const gone = victims.map(podName);
  let cluster = clusterOf(
    { ...snapshot, pods: snapshot.pods.filter((pod) => !gone.includes(podName(pod))) },
    release,
  );
  return placement.every((place) => {
    const pod = snapshot.pods.find((one) => podName(one) === podName(place));
    const node = cluster.nodes.get(place.node)?.node;
    if (pod === undefined || node === undefined || !new PodFilters(pod, cluster).fits(node)) return false;
    cluster = withPodBound(cluster, pod, place.node);
    return true;
  });
}

describe.each(FAMILIES.filter(({ name }) => ['constraints', 'volumes', 'claims'].includes(name)))(
  'a gang with random $name',
  (family) => {
    it.each(['1.36', '1.37', '1.38'] as const)(
      'fits where %s places it, once its victims are gone',
      (release) => {
        const outcomes = new Set<string>();
        for (let seed = 1; seed <= sized(90, 600); seed += 1) {
          const size = 1 + (seed % 3);
          const snapshot = asGang(questionOf(family, seed), size);
          const plan = groupPlanFor(snapshot, { group: GROUP, release });
          outcomes.add(plan.outcome);
          expect(holds(snapshot, release, plan), `seed ${seed}`).toBe(true);
          expect(holds(snapshot, release, plan.cheaperPlacement ?? plan), `seed ${seed}, cheaper`).toBe(true);
          if (size > 1) continue;
          const fitsNow = snapshot.nodes.some(({ name: node }) =>
            holds(snapshot, release, { placement: [{ ...GROUP, name: 'm0', node }], victims: [] }),
          );
          expect(plan.outcome === 'not-needed', `seed ${seed}, alone`).toBe(fitsNow);
        }
        expect([...outcomes]).toEqual(expect.arrayContaining(['not-needed', 'planned', 'no-candidate']));
      },
    );
  },
);
