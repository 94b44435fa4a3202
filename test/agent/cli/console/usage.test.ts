import { describe, expect, it } from 'vitest';
import { run } from '#test/fakes/program/run-command.ts';

describe('a command line that is invalid', () => {
  it.each<[string, string[], string]>([
    ['no command', [], 'a command is missing; see nodeqos --help'],
    ['options alone', ['--offline'], 'a command is missing; see nodeqos --help'],
    [
      'a misspelt --version',
      ['--verison'],
      'unknown option --verison (did you mean --version?); see nodeqos --help',
    ],
    ['an unknown command', ['xyzzy'], 'unknown command xyzzy; see nodeqos --help'],
    [
      'a misspelt command',
      ['plna', '--offline'],
      'unknown command plna (did you mean plan?); see nodeqos --help',
    ],
    [
      'a value for a switch',
      ['plan', '--check=foo'],
      '--check takes only true or false, but "foo" was given',
    ],
    [
      'an empty value for a switch',
      ['plan', '--offline='],
      '--offline takes only true or false, but "" was given',
    ],
    ['an empty root', ['plan', '--root', ''], '--root is empty; give a value or leave it out'],
    ['an empty node name', ['plan', '--node-name='], '--node-name is empty; give a value or leave it out'],
    ['an empty argument', ['explain', ''], 'pod is empty; give a value'],
  ])('%s: exits 64 with a one-sentence error', async (_what, argv, sentence) => {
    expect(await run(...argv)).toEqual({
      status: 64,
      stdout: '',
      stderr: `nodeqos: ${sentence}\n`,
      warnings: [],
    });
  });

  it.each([
    ['plan --foo', 'unknown option --foo'],
    ['plan --pod pods.yaml', 'unknown option --pod (did you mean --pods?)'],
    ['plan --throtling-factor=0.9', 'unknown option --throtling-factor (did you mean --throttling-factor?)'],
    ['plan -offline', 'unknown option -offline (did you mean --offline?)'],
    ['plan —offline', 'unknown option —offline (did you mean --offline?)'],
    ['rank -ojson -A', 'unknown options -ojson (did you mean -o json?), -A'],
    ['taints --nod n.json', 'unknown option --nod (did you mean --node?)'],
    ['plan --pods.foo 1', 'unknown option --pods.foo'],
    ['plan worker-3', 'unexpected argument worker-3 (did you mean --from-cluster worker-3?)'],
    ['qos examples/pods', 'unexpected argument examples/pods (did you mean --pods examples/pods?)'],
    ['plan node.tar.gz', 'unexpected argument node.tar.gz (did you mean --root node.tar.gz?)'],
    ['rank shop/web', 'unexpected argument shop/web'],
    ['qos pods.json', 'unexpected argument pods.json (did you mean --pods pods.json?)'],
    ['demo extra', 'unexpected argument extra'],
    ['plan -o xml', '--output xml: give one of table, json, yaml, diff, sh'],
    [
      'plan --reservation-policy tiered',
      '--reservation-policy tiered (did you mean TieredReservation?): give one of None, TieredReservation, Soft',
    ],
    ['plan --protection \u001b[31m', '--protection \\u001b[31m: give one of kubelet, safe'],
    ['plan --output', '--output needs a value'],
    ['plan --pods --', '--pods needs a value'],
    ['fake-tree', 'missing: --dir'],
    ['explain', 'an argument is missing: nodeqos explain <pod>'],
  ])("%j: names the mistake once, and points to the command's help", async (line, problem) => {
    const [command = '', ...args] = line.split(' ');
    const { status, stderr } = await run(command, ...args);
    expect([status, stderr]).toEqual([64, `nodeqos: ${problem}; see nodeqos ${command} --help\n`]);
  });

  it('uses the last value of an option that is given twice', async () => {
    const { stderr } = await run('check', '--root', '/nowhere', '--root', '/elsewhere');
    expect(stderr).toContain('/elsewhere');
    expect(stderr).not.toContain('/nowhere');
    const output = await run(
      'replay',
      'none.jsonl',
      '-o',
      'table',
      '--output',
      'jsonl',
      '--node-name',
      '',
      '--node-name',
      'n',
    );
    expect(output.stderr).toBe('nodeqos: none.jsonl: there is no such file; check the path\n');
  });
});
