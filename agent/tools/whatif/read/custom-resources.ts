// Detects custom resources whose controllers create pods. nodeqos names them in its answer, but models none of them.

import { ObjectFields } from '#agent/observe/files/fields.ts';
import {
  type ManifestObject,
  namespacedName,
  unlessMalformed,
} from '#agent/observe/files/manifest-objects.ts';
import { hasPodTemplate } from '#agent/observe/pods/workloads.ts';
import { asRecord, valueAt } from '#config/text/plain-value.ts';
import { isToApply, type Origin } from './precedence.ts';

export interface CustomWorkload {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  /** If false, the resource has only fields that suggest that it creates pods. */
  readonly hasPodTemplate: boolean;
  readonly isToApply: boolean;
}

/** Fields of a spec that suggest pods, as in a database's resource, a Kubeflow TrainJob or an Argo Workflow. */
const POD_HINT_FIELDS = ['replicas', 'instances', 'resources', 'image', 'runtimeRef', 'entrypoint'];

/** Undefined unless the object is a custom resource that creates pods, or looks as if it did. */
export function customWorkloadOf(object: ManifestObject, origin: Origin): CustomWorkload | undefined {
  const { kind, apiVersion = '', value } = object;
  // The API group of a custom resource is a domain name.
  if (!/\..*\//.test(apiVersion)) return undefined;
  const spec = asRecord(valueAt(asRecord(value), 'spec'));
  const hasTemplate = hasPodTemplate(object);
  if (!hasTemplate && POD_HINT_FIELDS.every((key) => valueAt(spec, key) === undefined)) return undefined;
  const id = unlessMalformed(() => namespacedName(new ObjectFields(value), kind));
  return id && { kind, ...id, hasPodTemplate: hasTemplate, isToApply: isToApply(object, origin) };
}
