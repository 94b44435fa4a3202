import { EventEmitter } from 'node:events';
import { expect, it, vi } from 'vitest';
import { readChangedFiles } from '#agent/assembly/agent/between-ticks.ts';
import { StopSignals } from '#agent/cli/console/stop-signals.ts';
import { aboutToRead } from '#agent/observe/files/slow-input.ts';
import { BuiltNode, runningPod } from '#test/fakes/node/built-node.ts';
import { logOf } from '#test/fakes/program/ticking-agent.ts';

it.each([
  [
    'frozen pods are thawed before a pipe is read, because a signal during the read would skip the thaw',
    Infinity,
    ['thaw', 'uncaught', 'read'],
  ],
  ['a small file is read without a thaw', 1000, ['read']],
])('between two ticks, %s', async (_, sizeBytes, expected) => {
  const steps = [];
  const owner = new EventEmitter().once('removeListener', () => steps.push('uncaught'));
  const signals = new StopSignals(owner);
  signals.catch();
  await logOf(await BuiltNode.of({ pods: [runningPod('db', '1Gi')] }), async (daemon) => {
    Object.assign(daemon.env.io, { signals });
    vi.spyOn(daemon.evictions, 'thaw').mockImplementation(() => steps.push('thaw'));
    vi.spyOn(daemon.inputs.pods.list, 'read').mockImplementation(() => {
      aboutToRead(sizeBytes);
      steps.push('read');
    });
    await readChangedFiles(daemon);
    vi.restoreAllMocks();
  });
  expect(steps).toEqual(expected);
});
