import { describe, expect, it } from 'vitest';
import { doctorText } from '#agent/tools/doctor/report-text.ts';
import { doctorReport } from '#agent/tools/doctor/rules/report.ts';
import { doctorFacts } from '#test/fakes/program/doctor-facts.ts';

type Change = Parameters<typeof doctorFacts>[0];

const textOf = (change: Change = {}, view = {}) =>
  doctorText(doctorReport(doctorFacts(change)), { columns: 100, inColour: false, nowMs: 0, ...view });
const unwrapped = (change: Change) => textOf(change).replaceAll(/\n +/g, ' ');

const KUBELET = { alive: 'process 7 is a kubelet', gate: false };
const LEAKING_LRU = { release: '6.12.9', lru: 'multi-generational' };
const ENFORCING = { pid: 9, mode: 'enforce', evictions: 'dry' };
const LOSS = { pod: 'shop/db', container: 'main', rereadBytes: 70 << 20 };
const seeing = (protection: object, agent: object = ENFORCING) => ({
  agent,
  outcome: { protection: { containers: [], ...protection } },
});

describe('the conclusion of doctor', () => {
  it('is all that a sound node gets, apart from the counts', () => {
    expect(textOf({ kernel: { lru: 'classic' }, kubelet: KUBELET }).split('\n')).toEqual([
      'Memory QoS: can work on this node',
      'Kernel: Linux 6.1.0-25-amd64 with the classic LRU, which does not need the agent to keep memory free',
      'Agent: not running; a dry run shows which pods would benefit from protection',
      'Evictions: left to the kubelet',
      '',
      'Of 45 checks of the setup, 45 passed. Add --all to list them.',
      '',
    ]);
  });

  it.each<[string, Change, RegExp]>([
    ['cgroup v1', { cgroup: { hierarchy: 'v1' } }, /^Memory QoS: cannot work on this node; cgroup v2: /],
    [
      'a read-only mount',
      { cgroup: { options: ['ro'] } },
      /^Memory QoS: can be planned for this node, but not written: .* is mounted read-only\n/,
    ],
    [
      'an invalid nodeqos.yaml',
      { own: { configuration: { kind: 'refused', message: 'n.yaml:1:1: no', more: 0 } } },
      /^Memory QoS: cannot be checked until nodeqos.yaml is fixed\n/,
    ],
    [
      'a mount without memory_recursiveprot',
      { cgroup: { options: ['rw'] } },
      /^.*, but without memory_recursiveprot/,
    ],
    [
      'pods from the runtime',
      { plan: { podSource: 'cri:/run/crio.sock' } },
      /^.*, but Burstable pods are not protected, because/,
    ],
    [
      'a kernel that needs the agent',
      { kernel: LEAKING_LRU },
      /\nKernel: Linux 6.12.9 .*, which needs the agent to keep memory free\n/,
    ],
    ['Linux 6.1', { kernel: { lru: 'multi-generational' } }, /\nKernel: .*, which does not need the agent/],
    ['an unknown LRU', {}, /\nKernel: .*it is not known whether the agent needs to keep memory free\n/],
    [
      'an agent that keeps memory free',
      { kernel: LEAKING_LRU, own: { agent: ENFORCING, outcome: { keepFree: { keptBytes: 1n << 28n } } } },
      /\nKernel: .*keep memory free; the agent does so\n/,
    ],
    [
      'a node on which no memory can be kept free',
      { kernel: LEAKING_LRU, own: { lruLeak: { because: 'the node has swap' } } },
      /^.*, but protected pods lose page cache when the node is full\nKernel: .*; no memory is kept free here\n/,
    ],
    [
      'a failure of protection',
      { own: seeing({ state: 'fails', containers: [LOSS] }) },
      /^.*, but protection does not hold\n.*\nProtection: does not hold; .*shop\/db \(main\) reread 70Mi\n/s,
    ],
    [
      'values that are not in force',
      { own: seeing({ state: 'not-in-force', reason: { message: 'kubepods has no memory.low' } }) },
      /^.*, but protection is not in force\n.*\nProtection: not in force; kubepods has no memory.low\n/s,
    ],
    [
      'a dry run, also beside an obstacle',
      {
        cgroup: { options: ['rw'] },
        own: seeing({ state: 'dry-run', containers: [LOSS] }, { pid: 9, mode: 'dry-run' }),
      },
      /\nProtection: not enforced in dry-run; these containers would benefit: shop\/db/,
    ],
    [
      'settings that protect nothing',
      { own: { policy: { protects: false } } },
      /\nProtection: off; to turn it on, set /,
    ],
    [
      'a lock that cannot be read',
      { own: { lock: { kind: 'unknown' } } },
      /\nAgent: its lock cannot be read/,
    ],
    [
      'a host without a kubelet',
      {},
      /\nEvictions: only logged for now; in enforce mode, nodeqos kills pods, since there is no kubelet\n/,
    ],
    [
      'a threshold that cannot be observed',
      { own: { signals: { wanted: ['nodefs.available'], observed: ['memory.available'] } } },
      /\nEvictions: .*with a threshold and not observed: nodefs.available/,
    ],
    [
      'an evictor that may not signal pods',
      { own: { user: { uid: 0, capabilities: ['CAP_DAC_OVERRIDE'] } } },
      /\nEvictions: .*the cgroup evictor cannot work: it needs CAP_KILL/,
    ],
  ])('reports %s', (_, change, expected) => {
    expect(unwrapped(change)).toMatch(expected);
  });
});

