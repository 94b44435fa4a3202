import { withDefaults } from '#agent/decide/pods/pod-defaults.ts';
import { isLimitOnly, isPodLevelResource } from '#agent/decide/pods/resources.ts';
import type { Pod, PodVolume, QosClass, ResourceRequirements, Toleration } from '#agent/model/pod.ts';
import { ANNOTATION_PREFIX } from '#agent/model/pod.ts';
import { defined } from '#config/text/defined.ts';
import type { KeyPath } from '#config/text/document.ts';
import { asInteger, type PlainValue } from '#config/text/plain-value.ts';
import { InvalidFieldError, ObjectFields, type SharedAmounts } from '../files/fields.ts';
import { requiredName } from '../files/manifest-objects.ts';
import { withClaimedResources } from './claimed-resources.ts';
import {
  isResizeInProgress,
  pendingResizeReason,
  readContainers,
  readHostPorts,
  readStatusRequests,
} from './container-spec.ts';
import { readTemplateContainers } from './managed-fields.ts';
import { readDisruption } from './past-status.ts';

/** A pod, or an error with the path of the invalid field. Assignable to Parsed<Pod>. */
export type PodParseResult =
  | { readonly ok: true; readonly value: Pod }
  | { readonly ok: false; readonly path: KeyPath; readonly message: string };

/**
 * Reads the fields of a v1 Pod that nodeqos needs, and applies resource defaults (decide/pods/pod-defaults.ts). A wrong
 * type, a malformed quantity or a missing name is rejected with the field's path; all other fields are ignored. The caller
 * checks `kind` and `apiVersion`; `amounts` is shared by the pods of one input.
 */
export function readPod(value: PlainValue, amounts?: SharedAmounts): PodParseResult {
  try {
    return { ok: true, value: withDefaults(podOf(new ObjectFields(value, [], amounts))) };
  } catch (error) {
    if (error instanceof InvalidFieldError) {
      return { ok: false, path: error.path, message: error.message };
    }
    throw error;
  }
}

function podOf(pod: ObjectFields): Pod {
  const metadata = pod.map('metadata');
  const spec = pod.map('spec');
  const status = pod.map('status');
  const priority = spec.integer('priority', 32);
  const grace = spec.integer('terminationGracePeriodSeconds', 64);
  const { podLevel, declaredPodLevel, swapAndPidLimits } = podLevelOf(spec, status);
  const hostPorts = readHostPorts(spec);
  const statusRequests = readStatusRequests(status);
  const resize = pendingResizeReason(status);
  const name = requiredName(pod, 'pod');
  const { uid, cgroupUid, isStatic, isMirror } = identityOf(metadata);
  const controller = metadata.maps('ownerReferences').find((owner) => owner.flag('controller') === true);
  const containers = readContainers(spec, status);
  const read: Pod = {
    namespace: metadata.text('namespace') ?? 'default',
    name,
    isStatic,
    isMirror,
    terminating: metadata.has('deletionTimestamp'),
    hostNetwork: spec.flag('hostNetwork') === true,
    containers,
    overhead: spec.quantities('overhead'),
    tolerations: spec.maps('tolerations').map(readToleration),
    volumes: spec.maps('volumes').map(volumeOf),
    labels: metadata.texts('labels'),
    ...defined({
      uid,
      cgroupUid,
      annotations: ownAnnotations(metadata.map('annotations')),
      nodeName: spec.text('nodeName'),
      phase: status.text('phase'),
      disruption: readDisruption(status),
      startTime: status.text('startTime'),
      priority: priority === undefined ? undefined : Number(priority),
      ...sourceGaps(pod.map('nodeqos')),
      priorityClassName: spec.text('priorityClassName'),
      runtimeClassName: spec.text('runtimeClassName'),
      podGroupName: spec.map('schedulingGroup').text('podGroupName'),
      controllerKind: controller?.text('kind'),
      controllerName: controller?.text('name'),
      controllerUid: controller?.text('uid'),
      controllerApiVersion: controller?.text('apiVersion'),
      templateContainers: controller && readTemplateContainers(metadata.plain('managedFields'), containers),
      reportedQosClass: qosClassOf(status.text('qosClass')),
      podLevel,
      declaredPodLevel,
      swapAndPidLimits,
      hostPorts: hostPorts.length === 0 ? undefined : hostPorts,
      isResizeInfeasible: resize === 'Infeasible' || undefined,
      isResizeDeferred: resize === 'Deferred' || undefined,
      isResizeInProgress: isResizeInProgress(status) || undefined,
      isSpecChanged: (asInteger(metadata.plain('generation')) ?? 1n) > 1n || undefined,
      allocatedRequests: statusRequests.allocatedRequests,
      actualRequests: statusRequests.actualRequests,
      actualLimits: statusRequests.actualLimits,
      terminationGracePeriodSeconds: grace === undefined ? undefined : Number(grace),
    }),
  };
  return withClaimedResources(read, pod);
}

