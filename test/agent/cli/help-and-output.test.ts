/** What a first-time user reads: help, hints, the order of the output and its width. */
import { afterAll, describe, expect, it } from 'vitest';
import { commandName } from '#agent/cli/console/command.ts';
import { parseArguments } from '#agent/cli/parser.ts';
import { allCommands, runProgram } from '#agent/program.ts';
import { memoryGapNote } from '#agent/tools/inspect/status/memory-gap.rules.ts';
import { CommandInputs } from '#test/fakes/program/command-inputs.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';
import { run } from '#test/fakes/program/run-command.ts';

const inputs = new CommandInputs();
afterAll(() => {
  inputs.remove();
});

const metadata = {
  namespace: 'payments-production',
  name: 'ledger-reconciler-canary-7d9c5b8f4-abcde',
  uid: 'u1',
};
const NAME = `${metadata.namespace}/${metadata.name}`;
const containers = [{ name: 'app', resources: { requests: { memory: '1Gi' } } }];
const FILES = [
  ...['--pods', inputs.write('pods', { kind: 'Pod', metadata, spec: { containers } })],
  ...[
    '--node',
    inputs.write('node', { kind: 'Node', metadata: { name: 'n' }, status: { capacity: { memory: '8Gi' } } }),
  ],
];
const OFFLINE = ['--offline', ...FILES];
const FACTOR = ['--throttling-factor', '0.9'];
const POLICY = ['--reservation-policy', 'TieredReservation'];

function stats(ageHours: number): readonly string[] {
  const time = new Date(Date.now() - ageHours * 3_600_000).toISOString();
  const memory = { time, availableBytes: 2 ** 32, workingSetBytes: 2 ** 31 };
  return [
    '--stats',
    `summary:${inputs.write(`summary${ageHours}`, { node: { memory }, pods: [{ podRef: metadata, memory }] })}`,
  ];
}

/** Both streams as a terminal of 80 columns shows them. */
async function onTerminal(...argv: readonly string[]): Promise<string> {
  let screen = '';
  const write = (text: string): void => {
    screen += text;
  };
  const { signal } = new AbortController();
  await runProgram(argv, {
    out: write,
    err: write,
    warn: write,
    isTerminal: true,
    isErrTerminal: true,
    columns: 80,
    env: {},
    signal,
  });
  return screen;
}

describe('the help', () => {
  it('lists every command, and each has examples that parse', async () => {
    const { stdout: overview } = await run('--help');
    for (const command of await allCommands()) {
      expect(overview).toContain(`\n  ${command.signature}  `);
      const { stdout } = await run('help', commandName(command));
      const lines = stdout.replaceAll('\\\n', '').match(/(?<=^ {2}nodeqos )[^|>\n]+/gm) ?? [];
      expect(lines, command.signature).not.toEqual([]);
      for (const line of lines) {
        expect(await parseArguments(line.trim().split(/ +/), [command], new RecordingIo())).toBeDefined();
      }
    }
  });
});

describe('plan', () => {
  it.each([
    [[], 'Memory QoS', '--reservation-policy Soft --protection safe'],
    [FACTOR, 'Protection (memory.min, memory.low)', '--reservation-policy Soft --protection safe'],
  ])('with %j says that %s is off, and shows no defaults', async (given, part, advice) => {
    const { stdout } = await run('plan', ...OFFLINE, ...given);
    expect(stdout).toContain(
      `${part} is off in this configuration. To see the recommended values, add:\n  ${advice}\nIn nodeqos.yaml, that is memoryQos: {`,
    );
    expect((await run('plan', ...OFFLINE, ...given, '--profile', 'protect')).stdout).not.toContain('is off');
    expect(stdout).not.toMatch(/-> (0|max)\b/);
    expect((await run('plan', ...OFFLINE, ...given, ...advice.split(' '))).stdout).not.toContain('is off');
  });

  it('points to --offline on a machine without pods', async () => {
    inputs.write('sys/fs/cgroup/cgroup.controllers', 'memory\n');
    expect((await run('plan', '--root', inputs.folder, ...FILES)).stdout).toContain(
      'run plan with --offline',
    );
  });

  it('says that an older kubelet does not use the factor in its /configz', async () => {
    const plan = async (featureGates: object): Promise<string> => {
      const configz = inputs.write('configz', {
        kubeletconfig: { memoryThrottlingFactor: 0.9, featureGates },
      });
      return (await run('plan', ...OFFLINE, '--kubelet-config', configz, '--kubelet-version', '1.34')).stdout;
    };
    expect(await plan({})).toContain('Memory QoS is off in the kubelet');
    expect(await plan({ MemoryQoS: true })).not.toContain('is off');
  });
});

