import { writeFileSync } from 'node:fs';
import fc from 'fast-check';
import { afterAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { executableMinor } from '#agent/observe/kubelet/executable-version.ts';
import { type Diagnostic, formatDiagnostic } from '#config/diagnostic.ts';
import { KUBELET_FIELDS } from '#config/kubelet/fields.ts';
import { gateSpec } from '#config/kubelet/gates.ts';
import { readKubeletConfiguration } from '#config/kubelet/read.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { DEFAULT_MINOR, FIRST_TIERED_MINOR } from '#config/kubelet/version.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { kubernetesMinor } from '#test/cluster/binaries.ts';
import { sized } from '#test/tools/sizes.ts';
import { KUBELET, SandboxedKubelet } from './kubelet.ts';
import { FLAGS, REASONS, SETTINGS } from './settings.ts';
import {
  type Case,
  GATES,
  inputsOf,
  listedGates,
  lockedGates,
  type Recording,
  read,
  subjectOf,
} from './verdicts.ts';

const COUNT = Number(process.env['NODEQOS_KUBELET_CASES'] ?? sized(12, 440));
const SEED = Number(process.env['NODEQOS_KUBELET_SEED'] ?? 1);
const RECORDING_FILE = process.env['NODEQOS_KUBELET_RECORDING'];

const kubelet = new SandboxedKubelet();
const banner = KUBELET === undefined ? 'no kubelet was found' : (await kubelet.run(['--version'])).log.trim();
const isSkipped = !banner.startsWith('Kubernetes v1.');
if (isSkipped) {
  kubelet.remove();
  console.info(`The comparison needs a kubelet and user namespaces, and is skipped: ${banner}`);
}
const MINOR = isSkipped ? DEFAULT_MINOR : kubernetesMinor();

function alone(setting: string): Case {
  return { main: [setting], dropIns: [], flags: [] };
}

/** Up to two thirds are settings on their own, so that no other fault hides theirs. The rest mix files, drop-ins and flags. */
function generate(): readonly Case[] {
  const length = Math.min(SETTINGS.length, Math.floor((COUNT * 2) / 3));
  const [singles = []] = fc.sample(
    fc.shuffledSubarray([...SETTINGS], { minLength: length, maxLength: length }),
    { seed: SEED, numRuns: 1 },
  );
  const harmless = fc.constantFrom(
    ...SETTINGS.filter((setting) => read(alone(setting), MINOR).errors.length === 0),
  );
  const gate = fc
    .tuple(fc.constantFrom(...GATES), fc.boolean())
    .map(([name, isOn]) => `featureGates: {${name}: ${String(isOn)}}`);
  const any = fc.oneof({ arbitrary: harmless, weight: 4 }, fc.constantFrom(...SETTINGS), gate);
  const mixed = fc.record({
    main: fc.array(any, { minLength: 1, maxLength: 3 }),
    dropIns: fc.array(any, { maxLength: 2 }),
    flags: fc.subarray([...FLAGS], { maxLength: 1 }),
  });
  return [...singles.map(alone), ...fc.sample(fc.noBias(mixed), { seed: SEED, numRuns: COUNT - length })];
}

/** The error that ended the kubelet, without the dump of its configuration. */
function reasonIn(log: string): string {
  return /(?:"command failed"|^panic:|^Error:).*/m.exec(log)?.[0].replace(/, path: &.*/, '') ?? '';
}

function explains(reason: string, error: Diagnostic): boolean {
  const subject = subjectOf(error);
  return new RegExp(`\\b${subject}\\b`, 'i').test(reason) || REASONS[subject]?.test(reason) === true;
}

const COMPARED =
  /^(?:eviction|enforceNode|cgroupDriver|cgroupsPerQOS|(?:kube|system)Reserved|reservedMemory|memory(?:Throttling|Reservation|Swap)|featureGates)/;

/** The merged configuration in the kubelet's log: newer releases log it as YAML, and older ones as JSON with Go's field names. */
function loggedConfiguration(log: string): PlainRecord {
  const yaml = /"Effective KubeletConfiguration" config=<\n(.*?)\n >/s.exec(log)?.[1];
  if (yaml !== undefined) return parse(yaml.replace(/^\t/gm, '')) as PlainRecord;
  const json = /"KubeletConfiguration" configuration=<\n(.*?)\n >/s.exec(log)?.[1] ?? '';
  const fields = new Set([...Object.keys(KUBELET_FIELDS), 'numaNode', 'limits', 'swapBehavior']);
  return JSON.parse(
    json.replace(/"([A-Z])(\w+)":/g, (key, first: string, rest: string) => {
      const field = first.toLowerCase() + rest;
      return fields.has(field) ? `"${field}":` : key;
    }),
  ) as PlainRecord;
}

/** The settings that follow from the logged configuration. As flags, they get no defaults. */
function loggedSettings(log: string): KubeletSettings | undefined {
  const logged = loggedConfiguration(log);
  const fields = Object.fromEntries(
    Object.keys(KUBELET_FIELDS)
      .filter((name) => COMPARED.test(name))
      .map((name) => [name, logged[name] ?? null]),
  );
  return readKubeletConfiguration(undefined, [], {
    version: { minor: MINOR, source: 'option' },
    flags: { file: 'log', fields },
  }).settings;
}

function comparable(settings: KubeletSettings | undefined): object {
  return {
    ...settings,
    memoryThrottlingFactor: settings?.memoryThrottlingFactor ?? 0.9,
    // nodeqos keeps TieredReservation for a kubelet that ignores the field.
    ...(MINOR < FIRST_TIERED_MINOR && { memoryReservationPolicy: undefined }),
    isCgroupDriverExplicit: undefined,
    shutdownGraceByPriority: undefined,
  };
}

describe.skipIf(isSkipped)(`a real kubelet 1.${MINOR}`, () => {
  const recording: Recording = { minor: MINOR, listedGates: [], lockedGates: [], verdicts: [] };
  afterAll(() => {
    kubelet.remove();
    const started = recording.verdicts.filter(([, verdict]) => verdict === 'started').length;
    console.info(
      `The kubelet started with ${started} configurations and refused ${recording.verdicts.length - started}.`,
    );
    if (RECORDING_FILE !== undefined)
      writeFileSync(
        RECORDING_FILE,
        `${JSON.stringify(recording).replace(/\[\{"main"|"\w+Gates"/g, '\n$&')}\n`,
      );
  });

  it('shows its version without being run', () => {
    expect(executableMinor(KUBELET ?? '')).toBe(MINOR);
  });

  it('lists the alpha and beta gates of the table, with their defaults', async () => {
    const { log } = await kubelet.run(['--help']);
    // A second default on the same line only applies with a higher minimum compatibility version.
    const listed = [...log.matchAll(/^\s*(\w+)=true\|false \((\w+) - default=(\w+)\)/gm)].map((match) =>
      match.slice(1).join(' '),
    );
    recording.listedGates.push(...listed.sort());
    expect(listed).toEqual(listedGates(MINOR));
  });

  it('knows every gate of the table, and locks the same ones', async () => {
    const known = GATES.filter((gate) => gateSpec(gate, MINOR) !== undefined);
    const { log } = await kubelet.run([
      `--feature-gates=${known.map((gate) => `${gate}=${String(gateSpec(gate, MINOR)?.isOn !== true)}`).join()}`,
    ]);
    expect(log).not.toContain('unrecognized');
    const locked = [...log.matchAll(/cannot set feature gate (\w+)/g)].map(([, gate = '']) => gate);
    recording.lockedGates.push(...locked.sort());
    expect(locked).toEqual(lockedGates(MINOR));
  });

  // One start each, since the kubelet names only the first.
  it.each(GATES.filter((gate) => gateSpec(gate, MINOR) === undefined).slice(0, COUNT / 4))(
    'does not know %s',
    async (gate) => {
      expect((await kubelet.run([`--feature-gates=${gate}=true`])).log).toContain(
        `unrecognized feature gate: ${gate}`,
      );
    },
  );

  it.for(generate().map((sample) => [JSON.stringify(sample), sample] as const))(
    'agrees on %s',
    async ([, sample], { skip }) => {
      const { errors, settings } = read(sample, MINOR);
      const { started, log } = await kubelet.start(...inputsOf(sample));
      const reason = started ? '' : reasonIn(log);
      if (/does not exist on this machine|cannot discover NUMA/.test(reason))
        skip('this machine shows no NUMA topology');
      if (started) {
        recording.verdicts.push([sample, 'started']);
        expect(errors.map(formatDiagnostic)).toEqual([]);
        expect(comparable(settings)).toEqual(comparable(loggedSettings(log)));
      } else {
        const both = `kubelet: ${reason || log.slice(-500)}\nnodeqos: ${errors.map(formatDiagnostic).join('\n')}`;
        const named = errors.find((error) => explains(reason, error));
        recording.verdicts.push([sample, named === undefined ? 'refused' : subjectOf(named)]);
        expect(named, both).toBeDefined();
      }
    },
  );
});
