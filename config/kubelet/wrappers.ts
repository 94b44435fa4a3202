import type { TextFile } from '../finding.ts';
import type { Source } from '../source.ts';
import { readFirstDocument } from '../text/document.ts';
import { asRecord } from '../text/plain-value.ts';

/** The configuration in a response of the kubelet's /configz; undefined for any other file. */
export function configzSource(input: TextFile): Source | undefined {
  const reading = readFirstDocument(input);
  const outer = 'finding' in reading ? undefined : reading.document;
  const record = asRecord(asRecord(outer?.value)?.['kubeletconfig']);
  if (outer === undefined || record === undefined) return undefined;
  return {
    file: input.file,
    record,
    document: {
      value: record,
      positionOf: (path) => outer.positionOf(['kubeletconfig', ...path]),
      duplicates: [],
    },
  };
}
