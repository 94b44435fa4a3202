import fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseMounts } from '#agent/observe/node/cgroup2.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import { flatKeyedValue, parseFlatKeyed, parsePressure, parseProcs } from '#cgroup/tree/parse.ts';

// No library reads these files, so each is printed as the kernel does and read back.

const counter = fc.oneof(fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }), fc.nat().map(BigInt));
/** As in memory.stat, where one key begins or ends another. */
const key = fc
  .array(fc.constantFrom('file', 'active', 'in', '_'), { minLength: 1, maxLength: 3 })
  .map((parts) => parts.join(''));

it('a flat keyed file gives each key its own value, read whole or by key, and no value for a missing key', () => {
  const entries = fc.uniqueArray(fc.tuple(key, counter), { selector: ([name]) => name });
  fc.assert(
    fc.property(entries, key, fc.constantFrom('\n', ''), (lines, asked, end) => {
      const text = lines.map(([name, count]) => `${name} ${count}`).join('\n') + end;
      const expected = new Map(lines);
      expect(parseFlatKeyed(text)).toEqual(expected);
      for (const name of [asked, ...expected.keys()])
        expect(flatKeyedValue(text, name)).toBe(expected.get(name));
    }),
    { numRuns: 500 },
  );
});

it('a limit is digits or max with at most one newline, exact at any length, and anything else is unknown', () => {
  const digits = fc.string({ unit: fc.constantFrom(...'0123456789'.split('')), maxLength: 20, size: 'max' });
  const other = fc.constantFrom('', '', '', '\n', 'max', ' ', '-', '/', ':');
  fc.assert(
    fc.property(fc.array(fc.oneof(digits, other), { maxLength: 3 }), (parts) => {
      const text = parts.join('');
      const stated = /^(\d+|max)\n?$/.exec(text)?.[1];
      expect(parseLimit(text)).toBe(stated === undefined || stated === 'max' ? stated : BigInt(stated));
    }),
    { numRuns: 1000 },
  );
});

it('cgroup.procs gives each PID once and in order, and never the 0 of another namespace', () => {
  fc.assert(
    fc.property(fc.array(fc.oneof(fc.nat(12), fc.nat(2 ** 22))), (pids) => {
      const expected = [...Uint32Array.from(new Set(pids)).sort()].filter((pid) => pid !== 0);
      expect(parseProcs(pids.map((pid) => `${pid}\n`).join(''))).toEqual(expected);
    }),
  );
});

it('parsing a pressure file returns exactly the lines that it contains', () => {
  const percent = fc.nat(10_000).map((hundredths) => hundredths / 100);
  const line = fc.record({ avg10: percent, avg60: percent, avg300: percent, totalUs: counter });
  fc.assert(
    fc.property(fc.record({ some: line, full: line }, { requiredKeys: [] }), (file) => {
      const lines = Object.entries(file).map(
        ([kind, { avg10, avg60, avg300, totalUs }]) =>
          `${kind} avg10=${avg10.toFixed(2)} avg60=${avg60.toFixed(2)} avg300=${avg300.toFixed(2)} total=${totalUs}\n`,
      );
      expect(parsePressure(lines.join(''))).toEqual(lines.length === 0 ? undefined : file);
    }),
  );
});

it('any mount point in /proc/mounts is parsed back unchanged', () => {
  const mount = fc.record({
    mountPoint: fc.string({
      unit: fc.constantFrom('/', 'a', ' ', '\t', '\n', '\\', '040', 'ä'),
      minLength: 1,
    }),
    type: fc.constantFrom('cgroup', 'cgroup2'),
    options: fc.subarray(['rw', 'memory', 'memory_recursiveprot'], { minLength: 1 }),
  });
  const escaped = (path: string): string =>
    path.replaceAll(/[ \t\n\\]/g, (character) => `\\${character.charCodeAt(0).toString(8).padStart(3, '0')}`);
  fc.assert(
    fc.property(fc.array(mount), (mounts) => {
      const lines = mounts.map(
        (one) => `none ${escaped(one.mountPoint)} ${one.type} ${one.options.join()} 0 0\n`,
      );
      expect(parseMounts(lines.join(''))).toEqual(mounts);
    }),
  );
});
