// The node that the tests of the flood limit begin with.

import { expect } from 'vitest';
import { FloodedNode } from './flooded-node.ts';

export const DATABASE = { postgres: { request: 1000, cache: 800 } };
export const FLOOD = { reads: { 'backup/main': 1000 } };

/** A protected database, beside a backup that has filled the rest of the node with its page cache. */
export function fullNode(backup = {}) {
  return new FloodedNode({ database: DATABASE, backup: { main: { cache: 1000 }, ...backup } });
}

export async function limitedNode(backup = {}, prepare = () => undefined) {
  const node = fullNode(backup);
  prepare(node);
  await node.start();
  await node.play(3, FLOOD);
  expect(node.high('backup')).toBeDefined();
  return node;
}
