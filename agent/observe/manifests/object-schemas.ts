import type { ObjectFields } from '../files/fields.ts';
import { isZero } from '../pods/workloads.ts';
import {
  integer,
  type ManifestFieldCheck,
  type ManifestProblem,
  type ManifestSchema,
  manifestError,
  oneOf,
  text,
} from './manifest-schema.ts';
import { LABEL_SELECTOR, LABELS } from './placement-schemas.ts';
import { CLAIM_SPEC, METADATA, POD_SPEC, PREEMPTION_POLICY, TEMPLATE_METADATA } from './pod-schema.ts';

function object(spec: ManifestSchema, metadata = METADATA): ManifestSchema {
  return { fields: { metadata, spec }, others: 'apiVersion kind status', required: ['spec'] };
}

const TEMPLATE: ManifestSchema = {
  fields: { metadata: TEMPLATE_METADATA, spec: POD_SPEC },
  required: ['spec'],
};

function workloadSpec(others: string, fields: ManifestSchema['fields'] = {}): ManifestSchema {
  return {
    fields: { template: TEMPLATE, selector: LABEL_SELECTOR, ...fields },
    others,
    required: ['template'],
    rule: unselectedTemplate,
  };
}

function unselectedTemplate(spec: ObjectFields): readonly ManifestProblem[] {
  const labels = spec.map('template').map('metadata').texts('labels');
  const selector = spec.map('selector');
  // A ReplicationController's selector is a plain map of labels.
  const isPlain = !selector.has('matchLabels') && !selector.has('matchExpressions');
  const wanted = isPlain ? selector : selector.map('matchLabels');
  return wanted
    .keys()
    .flatMap((key) =>
      manifestError(
        wanted,
        key,
        labels.get(key) !== (wanted.text(key) ?? '') && "the template's labels do not match; make them agree",
      ),
    );
}

const JOB_SPEC = workloadSpec(
  `parallelism completions completionMode activeDeadlineSeconds backoffLimit backoffLimitPerIndex maxFailedIndexes
  podFailurePolicy successPolicy podReplacementPolicy manualSelector ttlSecondsAfterFinished suspend managedBy scheduling`,
);

const CRON_JOB_SPEC: ManifestSchema = {
  fields: { jobTemplate: { fields: { metadata: TEMPLATE_METADATA, spec: JOB_SPEC }, required: ['spec'] } },
  others: `schedule timeZone startingDeadlineSeconds concurrencyPolicy suspend successfulJobsHistoryLimit
    failedJobsHistoryLimit`,
  required: ['jobTemplate'],
};

const ROLLOUT = 'minReadySeconds revisionHistoryLimit';

const COUNT_OR_PERCENT: ManifestFieldCheck = (owner, key, minor) => {
  const value = owner.plain(key);
  if (typeof value !== 'string') return integer(0)(owner, key, minor);
  const isPercent = /^\d+%$/.test(value) && Number.parseInt(value, 10) <= 100;
  return manifestError(owner, key, !isPercent && 'write a number without quotes, or a percentage up to 100%');
};

/** A Deployment's surge may exceed 100%. */
const SURGE: ManifestFieldCheck = (owner, key, minor) =>
  typeof owner.plain(key) === 'string'
    ? manifestError(
        owner,
        key,
        !/^\d+%$/.test(owner.text(key) ?? '') && 'write a number without quotes, or a percentage',
      )
    : integer(0)(owner, key, minor);

const BOUNDS: ManifestSchema = { fields: { maxSurge: SURGE, maxUnavailable: COUNT_OR_PERCENT } };
const NO_STEP = 'maxSurge and maxUnavailable cannot both be 0; raise one';

const DEPLOYMENT_STRATEGY: ManifestSchema = {
  fields: { type: text(oneOf('RollingUpdate', 'Recreate')), rollingUpdate: BOUNDS },
  rule: (strategy) => {
    const bounds = strategy.map('rollingUpdate');
    if (strategy.text('type') === 'Recreate')
      return manifestError(
        strategy,
        'rollingUpdate',
        strategy.has('rollingUpdate') && 'Recreate takes none; remove it',
      );
    const isStuck = ['maxSurge', 'maxUnavailable'].every((key) => isZero(bounds.plain(key)) === true);
    return manifestError(bounds, 'maxUnavailable', isStuck && NO_STEP);
  },
};