/** What the pod's original source did not report. Only traces and captures have these flags: see report/trace/pod-document.ts. */
function sourceGaps(
  flags: ObjectFields,
): Pick<Pod, 'mayBeCritical' | 'hasPartialRequest' | 'hasUnknownRequests' | 'hasUnknownSwapLimits'> {
  const isSet = (key: string): true | undefined => flags.flag(key) === true || undefined;
  return {
    mayBeCritical: isSet('mayBeCritical'),
    hasPartialRequest: isSet('hasPartialRequest'),
    hasUnknownRequests: isSet('hasUnknownRequests'),
    hasUnknownSwapLimits: isSet('hasUnknownSwapLimits'),
  };
}

/** The UIDs, and whether the pod is a static or a mirror one: facts that the kubelet keeps in annotations. */
function identityOf(
  metadata: ObjectFields,
): Pick<Pod, 'isStatic' | 'isMirror'> & Record<'uid' | 'cgroupUid', string | undefined> {
  const annotations = metadata.map('annotations');
  const uid = uidOf(metadata, 'uid');
  const source = 'kubernetes.io/config.source';
  const isMirror = annotations.has('kubernetes.io/config.mirror');
  const hash = isMirror ? uidOf(annotations, 'kubernetes.io/config.hash') : undefined;
  return {
    uid,
    cgroupUid: hash ?? uid,
    isStatic: annotations.has(source) && annotations.text(source) !== 'api',
    isMirror,
  };
}

/** Longer values are truncated. No valid value is this long, but the API allows 256 KiB. */
const MAX_ANNOTATION_LENGTH = 64;

/** Takes any type, such as an unquoted number in a manifest: a bad annotation must not make the pod unreadable. */
function ownAnnotations(annotations: ObjectFields): Pod['annotations'] {
  const keys = annotations.keys().filter((key) => key.startsWith(ANNOTATION_PREFIX));
  if (keys.length === 0) return undefined;
  return new Map(
    keys.sort().map((key) => {
      const value = annotations.plain(key) ?? '';
      const text = typeof value === 'object' ? '' : String(value);
      return [key, text.length > MAX_ANNOTATION_LENGTH ? `${text.slice(0, MAX_ANNOTATION_LENGTH)}...` : text];
    }),
  );
}

/** Rejects a UID with a slash or a control character, since the UID becomes part of a cgroup's path and could redirect it. */
function uidOf(fields: ObjectFields, key: string): string | undefined {
  const uid = fields.text(key);
  if (uid !== undefined && /[/\u0000-\u001f\u007f]/.test(uid)) {
    throw new InvalidFieldError([...fields.path, key], 'a UID cannot contain a slash or a control character');
  }
  return uid;
}

function qosClassOf(text: string | undefined): QosClass | undefined {
  return text === 'Guaranteed' || text === 'Burstable' || text === 'BestEffort' ? text : undefined;
}

/**
 * Reads the pod-level resources. A status with a QoS class means that an API server has already applied the defaults, so the values as
 * declared are then unknown.
 */
function podLevelOf(
  spec: ObjectFields,
  status: ObjectFields,
): Pick<Pod, 'podLevel' | 'declaredPodLevel' | 'swapAndPidLimits'> {
  if (!spec.has('resources')) return {};
  const resources = spec.map('resources');
  const declared = {
    requests: podLevelOnly(resources, 'requests'),
    limits: podLevelOnly(resources, 'limits'),
  };
  const limitOnly = [...resources.quantities('limits')].filter(([resource]) => isLimitOnly(resource));
  return {
    swapAndPidLimits: limitOnly.length > 0 ? new Map(limitOnly) : undefined,
    podLevel: declared.requests.size + declared.limits.size > 0 ? declared : undefined,
    declaredPodLevel: status.has('qosClass') ? undefined : declared,
  };
}

function podLevelOnly(resources: ObjectFields, key: 'requests' | 'limits'): ResourceRequirements['requests'] {
  return new Map([...resources.quantities(key)].filter(([resource]) => isPodLevelResource(resource)));
}

/** Reads a toleration of a pod or of a device request. Throws InvalidFieldError. */
export function readToleration(toleration: ObjectFields): Toleration {
  const key = toleration.text('key') ?? '';
  const operator = toleration.text('operator') ?? 'Equal';
  const value = toleration.text('value') ?? '';
  const effect = toleration.text('effect') ?? '';
  const tolerationSeconds = toleration.integer('tolerationSeconds', 64);
  return tolerationSeconds === undefined
    ? { key, operator, value, effect }
    : { key, operator, value, effect, tolerationSeconds };
}

function volumeOf(volume: ObjectFields): PodVolume {
  const emptyDir = volume.map('emptyDir');
  const medium = emptyDir.text('medium') ?? '';
  return {
    name: volume.text('name') ?? '',
    kind: VOLUME_KINDS.find((kind) => volume.has(kind)) ?? 'other',
    memoryBacked: medium === 'Memory' || medium.startsWith('HugePages'),
    sizeLimit: emptyDir.quantity('sizeLimit'),
  };
}

const VOLUME_KINDS = ['emptyDir', 'hostPath', 'configMap', 'gitRepo'] as const;
