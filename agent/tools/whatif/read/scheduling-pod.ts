import { DEFAULT_SCHEDULER, type PodResourceClaim, type SchedulingPod } from '#agent/model/cluster.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { Labels } from '#agent/model/selector.ts';
import { InvalidFieldError, ObjectFields, SharedAmounts } from '#agent/observe/files/fields.ts';
import { readPreemptionPolicy } from '#agent/observe/pods/pod-groups.ts';
import { readPod } from '#agent/observe/pods/podspec.ts';
import { instantOf } from '#agent/text/instant.ts';
import { cacheKey } from '#agent/text/json-text.ts';
import { defined } from '#config/text/defined.ts';
import type { KeyPath } from '#config/text/document.ts';
import type { PlainValue } from '#config/text/plain-value.ts';
import {
  REQUIRED,
  readNodeTerms,
  readPodAffinity,
  readPreferredNodeTerms,
  readSpreadConstraint,
} from './selectors.ts';

type Affinities = Pick<SchedulingPod, 'requiredNodeTerms' | 'podAffinity'>;
type SchedulingFields = { -readonly [key in Exclude<keyof SchedulingPod, keyof Pod>]?: SchedulingPod[key] };

/** Reads the pods of one snapshot. Replicas share their requests and affinities, which saves both time and memory. */
export class SchedulingPodReader {
  readonly #amounts = new SharedAmounts();
  readonly #affinities = new Map<string, Affinities>();

  /**
   * Reads a v1 Pod with its scheduling fields; `path` is its position in the document. Throws InvalidFieldError with a document
   * path for a wrong type, or an invalid quantity, port or time.
   */
  read(value: PlainValue, path: KeyPath): SchedulingPod {
    const reading = readPod(value, this.#amounts);
    if (!reading.ok) throw new InvalidFieldError([...path, ...reading.path], reading.message);
    const pod = reading.value;
    const fields = new ObjectFields(value, path);
    const spec = fields.map('spec');
    const status = fields.map('status');
    const startedAt = readTime(status, 'startTime');
    // Extend the pod in place: nothing else refers to it, and copying many thousands of pods is slow.
    const read: Pod & SchedulingFields = pod;
    // Common fields are set by name: adding many under computed keys turns an object into a hash table, twice the size.
    read.nodeSelector = spec.texts('nodeSelector');
    read.isPreemptedByScheduler = isPreemptedByScheduler(status);
    if (startedAt !== undefined) read.startedAt = startedAt;
    const { preemptionPolicy } = readPreemptionPolicy(spec);
    if (preemptionPolicy !== undefined) read.preemptionPolicy = preemptionPolicy;
    const { podAffinity, requiredNodeTerms } = this.#affinitiesOf(spec, pod.labels);
    if (podAffinity !== undefined) read.podAffinity = podAffinity;
    if (requiredNodeTerms !== undefined) read.requiredNodeTerms = requiredNodeTerms;
    if (pod.nodeName === undefined) Object.assign(read, readPendingFields(fields, pod.labels));
    return Object.assign(read, readRareFields(pod, spec, status)) as SchedulingPod;
  }

  #affinitiesOf(spec: ObjectFields, labels: Labels): Affinities {
    const value = spec.plain('affinity');
    if (value === undefined) return {};
    const text = cacheKey(value);
    const key = text.includes('matchLabelKeys"') ? text + JSON.stringify([...labels]) : text;
    const known = this.#affinities.get(key);
    if (known !== undefined) return known;
    const affinity = spec.map('affinity');
    const read = {
      ...defined({
        requiredNodeTerms: readNodeTerms(affinity.map('nodeAffinity'), REQUIRED),
        podAffinity: readPodAffinity(affinity, labels),
      }),
    };
    this.#affinities.set(key, read);
    return read;
  }
}

/** The fields that few pods have. */
function readRareFields(pod: Pod, spec: ObjectFields, status: ObjectFields): SchedulingFields {
  const read = readVolumes(pod.name, spec);
  const schedulerName = spec.text('schedulerName') ?? DEFAULT_SCHEDULER;
  if (schedulerName !== DEFAULT_SCHEDULER) read.schedulerName = schedulerName;
  const osName = spec.map('os').text('name');
  if (osName !== undefined) read.osName = osName;
  const groupsPolicy = spec.map('securityContext').text('supplementalGroupsPolicy');
  if (groupsPolicy !== undefined) read.supplementalGroupsPolicy = groupsPolicy;
  if (spec.items('resourceClaims').length > 0) read.resourceClaims = readResourceClaims(spec, status);
  if (pod.isResizeDeferred === true) {
    const pending = status.maps('conditions').find((one) => one.text('type') === 'PodResizePending');
    read.resizeDeferredAt = pending && readTime(pending, 'lastTransitionTime');
  }
  const emptied = containersWithEmptyStatus(pod, status);
  if (emptied.length > 0) read.containersWithEmptyStatus = emptied;
  return read;
}