const DEPLOYMENT_SPEC: ManifestSchema = {
  ...workloadSpec(`${ROLLOUT} replicas paused progressDeadlineSeconds`, { strategy: DEPLOYMENT_STRATEGY }),
  added: { scheduling: 38 },
};

/** By default, maxSurge is 0 and maxUnavailable is 1. */
const DAEMON_SET_STRATEGY: ManifestSchema = {
  fields: { type: text(oneOf('RollingUpdate', 'OnDelete')), rollingUpdate: BOUNDS },
  rule: (strategy) => {
    const bounds = strategy.map('rollingUpdate');
    const surges = isZero(bounds.plain('maxSurge')) === false;
    const keepsOld = isZero(bounds.plain('maxUnavailable')) === true;
    if (strategy.text('type') === 'OnDelete' || surges === keepsOld) return [];
    return surges
      ? manifestError(bounds, 'maxSurge', 'a DaemonSet that surges needs maxUnavailable: 0; add that')
      : manifestError(bounds, 'maxUnavailable', NO_STEP);
  },
};

const STATEFUL_SET_SPEC = workloadSpec(
  `${ROLLOUT} replicas serviceName persistentVolumeClaimRetentionPolicy ordinals`,
  {
    podManagementPolicy: text(oneOf('OrderedReady', 'Parallel')),
    updateStrategy: {
      fields: { type: text(oneOf('RollingUpdate', 'OnDelete', 'Recreate')) },
      others: 'rollingUpdate',
    },
    volumeClaimTemplates: [object(CLAIM_SPEC, TEMPLATE_METADATA)],
  },
);

const BUDGET_SPEC: ManifestSchema = {
  fields: { selector: LABEL_SELECTOR, minAvailable: COUNT_OR_PERCENT, maxUnavailable: COUNT_OR_PERCENT },
  others: 'unhealthyPodEvictionPolicy',
  rule: (spec) =>
    manifestError(
      spec,
      'maxUnavailable',
      spec.has('minAvailable') && spec.has('maxUnavailable') && 'state either this or minAvailable',
    ),
};

const PRIORITY_CLASS: ManifestSchema = {
  fields: { metadata: METADATA, preemptionPolicy: PREEMPTION_POLICY },
  others: 'apiVersion kind value globalDefault description',
};

/** The kinds that are checked. Other API groups have kinds of the same names, with other fields. */
export const OBJECT_SCHEMAS: ReadonlyMap<string, readonly [apiVersion: string, schema: ManifestSchema]> =
  new Map([
    // `nodeqos` is in the pods of captures and fake nodes.
    ['Pod', ['v1', { ...object(POD_SPEC), others: 'apiVersion kind status nodeqos' }]],
    ['Deployment', ['apps/v1', object(DEPLOYMENT_SPEC)]],
    ['ReplicaSet', ['apps/v1', object(workloadSpec('replicas minReadySeconds'))]],
    ['ReplicationController', ['v1', object(workloadSpec('replicas minReadySeconds', { selector: LABELS }))]],
    ['StatefulSet', ['apps/v1', object(STATEFUL_SET_SPEC)]],
    ['DaemonSet', ['apps/v1', object(workloadSpec(ROLLOUT, { updateStrategy: DAEMON_SET_STRATEGY }))]],
    ['Job', ['batch/v1', object(JOB_SPEC)]],
    ['CronJob', ['batch/v1', object(CRON_JOB_SPEC)]],
    ['PersistentVolumeClaim', ['v1', object(CLAIM_SPEC)]],
    ['PodDisruptionBudget', ['policy/v1', { ...object(BUDGET_SPEC, TEMPLATE_METADATA), required: [] }]],
    ['PriorityClass', ['scheduling.k8s.io/v1', PRIORITY_CLASS]],
  ]);
