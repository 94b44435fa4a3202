import type { KubeletFlags } from '../../../config/kubelet/flags.ts';
import type { KubeletReadOptions } from '../../../config/kubelet/read.ts';
import { fieldAt, numberAt, textAt } from '../../../config/kubelet/values.ts';
import { defined } from '../../../config/text/defined.ts';
import { asRecord, asString, type PlainValue } from '../../../config/text/plain-value.ts';

/** What a capture knows of the kubelet besides its files. */
export type KubeletStartup = Pick<KubeletReadOptions, 'version' | 'flags' | 'hasDropInDirectory'>;

/** Reads `inputs.kubeletStartup` of a manifest, which is optional, as is each of its parts. */
export function readKubeletStartup(value: PlainValue | undefined): KubeletStartup | undefined {
  if (value === undefined) return undefined;
  const minor = numberAt(value, 'version.minor');
  const source = textAt(value, 'version.source') === 'option' ? 'option' : 'process';
  return {
    version: minor === undefined ? undefined : { minor, source },
    flags: readFlags(fieldAt(value, 'flags')),
    hasDropInDirectory: fieldAt(value, 'hasDropInDirectory') === true,
  };
}

function readFlags(value: PlainValue | undefined): KubeletFlags | undefined {
  const fields = asRecord(fieldAt(value, 'fields'));
  return (
    fields && {
      file: textAt(value, 'file'),
      ...defined({ config: asString(fieldAt(value, 'config')) }),
      configDir: asString(fieldAt(value, 'configDir')),
      fields,
    }
  );
}
