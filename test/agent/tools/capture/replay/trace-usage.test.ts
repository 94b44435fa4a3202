import { expect, it } from 'vitest';
import { traceLine } from '#agent/report/trace/trace-line.ts';
import { readUsage, splitOffUsage } from '#agent/tools/capture/replay/trace-usage.ts';
import { parseJson } from '#config/text/document.ts';
import { asRecord } from '#config/text/plain-value.ts';

const usage = new Map([
  [
    'uid-1',
    {
      memoryWorkingSetBytes: 999_999_999_999_999n,
      inodes: 0n,
      volumeBytes: new Map([['cache', 5n]]),
      containerStorage: new Map([['app', { rootfsBytes: 1n, logsBytes: 20n }]]),
      containerMemoryBytes: new Map([['app', 7n]]),
    },
  ],
  ['uid-2', {}],
]);
const line = traceLine(
  { atMs: 1, readings: new Map(), pods: [], usage, layout: 'single' },
  undefined,
).text.trim();

it('splits the usage off a recorded line', () => {
  expect(new Map(splitOffUsage(line)?.usage)).toEqual(usage);
});

it('splitting off the usage gives the same result as parsing the whole line, or is skipped, whichever character is damaged', () => {
  const damaged = Array.from({ length: line.length + 1 }, (_, at) =>
    ['', '0', '9', '-', '.', 'e', '"', '\\', '{', '}', '[', ',', ':', ' ', '\n'].flatMap((text) =>
      [0, 1].map((removed) => `${line.slice(0, at)}${text}${line.slice(at + removed)}`),
    ),
  ).flat();
  const accepted = damaged.filter((text) => splitOffUsage(text) !== undefined);
  expect(accepted.length).toBeGreaterThan(line.length);
  for (const text of accepted) {
    const [whole, split] = [asRecord(parseJson(text)), splitOffUsage(text)];
    expect(split?.rest, text).toEqual({ ...whole, usage: null });
    expect(new Map(split?.usage), text).toEqual(readUsage(whole?.['usage']));
  }
});
