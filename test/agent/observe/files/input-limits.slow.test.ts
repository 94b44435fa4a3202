import { mkdirSync, rmSync, symlinkSync, truncateSync } from 'node:fs';
import { dirname } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import { fixtureNode } from '#test/fakes/node/fixture-node.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

const node = fixtureNode();
afterAll(() => {
  node.remove();
});

const sparse = node.write('sparse', '{"items":[');
truncateSync(sparse, 10e9);
const TOO_LARGE = /is too large or does not end|line is longer than|EFBIG/;
const TOO_DEEP = /nested more than 500 levels/;
const INPUTS = [
  [sparse, TOO_LARGE],
  ['/dev/zero', TOO_LARGE],
  [node.write('deep.json', `${'['.repeat(1e6)}${']'.repeat(1e6)}\n`), TOO_DEEP],
  [node.write('deep.yaml', `${'{a: '.repeat(1e6)}${'}'.repeat(1e6)}\n`), TOO_DEEP],
] as const;

async function refusal(line: string): Promise<string> {
  const io = new RecordingIo();
  const status = await runProgram(line.replaceAll('NODE', node.root).split(' '), io);
  expect([65, 74, 78], io.stderr).toContain(status);
  return io.stderr;
}

describe('input that is 10 GB, endless, or nested a million levels deep', () => {
  it.each([
    'plan --root NODE --pods INPUT',
    'plan --root NODE --node INPUT',
    'plan --root NODE --config INPUT',
    'plan --root NODE --kubelet-config INPUT',
    'rank --root NODE --stats summary:INPUT',
    'preempt --snapshot INPUT --pod a/b',
    'replay INPUT --kubelet-config test/fixtures/node/kubelet.yaml',
  ])('is refused with its reason by %s', async (line) => {
    for (const [input, reason] of INPUTS) expect(await refusal(line.replace('INPUT', input))).toMatch(reason);
  });

  it.each(['etc/nodeqos/nodeqos.yaml.d/a.yaml', 'var/lib/nodeqos/lock'])(
    'is refused as the file %s under a root',
    async (name) => {
      mkdirSync(dirname(node.path(name)), { recursive: true });
      symlinkSync(sparse, node.path(name));
      expect(await refusal('apply --root NODE')).toMatch(TOO_LARGE);
      rmSync(node.path(name));
    },
  );
});