/** The fields that matter only until a pod has a node. */
function readPendingFields(pod: ObjectFields, labels: Labels): SchedulingFields {
  const spec = pod.map('spec');
  const images = [
    ...[...spec.maps('initContainers'), ...spec.maps('containers')].map((one) => one.text('image') ?? ''),
    ...spec.maps('volumes').flatMap((volume) => volume.map('image').text('reference') ?? []),
  ];
  return {
    ...defined({
      nominatedNodeName: pod.map('status').text('nominatedNodeName'),
      createdAt: readTime(pod.map('metadata'), 'creationTimestamp'),
      schedulingGates: nonEmpty(spec.maps('schedulingGates').map((gate) => gate.text('name') ?? '')),
      preferredNodeTerms: nonEmpty(readPreferredNodeTerms(spec.map('affinity').map('nodeAffinity'))),
      spreadConstraints: nonEmpty(
        spec.maps('topologySpreadConstraints').map((one) => readSpreadConstraint(one, labels)),
      ),
      nodeFeatures: nonEmpty(readNodeFeatures(spec)),
      hasDeadline: spec.has('activeDeadlineSeconds') || undefined,
    }),
    images: images.map((image) =>
      image.lastIndexOf(':') > image.lastIndexOf('/') ? image : `${image}:latest`,
    ),
  };
}

function readNodeFeatures(spec: ObjectFields): readonly string[] {
  const containers = [...spec.maps('initContainers'), ...spec.maps('containers')];
  const all = (key: string): readonly ObjectFields[] =>
    containers.flatMap((container) => container.maps(key));
  const uses = {
    RestartAllContainers: all('restartPolicyRules').some(
      (rule) => rule.text('action') === 'RestartAllContainers',
    ),
    bindMountOptions: all('volumeMounts').some((mount) => mount.items('bindMountOptions').length > 0),
    cgroupOptions: containers.some((container) => container.map('securityContext').has('cgroupOptions')),
    hostCgroupNamespace: containers.some((container) => container.has('hostCgroupNamespace')),
    podNetwork: spec.plain('podNetwork') === 'Isolated',
    'a seccomp profile of the type OCI': [spec, ...containers].some(
      (one) => one.map('securityContext').map('seccompProfile').plain('type') === 'OCI',
    ),
    'a pod certificate with an ML-DSA key': spec
      .maps('volumes')
      .flatMap((volume) => volume.map('projected').maps('sources'))
      .some((source) => source.map('podCertificate').text('keyType')?.startsWith('MLDSA') === true),
    'hostNetwork in a user namespace': spec.flag('hostNetwork') === true && spec.flag('hostUsers') === false,
  };
  return Object.entries(uses).flatMap(([feature, isUsed]) => (isUsed ? feature : []));
}

function nonEmpty<T>(items: readonly T[]): readonly T[] | undefined {
  return items.length === 0 ? undefined : items;
}

/**
 * Whether the scheduler has preempted the pod. A preemptor waits only for such pods, and not for those terminating for other
 * reasons.
 */
function isPreemptedByScheduler(status: ObjectFields): boolean {
  return status
    .maps('conditions')
    .some(
      (condition) =>
        condition.text('type') === 'DisruptionTarget' &&
        condition.text('status') === 'True' &&
        condition.text('reason') === 'PreemptionByScheduler',
    );
}

/** Volume sources other than claims that not every node can provide. */
const INLINE_STORAGE: ReadonlySet<string> = new Set([
  'csi',
  'awsElasticBlockStore',
  'azureDisk',
  'cinder',
  'gcePersistentDisk',
  'iscsi',
  'portworxVolume',
  'rbd',
]);

function readVolumes(podName: string, spec: ObjectFields): SchedulingFields {
  const claims: string[] = [];
  const inline: string[] = [];
  for (const volume of spec.maps('volumes')) {
    for (const source of volume.keys()) {
      if (!volume.has(source)) continue;
      if (source === 'persistentVolumeClaim') claims.push(volume.map(source).text('claimName') ?? '');
      else if (source === 'ephemeral') claims.push(`${podName}-${volume.text('name') ?? ''}`);
      else if (INLINE_STORAGE.has(source)) inline.push(source);
    }
  }
  const read: SchedulingFields = {};
  if (claims.length > 0) read.volumeClaims = [...new Set(claims)];
  if (inline.length > 0) read.inlineStorage = inline;
  return read;
}

/** The status names the claim that was made from a template, or says that none is needed. */
function readResourceClaims(spec: ObjectFields, status: ObjectFields): readonly PodResourceClaim[] {
  const generated = status.maps('resourceClaimStatuses');
  return spec.maps('resourceClaims').flatMap((claim): readonly PodResourceClaim[] => {
    const made = generated.find((one) => one.text('name') === claim.text('name'));
    const name = claim.text('resourceClaimName') ?? made?.text('resourceClaimName');
    if (name !== undefined) return [{ kind: 'ResourceClaim', name }];
    return made === undefined
      ? [{ kind: 'ResourceClaimTemplate', name: claim.text('resourceClaimTemplateName') ?? '' }]
      : [];
  });
}

/**
 * The containers whose status has `resources: {}`. Only those are checked for which that counts differently from a missing
 * `resources`.
 */
function containersWithEmptyStatus(pod: Pod, status: ObjectFields): readonly string[] {
  const ambiguous = pod.containers.filter(
    ({ requests, allocatedRequests = requests, actualRequests }) =>
      actualRequests === undefined && (pod.isResizeInfeasible === true || allocatedRequests !== requests),
  );
  if (ambiguous.length === 0) return [];
  const statuses = [...status.maps('containerStatuses'), ...status.maps('initContainerStatuses')];
  return ambiguous
    .map(({ name }) => name)
    .filter((name) => statuses.some((one) => one.text('name') === name && one.has('resources')));
}

function readTime(fields: ObjectFields, key: string): bigint | undefined {
  const text = fields.text(key);
  if (text === undefined) return undefined;
  const instant = instantOf(text);
  if (instant !== undefined) return instant;
  throw new InvalidFieldError(
    [...fields.path, key],
    `${JSON.stringify(text)} is not a time such as 2026-03-01T10:00:00Z`,
  );
}
