import { readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { describe, expect, it, onTestFinished } from 'vitest';
import { wrapLines } from '#agent/cli/console/wrap.ts';
import type { Io } from '#agent/io.ts';
import { runProgram } from '#agent/program.ts';
import { demoCommand } from '#agent/tools/demo/command.ts';
import { traceSource } from '#agent/tools/page/trace-source.ts';
import { nodeParams } from '#agent/tools/shared/options.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';
import { run } from '#test/fakes/program/run-command.ts';

const nothing = {} as never;

/** Folders of demos of this process: others may tell theirs at the same time. */
function leftovers(stdout: string): string[] {
  const [, folder = ''] = /NODE=\S+\/(nodeqos-demo-[^/]+)\/node/.exec(stdout) ?? [];
  expect(folder).not.toBe('');
  return ['/dev/shm', tmpdir()].flatMap((place) => readdirSync(place)).filter((name) => name === folder);
}

describe('the demo', () => {
  it('prints all seven scenes within 100 columns, and cleans up', async () => {
    const io = new RecordingIo();
    expect(await runProgram(['demo'], io)).toBe(0);
    const titles = [...io.stdout.matchAll(/^(\d+)\. .*\n-+$/gm)].map(([, number]) => number);
    expect(titles).toEqual(['1', '2', '3', '4', '5', '6', '7']);
    const lines = `${io.stdout}${io.stderr}`.split('\n');
    expect(lines.filter((line) => line.length > 100 && !line.includes('NODE='))).toEqual([]);
    expect(lines.length).toBeLessThan(140);
    expect(leftovers(io.stdout)).toEqual([]);
  });

  it('keeps the fake node with --dir, also on a second run, and ends with a command that shows it', async () => {
    const place = new TempFolder();
    onTestFinished(() => {
      place.remove();
    });
    await run('demo', '--dir', place.path('node'));
    const { stdout } = await run('demo', '--dir', place.path('node'));
    expect(stdout).toContain('15 of the 16 pods are still running');
    const [, ...argv] = /nodeqos top .*/.exec(stdout)?.[0].split(' ') ?? [];
    const top = await run(...argv, '--count', '1');
    expect([top.status, top.stdout]).toEqual([0, expect.stringContaining('team-lab/notebook-alice')]);
    const [, trace = '', kubelet] = /view (\S+) \\\s+--kubelet-config (\S+)/.exec(stdout) ?? [];
    const params = nodeParams({ kubeletConfig: kubelet });
    const page = await (await traceSource(trace, params, new RecordingIo(), () => undefined)).snapshot();
    expect(page?.memory.length).toBeGreaterThan(20);
    expect(page?.overview.next).toMatchObject({
      pod: 'shop/recommender-0',
      when: 'now: allocatableMemory.available is below its hard threshold of 400Mi',
    });
  });

  it("shows in each scene what that scene's introduction announces", async () => {
    const io = new RecordingIo();
    await runProgram(['demo'], io);
    const [, ...scenes] = io.stdout.split(/^\d\. /m).map((scene) => scene.replaceAll(/\s+/g, ' '));
    expect(scenes).toEqual(
      [
        /simulated kernel .* protection: safe.* memory\.low of shop\/postgres-0.* Protection: holds.* Giving up page cache: ops\/backup \(tar\) [^;]* streaming through files The database has kept 800Mi of its 800Mi/,
        /kind: KubeletConfiguration .* BestEffort build high .* Burstable catalog low 0 -> 256Mi .* 256Mi \+ 0\.9 × \(1Gi − 256Mi\) .* Guaranteed postgres min 0 -> 1Gi/,
        /written shop\/postgres-0 postgres memory\.min 0 -> 1Gi .* values written/,
        /PRIORITY .* 1\. team-lab\/notebook-alice .* shop\/recommender-0 /,
        /evicting shop\/recommender-0: .* first to be evicted.* evicted shop\/recommender-0: .* 15 of the 16 pods are still running/,
        /shop\/recommender-0 was evicted What happened .* over its request .* Find out why its memory grew/,
        / [1-9]\d* values restored/,
      ].map((shown): unknown => expect.stringMatching(shown)),
    );
  });

  it('stops before the next scene and cleans up when interrupted', async () => {
    const io = new RecordingIo();
    const command = demoCommand(async (argv, inner: Io) => {
      const status = await runProgram(argv, inner);
      if (argv[0] === 'explain') io.stop.abort('SIGINT');
      return status;
    });
    expect(await command.run(nothing, io)).toBe(1);
    expect(io.stdout).toContain('\n6. ');
    expect(io.stdout).not.toContain('\n7. ');
    expect(io.stderr).toContain('Stopped. The fake node is gone.');
    expect(leftovers(io.stdout)).toEqual([]);
  });

  it('cleans up and says where it ended if a command fails', async () => {
    const io = new RecordingIo();
    const command = demoCommand((argv, inner) =>
      argv[0] === 'explain' ? Promise.resolve(74) : runProgram(argv, inner),
    );
    await expect(command.run(nothing, io)).rejects.toThrow(
      /^the demo ended at "nodeqos explain .*", which gave status 74$/,
    );
    expect(leftovers(io.stdout)).toEqual([]);
  });
});

describe('folding a line to 20 columns', () => {
  const cases: readonly [string, string, string][] = [
    ['leaves a line that fits unchanged', 'a b  c\n', 'a b  c\n'],
    ['leaves a line of exactly that width unchanged', 'x'.repeat(20), 'x'.repeat(20)],
    [
      'indents the continuation by two spaces',
      'one two three four five six',
      'one two three four\n  five six',
    ],
    ["keeps the line's own indent", '    one two three four five', '    one two three\n      four five'],
    [
      'continues a row of columns under its last column',
      'name  4  floor of one two three',
      'name  4  floor of\n         one two\n         three',
    ],
    [
      'indents by two spaces if the last column is far to the right',
      'a word and another  b c d',
      'a word and another\n  b c d',
    ],
    ['does not break a single long word', 'x'.repeat(30), 'x'.repeat(30)],
    ['breaks after a long word', `${'x'.repeat(30)} y`, `${'x'.repeat(30)}\n  y`],
  ];
  it.each(cases)('%s', (_, line, expected) => {
    expect(wrapLines(line, 20)).toBe(expected);
  });
});
