import { stringify } from 'lossless-json';
import type { TextFile } from '../../../config/finding.ts';
import type { KubeletFlags } from '../../../config/kubelet/flags.ts';
import { unwrappedConfiguration } from '../../../config/kubelet/wrappers.ts';
import { parseJson } from '../../../config/text/document.ts';
import { asRecord, type PlainRecord } from '../../../config/text/plain-value.ts';
import type { KubeletStartup } from '../../observe/captured/manifest.ts';
import { redactedConfiguration } from './redacted-configuration.ts';
import { KUBELET_RULES } from './secret-fields.ts';

/** Drops a wrapper, which may hold the cluster's keys, and keeps the configuration inside it. */
export function withoutWrapper(main: TextFile): TextFile {
  const inner = unwrappedConfiguration(main);
  return inner === undefined ? main : { file: main.file, text: jsonText(inner) };
}

/** undefined if there is nothing to record. A Node's version is captured with the Node. */
export function capturedStartup({
  version,
  flags,
  hasDropInDirectory = false,
}: KubeletStartup): KubeletStartup | undefined {
  const own = version?.source === 'node' ? undefined : version;
  if (own === undefined && flags === undefined && !hasDropInDirectory) return undefined;
  return { version: own, flags: flags && redactedFlags(flags), hasDropInDirectory };
}

function redactedFlags(flags: KubeletFlags): KubeletFlags {
  const fields = asRecord(parseJson(redactedConfiguration(jsonText(flags.fields), KUBELET_RULES) ?? ''));
  if (fields === undefined) throw new Error("the kubelet's flags are no longer JSON after redaction");
  return { ...flags, fields };
}

function jsonText(record: PlainRecord): string {
  return `${stringify(record, undefined, 2) ?? ''}\n`;
}
