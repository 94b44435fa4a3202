import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readlinkSync, rmdirSync } from 'node:fs';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import { MAX_OPEN_FILES, OpenFiles } from '#cgroup/disk/open-files.ts';
import { MOUNT, writeCgroup } from '../machine.ts';
import type { KernelCase } from '../result.ts';
import { makeParent, removeCgroup } from '../test-node.ts';

const PARENT = 'polled';
const LEAF = `${PARENT}/leaf`;

function openCount(): number {
  return readdirSync('/proc/self/fd').filter((descriptor) => {
    try {
      return readlinkSync(`/proc/self/fd/${descriptor}`).startsWith(`${MOUNT}/${PARENT}/`);
    } catch {
      // That of the listing itself.
      return false;
    }
  }).length;
}

function followsCgroup(files: OpenFiles): void {
  const high = (): string => {
    const read = files.read(`${LEAF}/memory.high`);
    return read.kind === 'read' ? read.text : read.kind;
  };
  mkdirSync(`${MOUNT}/${LEAF}`);
  for (const text of ['1073741824\n', '4096\n', '8192\n']) {
    writeCgroup(LEAF, 'memory.high', text);
    assert.equal(high(), text);
  }
  rmdirSync(`${MOUNT}/${LEAF}`);
  mkdirSync(`${MOUNT}/${LEAF}`);
  assert.deepEqual([high(), high(), openCount()], ['max\n', 'max\n', 1]);
  writeCgroup(PARENT, 'cgroup.subtree_control', '-memory');
  assert.equal(high(), 'missing');
  writeCgroup(PARENT, 'cgroup.subtree_control', '+memory');
  assert.equal(high(), 'max\n');
  rmdirSync(`${MOUNT}/${LEAF}`);
  assert.deepEqual([high(), openCount()], ['missing', 0]);
}

function staysBounded(files: OpenFiles): void {
  for (let index = 0; index < MAX_OPEN_FILES + 3; index += 1) {
    mkdirSync(`${MOUNT}/${LEAF}${index}`);
    const byPath = files.read(`${LEAF}${index}/memory.stat`);
    assert.deepEqual(files.read(`${LEAF}${index}/memory.stat`), byPath);
  }
  assert.equal(openCount(), MAX_OPEN_FILES);
}

export const OPEN_FILE_CASES: readonly KernelCase[] = [
  {
    name: 'files that are kept open follow writes and recreated cgroups, and their number is bounded',
    run: async (): Promise<void> => {
      const files = new OpenFiles(diskTree(MOUNT, 'cgroups'));
      makeParent(PARENT);
      try {
        followsCgroup(files);
        staysBounded(files);
      } finally {
        files.close();
        await removeCgroup(PARENT);
      }
      assert.equal(openCount(), 0);
    },
  },
];
