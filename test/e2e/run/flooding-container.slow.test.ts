// The built agent asks the container that floods the page cache, and the commands say so. test/kernel/ shows the effect.

import { dirname } from 'node:path';
import { expect, it } from 'vitest';
import { RECOMMENDED } from '#config/nodeqos/recommended.ts';
import { RereadingNode } from '../support/rereading-node.ts';

/** A full node, on which `holder` has 2Gi of page cache. It is given the path of the backup's container. */
async function startFullNode(holder) {
  return await RereadingNode.start({
    mode: 'enforce',
    pods: { backup: { used: '3Gi', container: 'tar' }, db: { used: '100Mi', request: '200Mi' } },
    settings: { memoryQos: { ...RECOMMENDED, keepFree: '1Gi' } },
    prepare: (on) => {
      const cached = holder(on.cgroupOf('backup'));
      on.files.write('sys/kernel/mm/lru_gen/enabled', '0x0007\n');
      on.files.write('proc/sys/kernel/osrelease', '6.12.9\n');
      on.files.edit('proc/meminfo', (text) => text.replace(/^MemFree:.*/m, 'MemFree: 102400 kB'));
      on.files.write('sys/fs/cgroup/kubepods/memory.reclaim', '');
      on.files.write(`${cached}/memory.reclaim`, '');
      for (let cgroup = cached; cgroup.includes('kubepods'); cgroup = dirname(cgroup))
        on.files.edit(`${cgroup}/memory.stat`, (text) =>
          text.replace(/^inactive_file .*/m, `inactive_file ${2 ** 31}`),
        );
    },
  });
}

const AMOUNT = String.raw`[\d.]+[MG]i in the last [\d.]+ s`;

it('status and explain name the pod in which an ended container has left the cache that is reclaimed', async () => {
  const node = await startFullNode(dirname);
  await node.agent.until(
    async () => (await node.ask('status')).includes('Giving up'),
    'a request to the pod',
  );
  const amount = `${AMOUNT}, because that cache was left behind by containers or services that have ended`;

  expect(await node.ask('status')).toMatch(
    new RegExp(String.raw`Giving up page cache: \w+/backup ${amount}`),
  );
  expect(await node.ask('explain', 'backup')).toMatch(new RegExp(`from this pod: ${amount}`));
});

it('status and explain name the streaming container whose page cache is reclaimed', async () => {
  const node = await startFullNode((container) => container);
  await node.agent.until(async () => {
    node.turnOver({ backup: { reclaimedMib: 1000 } });
    return (await node.ask('status')).includes('streaming');
  }, 'requests to the streaming container');
  const amount = `${AMOUNT}, because it is streaming through files`;

  expect(await node.ask('status')).toMatch(
    new RegExp(String.raw`Giving up page cache: \w+/backup \(tar\) ${amount}`),
  );
  expect(await node.ask('explain', 'backup')).toMatch(new RegExp(`from the container tar: ${amount}`));
  expect(await node.ask('explain', 'db')).not.toContain('reclaiming page cache');
});
