import { existsSync, mkdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { RereadingNode } from '../support/rereading-node.ts';

const PODS = { ledger: { used: '700Mi', request: '2Gi', limit: '3Gi' }, crawler: { used: '90Mi' } };
const FILE = 'var/lib/nodeqos/verdict.json';

function failureRecords({ files }: RereadingNode): readonly string[] {
  return files.read('var/lib/nodeqos/audit.jsonl').match(/"kind":"protection-failed".*/g) ?? [];
}

async function untilSaved({ agent, files }: RereadingNode, text: string): Promise<void> {
  await agent.until(
    () => existsSync(files.path(FILE)) && files.read(FILE).includes(text),
    'the saved verdict',
  );
}

it.each(['SIGTERM', 'SIGKILL'] as const)(
  'lost protected cache is a failure if it is reread after %s and a restart, and another restart does not report it again',
  async (signal) => {
    const node = await RereadingNode.start({ mode: 'enforce', pods: PODS });
    // The other pod's rereads make the agent sample every container soon.
    node.turnOver({
      ledger: { reclaimedMib: 400, rereadMib: 0.5 },
      crawler: { reclaimedMib: 8, rereadMib: 8 },
    });
    await node.untilCounted(8.5);
    if (signal === 'SIGKILL') await untilSaved(node, 'within-request');
    await node.restart(signal);
    node.turnOver({ ledger: { rereadMib: 30 } });
    await node.untilCounted(30);
    const verdict =
      /does not hold; .* default\/ledger \(app\) lost 400Mi .*: the node had no unprotected page cache/;
    expect(await node.ask('status')).toMatch(verdict);

    await untilSaved(node, '"isOngoing":true');
    await node.restart(signal);
    expect(await node.ask('doctor')).toMatch(verdict);
    expect(await node.ask('explain', 'ledger')).toMatch(
      /container app failed at .*; remedy: set a memory limit/,
    );
    await node.agent.kill('SIGTERM');
    expect(failureRecords(node)).toEqual([
      expect.stringMatching(/"lostAt":"\d{4}-.*"cause":\{"code":"no-unprotected-cache"/),
    ]);
  },
);

it('protected cache that is lost while no agent runs is a failure, with the absent agent as its cause', async () => {
  const node = await RereadingNode.start({ mode: 'enforce', pods: PODS });
  await untilSaved(node, '"isProtected":true');
  await node.restart('SIGKILL', () => {
    node.count({ ledger: { reclaimedMib: 250, rereadMib: 40 } });
  });
  await node.agent.says(
    /protection does not hold; .*: the agent was not running; remedy: keep the agent running/,
  );
});

it('an agent that cannot write verdict.json logs that once', async () => {
  const prepare = ({ files }: RereadingNode): void => {
    mkdirSync(files.path(`${FILE}.new`), { recursive: true });
  };
  const node = await RereadingNode.start({ mode: 'enforce', pods: PODS, prepare });
  await node.agent.says(/verdict: .*verdict.json.*; a restart would forget/);
  node.turnOver({ ledger: { reclaimedMib: 300, rereadMib: 20 } });
  await node.agent.says(/protection does not hold/);
  await node.agent.kill('SIGTERM');
  expect(node.agent.stderr.match(/a restart would forget/g)).toHaveLength(1);
});

it('an agent starts with a damaged verdict.json, warns of it, and replaces it', async () => {
  const prepare = ({ files }: RereadingNode): void => {
    files.write(FILE, '{"schemaVersion":1,"containers":[');
  };
  const node = await RereadingNode.start({ mode: 'enforce', pods: PODS, prepare });
  await node.agent.says(/verdict.json is damaged; the verdict on protection starts without/);
  await untilSaved(node, '"isProtected":true');
  expect(await node.ask('status')).toContain('Protection: holds');
});
