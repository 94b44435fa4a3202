import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { SIGNALS } from '#config/signal.ts';
import { COMMAND_TREE } from '#systemd/command-tree.ts';
import { nodeqos } from '../e2e/support/binary.ts';
import { lacking } from './support/tools.ts';

const tree = COMMAND_TREE;
const NAMES = tree.map(({ name }) => name);
/** Options whose value is neither a place on disk nor one of a few words: a shell cannot know it. */
const FREE_VALUES = [
  'add',
  'at',
  'context',
  'count',
  'duration',
  'enable-admission-plugins',
  'from-cluster',
  'group',
  'grow',
  'interval',
  'kernel',
  'kubelet',
  'kubelet-version',
  'listen',
  'memory-capacity',
  'min-watched',
  'namespace',
  'node-name',
  'page',
  'page-size',
  'placement',
  'prometheus',
  'prometheus-cluster',
  'remove',
  'reread',
  'scheduler-name',
  'selector',
  'stats',
  'throttling-factor',
  'timeout',
  'workload',
];

/** What each shell offers for a line whose last word is being written, in the order of their bytes. */
const LINES: Readonly<Record<string, readonly string[]>> = {
  'nodeqos re': ['record', 'replay', 'reset'],
  'nodeqos plan -o ': ['diff', 'json', 'sh', 'table', 'yaml'],
  'nodeqos plan --output ta': ['table'],
  'nodeqos apply --protection ': ['kubelet', 'safe'],
  'nodeqos rank --signal ': [...SIGNALS].sort(),
  'nodeqos rank --compat k': ['kubelet'],
  'nodeqos completion ': ['bash', 'fish', 'zsh'],
  'nodeqos run --dr': ['--dry-run'],
  'nodeqos reset --neu': ['--neutral'],
  'nodeqos replay no': ['node-a', 'nodes.json'],
  'nodeqos plan --kubelet-config no': ['node-a', 'nodes.json'],
  'nodeqos fake-tree --dir no': ['node-a'],
  'nodeqos plan --throttling-factor ': [],
};

/** A folder with a file and a folder to complete. */
let folder = '';
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'nodeqos-completion-'));
  mkdirSync(join(folder, 'node-a'));
  writeFileSync(join(folder, 'nodes.json'), '');
  mkdirSync(join(folder, '.functions'));
  writeFileSync(join(folder, '.functions/nodeqos.bash'), nodeqos(['completion', 'bash']).stdout);
  writeFileSync(join(folder, '.functions/_nodeqos'), nodeqos(['completion', 'zsh']).stdout);
  writeFileSync(join(folder, '.functions/nodeqos.fish'), nodeqos(['completion', 'fish']).stdout);
});
afterAll(() => {
  rmSync(folder, { recursive: true, force: true });
});

function offered(command: string, args: readonly string[]): readonly string[] {
  const said = spawnSync(command, args, {
    encoding: 'utf8',
    cwd: folder,
    env: { ...process.env, HOME: folder },
  });
  expect(said.stderr).toBe('');
  return said.stdout
    .split('\n')
    .map((line) => (line.split('\t', 1)[0] ?? '').replace(/\/$/, '').trim())
    .filter((word) => word !== '')
    .sort();
}

describe('the command tree', () => {
  it('classifies every option with a value as a path, a choice or known free text', () => {
    const free = new Set(
      tree
        .flatMap(({ options }) => options)
        .filter(({ value }) => value?.kind === 'text' && value.choices.length === 0)
        .map(({ name }) => name),
    );
    expect([...free].sort()).toEqual(FREE_VALUES);
  });

  it('lists every command, and every option of replay', () => {
    expect(NAMES).toEqual(
      'doctor check qos plan apply reset unmark rank run status top explain advise trial fleet record replay view preempt taints admit capture fake-tree demo completion'.split(
        ' ',
      ),
    );
    expect(tree.find(({ name }) => name === 'replay')).toMatchObject({
      arguments: [{ name: 'trace', kind: 'file' }],
      options: [
        { name: 'kubelet-config', value: { kind: 'file' } },
        { name: 'kubelet-config-dir', value: { kind: 'directory' } },
        { name: 'kubelet-version', value: { kind: 'text' } },
        { name: 'config', value: { kind: 'file' } },
        { name: 'profile', value: { choices: ['kubelet', 'protect'] } },
        { name: 'compare', value: { kind: 'file' } },
        { name: 'compat', value: { choices: ['nodeqos', 'kubelet'] }, default: 'nodeqos' },
        { name: 'node-name', value: { kind: 'text' } },
        { name: 'output', letter: 'o', value: { choices: ['table', 'jsonl'] }, default: 'table' },
      ],
    });
  });
});

describe.skipIf(lacking('completion in bash', { bash: 'bash' }))('bash completion', () => {
  /** As readline calls the function: the line in words, of which `=` is one. */
  const inBash = (line: string): readonly string[] => {
    const words = line.split(/ |(?==)|(?<==)/);
    const script = [
      'source .functions/nodeqos.bash',
      `COMP_WORDS=(${words.map((word) => `'${word}'`).join(' ')})`,
      'COMP_CWORD=$((${#COMP_WORDS[@]} - 1))',
      '_nodeqos',
      'printf "%s\\n" "${COMPREPLY[@]}"',
    ];
    return offered('bash', ['--norc', '-c', script.join('\n')]);
  };

  it.each(Object.entries(LINES))('completes %j', (line, words) => {
    expect(inBash(line)).toEqual(words);
  });

  it('completes a value after an equals sign', () => {
    expect(inBash('nodeqos plan --protection=')).toEqual(['kubelet', 'safe']);
    expect(inBash('nodeqos plan --protection=s')).toEqual(['safe']);
  });

  it('offers commands first, and options for a command that takes no argument', () => {
    expect(inBash('nodeqos ')).toEqual(['--help', '--version', '-h', ...NAMES].sort());
    expect(inBash('nodeqos demo ')).toEqual(['--dir', '--help', '--version', '-h']);
  });

  it.skipIf(lacking('looking through the completion for bash', { shellcheck: 'shellcheck' }))(
    'passes shellcheck',
    () => {
      expect(offered('shellcheck', ['-s', 'bash', '.functions/nodeqos.bash'])).toEqual([]);
    },
  );
});

describe.skipIf(lacking('completion in fish', { fish: 'fish' }))('fish completion', () => {
  const inFish = (line: string): readonly string[] =>
    offered('fish', ['--no-config', '-c', `source .functions/nodeqos.fish; complete -C '${line}'`]);

  it.each(Object.entries(LINES))('completes %j', (line, words) => {
    expect(inFish(line)).toEqual(words);
  });

  it("shows a command's summary", () => {
    const script = "source .functions/nodeqos.fish; complete -C 'nodeqos pl'";
    const said = spawnSync('fish', ['--no-config', '-c', script], { encoding: 'utf8', cwd: folder });
    expect(said.stdout).toBe('plan\tShow the cgroup values that would be written, without writing them\n');
  });
});

describe.skipIf(lacking('completion in zsh', { zsh: 'zsh' }))('zsh completion', () => {
  const script = resolve('test/package/zsh-offers.zsh');

  it.each(Object.entries(LINES))('completes %j', (line, words) => {
    expect(offered('zsh', ['-f', script, line])).toEqual(words);
  });

  it('completes a value after an equals sign', () => {
    expect(offered('zsh', ['-f', script, 'nodeqos plan --protection='])).toEqual(['kubelet', 'safe']);
  });
});
