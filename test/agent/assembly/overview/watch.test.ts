import { afterEach, beforeEach, expect, it } from 'vitest';
import type { StatusQuestion } from '../../../../agent/assembly/commands/status.ts';
import { OverviewWatch } from '../../../../agent/assembly/overview/watch.ts';
import { nodeOverview } from '../../../../agent/decide/overview/overview.ts';
import { isLocalClient, type Server, startServer } from '../../../../agent/report/http/server.ts';
import { stateDocument } from '../../../../agent/report/http/state-document.ts';
import { jsonText } from '../../../../agent/text/json-text.ts';
import { ENFORCING, overviewInputs } from '../../../fakes/eviction/overview.ts';
import { memoryPod } from '../../../fakes/eviction/ranking.ts';
import type { NodeFolder } from '../../../fakes/node/node-folder.ts';
import { nodeUnderPressure } from '../../../fakes/node/node-under-pressure.ts';
import { tickRecord } from '../../../fakes/program/tick-records.ts';

const CONTEXT = { env: {}, signal: new AbortController().signal };
const OF_AGENT = nodeOverview({ ...overviewInputs([memoryPod('theirs', 1)], '8Gi'), agent: ENFORCING });

let node: NodeFolder;
let server: Server | undefined;

beforeEach(() => {
  node = nodeUnderPressure();
});

afterEach(async () => {
  if (server?.kind === 'listening') await server.close();
  node.remove();
});

function watch(more: Partial<StatusQuestion> = {}): OverviewWatch {
  return new OverviewWatch({
    location: { root: node.root },
    files: {},
    machine: {},
    policy: {},
    pods: { source: undefined, nodeName: undefined },
    stats: undefined,
    listen: `unix:${node.path('socket')}`,
    ...more,
  });
}

async function serve(overview: object): Promise<void> {
  server = await startServer(`unix:${node.path('socket')}`, {
    state: () => Promise.resolve(jsonText(stateDocument(tickRecord(), { stateDir: node.state }), 0)),
    overview: () => Promise.resolve(JSON.stringify(overview)),
    metrics: () => Promise.reject(new Error('not asked for')),
    health: () => ({ ok: true }),
    ready: () => ({ ok: true }),
  });
}

it('reads hits and protection from the tree, where a tier bounds its pods', async () => {
  node.write({
    'sys/fs/cgroup/kubepods/memory.low': '8192\n',
    'sys/fs/cgroup/kubepods/burstable/memory.low': '4096\n',
    'sys/fs/cgroup/kubepods/burstable/poduid-api/memory.low': '16384\n',
    'sys/fs/cgroup/kubepods/burstable/poduid-api/memory.events': 'low 1\nhigh 12\n',
  });
  expect(await watch().next(CONTEXT)).toMatchObject({
    agent: null,
    recent: null,
    next: { pod: 'shop/cache', severity: 'met', caveat: 'no agent runs here, so nodeqos evicts no pod' },
    pods: [
      { name: 'cache', highHits: null },
      { name: 'api', highHits: 12, cgroup: { lowBytes: 16384, effectiveLowBytes: 4096, maxBytes: 'max' } },
      { name: 'new', workingSetBytes: null, cgroup: null, exemption: 'unmeasured' },
      { name: 'vital' },
    ],
    tiers: [{ pods: 4, maxBytes: 2 ** 30 }, { pods: 0 }, { currentBytes: 900 << 20 }, { tier: 'BestEffort' }],
  });
});

it("changes to an agent's view, which needs none of the node's files", async () => {
  const overviews = watch();
  await overviews.next(CONTEXT);
  await serve(OF_AGENT);
  node.write({ 'var/lib/kubelet/config.yaml': 'kind: [\n' });
  expect(await overviews.next(CONTEXT)).toEqual({
    ...OF_AGENT,
    warnings: [expect.stringContaining('does not hold')],
  });
});

it("keeps its own view where an option replaces the agent's inputs", async () => {
  await serve(OF_AGENT);
  const { next } = await watch({ pods: { source: node.path('pods.json'), nodeName: undefined } }).next(
    CONTEXT,
  );
  expect(next.pod).toBe('shop/cache');
  expect(next.caveat).toMatch(/^this follows your options/);
});

it('keeps its own view where the answer is no overview', async () => {
  await serve({ ...OF_AGENT, pods: [null] });
  expect((await watch().next(CONTEXT)).next.caveat).toContain('its answer cannot be read');
});

it.each([
  ['127.0.0.2', '127.0.0.1', true],
  ['192.0.2.1', '192.0.2.1', true],
  ['192.0.2.1', '192.0.2.2', false],
  ['::ffff:192.0.2.1', '::ffff:192.0.2.127', false],
  ['127.0.0.1', '192.0.2.2', false],
  ['192.0.2.1', undefined, false],
])('at %s, a client from %s is local: %s', (localAddress, remoteAddress, isLocal) => {
  expect(isLocalClient({ localAddress, remoteAddress })).toBe(isLocal);
});
