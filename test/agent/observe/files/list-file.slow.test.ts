import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { readListFile } from '#agent/observe/files/list-file.ts';
import { readPods } from '#agent/observe/pods/pod-files.ts';
import { readSnapshot } from '#agent/tools/whatif/read/read-snapshot.ts';
import { JsonListScanner } from '#config/text/json-list.ts';

const folder = mkdtempSync(join(tmpdir(), 'nodeqos-list-'));
afterAll(() => {
  rmSync(folder, { recursive: true });
});

const names = Array.from({ length: 65 }, (_, index) => `pod-${index}`);
const note = `"]},ä\\${'x'.repeat(1 << 20)}`;
const items = names.map((name) =>
  JSON.stringify({
    kind: 'Pod',
    metadata: { name, annotations: { note } },
    spec: { containers: [{ name: 'c' }] },
  }),
);

function listEndingWith(end: string): string {
  const path = join(folder, 'list.json');
  writeFileSync(path, `{"apiVersion": "v1", "items": [${items.join(',\n')}${end}`);
  return path;
}

describe('a JSON List of more than 64 MB', () => {
  it('yields all its pods, both as a pod list and as a snapshot', () => {
    const path = listEndingWith('], "kind": "List"}');
    expect(readPods(path).pods.map(({ name }) => name)).toEqual(names);
    expect(readSnapshot([path]).snapshot.pods).toHaveLength(names.length);
  });

  it('is never read into one string, and is rejected if it changes between two items', () => {
    const path = listEndingWith('], "kind": "List"}');
    const list = readListFile(path);
    expect(list.text).toBe('{"apiVersion": "v1", "items": [], "kind": "List"}');
    appendFileSync(path, '\n');
    expect(() => [...(list.items ?? [])]).toThrow('it changed while it was read');
  });

  it.each(['', '], "kind": "Li', ',], "kind": "List"}'])('is refused when it ends with %j', (end) => {
    expect(() => readPods(listEndingWith(end))).toThrow('is not valid JSON after byte');
  });

  it('is scanned with the same result wherever a chunk boundary falls', () => {
    const text = JSON.stringify([{ a: '\\"]', b: ['\\', ''] }, ']']).slice(1);
    for (let at = 1; at < text.length; at += 1) {
      const scanner = new JsonListScanner(0, Infinity);
      expect([scanner.scan(text.slice(0, at)), scanner.scan(text.slice(at)), scanner.cuts]).toEqual([
        'open',
        'closed',
        [text.length - 1],
      ]);
    }
  });
});
