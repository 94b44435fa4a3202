import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { OverviewSeries } from '#agent/assembly/overview/series.ts';
import { nodeOverview } from '#agent/decide/overview/overview.ts';
import { parseStatsSource } from '#agent/inputs/stats-source.ts';
import { type Server, startServer } from '#agent/report/http/server.ts';
import { stateDocument } from '#agent/report/http/state-document.ts';
import { jsonText } from '#agent/text/json-text.ts';
import type { StatusParams } from '#agent/tools/inspect/status/status.ts';
import { loadForOverview } from '#agent/tools/top/own-view.ts';
import { OverviewWatch } from '#agent/tools/top/watch.ts';
import { answerOf } from '#test/e2e/support/http-answer.ts';
import { ENFORCING, overviewInputs } from '#test/fakes/eviction/overview.ts';
import { memoryPod } from '#test/fakes/eviction/ranking.ts';
import type { NodeFolder } from '#test/fakes/node/node-folder.ts';
import { nodeUnderPressure } from '#test/fakes/node/node-under-pressure.ts';
import { tickRecord } from '#test/fakes/program/tick-records.ts';

const CONTEXT = { env: {}, signal: new AbortController().signal };
const OF_AGENT = nodeOverview({ ...overviewInputs([memoryPod('theirs', 1)], '8Gi'), agent: ENFORCING });

let node: NodeFolder;
let server: Server | undefined;

beforeEach(() => {
  node = nodeUnderPressure();
  node.evictAsKubelet();
});

afterEach(async () => {
  if (server?.kind === 'listening') await server.close();
  node.remove();
});

function params(): StatusParams {
  return {
    location: { root: node.root },
    files: {},
    machine: {},
    policy: {},
    pods: { source: undefined, nodeName: undefined },
    stats: undefined,
    listen: `unix:${node.path('socket')}`,
  };
}

function watch(more: Partial<StatusParams> = {}): OverviewWatch {
  return new OverviewWatch({ ...params(), ...more });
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

it("reads memory.high hits and protection from the tree, with a pod's protection capped by its tier's", async () => {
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

it("switches to a running agent's overview, which needs none of the node's files", async () => {
  const overviews = watch();
  await overviews.next(CONTEXT);
  await serve(OF_AGENT);
  node.write({ 'var/lib/kubelet/config.yaml': 'kind: [\n' });
  expect(await overviews.next(CONTEXT)).toEqual({
    ...OF_AGENT,
    warnings: [expect.stringContaining('does not hold')],
  });
});

it("top computes its own overview if an option overrides the agent's inputs", async () => {
  await serve(OF_AGENT);
  const { next } = await watch({ pods: { source: node.path('pods.json'), nodeName: undefined } }).next(
    CONTEXT,
  );
  expect(next.pod).toBe('shop/cache');
  expect(next.caveat).toMatch(/^this view uses your options/);
});

it("shows the agent's view if the inputs are named by the environment of the agent's pod", async () => {
  await serve(OF_AGENT);
  const kubelet = node.path('var/lib/kubelet/config.yaml');
  const env = { NODEQOS_KUBELET_CONFIG: kubelet, NODEQOS_STATS: 'cgroup' };
  const inPod = watch({ files: { kubelet, areMounted: true }, stats: parseStatsSource('cgroup', '--stats') });
  expect((await inPod.next({ ...CONTEXT, env })).next.pod).toBe('default/theirs');
});

it("top computes its own overview if the agent's response is not a valid one", async () => {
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
])('at %s, the overview is served to a client from %s: %s', async (localAddress, remoteAddress, isServed) => {
  await serve(OF_AGENT);
  const disguise = (message: unknown): void => {
    Object.defineProperties((message as { socket: object }).socket, {
      localAddress: { value: localAddress },
      remoteAddress: { value: remoteAddress },
    });
  };
  subscribe('net.server.socket', disguise);
  try {
    const where = { socketPath: node.path('socket') };
    expect((await answerOf(where, '/overview')).status).toBe(isServed ? 200 : 403);
    expect((await answerOf(where, '/state')).status).toBe(200);
  } finally {
    unsubscribe('net.server.socket', disguise);
  }
});

it('top forecasts a steady decline by itself, and keeps the forecast only briefly once the decline stops', async () => {
  const files = {
    node: await loadForOverview(params(), { ...CONTEXT, warn: () => undefined }),
    auditFile: undefined,
  };
  const series = new OverviewSeries();
  const whens: string[] = [];
  for (let second = 0; second <= 40; second += 1) {
    const inputs = overviewInputs([], `${1644 - Math.min(second, 20)}Mi`);
    const { next } = await series.next(
      { ...inputs, observation: { ...inputs.observation, atMs: second * 1000 } },
      files,
    );
    whens.push(next.when);
  }
  expect([5, 20, 26, 40].map((second) => whens[second]?.startsWith('in about 11 min'))).toEqual([
    false,
    true,
    true,
    false,
  ]);
});
