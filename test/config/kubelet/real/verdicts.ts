// What the comparison with a real kubelet shares with the replay of its recording.
import { parse } from 'yaml';
import type { Diagnostic } from '#config/diagnostic.ts';
import { parseKubeletFlags } from '#config/kubelet/flags.ts';
import STAGES from '#config/kubelet/gate-stages.json' with { type: 'json' };
import { gateSpec } from '#config/kubelet/gates.ts';
import { type KubeletReading, readKubeletConfiguration } from '#config/kubelet/read.ts';

export const GATES = Object.keys(STAGES);
const IDENTITY = { apiVersion: 'kubelet.config.k8s.io/v1beta1', kind: 'KubeletConfiguration' };
/** Webhooks would need an API server. */
const STANDALONE = 'authentication: {webhook: {enabled: false}}, authorization: {mode: AlwaysAllow}';

export interface Case {
  readonly main: readonly string[];
  readonly dropIns: readonly string[];
  readonly flags: readonly string[];
}

/** A real kubelet's answers. Each verdict is `started`, or the field or gate for which it refused to start. */
export interface Recording {
  readonly minor: number;
  readonly listedGates: string[];
  readonly lockedGates: string[];
  readonly verdicts: (readonly [Case, string])[];
}

function fileText(...settings: readonly string[]): string {
  return JSON.stringify(Object.assign({}, IDENTITY, ...settings.map((text) => parse(`{${text}}`) as object)));
}

export function inputsOf({ main, dropIns, flags }: Case): [string, string[], string[]] {
  return [
    fileText(STANDALONE, ...main),
    dropIns.map((text) => fileText(text)),
    flags.flatMap((text) => text.split(' ')),
  ];
}

export function read(sample: Case, minor: number): KubeletReading {
  const [main, dropIns, flags] = inputsOf(sample);
  return readKubeletConfiguration(
    { file: 'main', text: main },
    dropIns.map((text) => ({ file: 'drop-in', text })),
    {
      version: { minor, source: 'option' },
      flags: parseKubeletFlags('flags', flags),
    },
  );
}

/** The top-level field that an error is about, or its feature gate. */
export function subjectOf({ path }: Diagnostic): string {
  const [field = '', gate = ''] = path.split(/[.[]/);
  return field === 'featureGates' ? gate : field;
}

/** The table's alpha and beta gates, which a kubelet lists in its help, as `NAME STAGE DEFAULT`. */
export function listedGates(minor: number): readonly string[] {
  return GATES.map((gate) =>
    [gate, gateSpec(gate, minor)?.stage.toUpperCase(), gateSpec(gate, minor)?.isOn].join(' '),
  )
    .filter((line) => / (?:ALPHA|BETA) /.test(line))
    .sort();
}

export function lockedGates(minor: number): readonly string[] {
  return GATES.filter((gate) => gateSpec(gate, minor)?.isLocked).sort();
}
