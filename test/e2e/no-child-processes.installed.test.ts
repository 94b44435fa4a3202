import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { fixtureNode } from '../fakes/node/fixture-node.ts';
import { lacking } from '../package/support/tools.ts';
import { BINARY } from './support/binary.ts';

const node = fixtureNode();
afterAll(() => {
  node.remove();
});

describe.skipIf(lacking('which programs nodeqos starts', { strace: 'strace' }))(
  'on the real root, where host facts are collected',
  () => {
    it.each([
      ['status', []],
      ['capture', [node.path('node.tar.gz')]],
      ['run', ['--once']],
    ])('%s runs no other program', (command, options) => {
      const config = node.write(
        'own.yaml',
        `apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\nlisten: none\nstateDir: ${node.state}\n`,
      );
      const inputs = [
        '--cgroup-root',
        node.mount,
        '--config',
        config,
        '--pods',
        'test/fixtures/node/pods.yaml',
      ];
      const log = node.path(`${command}.strace`);
      const strace = ['-f', '-o', log, '-e', 'trace=execve,execveat,openat'];
      const run = spawnSync('strace', [...strace, process.execPath, BINARY, command, ...options, ...inputs], {
        encoding: 'utf8',
        env: { PATH: process.env['PATH'] },
      });
      expect(run.status, run.stderr).toBe(0);
      const calls = readFileSync(log, 'utf8');
      expect(calls).toContain('/systeminformation-');
      expect(calls.match(/execve(?:at)?\([^,]*/g)).toEqual([`execve("${process.execPath}"`]);
    });
  },
);
