import { expect, it } from 'vitest';
import type { AgentInputs } from '#agent/assembly/agent/node/inputs.ts';
import { NodeWatch } from '#agent/assembly/agent/node/node-watch.ts';
import type { ApiAnswer } from '#agent/peers/api/api-client.ts';
// The watch imports this on demand, which would take longer than the fake clock waits.
import '#agent/peers/api/own-node.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

const node = (allocatable: string, heartbeat: string): ApiAnswer => ({
  status: 200,
  body: {
    kind: 'Node',
    metadata: { name: 'a', resourceVersion: heartbeat },
    status: { capacity: { memory: '2Gi' }, allocatable: { memory: allocatable } },
  },
});

it("reports only changes of the Node's allocatable memory, and keeps the last value through an outage and the first 403s after it", async () => {
  const denied = { status: 403, body: undefined };
  const answers = [
    node('1Gi', '1'),
    node('1Gi', '2'),
    { status: 500, body: undefined },
    denied,
    denied,
    node('1536Mi', '3'),
  ];
  const client = { name: 'the server', request: () => Promise.resolve(answers.shift()) };
  const inputs = {
    node: { root: {}, namedSource: 'api' },
    nodeName: 'a',
    peers: { nodeName: 'a', api: () => Promise.resolve(client) },
  } as unknown as AgentInputs;
  const [io, clock, stop] = [new RecordingIo(), new FakeClock(), new AbortController()];
  const watch = new NodeWatch({ io, clock });
  const allocatableMib = () => Number(watch.published?.memory?.allocatableBytes) / 2 ** 20;
  const [held, changes]: [number[], number[]] = [[], []];
  while (answers.length > 0) {
    watch.fetchIfDue(inputs, () => changes.push(allocatableMib()), stop.signal);
    await clock.advance(60_000);
    held.push(allocatableMib());
  }
  expect([held, changes]).toEqual([
    [1024, 1024, 1024, 1024, 1024, 1536],
    [1024, 1536],
  ]);
  expect(io.warnings).toEqual([]);
});

it.each([
  [403, 'the server', 1],
  [401, 'the server', 0],
  [401, 'https://nodes.example', 0],
])('after status %i from %s, warns %i times that the Node cannot be read', async (status, name, count) => {
  const client = { name, identity: 'the token', request: () => Promise.resolve({ status, body: undefined }) };
  const inputs = {
    node: { root: {}, namedSource: 'api' },
    nodeName: 'a',
    peers: { nodeName: 'a', api: () => Promise.resolve(client) },
  } as unknown as AgentInputs;
  const io = new RecordingIo();
  await new NodeWatch({ io, clock: new FakeClock() }).ask(inputs, new AbortController().signal);
  expect(io.warnings).toHaveLength(count);
});
