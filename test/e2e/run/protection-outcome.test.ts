import { expect, it } from 'vitest';
import { RereadingNode } from '../support/rereading-node.ts';

const ROOMY = { used: '300Mi', request: '1Gi', limit: '2Gi' };
const PODS = { wiki: ROOMY, mail: ROOMY };

function withGenerationalLru({ files }: RereadingNode): void {
  files.write({ 'sys/kernel/mm/lru_gen/enabled': '0x0007\n', 'proc/sys/kernel/osrelease': '6.12.9\n' });
}

it('status and doctor say that protection holds until a protected container rereads within its request', async () => {
  const node = await RereadingNode.start({ mode: 'enforce', pods: PODS });
  node.turnOver({ mail: { reclaimedMib: 90, rereadMib: 80, meets: 'max' } });
  await node.untilCounted(80);
  expect(await node.ask('status')).toMatch(
    /Protection: holds, .* Reread most: default\/mail \(app\) 80Mi[^;]* \(reclaimed at its limit\)/,
  );
  expect(await node.ask('doctor')).toContain('yes Protection (memory.min, low) holds, since');

  node.turnOver({ wiki: { reclaimedMib: 50, rereadMib: 45 } });
  await node.untilCounted(125);
  const verdict =
    'does not hold, since protected containers have lately reread within their requests: default/wiki (app) 45Mi';
  expect(await node.ask('status')).toContain(`Protection: ${verdict} `);
  expect(await node.ask('doctor')).toContain(`no Protection (memory.min, low) ${verdict};`);

  await node.agent.kill();
  const { stdout } = await node.files.run('status');
  expect(stdout).toContain('Protection: only a running agent can tell whether it holds');
});

it('a dry run without a factor passes doctor, which names the containers that enforcing would help', async () => {
  const settings = { memoryQos: { reservationPolicy: 'Soft', protection: 'safe' } };
  const node = await RereadingNode.start({ mode: 'dry-run', pods: PODS, settings });
  node.turnOver({ wiki: { reclaimedMib: 50, rereadMib: 45 } });
  await node.untilCounted(45);
  expect(await node.ask('doctor')).toMatch(
    /yes Protection \(memory.min, low\) not enforced in dry-run; it would help [^:]*: default\/wiki \(app\) 45Mi /,
  );
  await node.setMode('enforce');
  expect(await node.ask('status')).toContain('Protection: holds');
});

it('status and doctor say that free memory does not help a pod that is bound to a NUMA node', async () => {
  const prepare = (node: RereadingNode): void => {
    withGenerationalLru(node);
    node.files.write({
      'sys/devices/system/node/online': '0-3\n',
      [`${node.cgroupOf('wiki')}/cpuset.mems`]: '2\n',
      [`${node.cgroupOf('mail')}/cpuset.mems`]: '0-3\n',
    });
  };
  const node = await RereadingNode.start({ mode: 'enforce', pods: PODS, prepare });
  const bound = 'bound to a NUMA node, which can be full by itself: default/wiki ';
  expect(await node.ask('status')).toContain(bound);
  expect(await node.ask('doctor')).toMatch(new RegExp(`warning Kept free up to .*${bound}`));
});
