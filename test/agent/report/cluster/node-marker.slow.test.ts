import { copyFileSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { TickRecord } from '#agent/model/tick.ts';
import type { ApiClient } from '#agent/peers/api/api-client.ts';
import { ConditionsFile } from '#agent/report/cluster/conditions-file.ts';
import {
  type MarkSettings,
  NodeMarker,
  type NodeMarkerDependencies,
} from '#agent/report/cluster/node-marker.ts';
import { unmarkNodes } from '#agent/tools/limits/unmark-command.ts';
import type { NodeCondition } from '#config/signal.ts';
import { AGENT, clientOf, SECRET_TOKEN } from '#test/fakes/api-server/agent-client.ts';
import { ApiServer } from '#test/fakes/api-server/api-server.ts';
import { NodePatches } from '#test/fakes/api-server/node-status.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';
import { FastClock } from '#test/fakes/clocks/fast-clock.ts';
import { MEMORY_HARD, NODEFS_SOFT, tickRecord } from '#test/fakes/program/tick-records.ts';

const READY = { type: 'Ready', status: 'True', lastHeartbeatTime: '2026-03-04T05:00:00Z' };
const OTHERS = [
  { key: 'node.kubernetes.io/unreachable', effect: 'NoExecute', timeAdded: '2026-03-04T05:00:00Z' },
  { key: 'team', value: 'shop', effect: 'NoSchedule' },
];
let server: ApiServer;
let client: ApiClient;
let forget: () => void;
let node: NodePatches;
let clock: FakeClock;
let troubles: (string | undefined)[];
let sink: NodeMarker;
let settings: MarkSettings;
let stateDirectory: string;

beforeEach(async () => {
  server = new ApiServer();
  await server.start();
  node = new NodePatches(server);
  // The client's clock stands still: no request times out, so none is repeated on a slow machine.
  ({ client, forget } = await clientOf(server, new FakeClock()));
  clock = new FakeClock();
  troubles = [];
  settings = { usesApiServer: true, taints: true, transitionPeriodMs: 300_000, makeRoomTaintMs: 300_000 };
  stateDirectory = mkdtempSync(`${tmpdir()}/nodeqos-marks-`);
  server.store.put('nodes', {
    metadata: { name: 'node-1', labels: { a: 'b' } },
    spec: { podCIDR: '10.0.0.0/24', taints: OTHERS },
    status: { conditions: [READY], nodeInfo: { bootID: 'x' } },
  });
  sink = sinkOf({});
});

afterEach(async () => {
  forget();
  await server.stop();
  rmSync(stateDirectory, { recursive: true, maxRetries: 5 });
});

function sinkOf(more: Partial<NodeMarkerDependencies>): NodeMarker {
  // What a sink reports late must not reach the next test's list.
  const own = troubles;
  const reportFailure = (sentence: string | undefined) => void own.push(sentence);
  return new NodeMarker({
    client,
    nodeName: () => 'node-1',
    conditions: true,
    settings: () => settings,
    clock,
    reportFailure,
    report: () => undefined,
    store: new ConditionsFile(stateDirectory),
    ...more,
  });
}

/** A tick with these conditions, on a node that watches memory and disk. */
function recordOf(
  conditions: readonly NodeCondition[],
  agent: Partial<TickRecord['agent']> = {},
): TickRecord {
  const record = tickRecord({ atMs: clock.nowMs(), wallMs: clock.wallMs() });
  const status = (threshold: typeof MEMORY_HARD) =>
    ({ threshold, met: false, metSinceMs: undefined, inGrace: false }) as const;
  const thresholds = [status(MEMORY_HARD), status(NODEFS_SOFT)];
  return {
    ...record,
    decision: { ...record.decision, thresholds, conditions },
    agent: { ...record.agent, ...agent },
  };
}

/** What it leads to is through when this resolves. */
async function tick(...of: Parameters<typeof recordOf>): Promise<void> {
  const before = troubles.length;
  sink.tick(recordOf(...of));
  await expect.poll(() => troubles.length).toBe(before + 1);
}

function patches(): readonly object[] {
  return server.requests
    .filter(({ method }) => method === 'PATCH')
    .map(({ path, body, headers }) => ({ path, type: headers['content-type'], body }));
}

function found(): { readonly conditions: unknown; readonly taints: unknown } {
  const { spec, status } = server.store.get('nodes', 'node-1') as unknown as {
    readonly spec: { readonly taints?: unknown };
    readonly status: { readonly conditions: unknown };
  };
  return { conditions: status.conditions, taints: spec.taints };
}

const at = (time: string) => `2023-11-14T${time}Z`;
const NO_DISK = {
  type: 'nodeqos.dev/DiskPressure',
  status: 'False',
  reason: 'NoEvictionThresholdMet',
  message: 'no eviction threshold of disk space or inodes is met',
};
const MEMORY = {
  type: 'nodeqos.dev/MemoryPressure',
  status: 'True',
  reason: 'EvictionThresholdMet',
  message: 'an eviction threshold of memory is met, or was within the transition period',
};

describe('the Node', () => {
  it('gets conditions and taints under nodeqos.dev/, and keeps all others', async () => {
    await tick(['MemoryPressure']);
    const times = { lastHeartbeatTime: at('22:13:20'), lastTransitionTime: at('22:13:20') };
    const conditions = [
      { ...NO_DISK, ...times },
      { ...MEMORY, ...times },
    ];
    const taints = [...OTHERS, { key: 'nodeqos.dev/memory-pressure', effect: 'NoSchedule' }];
    expect(patches()).toEqual([
      {
        path: '/api/v1/nodes/node-1',
        type: 'application/json-patch+json',
        body: [
          { op: 'test', path: '/spec/taints', value: OTHERS },
          { op: 'add', path: '/spec/taints', value: taints },
        ],
      },
      {
        path: '/api/v1/nodes/node-1/status',
        type: 'application/strategic-merge-patch+json',
        body: { status: { conditions } },
      },
    ]);
    expect(found()).toEqual({ conditions: [READY, ...conditions], taints });
    expect(server.store.get('nodes', 'node-1')).toMatchObject({
      metadata: { labels: { a: 'b' } },
      spec: { podCIDR: '10.0.0.0/24' },
      status: { nodeInfo: { bootID: 'x' } },
    });
    expect(troubles).toEqual([undefined]);
  });

  it('is not contacted again for five minutes while it has no taint and nothing changes', async () => {
    await tick([]);
    const before = server.requests.length;
    await clock.advance(299_999);
    sink.tick(recordOf([]));
    await sink.close();
    expect(server.requests.slice(before).map(({ method }) => method)).toEqual(['GET', 'PATCH']);
  });

  it('is cleaned up when the agent switches to dry-run', async () => {
    await tick(['MemoryPressure']);
    await tick(['MemoryPressure'], { mode: 'dry-run' });
    expect(found()).toEqual({ conditions: [READY], taints: OTHERS });
  });

  it('gets a heartbeat for each condition every five minutes, which keeps the transition time', async () => {
    await tick(['MemoryPressure']);
    await clock.advance(300_000);
    await tick(['MemoryPressure']);
    const times = { lastHeartbeatTime: at('22:18:20'), lastTransitionTime: at('22:13:20') };
    expect(patches().slice(2)).toEqual([
      {
        path: '/api/v1/nodes/node-1/status',
        type: 'application/strategic-merge-patch+json',
        body: {
          status: {
            conditions: [
              { ...NO_DISK, ...times },
              { ...MEMORY, ...times },
            ],
          },
        },
      },
    ]);
  });

  it('loses the taint when the pressure is over, and its condition gets a new transition time', async () => {
    await tick(['MemoryPressure']);
    await clock.advance(10_000);
    await tick([]);
    expect(found().taints).toEqual(OTHERS);
    expect(found().conditions).toMatchObject([
      READY,
      { ...NO_DISK, lastTransitionTime: at('22:13:20') },
      { type: 'nodeqos.dev/MemoryPressure', status: 'False', lastTransitionTime: at('22:13:30') },
    ]);
  });

  it('is not patched again by a new agent that finds it up to date', async () => {
    await tick(['MemoryPressure']);
    const said = found();
    sink = sinkOf({});
    await clock.advance(1000);
    await tick(['MemoryPressure']);
    expect(found()).toEqual(said);
    expect(patches()).toHaveLength(2);
  });

  it('is restored to its original state when the agent stops', async () => {
    await tick(['MemoryPressure', 'DiskPressure']);
    await sink.close();
    expect(found()).toEqual({ conditions: [READY], taints: OTHERS });
    expect(patches().at(-1)).toMatchObject({
      body: {
        status: {
          conditions: [
            { $patch: 'delete', type: 'nodeqos.dev/DiskPressure' },
            { $patch: 'delete', type: 'nodeqos.dev/MemoryPressure' },
          ],
        },
      },
    });
    const before = server.requests.length;
    sink.tick(tickRecord());
    expect(server.requests).toHaveLength(before);
  });

  it('is read once and not written in dry-run', async () => {
    await tick([], { mode: 'dry-run' });
    await clock.advance(600_000);
    sink.tick(recordOf([], { mode: 'dry-run' }));
    await sink.close();
    expect(server.requests.map(({ method }) => method)).toEqual(['GET']);
  });

  it('is cleaned up when evictions are disabled', async () => {
    await tick(['MemoryPressure']);
    await tick(['MemoryPressure'], { evictions: 'off' });
    expect(found()).toEqual({ conditions: [READY], taints: OTHERS });
  });

  it('gets only taints, or only conditions, if only those are enabled', async () => {
    sink = sinkOf({ conditions: false });
    await tick(['MemoryPressure']);
    expect(patches()).toHaveLength(1);
    expect(found().conditions).toEqual([READY]);
    await sink.close();
    settings = { ...settings, taints: false };
    sink = sinkOf({});
    await tick(['MemoryPressure']);
    expect(found().taints).toEqual(OTHERS);
    expect(found().conditions).toHaveLength(3);
  });

  it('never loses a taint that was added concurrently', async () => {
    const added = { key: 'new', effect: 'NoSchedule' };
    let left = 2;
    node.onPatch = () => {
      const now = server.store.get('nodes', 'node-1');
      if (left === 0 || now === undefined || server.requests.at(-1)?.path.endsWith('/status') === true)
        return;
      left -= 1;
      const { taints } = found();
      server.store.put('nodes', {
        ...now,
        spec: { taints: [...(taints as object[]), { ...added, key: `new-${left}` }] },
      });
    };
    await tick(['MemoryPressure']);
    expect(found().taints).toEqual([
      ...OTHERS,
      { ...added, key: 'new-1' },
      { ...added, key: 'new-0' },
      { key: 'nodeqos.dev/memory-pressure', effect: 'NoSchedule' },
    ]);
    expect(troubles).toEqual([undefined]);
  });

  it('is retried later after repeated conflicts', async () => {
    node.onPatch = () => {
      const now = server.store.get('nodes', 'node-1');
      const taints = (found().taints as object[]).toReversed();
      if (now !== undefined) server.store.put('nodes', { ...now, spec: { taints } });
    };
    await tick(['MemoryPressure']);
    expect(troubles).toEqual([
      'the taints of the Node node-1 keep conflicting with other updates; the patch is retried later',
    ]);
    expect(found().taints).toEqual(OTHERS);
    node.onPatch = () => undefined;
    await clock.advance(5000);
    await tick(['MemoryPressure']);
    expect(troubles.at(-1)).toBeUndefined();
  });
});

describe('the taint after a shortage', () => {
  const own = () => (found().taints as { effect: string }[]).slice(OTHERS.length).map(({ effect }) => effect);
  const shortage = async (mode = 'enforce') => {
    const record = recordOf(['MemoryPressure'], { mode });
    const thresholds = [{ threshold: MEMORY_HARD, met: true }];
    sink.tick({ ...record, decision: { ...record.decision, thresholds } });
    await expect.poll(() => troubles.length).toBe(1);
  };

  it('is NoSchedule at first, then PreferNoSchedule, and is removed when the agent stops', async () => {
    await shortage();
    expect(own()).toEqual(['NoSchedule']);
    await clock.advance(30_000);
    await tick(['MemoryPressure']);
    expect(own()).toEqual(['PreferNoSchedule']);
    expect(found().conditions).toContainEqual(expect.objectContaining(MEMORY));
    await sink.close();
    expect(own()).toEqual([]);
  });

  it('is restored by the next run for the rest of the transition period', async () => {
    await shortage();
    await sink.close();
    await clock.advance(5000);
    sink = sinkOf({});
    await tick([]);
    expect(own()).toEqual(['NoSchedule']);
    await clock.advance(294_000);
    await tick([]);
    expect(own()).toEqual(['PreferNoSchedule']);
    await clock.advance(6000);
    await tick([]);
    expect(own()).toEqual([]);
  });

  it('is restored from a stored file of version 1', async () => {
    copyFileSync('test/fixtures/state/conditions-1.json', `${stateDirectory}/conditions.json`);
    sink = sinkOf({});
    await tick([]);
    expect(own()).toEqual(['PreferNoSchedule']);
  });

  it.each([
    '{"schemaVersion":1,"last',
    'null',
    '{"schemaVersion":2,"lastMet":{"MemoryPressure":"2023-11-14T22:13:00Z"}}',
  ])('is not restored from %s', async (text) => {
    writeFileSync(`${stateDirectory}/conditions.json`, text);
    sink = sinkOf({});
    await tick([]);
    expect(own()).toEqual([]);
  });

  it('leaves no file in dry-run', async () => {
    await shortage('dry-run');
    await sink.close();
    expect(readdirSync(stateDirectory)).toEqual([]);
  });
});

describe('removing the conditions and taints of nodeqos', () => {
  const unmark = () => unmarkNodes(client, clock, new AbortController().signal);

  it('clears every Node of a paginated list, and changes nothing else', async () => {
    await tick(['MemoryPressure']);
    const eased = { key: 'nodeqos.dev/memory-pressure', effect: 'PreferNoSchedule' };
    for (let index = 10; index < 70; index += 1)
      server.store.put('nodes', { metadata: { name: `node-${index}` } });
    server.store.put('nodes', { metadata: { name: 'node-99' }, spec: { taints: [eased] } });
    expect(await unmark()).toEqual([{ name: 'node-1' }, { name: 'node-99' }]);
    expect(found()).toEqual({ conditions: [READY], taints: OTHERS });
    expect(await unmark()).toEqual([]);
  });

  it('gives up on a list whose pages never end', async () => {
    let page = 0;
    const request = () =>
      Promise.resolve({ status: 200, body: { items: [], metadata: { continue: String(page++) } } });
    const endless = { name: 'the server', request } as unknown as ApiClient;
    await expect(unmarkNodes(endless, clock, new AbortController().signal)).rejects.toThrow('endless list');
  });

  it('names the permission that it lacks', async () => {
    await tick(['MemoryPressure']);
    server.forbidden.add('patch nodes');
    expect(await unmark()).toEqual([
      { name: 'node-1', error: expect.stringContaining('"patch" on nodes') as unknown },
    ]);
    server.forbidden.add('list nodes');
    await expect(unmark()).rejects.toThrow('"list" on nodes');
  });
});

describe('a Node that cannot be updated', () => {
  it.each([
    ['get nodes', 'get', 'nodes'],
    ['patch nodes/status', 'patch', 'nodes/status'],
    ['patch nodes', 'patch', 'nodes'],
  ])('without the permission to %s is reported with the remedy', async (forbidden, verb, resource) => {
    server.forbidden.add(forbidden);
    await tick(['MemoryPressure']);
    expect(troubles).toEqual([
      `${client.name} does not let nodeqos (as ${AGENT}) ${verb} ${resource}; grant it the verb "${verb}" on ${resource} in a ClusterRole (marking the Node needs get nodes, patch nodes/status, patch nodes, which components/conditions or the Helm value conditions=true grants)`,
    ]);
    expect(JSON.stringify(troubles)).not.toContain(SECRET_TOKEN);
  });

  it('is not blamed on RBAC for the first 403 after an outage', async () => {
    for (const code of [503, 403]) server.misbehave({ kind: 'status', code, reason: '', message: '' });
    const nextTick = async (): Promise<number> => {
      await clock.advance(1000);
      sink.tick(recordOf([]));
      return troubles.length;
    };
    await expect.poll(nextTick, { timeout: 30_000 }).toBe(2);
    expect(troubles).toEqual([expect.stringContaining('status 503'), undefined]);
  });

  it('because it does not exist is reported with a hint about --node-name', async () => {
    server.store.remove('nodes', 'node-1');
    await tick([]);
    expect(troubles).toEqual([`${client.name} has no Node node-1; --node-name says which one this is`]);
  });

  it('is retried with increasing backoff, whatever changes meanwhile', async () => {
    server.misbehave(
      { kind: 'status', code: 500, reason: 'InternalError', message: 'x' },
      { resource: 'nodes', times: 2 },
    );
    await tick([]);
    const record = tickRecord();
    await clock.advance(4999);
    sink.tick(record);
    expect(server.requests).toHaveLength(1);
    await clock.advance(1);
    await tick(['MemoryPressure']);
    await clock.advance(9999);
    sink.tick(record);
    expect(server.requests).toHaveLength(2);
    await clock.advance(1);
    await tick(['MemoryPressure']);
    const whyUnavailable = `${client.name} failed to get nodes (status 500); check its log`;
    expect(troubles).toEqual([whyUnavailable, whyUnavailable, undefined]);
  });

  it("does not delay the agent's shutdown", async () => {
    sink = sinkOf({ clock: new FastClock(50) });
    await tick(['MemoryPressure']);
    server.misbehave({ kind: 'hang' }, { times: 10 });
    await expect(sink.close()).resolves.toBeUndefined();
  });
});

describe('a taint or condition that a killed run left on the Node', () => {
  const LEFT = { key: 'nodeqos.dev/memory-pressure', effect: 'NoSchedule' };
  const leave = (): void => {
    server.store.put('nodes', {
      metadata: { name: 'node-1' },
      spec: { taints: [...OTHERS, LEFT] },
      status: { conditions: [READY, MEMORY] },
    });
  };
  const SENTENCE =
    'the Node node-1 still has the taints nodeqos.dev/memory-pressure and the conditions nodeqos.dev/MemoryPressure of nodeqos; ' +
    'unless an enforcing agent takes them over, remove them with kubectl taint node node-1 nodeqos.dev/memory-pressure- and ' +
    'kubectl edit node node-1 --subresource=status';

  it('is reported once in dry-run, and left alone', async () => {
    leave();
    await tick([], { mode: 'dry-run' });
    sink.tick(recordOf([], { mode: 'dry-run' }));
    await sink.close();
    expect(troubles).toEqual([SENTENCE]);
    expect(server.requests.map(({ method }) => method)).toEqual(['GET']);
  });

  it('is taken over in enforce mode, and removed when the agent stops', async () => {
    leave();
    await tick([]);
    await sink.close();
    expect(found()).toEqual({ conditions: [READY], taints: OTHERS });
  });

  it('is reported on shutdown if the API server is unreachable', async () => {
    sink = sinkOf({ clock: new FastClock(20) });
    await tick(['MemoryPressure']);
    await server.stop();
    await sink.close();
    expect(troubles.at(-1)).toContain('still has the taints nodeqos.dev/memory-pressure');
    await server.start();
  });
});
