import { mkdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { FrozenRecords } from '#agent/act/eviction/frozen-records.ts';
import { PendingFile } from '#agent/act/eviction/pending-file.ts';
import { BuiltNode, runningPod } from '#test/fakes/node/built-node.ts';
import { logOf } from '#test/fakes/program/ticking-agent.ts';

it("a start takes over the rooms and the freezes of pending.json, and those in a frozen pod's record", async () => {
  const node = await BuiltNode.of({ pods: [runningPod('db', '1Gi')] });
  const directory = `${node.root}/var/lib/nodeqos`;
  const bootId = readFileSync(`${node.root}/proc/sys/kernel/random/boot_id`, 'utf8').trim();
  // So far ahead that no tick forgets them.
  const atMs = Number.MAX_SAFE_INTEGER;
  const roomOf = (cause) => ({
    cause,
    since: { atMs: 1, bytes: 5n },
    lastEvictionAtMs: atMs,
    bytesPerMs: 1,
    victims: [],
  });
  const freezes = {
    accounts: [{ key: 'db', isOwn: false, frozenMs: 700 }],
    refused: [],
    evictingAtMs: atMs,
    shortAtMs: atMs,
  };
  mkdirSync(directory, { recursive: true });
  await new PendingFile(directory, bootId).save({ pending: [], rooms: [roomOf('saved')], freezes });
  await new FrozenRecords(directory, bootId).add(
    { cgroup: 'kubepods/podgone', inode: 1n },
    roomOf('recorded'),
  );
  let state;
  await logOf(node, (daemon) => (state = daemon.evictions.state));
  expect(state).toMatchObject({
    rooms: [roomOf('recorded'), roomOf('saved')],
    freezes: { accounts: expect.arrayContaining([expect.objectContaining({ key: 'db', frozenMs: 700 })]) },
  });
});
