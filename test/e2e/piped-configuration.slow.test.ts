// A pipe gives its text only once.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { FrozenRecords } from '#agent/act/eviction/frozen-records.ts';
import { argumentsFor, BURSTABLE_POD, nodeWithPods } from '#test/fakes/node/node-with-pods.ts';
import { RunningNodeqos } from '#test/fakes/program/running-nodeqos.ts';

const SETTINGS =
  'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\nmode: enforce\nstateDir: /var/lib/other\n';

/** Each runs the words after it with the option $OPTION, and with the text $TEXT in a pipe. */
const SHELL_LINES = {
  'a process substitution': 'exec "$@" "$OPTION" <(printf %s "$TEXT")',
  '/dev/stdin': 'exec "$@" "$OPTION" /dev/stdin < <(printf %s "$TEXT")',
  'standard input': 'exec "$@" "$OPTION" - < <(printf %s "$TEXT")',
};

describe.each([...Object.keys(SHELL_LINES), 'a named pipe'])('a configuration from %s', (kind) => {
  function pipedNode() {
    const node = nodeWithPods();
    const fifo = node.path('pipe');
    execFileSync('mkfifo', [fifo]);
    onTestFinished(() => {
      node.remove();
    });
    const start = (args: readonly string[], text = SETTINGS, option = '--config') => {
      const line = SHELL_LINES[kind];
      const command =
        line === undefined
          ? new RunningNodeqos([...args, option, fifo])
          : new RunningNodeqos(args, ['bash', '-c', line, 'bash'], { OPTION: option, TEXT: text });
      if (line === undefined) void writeFile(fifo, text);
      onTestFinished(async () => {
        await command.kill();
      });
      return command;
    };
    return { node, fifo, start, state: node.path('var/lib/other') };
  }

  it('is used by run, and lets reset find the journal', async () => {
    const { node, start, state } = pipedNode();
    const original = node.cgroups();
    const run = start(['run', '--once', ...argumentsFor(node)]);
    expect((await run.ended).code, run.stderr).toBe(0);
    expect(node.cgroups()).not.toEqual(original);
    expect([existsSync(`${state}/journal.jsonl`), existsSync(node.state)]).toEqual([true, false]);

    const reset = start(['reset', '--root', node.root]);
    expect((await reset.ended).code, reset.stderr).toBe(0);
    expect(node.cgroups()).toEqual(original);
  });

  it('supplies the state directory for thawing a pod, even if it has an error', async () => {
    const { node, start, state } = pipedNode();
    const pod = node.path(`sys/fs/cgroup/${BURSTABLE_POD}`);
    mkdirSync(state, { recursive: true });
    writeFileSync(`${pod}/cgroup.freeze`, '1\n');
    const inode = statSync(pod, { bigint: true }).ino;
    await new FrozenRecords(state, null).add({ cgroup: BURSTABLE_POD, inode });

    const run = start(['run', '--once', ...argumentsFor(node)], `${SETTINGS}bogus: 1\n`);
    expect((await run.ended).code).toBe(78);
    expect(run.stderr).toContain('bogus');
    expect(readFileSync(`${pod}/cgroup.freeze`, 'utf8').trim()).toBe('0');
  });

  it.each(['--config', '--kubelet-config', '--node'])('outlasts a reload, as %s', async (option) => {
    const { node, fifo, start } = pipedNode();
    const log = node.path('audit.jsonl');
    const text = {
      '--config': SETTINGS,
      '--kubelet-config': node.read('var/lib/kubelet/config.yaml'),
      '--node': 'kind: Node\nmetadata: {name: mill-1}\n',
    }[option];
    const agent = start(['run', '--listen', 'none', '--audit-log', log, ...argumentsFor(node)], text, option);
    const reloads = () =>
      readFileSync(log, 'utf8')
        .split('\n')
        .slice(0, -1)
        .map((line) => JSON.parse(line))
        .filter((record) => record.kind === 'reload');
    const reload = async (count: number) => {
      agent.child.kill('SIGHUP');
      await agent.until(() => existsSync(log) && reloads().length >= count, 'a reload');
    };
    await agent.says('starts (');
    await reload(1);
    rmSync(fifo);
    await reload(2);
    expect(reloads()).toMatchObject([
      { ok: true, changes: [] },
      { ok: true, changes: [] },
    ]);
    expect(await agent.kill('SIGTERM')).toEqual({ code: 0, signal: null });
  });
});
