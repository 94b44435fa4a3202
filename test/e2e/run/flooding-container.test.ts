// The built agent asks the container that floods the page cache, and the commands say so. test/kernel/ shows the effect.

import { dirname } from 'node:path';
import { expect, it } from 'vitest';
import { RECOMMENDED } from '#config/nodeqos/recommended.ts';
import { RereadingNode } from '../support/rereading-node.ts';

it('status and explain name the container that is made to give up page cache', async () => {
  const node = await RereadingNode.start({
    mode: 'enforce',
    pods: { backup: { used: '3Gi', container: 'tar' }, db: { used: '100Mi', request: '200Mi' } },
    settings: { memoryQos: { ...RECOMMENDED, keepFree: '1Gi' } },
    prepare: (on) => {
      on.files.write('sys/kernel/mm/lru_gen/enabled', '0x0007\n');
      on.files.write('proc/sys/kernel/osrelease', '6.12.9\n');
      on.files.edit('proc/meminfo', (text) => text.replace(/^MemFree:.*/m, 'MemFree: 102400 kB'));
      on.files.write('sys/fs/cgroup/kubepods/memory.reclaim', '');
      on.files.write(`${on.cgroupOf('backup')}/memory.reclaim`, '');
      for (let cgroup = on.cgroupOf('backup'); cgroup.includes('kubepods'); cgroup = dirname(cgroup))
        on.files.edit(`${cgroup}/memory.stat`, (text) =>
          text.replace(/^inactive_file .*/m, `inactive_file ${2 ** 31}`),
        );
    },
  });
  await node.agent.until(() => {
    node.turnOver({ backup: { reclaimedMib: 100 } });
    return node.files.read(`${node.cgroupOf('backup')}/memory.reclaim`) !== '';
  }, 'a request to the container');
  const amount = String.raw`[\d.]+[MG]i in the last [\d.]+ s, because it is streaming through files`;
  await node.agent.until(async () => (await node.ask('status')).includes('Giving up'), 'the next tick');

  expect(await node.ask('status')).toMatch(
    new RegExp(String.raw`Giving up page cache: \w+/backup \(tar\) ${amount}`),
  );
  expect(await node.ask('explain', 'backup')).toMatch(new RegExp(`from the container tar: ${amount}`));
  expect(await node.ask('explain', 'db')).not.toContain('reclaiming page cache');
});
