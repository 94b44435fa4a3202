import { bytesOf } from './compare.ts';
import { type KubeletNode, PODS } from './kubelet-node.ts';
import { MIB, type Pod, type Resources, type Workload } from './objects.ts';
import { readValues } from './read-values.ts';
import type { RecordedValues } from './recording.ts';
import { MINOR } from './release.ts';
import { specOf } from './seeded-pods.ts';

export const bursting = (request: string, limit: string): Resources => ({
  requests: { memory: request },
  limits: { memory: limit },
});
export const guaranteed = (memory: string): Resources => ({
  requests: { cpu: '5m', memory },
  limits: { cpu: '5m', memory },
});

interface Resize {
  readonly name: string;
  readonly from: Resources;
  /** The reason of the PodResizePending condition, if the kubelet does not grant it. */
  readonly pending?: string;
  to(nearlyAllocatable: string): Resources;
}

const ALL_RESIZES: readonly Resize[] = [
  { name: 'resize-up', from: bursting('24Mi', '64Mi'), to: () => bursting('40Mi', '96Mi') },
  { name: 'resize-down', from: bursting('40Mi', '64Mi'), to: () => bursting('20Mi', '64Mi') },
  {
    name: 'resize-infeasible',
    from: guaranteed('32Mi'),
    to: () => guaranteed('5000Gi'),
    pending: 'Infeasible',
  },
  {
    name: 'resize-deferred',
    from: bursting('24Mi', '64Mi'),
    to: (all) => bursting(all, '64Gi'),
    pending: 'Deferred',
  },
];

/** From 1.36, the API server itself refuses a resize that can never fit on the node. */
const RESIZES = ALL_RESIZES.filter(({ pending }) => pending !== 'Infeasible' || MINOR < 36);

export const RESIZABLE_PODS: readonly Workload[] = RESIZES.map(({ name, from }) => ({
  name,
  spec: specOf(from),
}));

/**
 * Resizes those pods in place and reads their cgroups again. The tiers are left out: kubelet 1.34 updates their sums up to a
 * minute later, and from the spec, so they include resizes that it refused.
 */
export async function resizePods(node: KubeletNode, before: RecordedValues): Promise<RecordedValues> {
  for (const resize of RESIZES) {
    const resources = resize.to(String(Number(bytesOf(before.allocatable)) - MIB));
    await resizePod(node, resize.name, resources, resize.pending);
  }
  const after = await readValues(node);
  const pods = after.pods
    .filter(({ pod }) => RESIZES.some(({ name }) => name === pod.metadata.name))
    .map((now) => {
      const earlier = before.pods.find(({ cgroup }) => cgroup.path === now.cgroup.path);
      const min = earlier?.cgroup.files['memory.min'];
      return {
        ...now,
        beforeResize: { min, oomScoreAdj: earlier?.containers['c0']?.files['oom_score_adj'] },
      };
    });
  return { ...after, tiers: [], pods };
}

/** Resizes a pod's only container, and waits until that is carried out, or is pending for the given reason. */
export async function resizePod(
  node: KubeletNode,
  name: string,
  resources: Resources,
  pending?: string,
): Promise<void> {
  const path = `${PODS}/${name}`;
  const { spec } = await node.api.send<Pod>('GET', path);
  await node.api.send('PATCH', `${path}/resize`, {
    spec: { containers: [{ ...spec.containers[0], resources }] },
  });
  await node.until(`${name} is settled`, async () =>
    isSettled(await node.api.send<Pod>('GET', path), pending),
  );
}

function isSettled({ spec, status }: Pod, pending: string | undefined): boolean {
  const conditions = status.conditions?.filter(({ type }) => type.startsWith('PodResize')) ?? [];
  if (pending !== undefined) return conditions.some(({ reason }) => reason === pending);
  const [wanted, actual] = [spec.containers[0], status.containerStatuses?.[0]].map((one) =>
    [one?.resources?.requests?.['memory'], one?.resources?.limits?.['memory']].join(),
  );
  return conditions.length === 0 && wanted === actual;
}