describe('statistics', () => {
  it('that are missing make rank show an unknown order', async () => {
    const { stdout } = await run('rank', ...OFFLINE);
    expect(stdout).toContain(`?  ${NAME}`);
    expect(stdout).toContain("No pod's usage was measured for memory.available");
    expect(stdout).not.toContain('can be evicted');
  });

  it.each([['rank'], ['status'], ['explain', NAME]])(
    'that are stale cause a warning in %s',
    async (...command) => {
      const warnings = async (hours: number): Promise<string> =>
        (await run(...command, ...OFFLINE, ...stats(hours))).warnings.join('\n');
      expect(await warnings(3)).toContain('the statistics are 3 h old');
      expect(await warnings(240)).toContain('the statistics are 10 days old');
      expect(await warnings(0)).not.toContain('the statistics are');
    },
  );
});

describe('a terminal', () => {
  it.each([
    ['plan', ...OFFLINE, ...FACTOR, ...POLICY],
    ['rank', ...OFFLINE, ...stats(1)],
    ['qos', ...OFFLINE],
    ['explain', NAME, ...OFFLINE],
    ['taints', ...FILES, '--add', 'maintenance=now:NoExecute'],
  ])('shows %s within its width, with whole names', async (...argv) => {
    const screen = await onTerminal(...argv);
    expect(screen.split('\n').filter((line) => line.length > 80 && !line.includes(inputs.folder))).toEqual(
      [],
    );
    expect(screen).toContain(NAME);
  });

  it('shows warnings after the answer, and after an error', async () => {
    expect(await onTerminal('plan', ...OFFLINE)).toMatch(
      /^memory capacity .*protection: safe\}\.\nwarning: /s,
    );
    expect(await onTerminal('explain', 'a/b', ...OFFLINE)).toMatch(/^nodeqos: no pod .*\nwarning: /s);
  });

  it.each(['json', 'yaml', 'sh'])('shows -o %s without wrapping lines', async (format) => {
    const argv = ['plan', ...OFFLINE, ...FACTOR, '-o', format];
    expect(await onTerminal(...argv)).toContain((await run(...argv)).stdout);
  });
});

describe('a gap between a memory.available of 400 and a MemAvailable', () => {
  it.each<[bigint, Record<string, bigint>, boolean, string]>([
    [600n, { 'Active(file)': 100n }, false, 'the kubelet counts 100 bytes of active page cache'],
    [600n, { 'Active(file)': 99n, SUnreclaim: 200n }, false, 'the cause is not known'],
    [200n, { SUnreclaim: 90n, PageTables: 60n }, false, '150 bytes of slab'],
    [200n, { 'Active(file)': 200n }, false, 'the cause is not known'],
    [600n, { 'Active(file)': 200n, MemTotal: 1000n }, false, 'the first is of a capacity of 800 bytes'],
    [600n, { 'Active(file)': 200n }, true, "the first is from the kubelet's summary"],
  ])('of %s is explained only by what was measured: %o', (kernel, meminfo, isFromSummary, cause) => {
    const evidence = { meminfo: new Map(Object.entries(meminfo)), isFromSummary };
    expect(memoryGapNote({ available: 400n, capacity: 800n }, kernel, evidence)).toContain(
      `The two are 200 bytes apart: ${cause}`,
    );
  });

  it.each([
    [401n, 'while memory could be reclaimed'],
    [300n, 'MemAvailable counts protected page cache as available'],
  ])(
    "says whether reclaim would help, if the kernel's view of available memory is %s",
    (honestBytes, effect) => {
      const evidence = { meminfo: new Map([['Active(file)', 200n]]), isFromSummary: false };
      expect(memoryGapNote({ available: 400n, capacity: 800n, honestBytes }, 600n, evidence)).toContain(
        effect,
      );
    },
  );
});
