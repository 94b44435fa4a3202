import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type TraceLines, traceLines } from '#agent/tools/capture/replay/trace-file.ts';

let folder: string;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'nodeqos-trace-'));
});

afterAll(() => {
  rmSync(folder, { recursive: true, force: true });
});

async function allOf(parts: AsyncIterable<TraceLines>): Promise<readonly TraceLines[]> {
  const all: TraceLines[] = [];
  for await (const part of parts) all.push(part);
  return all;
}

async function partsOf(text: string | Buffer): Promise<readonly TraceLines[]> {
  const file = join(folder, 'trace.jsonl');
  writeFileSync(file, text);
  return allOf(traceLines(file));
}

describe('a trace', () => {
  it.each<[string, string, readonly string[], boolean]>([
    ['that is empty has no lines', '', [], false],
    ['of two lines is read as two lines', 'a\nb\n', ['a', 'b'], false],
    ['whose last line has no line break is marked as torn', 'a\nb', ['a', 'b'], true],
    ['of one line without a line break is marked as torn', 'a', ['a'], true],
    ['keeps its empty lines', '\n\na\n', ['', '', 'a'], false],
    ['keeps multi-byte characters intact', 'ä\n…\n', ['ä', '…'], false],
    [
      'with lines longer than a chunk is read whole',
      `${'x'.repeat(600_000)}\nb\n${'…'.repeat(399_999)}`,
      ['x'.repeat(600_000), 'b', '…'.repeat(399_999)],
      true,
    ],
  ])('%s', async (_, text, lines, isTorn) => {
    const parts = await partsOf(text);
    expect(parts.flatMap((part) => part.lines)).toEqual(lines);
    expect(parts.at(-1)?.isUnterminated ?? false).toBe(isTorn);
  });

  it('is read in chunks that have their first line number and the bytes read so far', async () => {
    const line = `${'x'.repeat(999)}\n`;
    const parts = await partsOf(line.repeat(600));
    let number = 1;
    let bytes = 0;
    for (const part of parts) {
      expect(part.firstNumber).toBe(number);
      expect(part.bytesRead).toBeGreaterThan(bytes);
      expect(part.totalBytes).toBe(600_000);
      number += part.lines.length;
      bytes = part.bytesRead;
    }
    expect([number, bytes, parts.length > 1]).toEqual([601, 600_000, true]);
  });

  it('with a million blank lines in a row is refused', async () => {
    await expect(partsOf('\n'.repeat(2e6))).rejects.toThrow('a million blank lines in a row');
  });

  it('from /dev/null yields no lines', async () => {
    // What is no regular file and can be read to its end without anybody at the other one.
    expect(await allOf(traceLines('/dev/null'))).toEqual([]);
  });
});

describe('a trace is refused', () => {
  const refusal = async (file: string): Promise<unknown> => {
    try {
      await allOf(traceLines(file));
      return 'it was read';
    } catch (error) {
      return error;
    }
  };

  it.each<[string, () => string, number, string]>([
    ['if it is missing', () => join(folder, 'none'), 66, 'there is no such file; check the path'],
    [
      'if it is a directory',
      () => folder,
      66,
      'this is a directory; give a trace, as nodeqos record writes it',
    ],
    [
      'if part of its path is not a directory',
      () => '/dev/null/x',
      66,
      'there is no such file; a part of the path is not a directory',
    ],
  ])('%s', async (_, file, status, message) => {
    expect(await refusal(file())).toMatchObject({ status, message: `${file()}: ${message}` });
  });

  it('if a line never ends', async () => {
    expect(await refusal('/dev/zero')).toMatchObject({
      status: 65,
      message:
        '/dev/zero:1: the line is longer than 128 MB, so it cannot be an observation; a trace has one per line',
    });
  });
});
