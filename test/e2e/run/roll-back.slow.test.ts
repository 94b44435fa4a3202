import { readdirSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { expect, it } from 'vitest';
import { beside } from '../support/agent-on-node.ts';
import { brokenPromises } from '../support/document-shapes.ts';
import { RereadingNode } from '../support/rereading-node.ts';

const ROOMY = { used: '300Mi', request: '1Gi', limit: '2Gi' };
const RECIPE = {
  mode: 'enforce',
  pods: { wiki: ROOMY, mail: ROOMY },
  settings: { memoryQos: { reservationPolicy: 'Soft', protection: 'safe' } },
} as const;
const JOURNAL = 'var/lib/nodeqos/journal.jsonl';
const NO_BENEFIT = 'Protection: not enforced in dry-run; no container would have needed it';

async function failingNode() {
  const node = await RereadingNode.start(RECIPE);
  node.turnOver({ wiki: { reclaimedMib: 200, rereadMib: 45 } });
  await node.untilCounted(45);
  return node;
}

/** It is taken again if a busy agent has missed the command's deadline. */
async function capture(node: RereadingNode, name: string) {
  const archive = node.files.scratch.path(name);
  await node.agent.until(async () => {
    await node.ask('capture', archive, '--force');
    return !(await beside(['fleet', archive])).stdout.includes('gave no answer');
  }, 'a capture with an answer');
  return archive;
}

async function leftover(node: RereadingNode) {
  const status = JSON.parse(await node.ask('status', '-o', 'json'));
  expect(brokenPromises('status', { ...status, agent: null })).toEqual([]);
  return status.memoryQos.leftover;
}

function valuesAndJournal({ files }: RereadingNode) {
  const names = readdirSync(files.path('sys/fs/cgroup'), { recursive: true, encoding: 'utf8' });
  const values = names.filter((name) => /memory\.(min|low|high)$/.test(name));
  return [JOURNAL, ...values.map((name) => `sys/fs/cgroup/${name}`)].map((path) => files.read(path));
}

it('fleet shows a failing node first, and after a roll back status and doctor name its values until a reset', async () => {
  const node = await failingNode();
  const enforcing = await capture(node, 'b.tar.gz');
  expect(await node.ask('status')).not.toContain('Left over');

  let atStop: unknown;
  await node.restartIn('dry-run', () => Promise.resolve((atStop = valuesAndJournal(node))));
  const { count } = await leftover(node);
  const found = `Left over: ${count} values that nodeqos wrote before this dry run are still in effect`;
  for (const command of ['status', 'doctor']) {
    const text = await node.ask(command);
    expect(text).toMatch(new RegExp(`${found}.* reset: true .* run nodeqos reset`));
    expect(text).toContain(NO_BENEFIT);
    expect(text).not.toContain('Protected:');
  }
  const dry = await capture(node, 'a.tar.gz');
  expect((await beside(['fleet', dry, enforcing])).stdout).toMatch(
    /b.tar.gz +enforce +does not hold .*\n.*a.tar.gz +dry-run +not enforced /,
  );
  expect(valuesAndJournal(node)).toEqual(atStop);

  await node.restartIn('dry-run', async () => {
    expect((await beside(['reset', '--root', node.files.root])).stdout).toContain(`${count} values restored`);
  });
  expect(await leftover(node)).toEqual({ count: 0 });
  for (const command of [['status'], ['doctor', '--all']])
    expect(await node.ask(...command)).not.toMatch(/Left over|reset/);
});

it('after a reload into dry-run, an earlier loss is no reason to enforce, and a later one is no failure', async () => {
  const node = await failingNode();
  await node.setMode('dry-run');
  node.turnOver({ wiki: { rereadMib: 30 }, mail: { reclaimedMib: 80, rereadMib: 20 } });
  await node.untilCounted(65);
  expect(await node.ask('status')).toContain(
    'would benefit: default/mail (app) lost 80Mi and reread 20Mi; it last failed for default/wiki',
  );
  expect(await node.ask('explain', 'wiki')).not.toContain('Set mode: enforce');
  expect(await node.ask('explain', 'mail')).toContain('Set mode: enforce');

  await node.restartIn('enforce');
  expect(await node.ask('status')).toContain('Protection: holds;');
});

it('values are no longer left over once their cgroup is gone or another writer has replaced them', async () => {
  const node = await RereadingNode.start(RECIPE);
  await node.setMode('dry-run');
  const { count } = await leftover(node);
  rmSync(node.files.path(dirname(node.cgroupOf('mail'))), { recursive: true });
  expect(await leftover(node)).toEqual({ count: count - 2 });
  node.files.write(`${node.cgroupOf('wiki')}/memory.low`, '4096\n');
  expect(await leftover(node)).toEqual({ count: count - 3 });

  node.files.write(JOURNAL, 'damaged\n');
  expect(await leftover(node)).toEqual({ error: expect.stringContaining('this is not a nodeqos journal') });
  expect(await node.ask('status')).toContain('Left over: not known; ');
  expect(await node.ask('doctor', '--all')).toContain('not-known Left over not known; ');
});
