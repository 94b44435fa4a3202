import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { acquireLock } from '#cgroup/disk/lock-file.ts';
import { BuiltNode, GI, runningPod } from '#test/fakes/node/built-node.ts';
import { run } from '#test/fakes/program/run-command.ts';

const LOSS = { pod: 'shop/db', container: 'pg', lostBytes: 2 * GI, rereadBytes: GI };
const HOLDS = { state: 'holds', containers: [] };

async function nodeOf(nodeName: string, used = '1Gi') {
  const node = await BuiltNode.of({
    pods: [runningPod('web', '1Gi', { spec: { nodeName } })],
    usage: { 'web/app': used },
    kubelet: { evictionHard: { 'memory.available': '4Gi' } },
  });
  node.write(
    'etc/nodeqos/nodeqos.yaml',
    'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\nmode: enforce\nlisten: none\n',
  );
  return node;
}

async function archiveOf(node: BuiltNode) {
  const archive = node.scratch.path('node.tar.gz');
  await node.run('capture', archive);
  return archive;
}

/** An unpacked capture whose manifest has this `agent`. */
async function captureWith(name: string, agent: unknown, used?: string) {
  const node = await nodeOf(name, used);
  const directory = node.scratch.path('unpacked');
  mkdirSync(directory);
  execFileSync('tar', ['-xzf', await archiveOf(node), '-C', directory]);
  const manifest = `${directory}/nodeqos-capture.json`;
  writeFileSync(manifest, JSON.stringify({ ...JSON.parse(readFileSync(manifest, 'utf8')), agent }));
  return directory;
}

function answered(mode: string, protection?: object, agoMs = 0) {
  return { state: 'answered', mode, lastTickAt: new Date(Date.now() - agoMs).toISOString(), protection };
}

async function fleet(...roots: readonly string[]) {
  const { stdout } = await run('fleet', ...roots);
  const lines = stdout.slice(0, stdout.indexOf('\n\n')).split('\n');
  const { nodes } = JSON.parse((await run('fleet', ...roots, '-o', 'json')).stdout);
  return {
    rows: lines.slice(1).map((line) => line.split(/ {2,}/).slice(0, 3)),
    text: stdout.replace(/\s+/g, ' '),
    agents: (nodes as { agent: object }[]).map(({ agent }) => agent),
  };
}

it('lists the nodes on which protection fails or is not in force first, but not a dry run with losses', async () => {
  const reason = { code: 'unwritten', message: 'memory.low of shop/db cannot be written' };
  const failing = answered('enforce', { state: 'fails', containers: [LOSS] });
  const { rows, text, agents } = await fleet(
    await captureWith('dry', answered('dry-run', { state: 'dry-run', containers: [LOSS] })),
    await captureWith('short', answered('enforce', HOLDS), '13Gi'),
    await captureWith('unwritten', answered('enforce', { state: 'not-in-force', containers: [], reason })),
    await captureWith('worst', failing),
  );
  expect(rows).toEqual([
    ['worst', 'enforce', 'does not hold'],
    ['unwritten', 'enforce', 'not in force'],
    ['short', 'enforce', 'holds'],
    ['dry', 'dry-run', 'not enforced'],
  ]);
  expect(text.match(/(?<=Protection on )\w+/g)).toEqual(['worst', 'unwritten', 'dry']);
  expect(text).toContain(
    'worst: does not hold; page cache was reclaimed within a request: shop/db (pg) lost 2Gi',
  );
  expect(text).toContain(`unwritten: not in force; ${reason.message}`);
  expect(text).toContain('dry: not enforced in dry-run; these containers would benefit: shop/db (pg)');
  expect(agents[0]).toEqual(failing);
});

it.each([
  [{ ...HOLDS, pendingLosses: [LOSS] }, 'holds', 'holds, but shop/db (pg) lost 2Gi'],
  [{ ...HOLDS, hasUnknownRequests: true }, 'holds', 'Burstable pods are not protected'],
  [{ state: 'unknown', containers: [] }, 'unknown', 'the agent cannot observe its node'],
  [{ state: 'novel', containers: [] }, '?', '"novel" (not known to this version of nodeqos)'],
  [undefined, '?', 'No verdict for n1: the agent is too old to give one'],
])('explains the verdict %j below the table', async (protection, cell, note) => {
  const { rows, text } = await fleet(await captureWith('n1', answered('enforce', protection)));
  expect([rows, text]).toEqual([[['n1', 'enforce', cell]], expect.stringContaining(note)]);
});

it('gives the age of a verdict that is older than ten minutes', async () => {
  const { rows } = await fleet(
    await captureWith('new', answered('enforce', HOLDS, 9 * 60_000)),
    await captureWith('old', answered('enforce', HOLDS, 26 * 3_600_000)),
  );
  expect(rows.map((row) => row[2])).toEqual(['holds', 'holds (26 h ago)']);
});

it('writes out at most ten verdicts', async () => {
  const roots = [];
  for (let index = 0; index < 12; index += 1) {
    const containers = [{ ...LOSS, pod: `shop/db-${index}` }];
    roots.push(await captureWith(`n${index}`, answered('enforce', { state: 'fails', containers })));
  }
  const { text } = await fleet(...roots);
  expect(text.match(/Protection on /g)).toHaveLength(10);
  expect(text).toContain('... and 2 more; -o json has every verdict.');
});

it.each([
  ['is from an older release', undefined],
  [
    'has a damaged verdict',
    answered('enforce', { state: 'fails', containers: [{ ...LOSS, lostBytes: 0.5 }] }),
  ],
])('does not take the mode from the settings of a capture that %s', async (_, agent) => {
  const { rows, text, agents } = await fleet(await captureWith('n1', agent));
  expect([rows, agents]).toEqual([[['n1', '?', '?']], [{ state: 'not-captured' }]]);
  expect(text).toContain('No verdict for n1: the capture does not have');
});

it('has no verdict for the capture that 0.17.0 took', async () => {
  const { rows, agents } = await fleet('test/fixtures/releases/0.17.0/capture.tar.gz');
  expect([rows[0]?.slice(1), agents]).toEqual([['?', '?'], [{ state: 'not-captured' }]]);
});

it.each<[string, string, string, (node: BuiltNode) => void]>([
  [
    'not-running',
    'no agent',
    'no agent was running',
    (node) =>
      node.write('var/lib/nodeqos/verdict.json', readFileSync('test/fixtures/state/verdict-1.json', 'utf8')),
  ],
  [
    'no-answer',
    '?',
    `the agent gave no answer; the agent (PID ${process.pid}) does not answer at unix:`,
    (node) => {
      const listen = `unix:${node.scratch.path('closed.sock')}`;
      const lock = acquireLock(`${node.root}/var/lib/nodeqos`, 'run', Date.now(), { listen });
      onTestFinished(() => {
        if (lock.kind === 'taken') lock.release();
      });
    },
  ],
  ['unknown', '?', 'lock cannot be read', (node) => node.write('var/lib/nodeqos/lock', 'damaged')],
])(
  'gives no verdict for an agent in the state %s, on a node and in its capture',
  async (state, mode, note, prepare) => {
    const node = await nodeOf('n1');
    prepare(node);
    for (const root of [node.root, await archiveOf(node)]) {
      const { rows, text, agents } = await fleet(root);
      expect([rows, agents]).toMatchObject([[['n1', mode, '?']], [{ state }]]);
      expect(text).toContain(note);
    }
  },
);
