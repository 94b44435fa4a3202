import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Io } from '#agent/io.ts';
import { runProgram } from '#agent/program.ts';
import type { NodeFolder } from '#test/fakes/node/node-folder.ts';
import { nodeUnderPressure } from '#test/fakes/node/node-under-pressure.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

let node: NodeFolder;

beforeAll(() => {
  node = nodeUnderPressure();
});

afterAll(() => {
  node.remove();
});

/** A recording Io that calls itself a terminal. */
interface Terminal extends Io {
  readonly recording: RecordingIo;
}

function terminal(rows: number, term: string): Terminal {
  const recording = new RecordingIo();
  return {
    recording,
    isTerminal: true,
    columns: 100,
    rows,
    env: { TERM: term },
    signal: recording.signal,
    out: (text) => {
      recording.out(text);
    },
    err: (text) => {
      recording.err(text);
    },
    warn: (message) => {
      recording.warn(message);
    },
  };
}

async function top(io: Io, ...args: readonly string[]): Promise<number> {
  return runProgram(['top', '--root', node.root, '--listen', 'none', '--interval', '100ms', ...args], io);
}

describe('top', () => {
  it('prints one NodeStatus per line in a pipe', async () => {
    const io = new RecordingIo();
    expect(await top(io, '--count', '2')).toBe(0);
    const lines = io.stdout.trimEnd().split('\n');
    expect(lines).toHaveLength(2);
    for (const line of lines) {
      expect(JSON.parse(line)).toMatchObject({
        apiVersion: 'nodeqos.dev/v1alpha1',
        kind: 'NodeStatus',
        conditions: ['MemoryPressure'],
        agent: null,
      });
    }
  });

  it('warns that it streams JSON without a terminal, unless -o jsonl was given', async () => {
    const warningsOf = async (...args: readonly string[]) => {
      const io = Object.assign(new RecordingIo(), { signal: AbortSignal.abort() });
      await top(io, ...args);
      return io.warnings.join();
    };
    expect(await warningsOf()).toContain('there is no terminal');
    expect(await warningsOf('-o', 'jsonl')).not.toContain('terminal');
  });

  it("draws on the terminal's alternate screen, and leaves it on exit", async () => {
    const io = terminal(50, 'xterm');
    expect(await top(io, '--count', '2')).toBe(0);
    const { stdout } = io.recording;
    expect(stdout.startsWith('\u001b[?1049h\u001b[?25l\u001b[2J')).toBe(true);
    // The second refresh sends no row that is unchanged.
    expect(stdout.match(/NEXT IN LINE .{0,30}shop\/cache/g)).toHaveLength(1);
    expect(stdout.endsWith('\u001b[?25h\u001b[?1049l')).toBe(true);
    expect(io.recording.warnings).toEqual([]);
  });

  it.each([
    [4, 4],
    [0, 24],
  ])('on a terminal that reports %i rows, draws %i rows', async (reported, drawn) => {
    const io = terminal(reported, 'xterm');
    expect(await top(io, '--count', '1')).toBe(0);
    expect(io.recording.stdout.match(/\[\d+;1H/g)).toHaveLength(drawn);
  });

  it.each([
    ['on a terminal that cannot move its cursor', terminal(50, 'dumb'), []],
    ['with -o table in a pipe', new RecordingIo(), ['-o', 'table']],
  ] as const)('prints one table below the other %s', async (_, io, args) => {
    expect(await top(io, '--count', '2', ...args)).toBe(0);
    const { stdout } = 'recording' in io ? io.recording : io;
    expect(stdout).not.toContain('\u001b');
    expect(stdout.match(/^Conditions: MemoryPressure$/gm)).toHaveLength(2);
  });

  it('exits cleanly on a signal', async () => {
    const io = terminal(50, 'xterm');
    const status = top(io);
    await expect.poll(() => io.recording.stdout).toContain('NEXT IN LINE');
    io.recording.stop.abort();
    expect(await status).toBe(0);
    expect(io.recording.stdout.endsWith('\u001b[?25h\u001b[?1049l')).toBe(true);
  });

  it('reports a later refresh that fails, and continues', async () => {
    const broken = nodeUnderPressure();
    try {
      const io = new RecordingIo();
      const looks = runProgram(
        ['top', '--root', broken.root, '--listen', 'none', '--interval', '400ms', '--count', '2'],
        io,
      );
      while (io.stdout === '') await new Promise((resolve) => setTimeout(resolve, 10));
      broken.write({ 'var/lib/kubelet/config.yaml': 'kind: [\n' });
      expect(await looks).toBe(0);
      expect(io.stdout.trimEnd().split('\n')).toHaveLength(1);
      expect(io.warnings.some((sentence) => sentence.includes('config.yaml'))).toBe(true);
    } finally {
      broken.remove();
    }
  });

  it.each([
    [['--interval', '99ms'], '--interval 99ms: give a duration from 100ms to 1h, such as 1s'],
    [['--interval', '2h'], '--interval 2h: give a duration from 100ms to 1h, such as 1s'],
    [
      ['--interval', 'soon'],
      '--interval soon: "soon" is not a duration; write a number with its unit, such as 30s or 1m30s',
    ],
    [['--count', '0'], '--count 0: give a whole number from 1'],
  ])('refuses %j', async (args, sentence) => {
    const io = new RecordingIo();
    expect(await runProgram(['top', '--root', node.root, ...args], io)).toBe(64);
    expect(io.stderr).toBe(`nodeqos: ${sentence}\n`);
  });

  it('fails if the first refresh fails', async () => {
    const io = new RecordingIo();
    expect(await runProgram(['top', '--root', '/nowhere/at/all'], io)).toBe(66);
    expect(io.stdout).toBe('');
  });
});
