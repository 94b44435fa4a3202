import { describe, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import { BuiltNode, runningPod } from '#test/fakes/node/built-node.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

const memory = (value?: string) => ({ 'memory.available': value });

/** A final `--root` gets a node of 16Gi. */
async function check(soft: string | undefined, hard: string, ...argv: readonly string[]) {
  const node = await BuiltNode.of({
    pods: [runningPod('web', '100Mi')],
    usage: {},
    kubelet: {
      mergeDefaultEvictionSettings: true,
      evictionHard: memory(hard),
      evictionSoft: memory(soft),
      evictionSoftGracePeriod: memory(soft && '64s'),
    },
  });
  const root = argv.at(-1) === '--root' ? [node.root] : [];
  const io = new RecordingIo();
  await runProgram(['check', node.scratch.path('kubelet.json'), '-o', 'json', ...argv, ...root], io);
  return JSON.parse(io.stdout) as { warnings: unknown[] };
}

describe("check, with a kubelet's soft threshold", () => {
  const PROTECT = ['--profile', 'protect'];

  it.each([
    ['1536Mi', '1Gi', [], 'leaks slower than about 8Mi/s'],
    ['12.5%', '1Gi', ['--root'], 'leaks slower than about 16Mi/s'],
    ['10%', '5%', [], 'slow leaks'],
    ['10%', '0%', [], 'slow leaks'],
    ['12.5%', '1Gi', [], 'slow leaks on nodes with more than 8Gi of memory'],
    ['1Gi', '6.25%', [], 'slow leaks on nodes with less than 16Gi of memory'],
  ])(
    'warns that a soft %s above a hard %s (options %j) triggers first for %s',
    async (soft, hard, argv, leaks) => {
      expect((await check(soft, hard, ...PROTECT, ...argv)).warnings).toContainEqual({
        file: expect.stringContaining('kubelet.json') as string,
        line: 1,
        column: expect.any(Number) as number,
        path: 'evictionSoft',
        message: expect.stringContaining(`comes first for ${leaks},`) as string,
      });
    },
  );

  it.each([
    ['1Gi', '1Gi', PROTECT],
    ['5%', '10%', PROTECT],
    ['5%', '1Gi', [...PROTECT, '--root']],
    ['2Gi', '1Gi', ['--profile', 'kubelet']],
  ])('does not warn about a soft %s and a hard %s with the options %j', async (soft, hard, argv) => {
    expect(JSON.stringify(await check(soft, hard, ...argv))).not.toContain('comes first');
  });

  it('gives no warning once the soft threshold is removed', async () => {
    expect(await check(undefined, '1Gi', ...PROTECT)).toMatchObject({ valid: true, warnings: [] });
  });
});
