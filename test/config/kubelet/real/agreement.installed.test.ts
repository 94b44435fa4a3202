import fc from 'fast-check';
import { afterAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { executableMinor } from '#agent/observe/kubelet/executable-version.ts';
import { formatDiagnostic } from '#config/diagnostic.ts';
import { KUBELET_FIELDS } from '#config/kubelet/fields.ts';
import { parseKubeletFlags } from '#config/kubelet/flags.ts';
import STAGES from '#config/kubelet/gate-stages.json' with { type: 'json' };
import { gateSpec } from '#config/kubelet/gates.ts';
import { type KubeletReading, readKubeletConfiguration } from '#config/kubelet/read.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { sized } from '#test/tools/sizes.ts';
import { KUBELET, SandboxedKubelet } from './kubelet.ts';
import { FLAGS, REASONS, SETTINGS } from './settings.ts';

const COUNT = Number(process.env['NODEQOS_KUBELET_CASES'] ?? sized(12, 440));
const SEED = Number(process.env['NODEQOS_KUBELET_SEED'] ?? 1);
const MINOR = 34;
const GATES = Object.keys(STAGES);
const IDENTITY = { apiVersion: 'kubelet.config.k8s.io/v1beta1', kind: 'KubeletConfiguration' };
/** Webhooks would need an API server. */
const STANDALONE = 'authentication: {webhook: {enabled: false}}, authorization: {mode: AlwaysAllow}';

interface Case {
  readonly main: readonly string[];
  readonly dropIns: readonly string[];
  readonly flags: readonly string[];
}

function fileText(...settings: readonly string[]): string {
  return JSON.stringify(Object.assign({}, IDENTITY, ...settings.map((text) => parse(`{${text}}`) as object)));
}

function inputsOf({ main, dropIns, flags }: Case): Parameters<SandboxedKubelet['start']> {
  return [
    fileText(STANDALONE, ...main),
    dropIns.map((text) => fileText(text)),
    flags.flatMap((text) => text.split(' ')),
  ];
}

function read(main: string, dropIns: readonly string[], flags: readonly string[]): KubeletReading {
  return readKubeletConfiguration(
    { file: 'main', text: main },
    dropIns.map((text) => ({ file: 'drop-in', text })),
    {
      version: { minor: MINOR, source: 'option' },
      flags: parseKubeletFlags('flags', flags),
    },
  );
}

function alone(setting: string): Case {
  return { main: [setting], dropIns: [], flags: [] };
}

/** Up to half are settings on their own, so that no other fault hides theirs. The rest mix files, drop-ins and flags. */
function generate(): readonly Case[] {
  const length = Math.min(SETTINGS.length, Math.floor(COUNT / 2));
  const [singles = []] = fc.sample(
    fc.shuffledSubarray([...SETTINGS], { minLength: length, maxLength: length }),
    { seed: SEED, numRuns: 1 },
  );
  const harmless = fc.constantFrom(
    ...SETTINGS.filter((setting) => read(...inputsOf(alone(setting))).errors.length === 0),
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

function explains(reason: string, path: string): boolean {
  const [field = '', gate = ''] = path.split(/[.[]/);
  return (
    new RegExp(`\\b${field === 'featureGates' ? gate : field}\\b`, 'i').test(reason) ||
    REASONS[field]?.test(reason) === true
  );
}

const COMPARED =
  /^(?:eviction|enforceNode|cgroupDriver|cgroupsPerQOS|(?:kube|system)Reserved|memoryThrottling|featureGates)/;

/** The settings that follow from the merged configuration in the kubelet's log. As flags, they get no defaults. */
function loggedSettings(log: string): KubeletSettings | undefined {
  const logged = JSON.parse(
    /"KubeletConfiguration" configuration=<\n(.*?)\n >/s.exec(log)?.[1] ?? '',
  ) as PlainRecord;
  const fields = Object.fromEntries(
    Object.keys(KUBELET_FIELDS)
      .filter((name) => COMPARED.test(name))
      .map((name) => [name, logged[name.charAt(0).toUpperCase() + name.slice(1)] ?? null]),
  );
  const reservations = (logged['ReservedMemory'] ?? []) as readonly PlainRecord[];
  const reservedMemory = reservations.map(({ NumaNode, Limits }) => ({ numaNode: NumaNode, limits: Limits }));
  const memorySwap = { swapBehavior: (logged['MemorySwap'] as PlainRecord)['SwapBehavior'] };
  return readKubeletConfiguration(undefined, [], {
    version: { minor: MINOR, source: 'option' },
    flags: { file: 'log', fields: { ...fields, reservedMemory, memorySwap } },
  }).settings;
}

function comparable(settings: KubeletSettings | undefined): object {
  return {
    ...settings,
    memoryThrottlingFactor: settings?.memoryThrottlingFactor ?? 0.9,
    isCgroupDriverExplicit: undefined,
    shutdownGraceByPriority: undefined,
  };
}

const kubelet = new SandboxedKubelet();
const banner = KUBELET === undefined ? 'no kubelet was found' : (await kubelet.run(['--version'])).log.trim();
const isSkipped = !banner.startsWith(`Kubernetes v1.${MINOR}.`);
if (isSkipped) {
  kubelet.remove();
  console.info(`The comparison needs kubelet 1.${MINOR} and user namespaces, and is skipped: ${banner}`);
}

describe.skipIf(isSkipped)(`a real kubelet 1.${MINOR}`, () => {
  const verdicts = { started: 0, refused: 0 };
  afterAll(() => {
    kubelet.remove();
    console.info(
      `The kubelet started with ${verdicts.started} configurations and refused ${verdicts.refused}.`,
    );
  });

  it('shows its version without being run', () => {
    expect(executableMinor(KUBELET ?? '')).toBe(MINOR);
  });

  it('lists the alpha and beta gates of the table, with their defaults', async () => {
    const { log } = await kubelet.run(['--help']);
    const listed = [...log.matchAll(/(\w+)=true\|false \((\w+) - default=(\w+)\)/g)].map((match) =>
      match.slice(1).join(' '),
    );
    const table = GATES.map((gate) =>
      [gate, gateSpec(gate, MINOR)?.stage.toUpperCase(), gateSpec(gate, MINOR)?.isOn].join(' '),
    );
    expect(listed.sort()).toEqual(table.filter((line) => / (?:ALPHA|BETA) /.test(line)).sort());
  });

  it('knows every gate of the table, and locks the same ones', async () => {
    const known = GATES.filter((gate) => gateSpec(gate, MINOR) !== undefined);
    const { log } = await kubelet.run([
      `--feature-gates=${known.map((gate) => `${gate}=${String(gateSpec(gate, MINOR)?.isOn !== true)}`).join()}`,
    ]);
    expect(log).not.toContain('unrecognized');
    const locked = [...log.matchAll(/cannot set feature gate (\w+)/g)].map(([, gate]) => gate);
    expect(locked.sort()).toEqual(known.filter((gate) => gateSpec(gate, MINOR)?.isLocked).sort());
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
      const inputs = inputsOf(sample);
      const { errors, settings } = read(...inputs);
      const { started, log } = await kubelet.start(...inputs);
      const reason = started ? '' : reasonIn(log);
      if (/does not exist on this machine|cannot discover NUMA/.test(reason))
        skip('this machine shows no NUMA topology');
      verdicts[started ? 'started' : 'refused'] += 1;
      if (started) {
        expect(errors.map(formatDiagnostic)).toEqual([]);
        expect(comparable(settings)).toEqual(comparable(loggedSettings(log)));
      } else {
        const both = `kubelet: ${reason || log.slice(-500)}\nnodeqos: ${errors.map(formatDiagnostic).join('\n')}`;
        expect(
          errors.some(({ path }) => explains(reason, path)),
          both,
        ).toBe(true);
      }
    },
  );
});
