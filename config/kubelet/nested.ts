import { stringify } from 'lossless-json';
import type { ConfigProblem, Diagnostic, TextFile } from '../diagnostic.ts';
import { isList, isRecord, type PlainRecord, type PlainValue } from '../text/plain-value.ts';
import { formatPath, type KeyPath } from '../text/position.ts';
import { KUBELET_FIELDS } from './fields.ts';

export const CONFIGZ_REMEDY = 'use the output of kubectl get --raw /api/v1/nodes/NODE/proxy/configz';

/** Fields that only a kubelet has. Others, such as featureGates, count only below a key that names the kubelet. */
const DISTINCTIVE =
  /^(?:eviction|kubeReserved|systemReserved|memory[A-Z]|maxPods|cgroup|enforceNode|staticPod)/;
/** The keys under which k3s, RKE2, kubeadm, Talos and EKS list kubelet flags. */
const FLAG_LIST = /(?:^|\.)(?:kubelet-arg\+?|kubeletExtraArgs|kubelet\.(?:extraArgs|flags))$/;

/** Whether a string contains a whole configuration, as a value of a ConfigMap does. */
export function containsConfiguration(text: string): boolean {
  return /\bkind"?: *["']?KubeletConfig|"kubeletconfig" *:/.test(text);
}

/** eksctl and Karpenter keep an EKS NodeConfig in a string. */
function containsNodeConfig(text: string): boolean {
  return /\bkind"?: *["']?NodeConfig\b/.test(text) && /\bkubelet"?:/.test(text);
}

/** An error for cloud-init user data in MIME form, as EKS takes it. */
export function userDataError({ file, text }: TextFile): Diagnostic | undefined {
  const message = `is user data in MIME form, which nodeqos cannot read; save its NodeConfig or KubeletConfiguration as a separate file, or ${CONFIGZ_REMEDY}`;
  return /^\s*(?:MIME-Version:|Content-Type: *multipart\/)/i.test(text)
    ? { file, path: '', message }
    : undefined;
}

/** The first path in a document at which `matches` holds, outside of metadata and of the kubelet's own fields. */
function search(
  record: PlainRecord,
  matches: (value: PlainValue, path: KeyPath) => boolean,
): KeyPath | undefined {
  const queue = Object.entries(record)
    .filter(([key]) => key !== 'metadata' && !Object.hasOwn(KUBELET_FIELDS, key))
    .map(([key, value]): readonly [KeyPath, PlainValue] => [[key], value]);
  for (const [path, value] of queue) {
    if (matches(value, path)) return path;
    const children = isList(value) ? value.entries() : Object.entries(isRecord(value) ? value : {});
    for (const [key, child] of children) queue.push([[...path, key], child]);
  }
  return undefined;
}

function isSettings(value: PlainValue, path: KeyPath): boolean {
  if (typeof value === 'string') return containsConfiguration(value) || containsNodeConfig(value);
  if (!isRecord(value)) return false;
  const isIgnitionFile =
    'contents' in value && typeof value['path'] === 'string' && /kubelet\.conf/.test(value['path']);
  const fields = Object.keys(value).filter((key) => Object.hasOwn(KUBELET_FIELDS, key));
  return (
    isIgnitionFile ||
    value['kind'] === 'KubeletConfiguration' ||
    fields.some((field) => DISTINCTIVE.test(field) || /kubelet/i.test(formatPath(path)))
  );
}

/** Whether a nested map's settings also appear at the top level, as they do after a YAML merge key. */
function isMergedInto(top: PlainRecord, value: PlainValue): boolean {
  const settings = Object.entries(isRecord(value) ? value : {}).filter(
    ([key]) => key !== 'apiVersion' && key !== 'kind',
  );
  return (
    settings.every(([key]) => Object.hasOwn(top, key)) &&
    settings.some(([key, own]) => stringify(top[key]) === stringify(own))
  );
}

/** Whether this is Talos' KubeletConfig. The apiVersion tells it from OpenShift's kind of the same name. */
export function isTalosDocument({ kind, apiVersion }: PlainRecord): boolean {
  return kind === 'KubeletConfig' && apiVersion === 'v1alpha1';
}

/** Where a document lists kubelet flags. */
export function flagListPath(record: PlainRecord): KeyPath | undefined {
  if (isTalosDocument(record) && (record['extraArgs'] ?? null) !== null) return ['extraArgs'];
  return search(record, (value, path) => value !== null && FLAG_LIST.test(formatPath(path)));
}

/**
 * An error for kubelet settings below the top level. With the right apiVersion and kind a kubelet starts on such a file
 * and ignores them, which is never what was meant.
 */
export function nestedSettingsProblem(record: PlainRecord): ConfigProblem | undefined {
  const path = search(record, (value, at) => isSettings(value, at) && !isMergedInto(record, value));
  if (path === undefined) {
    const flags = flagListPath(record);
    return (
      flags && {
        path: flags,
        message: `contains kubelet flags, not a KubeletConfiguration; run nodeqos on the node, or ${CONFIGZ_REMEDY}`,
      }
    );
  }
  const message =
    record['kind'] === 'KubeletConfiguration'
      ? 'the real settings are under this key, where a kubelet ignores them; move them to the top level, or use the original file with its own apiVersion and kind'
      : `the kubelet's settings are under this key, in a format that nodeqos cannot read; move them to a separate KubeletConfiguration, or ${CONFIGZ_REMEDY}`;
  return { path, message };
}
