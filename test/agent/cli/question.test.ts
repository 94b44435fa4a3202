import { describe, expect, it } from 'vitest';
import { runProgram } from '../../../agent/cli/program.ts';
import { nodeQuestion } from '../../../agent/cli/question.ts';
import { RecordingIo } from '../../fakes/program/recording-io.ts';

describe('nodeQuestion', () => {
  it('parses options into typed values', () => {
    const args = {
      root: '/node',
      config: 'n.yaml',
      memoryCapacity: '1Ki',
      pageSize: '16384',
      cgroupDriver: 'auto',
      throttlingFactor: '0.5',
      pods: 'api',
      stats: 'summary:s.json',
    } as const;
    expect(nodeQuestion(args)).toEqual({
      location: { root: '/node' },
      files: { nodeqos: 'n.yaml' },
      machine: { memoryCapacityBytes: 1024n, pageSizeBytes: 16_384 },
      policy: { throttlingFactor: 0.5 },
      pods: { source: 'api' },
      stats: { kind: 'summary', path: 's.json' },
    });
  });

  it('has no location offline', () => {
    expect(nodeQuestion({ root: '/node', offline: true }).location).toBeUndefined();
  });

  it.each([
    ['plan', '--throttling-factor'],
    ['top', '--count'],
    ['run', '--interval'],
  ])('%s names all invalid options in one line, before it opens the root', async (command, option) => {
    const io = new RecordingIo();
    expect(await runProgram([command, '--root', '/nowhere', '--page-size', '3', option, 'x'], io)).toBe(64);
    expect(io.stderr).toMatch(/^nodeqos: .*--page-size 3: .*\n$/);
    expect(io.stderr).toContain(`${option} x: `);
  });
});

describe('--help', () => {
  it.each([
    ['apply', '--offline'],
    ['run', '--offline'],
    ['taints', 'ROOT'],
    ['admit', 'ROOT'],
  ])('of %s does not mention %s', async (command, text) => {
    const io = new RecordingIo();
    await runProgram([command, '--help'], io);
    expect(io.stdout).toContain('--kubelet-config');
    expect(io.stdout).not.toContain(text);
  });
});
