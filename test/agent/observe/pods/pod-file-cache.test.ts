import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { EXIT, Failure } from '#agent/exit.ts';
import type { Pod } from '#agent/model/pod.ts';
import { PodFileCache } from '#agent/observe/pods/pod-cache.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';

let folder = '';
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'nodeqos-pod-list-'));
});
afterEach(() => {
  rmSync(folder, { recursive: true });
});

/** A list whose answers are told to it one after the other; a text is a Failure. */
function listOf(paths: readonly string[], ...answers: readonly (readonly Pod[] | string | undefined)[]) {
  const reads: number[] = [];
  const list = new PodFileCache({
    paths,
    read: () => {
      const answer = answers[reads.length];
      reads.push(reads.length);
      if (typeof answer === 'string') throw new Failure(EXIT.badData, answer);
      return answer;
    },
  });
  return { list, reads };
}

const WEB = [podOf({ name: 'web' })];
const DB = [podOf({ name: 'db' })];

describe('PodFileCache', () => {
  it('reads the file only once while it is unchanged', () => {
    const file = join(folder, 'pods.json');
    writeFileSync(file, 'one');
    const { list, reads } = listOf([file], WEB, DB);
    expect([list.read(0), list.read(1000), list.read(2000)]).toEqual([
      { pods: WEB, ageMs: 0 },
      { pods: WEB, ageMs: 0 },
      { pods: WEB, ageMs: 0 },
    ]);
    expect(reads).toHaveLength(1);
  });

  it.each<{ name: string; change: (file: string) => void }>([
    {
      name: 'is written',
      change: (file) => {
        writeFileSync(file, 'another text');
      },
    },
    {
      name: 'is replaced by another one of the same size',
      change: (file) => {
        writeFileSync(`${file}.new`, 'two');
        renameSync(`${file}.new`, file);
      },
    },
    {
      name: 'is removed',
      change: (file) => {
        rmSync(file);
      },
    },
  ])('reads again when the file $name', ({ change }) => {
    const file = join(folder, 'pods.json');
    writeFileSync(file, 'one');
    const { list } = listOf([file], WEB, DB);
    list.read(0);
    change(file);
    expect(list.read(10)).toEqual({ pods: DB, ageMs: 0 });
  });

  it.each<{ name: string; change: (manifests: string) => void }>([
    {
      name: 'a manifest is added',
      change: (manifests) => {
        writeFileSync(join(manifests, 'b.yaml'), 'b');
      },
    },
    {
      name: 'a manifest is changed',
      change: (manifests) => {
        writeFileSync(join(manifests, 'a.yaml'), 'changed');
      },
    },
    {
      name: 'a manifest is removed',
      change: (manifests) => {
        rmSync(join(manifests, 'a.yaml'));
      },
    },
  ])('reads a folder again when $name', ({ change }) => {
    const manifests = join(folder, 'manifests');
    mkdirSync(manifests);
    writeFileSync(join(manifests, 'a.yaml'), 'a');
    const { list } = listOf([manifests], WEB, DB);
    list.read(0);
    change(manifests);
    expect(list.read(10).pods).toBe(DB);
  });

  it('reads a file once it appears', () => {
    const file = join(folder, 'pods.json');
    const { list } = listOf([file], undefined, WEB);
    expect(list.read(0)).toEqual({ pods: undefined, ageMs: 0 });
    writeFileSync(file, 'one');
    expect(list.read(10).pods).toBe(WEB);
  });

  it('keeps the last good list while the file is invalid, with its age and the error', () => {
    const file = join(folder, 'pods.json');
    writeFileSync(file, 'one');
    const { list } = listOf([file], WEB, 'pods.json:1:1: this is no list', DB);
    list.read(1000);
    writeFileSync(file, 'broken');
    expect([list.read(2000), list.read(7000)]).toEqual([
      { pods: WEB, ageMs: 1000, whyUnavailable: 'pods.json:1:1: this is no list' },
      { pods: WEB, ageMs: 6000, whyUnavailable: 'pods.json:1:1: this is no list' },
    ]);
    writeFileSync(file, 'good again');
    expect(list.read(8000)).toEqual({ pods: DB, ageMs: 0 });
  });

  it('reports no age if there has never been a valid list', () => {
    const { list } = listOf([join(folder, 'pods.json')], 'it is not there');
    list.read(0);
    expect(list.read(9000)).toEqual({ pods: undefined, ageMs: 0, whyUnavailable: 'it is not there' });
  });

  it('rethrows an unexpected exception', () => {
    const list = new PodFileCache({
      paths: [],
      read: () => {
        throw new TypeError('a bug');
      },
    });
    expect(() => list.read(0)).toThrow(TypeError);
  });
});
