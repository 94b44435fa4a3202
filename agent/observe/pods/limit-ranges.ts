import { podName } from '#agent/decide/pods/pod.ts';
import { computeQosClass } from '#agent/decide/pods/qos-class.ts';
import { podRequest } from '#agent/decide/pods/resources.ts';
import type { Pod, ResourceRequirements } from '#agent/model/pod.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { compareQuantities } from '#config/numbers/quantity.ts';
import { ObjectFields } from '../files/fields.ts';
import { type ManifestObject, namespacedName, unlessMalformed } from '../files/manifest-objects.ts';

/** A warning for each LimitRange among `objects` that would change the class or the requests of a pod that has not been admitted yet. */
export function limitRangeWarnings(
  objects: readonly ManifestObject[],
  pods: readonly Pod[],
): readonly Warning[] {
  return objects
    .filter(({ kind }) => kind === 'LimitRange')
    .flatMap(({ value }) => unlessMalformed(() => warningOf(new ObjectFields(value), pods)) ?? []);
}

/** The pod with the defaults of its namespace's LimitRanges. */
export function withLimitRanges<T extends Pod>(pod: T, ranges: readonly ManifestObject[]): T {
  const defaultsFor = (range: ObjectFields): ResourceRequirements | undefined =>
    namespacedName(range, 'LimitRange').namespace === pod.namespace ? defaultsOf(range) : undefined;
  return ranges
    .flatMap(({ value }) => unlessMalformed(() => defaultsFor(new ObjectFields(value))) ?? [])
    .reduce(withContainerDefaults<T>, pod);
}

function warningOf(range: ObjectFields, pods: readonly Pod[]): Warning | undefined {
  const identity = namespacedName(range, 'LimitRange');
  const defaults = defaultsOf(range);
  if (defaults === undefined) return undefined;
  const changes = pods
    .filter(({ namespace, phase }) => namespace === identity.namespace && phase === undefined)
    .flatMap((pod) => changeOf(pod, withContainerDefaults(pod, defaults)) ?? []);
  if (changes.length === 0) return undefined;
  const message = `LimitRange ${podName(identity)} was not applied, and would make ${truncatedList(changes)}; to count its defaults, copy them to the containers' resources`;
  return warning('limit-range-not-applied', message);
}

function changeOf(declared: Pod, admitted: Pod): string | undefined {
  const [before, after] = [computeQosClass(declared), computeQosClass(admitted)];
  if (before !== after) return `${podName(declared)} ${after} instead of ${before}`;
  const raised = ['cpu', 'memory', 'ephemeral-storage'].filter(
    (resource) => compareQuantities(podRequest(admitted, resource), podRequest(declared, resource)) > 0,
  );
  return raised.length === 0 ? undefined : `${podName(declared)} request more ${raised.join(' and ')}`;
}

/** The default limit falls back to `max`, and the default request to that limit, then to `min` (API: SetDefaults_LimitRangeItem). */
function defaultsOf(range: ObjectFields): ResourceRequirements | undefined {
  const item = range
    .map('spec')
    .maps('limits')
    .find((one) => one.text('type') === 'Container');
  if (item === undefined) return undefined;
  const limits = new Map([...item.quantities('max'), ...item.quantities('default')]);
  return {
    limits,
    requests: new Map([...item.quantities('min'), ...limits, ...item.quantities('defaultRequest')]),
  };
}

function withContainerDefaults<T extends Pod>(pod: T, { requests, limits }: ResourceRequirements): T {
  const containers = pod.containers.map((container) => ({
    ...container,
    requests: new Map([...requests, ...container.requests]),
    limits: new Map([...limits, ...container.limits]),
  }));
  return { ...pod, containers };
}
