import { readdirSync, readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { ConditionsFile } from '#agent/report/cluster/conditions-file.ts';
import { NodeMarker } from '#agent/report/cluster/node-marker.ts';
import { clientOf } from '#test/fakes/api-server/agent-client.ts';
import { ApiServer } from '#test/fakes/api-server/api-server.ts';
import { NodePatches } from '#test/fakes/api-server/node-status.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { MEMORY_HARD, tickRecord } from '#test/fakes/program/tick-records.ts';

const ROOM = { pod: 'shop/batch', cause: 'shop/db' };
const TAINT = { key: 'nodeqos.dev/memory-pressure', effect: 'NoSchedule' };
const PERIOD_MS = 300_000;
const BARE_NODE = { metadata: { name: 'node-1' }, status: {} };

const sample = (name: string) => readFileSync(`test/fixtures/state/${name}.json`, 'utf8');

/** An agent after its first tick. `stored` is what its predecessor has left in conditions.json. */
async function started({
  conditions = false,
  taints = false,
  stored = '',
  mode = 'enforce',
  spec = {},
} = {}) {
  const [server, state, clock] = [new ApiServer(), new TempFolder(), new FakeClock()];
  await server.start();
  new NodePatches(server);
  server.store.put('nodes', { ...BARE_NODE, spec });
  const { client, forget } = await clientOf(server, new FakeClock());
  if (stored !== '') state.write('conditions.json', stored);
  const store = new ConditionsFile(state.folder);
  onTestFinished(async () => {
    forget();
    await Promise.all([server.stop(), store.idle()]);
    state.remove();
  });
  const events: object[] = [];
  const troubles: (string | undefined)[] = [];
  const sink = new NodeMarker({
    ...{ client, nodeName: () => 'node-1', conditions, clock, store },
    settings: () => ({
      usesApiServer: true,
      taints,
      transitionPeriodMs: PERIOD_MS,
      makeRoomTaintMs: PERIOD_MS,
    }),
    report: (event) => void events.push(event),
    reportFailure: (message) => void troubles.push(message),
  });
  const synced = async () => {
    const before = troubles.length;
    await expect.poll(() => troubles.length).toBe(before + 1);
  };
  const tickAfter = async (ms: number, met = false) => {
    await clock.advance(ms);
    const record = tickRecord({ atMs: clock.nowMs(), wallMs: clock.wallMs() });
    const thresholds = [{ threshold: MEMORY_HARD, met, metSinceMs: undefined, inGrace: false }];
    sink.tick({
      ...record,
      agent: { ...record.agent, mode },
      decision: { ...record.decision, thresholds, conditions: [] },
    });
    await synced();
  };
  const makeRoom = () => Promise.all([sink.requestMakeRoomTaint(ROOM)?.written, synced()]);
  await tickAfter(0);
  const node = () => server.store.get('nodes', 'node-1');
  return { server, state, sink, events, troubles, node, tickAfter, makeRoom };
}

it('the make-room taint is set with one PATCH, although the kubelet has updated the Node', async () => {
  const { server, sink, node, makeRoom } = await started();
  server.store.put('nodes', { ...BARE_NODE, status: { images: [] } });
  await makeRoom();
  expect(server.requests.map(({ method }) => method)).toEqual(['GET', 'PATCH']);
  expect(node()).toMatchObject({ spec: { taints: [TAINT] } });
  expect(sink.roomTaint).toEqual({ ...ROOM, until: '2023-11-14T22:18:20.000Z' });
});

it('withdrawing a second request for the taint restores the expiry of the first', async () => {
  const { sink, makeRoom, tickAfter } = await started();
  await makeRoom();
  const first = sink.roomTaint;
  await tickAfter(30_000);
  const second = sink.requestMakeRoomTaint({ ...ROOM, pod: 'shop/web' });
  await expect.poll(() => sink.roomTaint?.pod).toBe('shop/web');
  second?.withdraw();
  await tickAfter(0);
  expect(sink.roomTaint).toEqual(first);
});

it('the taint is set again if somebody has removed it', async () => {
  const { server, node, makeRoom, tickAfter } = await started();
  await makeRoom();
  server.store.put('nodes', BARE_NODE);
  await tickAfter(30_000);
  expect(node()).toMatchObject({ spec: { taints: [TAINT] } });
});

it("the taint does not relax to PreferNoSchedule together with the condition's taint", async () => {
  const { node, makeRoom, tickAfter } = await started({ taints: true, stored: sample('conditions-1') });
  expect(node()).toMatchObject({ spec: { taints: [{ effect: 'PreferNoSchedule' }] } });
  await makeRoom();
  await tickAfter(60_000);
  expect(node()).toMatchObject({ spec: { taints: [TAINT] } });
});

it('the taint is restored from a stored file of version 1', async () => {
  const { events } = await started({ stored: sample('conditions-1-room') });
  expect(events).toEqual([{ kind: 'taint', outcome: 'set', ...ROOM, until: '2023-11-14T22:17:00.000Z' }]);
});

it('the taint is not prolonged by a clock that was set back', async () => {
  const { events, tickAfter } = await started({
    stored: sample('conditions-1-room').replace('2023', '2030'),
  });
  await tickAfter(PERIOD_MS);
  expect(events).toMatchObject([{ outcome: 'set' }, { outcome: 'ended' }]);
});

it('a forbidden taint is reported as an event, not as a failure', async () => {
  const { server, sink, events, troubles, makeRoom, tickAfter } = await started({ conditions: true });
  server.forbidden.add('patch nodes');
  await makeRoom();
  await tickAfter(5000, true);
  expect(events).toMatchObject([{ outcome: 'forbidden' }]);
  expect(new Set([...troubles, sink.roomTaint])).toEqual(new Set([undefined]));
});

it('a new condition is published at once, although a forbidden taint is in backoff', async () => {
  const { server, node, makeRoom, tickAfter } = await started({ conditions: true });
  server.forbidden.add('patch nodes');
  await makeRoom();
  await tickAfter(1, true);
  expect(node()).toMatchObject({ status: { conditions: [{ status: 'True' }] } });
});

it('a taint that the agent may no longer remove is reported with the kubectl command that removes it', async () => {
  const { server, troubles, makeRoom, tickAfter } = await started();
  await makeRoom();
  server.forbidden.add('patch nodes');
  await tickAfter(PERIOD_MS);
  expect(troubles.at(-1)).toContain('kubectl taint node node-1 nodeqos.dev/memory-pressure-');
});

it('no file is written, and no request is sent at a stop, if the taint was never needed', async () => {
  const { server, state, sink } = await started();
  await sink.close();
  expect([readdirSync(state.folder), server.requests.length]).toEqual([[], 1]);
});

it('the taint is removed when the agent stops, without leaving an empty list', async () => {
  const { sink, node, makeRoom } = await started();
  await makeRoom();
  await sink.close();
  expect(node()).toHaveProperty('spec', {});
});

it('a leftover taint is reported in dry-run until somebody has removed it', async () => {
  const { server, troubles, tickAfter } = await started({ mode: 'dry-run', spec: { taints: [TAINT] } });
  server.store.put('nodes', BARE_NODE);
  await tickAfter(30_000);
  expect(troubles).toEqual([expect.stringContaining('kubectl taint node node-1'), undefined]);
});