describe('the problems that doctor lists', () => {
  it('come with their reasons and remedies, the most serious first', () => {
    const paragraphs = textOf({
      plan: { whyUnavailable: 'connection refused' },
      kernel: { release: '5.4.0' },
      own: { nativeError: 'koffi is not installed' },
    }).split('\n\n');
    expect(
      paragraphs.slice(1, -1).map((one) => /^(\S+: [^:]+): .*\n {2}why: .*\n {2}do: {2}/s.exec(one)?.[1]),
    ).toEqual(['missing: Native module', 'warning: Kernel', 'not-known: Memory QoS plan']);
    expect(paragraphs.at(-1)).toBe(
      'Of 44 checks of the setup, 41 passed and 3 found problems. Add --all to list them.\n',
    );
  });

  it("include each of a configuration's warnings", () => {
    const configuration = {
      kind: 'valid',
      file: 'k.yaml',
      warnings: ['k.yaml:3:1: first', 'k.yaml:4:1: second'],
    };
    expect(textOf({ kubelet: { configuration } })).toContain(
      '\n  - k.yaml:3:1: first\n  - k.yaml:4:1: second\n',
    );
  });

  it.each<[string, Change]>([
    ['a Node that cannot be fetched', { kubelet: { node: { whyUnavailable: 'forbidden' } } }],
    [
      'an agent that does not answer',
      { own: { lock: { kind: 'taken', pid: 9, command: 'run', since: 'then' } } },
    ],
    ['an agent with an unknown mode', { own: { agent: { pid: 9, mode: 'audit' } } }],
    ['a kubelet that may write the same files', { kubelet: { alive: undefined, gate: true } }],
  ])('include %s, although its state is not-known', (_, change) => {
    expect(textOf(change)).toMatch(/\n\nnot-known: /);
  });

  it('leave out the checks that cannot be made from here, which --all lists', () => {
    const change = {
      kernel: { pageSizeBytes: undefined },
      own: { user: undefined, lock: { kind: 'unknown' } },
    };
    expect(textOf(change).split('\n\n').slice(1)).toEqual([
      'Of 44 checks of the setup, 41 passed and 3 cannot be made from here. Add --all to list them.\n',
    ]);
    expect(textOf(change, { showsAll: true })).toContain(
      '\n  not-known Lock                          it cannot be read\n            why: whether an agent runs is not known\n            do:  run as root; if root cannot read it and no nodeqos runs, remove lock from stateDir\n',
    );
  });

  it('do not accuse a kubelet whose configuration was not found of writing the same files', () => {
    const kubelet = {
      alive: 'process 7',
      version: 'v1.37.0',
      configuration: { kind: 'absent', place: 'k.yaml' },
    };
    expect(textOf({ kubelet }).match(/^warning: [^:]+/gm)).toEqual(['warning: KubeletConfiguration']);
  });
});

describe.each([false, true])('the text of doctor, with --all: %s', (showsAll) => {
  const foreign = (name: string) => ({ writers: { values: { found: [name], own: 0 } } });

  it('has at most 100 columns, however wide the terminal, except for a name, which stays whole', () => {
    const change = { ...foreign(`${'long'.repeat(60)}/memory.high 4096`), cgroup: { hierarchy: 'v1' } };
    const lines = textOf(change, { columns: 300, showsAll }).split('\n');
    expect(lines.filter((line) => line.length > 100)).toEqual([
      expect.stringMatching(/ (long){60}\/memory\.high$/),
    ]);
  });

  it('fits a terminal of 80 columns', () => {
    const lines = textOf({ kernel: { release: '5.4.0' } }, { columns: 80, showsAll }).split('\n');
    expect(Math.max(...lines.map((line) => line.length))).toBeLessThanOrEqual(80);
  });

  it('has colour on a terminal', () => {
    expect(textOf(foreign('a'), { inColour: true, showsAll })).toContain('\u001b[33mwarning\u001b[0m');
  });

  it('escapes control characters in names', () => {
    expect(textOf(foreign('a\u001b[2Jb'), { showsAll })).not.toContain('\u001b');
  });
});

it('doctor --all lists the features and the checks after the conclusion, with no remedy for one that passed', () => {
  const text = textOf({}, { showsAll: true });
  expect(text).toMatch(
    /^Memory QoS: .*\n\nWHAT WILL WORK\n.*\n\nKERNEL AND MACHINE\n {2}ok {8}Kernel {24}6\.1\.0/s,
  );
  expect(text).not.toMatch(/ (?:why|do): /);
  expect(text.endsWith('\n\nOf 44 checks of the setup, 44 passed.\n')).toBe(true);
});
