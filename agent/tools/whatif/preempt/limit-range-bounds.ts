// Whether the containers of new pods are within the bounds of their namespace's LimitRanges.

import { podName } from '#agent/decide/pods/pod.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import type { Resources } from '#agent/model/pod.ts';
import { ObjectFields } from '#agent/observe/files/fields.ts';
import { namespacedName, unlessMalformed } from '#agent/observe/files/manifest-objects.ts';
import { withLimitRanges } from '#agent/observe/pods/limit-ranges.ts';
import { compareQuantities } from '#config/numbers/quantity.ts';
import type { SnapshotRead } from '../read/read-snapshot.ts';
import { type Blocker, blocker } from '../rules/notice.ts';

/** The outcome is not known if the file has a LimitRange, since that may replace the cluster's or be created after the pods. */
export function limitRangeRejection(
  pods: readonly SchedulingPod[],
  { limitRanges, appliedKinds }: SnapshotRead,
): Blocker | undefined {
  const [message] = limitRanges.flatMap((range) =>
    pods.flatMap(
      (pod) =>
        unlessMalformed(() => whyRejected(withLimitRanges(pod, [range]), new ObjectFields(range.value))) ??
        [],
    ),
  );
  if (message === undefined) return undefined;
  return blocker(
    'limit-range-exceeded',
    appliedKinds.has('LimitRange') ? 'not-known' : 'not-eligible',
    message,
  );
}

/** `pod` has the range's defaults already. */
function whyRejected(pod: SchedulingPod, range: ObjectFields): string | undefined {
  const id = namespacedName(range, 'LimitRange');
  const bounds = range
    .map('spec')
    .maps('limits')
    .find((one) => one.text('type') === 'Container');
  if (id.namespace !== pod.namespace || bounds === undefined) return undefined;
  const [min, max] = [bounds.quantities('min'), bounds.quantities('max')];
  const [fault] = pod.containers.flatMap(({ name, requests, limits }) =>
    [
      ...exceeding(min, requests).map((resource) => `${resource} request is below the minimum`),
      ...exceeding(requests, max).map((resource) => `${resource} request is above the maximum`),
      ...exceeding(limits, max).map((resource) => `${resource} limit is above the maximum`),
      ...exceeding(requests, limits).map((resource) => `${resource} request is above the default limit`),
    ].map((what) => `container ${name}, whose ${what}`),
  );
  return (
    fault &&
    `LimitRange ${podName(id)} rejects ${podName(pod)} for its ${fault}; change the container's resources, or the LimitRange`
  );
}

/** The resources whose amount is greater than their bound. */
function exceeding(amounts: Resources, bounds: Resources): readonly string[] {
  return [...amounts].flatMap(([resource, amount]) =>
    compareQuantities(amount, bounds.get(resource) ?? amount) > 0 ? resource : [],
  );
}
