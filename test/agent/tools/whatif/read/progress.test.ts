import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { readSnapshotTexts, snapshotFiles } from '#agent/tools/whatif/read/read-snapshot.ts';
import { IS_FULL } from '#test/tools/sizes.ts';

const directory = mkdtempSync(join(tmpdir(), 'nodeqos-progress-'));

afterAll(() => {
  rmSync(directory, { recursive: true });
});

/** Nodes of a mebibyte each, as JSON. */
function nodes(count: number, prefix = 'n'): readonly string[] {
  return Array.from({ length: count }, (_, index) =>
    JSON.stringify({
      apiVersion: 'v1',
      kind: 'Node',
      metadata: { name: `${prefix}${index}` },
      x: 'x'.repeat(1 << 20),
    }),
  );
}

function jsonList(items: readonly string[]): string {
  return `{"kind":"List","items":[${items.join(',')}]}`;
}

function percentsOf(...texts: readonly string[]): readonly number[] {
  const paths = texts.map((text, index) => {
    writeFileSync(join(directory, `${index}`), text);
    return join(directory, `${index}`);
  });
  const percents: number[] = [];
  readSnapshotTexts(snapshotFiles(paths, (done) => percents.push(Math.round(done * 100))));
  return percents;
}

it("weights progress by the sizes of a snapshot's files", () => {
  expect(percentsOf(jsonList(nodes(2)), jsonList(nodes(3, 'm')))).toEqual([20, 40, 60, 80, 100]);
});

it.runIf(IS_FULL)('reports progress through a YAML list', () => {
  expect(percentsOf(`kind: List\nitems:\n- ${nodes(5).join('\n- ')}\n`)).toEqual([0, 20, 40, 60, 80, 100]);
});

it.runIf(IS_FULL)(
  'never moves backwards across the two passes over a list that is streamed from disk',
  () => {
    const percents = percentsOf(jsonList(nodes(65)));
    expect(percents).toEqual(percents.toSorted((a, b) => a - b));
    expect([percents[0], percents.at(-1)]).toEqual([0, 100]);
  },
);
