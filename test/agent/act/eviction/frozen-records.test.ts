import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { FrozenRecords } from '#agent/act/eviction/frozen-records.ts';

/** Version 1, as it is stored. */
const SAMPLE = '{"schemaVersion":1,"bootId":"boot-1","cgroup":"kubepods/podu1","inode":"9007199254740993"}\n';
const PLACE = { cgroup: 'kubepods/podu1', inode: 9007199254740993n };

let directory: string;
let path: string;
let records: FrozenRecords;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'nodeqos-frozen-'));
  path = join(directory, 'frozen-9007199254740993.json');
  records = new FrozenRecords(directory, 'boot-1');
  return () => {
    rmSync(directory, { recursive: true, force: true });
  };
});

describe('the record of a frozen pod', () => {
  it('is written, read and removed in its stored format', async () => {
    expect(await records.add(PLACE)).toBeUndefined();
    expect(readFileSync(path, 'utf8')).toBe(SAMPLE);
    expect(records.list()).toEqual({ records: [{ path, place: PLACE }], problems: [] });
    await records.remove(PLACE);
    expect(readdirSync(directory)).toEqual([]);
  });

  const ROOM_OF_0_7_0 =
    '{"cause":"u1","since":{"atMs":100,"bytes":"524288000"},"lastEvictionAtMs":900,"bytesPerMs":40000,"victims":[{"key":"u2","heldBytes":"104857600","isSmall":true}]}';
  const ROOM_OF_0_6_0 =
    '{"cause":"u1","since":{"atMs":100,"bytes":"524288000"},"signal":"memory.available","lastEvictionAtMs":900,"bytesPerMs":40000,"frozenMs":0,"frozenSinceMs":900,"victims":[{"key":"u2","askedAtMs":900,"heldBytes":"104857600","isSmall":true,"hasMemoryVolume":false}],"step":"ask"}';
  const withMakeRoomRecord = (room: string) => SAMPLE.replace('}', `,"room":${room}}`);

  it.each([ROOM_OF_0_7_0, ROOM_OF_0_6_0])(
    'is read in the format of an earlier release, ignoring the field room',
    (room) => {
      writeFileSync(path, withMakeRoomRecord(room));
      expect(records.list()).toEqual({ records: [{ path, place: PLACE }], problems: [] });
    },
  );

  it('is reused if an identical one was left behind', async () => {
    writeFileSync(path, SAMPLE);
    expect(await records.add(PLACE)).toBeUndefined();
  });

  it.each([
    ['was cut short', SAMPLE.slice(0, 20)],
    ['is of another boot', SAMPLE.replace('boot-1', 'boot-0')],
  ])('is listed without a pod, and blocks a new record, if it %s', async (_, text) => {
    writeFileSync(path, text);
    expect(records.list()).toEqual({ records: [{ path, place: undefined }], problems: [] });
    expect(await records.add(PLACE)).toContain(path);
  });

  it('is reported as a problem, and not used, if it is of a later version', () => {
    writeFileSync(path, SAMPLE.replace(':1,', ':2,'));
    expect(records.list()).toEqual({ records: [], problems: [expect.stringContaining('another version')] });
  });

  it('cannot be written without a state directory', async () => {
    rmSync(directory, { recursive: true });
    expect(await records.add(PLACE)).toContain(path);
    expect(records.list()).toEqual({ records: [], problems: [] });
  });
});
