import type { KeyPath } from '../../../config/text/document.ts';
import type { PlainValue } from '../../../config/text/plain-value.ts';
import type {
  LabelSelector,
  NodeSelectorTerm,
  SchedulingPod,
  SelectorRequirement,
  UnmodelledUse,
} from '../../model/cluster.ts';
import type { Pod } from '../../model/pod.ts';
import { instantOf } from '../../text/instant.ts';
import { FieldFault, Fields, type SharedAmounts } from '../files/fields.ts';
import { readPreemptionPolicy } from '../pods/pod-groups.ts';
import { readPod } from '../pods/podspec.ts';

/**
 * Reads a v1 Pod with its scheduling fields; `path` is its position in the document. Throws FieldFault with a document path
 * for a wrong type, or an invalid quantity, port or start time.
 */
export function readSchedulingPod(value: PlainValue, path: KeyPath, amounts: SharedAmounts): SchedulingPod {
  const reading = readPod(value, amounts);
  if (!reading.ok) throw new FieldFault([...path, ...reading.path], reading.message);
  const pod = reading.value;
  rejectInvalidTime(pod, path);
  const fields = new Fields(value, path);
  // Not a copy: the pod is this reader's own, and there may be many thousands.
  return Object.assign(pod, schedulingOf(fields.map('spec'), fields.map('status')));
}

type Scheduling = Omit<SchedulingPod, keyof Pod>;

function schedulingOf(spec: Fields, status: Fields): Scheduling {
  const affinity = spec.map('affinity');
  const nominatedNodeName = status.text('nominatedNodeName');
  const requiredNodeTerms = readRequiredNodeTerms(affinity);
  const osName = spec.map('os').text('name');
  const supplementalGroupsPolicy = spec.map('securityContext').text('supplementalGroupsPolicy');
  return {
    ...readPreemptionPolicy(spec),
    ...(nominatedNodeName === undefined ? {} : { nominatedNodeName }),
    nodeSelector: spec.texts('nodeSelector'),
    ...(requiredNodeTerms === undefined ? {} : { requiredNodeTerms }),
    ...(osName === undefined ? {} : { osName }),
    ...(supplementalGroupsPolicy === undefined ? {} : { supplementalGroupsPolicy }),
    isPreemptedByScheduler: isPreemptedByScheduler(status),
    unmodelledUses: unmodelledUses(spec, affinity),
  };
}

/** A pod terminating for another reason also frees resources, but a preemptor does not wait for it. */
function isPreemptedByScheduler(status: Fields): boolean {
  return status
    .maps('conditions')
    .some(
      (condition) =>
        condition.text('type') === 'DisruptionTarget' &&
        condition.text('status') === 'True' &&
        condition.text('reason') === 'PreemptionByScheduler',
    );
}

function unmodelledUses(spec: Fields, affinity: Fields): readonly UnmodelledUse[] {
  const uses: UnmodelledUse[] = [];
  const note = (use: UnmodelledUse, isUsed: boolean): void => {
    if (isUsed) uses.push(use);
  };
  note('inter-pod affinity', affinity.map('podAffinity').items(REQUIRED).length > 0);
  note('inter-pod anti-affinity', affinity.map('podAntiAffinity').items(REQUIRED).length > 0);
  note('topology spread constraints', spec.maps('topologySpreadConstraints').some(isHardSpread));
  note(
    'volumes',
    spec.maps('volumes').some((volume) => PLACED_VOLUMES.some((kind) => volume.has(kind))),
  );
  note('resource claims', spec.items('resourceClaims').length > 0);
  note('scheduling gates', spec.items('schedulingGates').length > 0);
  note('another scheduler', (spec.text('schedulerName') ?? DEFAULT_SCHEDULER) !== DEFAULT_SCHEDULER);
  return uses.length === 0 ? NO_USES : uses;
}

const DEFAULT_SCHEDULER = 'default-scheduler';
const NO_USES: readonly UnmodelledUse[] = [];

function isHardSpread(constraint: Fields): boolean {
  return (constraint.text('whenUnsatisfiable') ?? 'DoNotSchedule') === 'DoNotSchedule';
}

/** Volumes that not every node can have, or that a node can have only so many of. */
const PLACED_VOLUMES = [
  'persistentVolumeClaim',
  'ephemeral',
  'csi',
  'awsElasticBlockStore',
  'azureDisk',
  'cinder',
  'gcePersistentDisk',
  'iscsi',
  'rbd',
] as const;

function rejectInvalidTime(pod: Pod, path: KeyPath): void {
  if (pod.startTime !== undefined && instantOf(pod.startTime) === undefined) {
    const message = `${JSON.stringify(pod.startTime)} is not a time such as 2026-03-01T10:00:00Z`;
    throw new FieldFault([...path, 'status', 'startTime'], message);
  }
}

/** A label selector, or undefined if it is absent or says nothing. Throws FieldFault. */
export function readLabelSelector(selector: Fields): LabelSelector | undefined {
  const matchLabels = selector.texts('matchLabels');
  const matchExpressions = readRequirements(selector, 'matchExpressions');
  return matchLabels.size + matchExpressions.length === 0 ? undefined : { matchLabels, matchExpressions };
}

/** The terms of a required node affinity, or undefined if a pod's spec requires none. Throws FieldFault. */
function readRequiredNodeTerms(affinity: Fields): readonly NodeSelectorTerm[] | undefined {
  const nodeAffinity = affinity.map('nodeAffinity');
  if (!nodeAffinity.has(REQUIRED)) return undefined;
  return nodeAffinity
    .map(REQUIRED)
    .maps('nodeSelectorTerms')
    .map((term) => ({
      matchExpressions: readRequirements(term, 'matchExpressions'),
      matchFields: readRequirements(term, 'matchFields'),
    }));
}

/** Only required terms filter nodes; preferred ones do not. */
const REQUIRED = 'requiredDuringSchedulingIgnoredDuringExecution';

function readRequirements(fields: Fields, key: string): readonly SelectorRequirement[] {
  return fields.maps(key).map((requirement) => ({
    key: requirement.text('key') ?? '',
    operator: requirement.text('operator') ?? '',
    values: requirement.textItems('values'),
  }));
}
