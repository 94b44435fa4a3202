import { describe, expect, it } from 'vitest';
import { formatDiagnostic } from '#config/diagnostic.ts';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';

/** The findings of these drop-ins. */
function findings(...texts: readonly string[]): readonly string[] {
  const { errors, warnings } = readNodeQosConfiguration(
    undefined,
    texts.map((text, index) => ({ file: `${index}.yaml`, text })),
  );
  return [...errors, ...warnings].map(formatDiagnostic);
}

const protecting = (labels: string): string => `eviction: {protected: {labels: {${labels}}}}`;

describe('a label in nodeqos.yaml', () => {
  it.each(['app: "db,cache"', 'app: "*"', 'app=db: ""'])(
    'that no pod can have gets a warning: %s',
    (label) => {
      for (const text of [
        protecting(label),
        `overrides: {rules: [{labels: {${label}}, set: {evict: never}}]}`,
      ])
        expect(findings(text)).toEqual([expect.stringContaining('matches no pod')]);
    },
  );

  it('without a value gets a warning, unless it deletes a label of an earlier file', () => {
    expect(findings(protecting('app: '))).toEqual([
      expect.stringMatching(/^0.yaml:1:.*labels.app: has no value/),
    ]);
    expect(findings(protecting('app: db'), protecting('app: '))).toEqual([]);
  });

  it('with a prefix or an empty value gets no warning', () => {
    expect(findings(protecting('app.kubernetes.io/name: My_db-1.2, keep: ""'))).toEqual([]);
  });
});

describe('a size in nodeqos.yaml', () => {
  it.each([
    ['eviction: {thresholds: {hard: {memory.available: "750"}}}', 'did you mean 750Mi?'],
    ['eviction: {thresholds: {hard: {nodefs.available: "10"}}}', 'did you mean 10Gi or 10%?'],
    ['overrides: {rules: [{set: {memory-high: 800}}]}', 'memory-high: 800 is in bytes'],
    ['overrides: {rules: [{set: {swap-max: 2}}]}', 'did you mean 2Gi?'],
    ['overrides: {annotations: {minMemoryHigh: 32}}', 'did you mean 32Mi?'],
    ['overrides: {annotations: {maxSwap: 512}}', 'did you mean 512Mi?'],
    ['eviction: {thresholds: {hard: {memory.available: 750}}}', 'write it with its unit'],
    ['audit: {maxBytes: 64m}', 'write 64Mi'],
    ['trace: {maxBytes: 256}', 'did you mean 256Mi?'],
  ])('without a unit gets a warning: %s', (text, advice) => {
    expect(findings(text)).toEqual([expect.stringContaining(advice)]);
  });

  it.each([
    'eviction: {thresholds: {hard: {pid.available: "100", nodefs.inodesFree: "5000"}}}',
    'overrides: {rules: [{set: {swap-max: 0, memory-high: max}}]}',
    'audit: {maxBytes: 67108864}',
    'audit: {maxBytes: 64Ki}',
  ])('that is plausible gets no warning: %s', (text) => {
    expect(findings(text)).toEqual([]);
  });
});
