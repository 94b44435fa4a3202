import { expect, it } from 'vitest';
import type { TimedEvent } from '#agent/model/agent-event.ts';
import type { EventSink } from '#agent/ports.ts';
import { EventReporter } from '#agent/run/event-reporter.ts';
import { FakeClock, settled } from '#test/fakes/clocks/fake-clock.ts';

function recording(
  name: string,
  heard: string[],
  tell?: (event: TimedEvent) => Promise<void> | void,
): EventSink {
  return {
    name,
    event: async (timed) => {
      await tell?.(timed);
      const { event } = timed;
      heard.push(
        `${name} ${event.kind}${event.kind === 'trouble' ? ` ${event.sentence} ${String(event.over)}` : ''}`,
      );
    },
  };
}

it('delivers every event to every sink, in order, with the time and the mode', async () => {
  const events: TimedEvent[] = [];
  const clock = new FakeClock(5);
  const sink: EventSink = {
    name: 'a',
    event: (event) => {
      events.push(event);
    },
  };
  const reporter = new EventReporter([sink], clock, 'enforce');
  void reporter.event({ kind: 'stop', reason: 'one' });
  await reporter.event({ kind: 'stop', reason: 'two' });
  expect(events).toEqual([
    { event: { kind: 'stop', reason: 'one' }, wallMs: 1_700_000_000_005, mode: 'enforce' },
    { event: { kind: 'stop', reason: 'two' }, wallMs: 1_700_000_000_005, mode: 'enforce' },
  ]);
});

it('waits for the slowest sink without delaying the other sinks', async () => {
  const heard: string[] = [];
  let finish: (() => void) | undefined;
  const slow = recording('slow', heard, () => new Promise((resolve) => (finish = resolve)));
  const reporter = new EventReporter([slow, recording('fast', heard)], new FakeClock(), 'dry-run');
  let isTold = false;
  void reporter.event({ kind: 'stop', reason: 'r' }).then(() => {
    isTold = true;
  });
  await settled();
  expect({ heard, isTold }).toEqual({ heard: ['fast stop'], isTold: false });
  finish?.();
  await settled();
  expect({ heard, isTold }).toEqual({ heard: ['fast stop', 'slow stop'], isTold: true });
});

it('drops a sink that throws, reports that to the others, and continues', async () => {
  const heard: string[] = [];
  const broken = recording('broken', heard, () => {
    throw new Error('no space');
  });
  const reporter = new EventReporter([broken, recording('good', heard)], new FakeClock(), 'dry-run');
  await reporter.event({ kind: 'stop', reason: 'one' });
  await reporter.event({ kind: 'stop', reason: 'two' });
  expect(heard).toEqual([
    'good stop',
    'good trouble broken failed and receives no more events: no space false',
    'good stop',
  ]);
});

it('reports a failure once, again when its message changes, and when it ends', async () => {
  const heard: string[] = [];
  const reporter = new EventReporter([recording('a', heard)], new FakeClock(), 'dry-run');
  await reporter.reportFailure('pods', undefined);
  await reporter.reportFailure('pods', 'the file is gone');
  await reporter.reportFailure('pods', 'the file is gone');
  expect(reporter.failures).toEqual([{ component: 'pods', message: 'the file is gone' }]);
  await reporter.reportFailure('pods', 'the file is bad');
  await reporter.reportFailure('pods', undefined);
  await reporter.reportFailure('pods', undefined);
  expect(reporter.failures).toEqual([]);
  expect(heard).toEqual([
    'a trouble the file is gone false',
    'a trouble the file is bad false',
    'a trouble the file is bad true',
  ]);
});

it('stops waiting for a sink that takes too long, until that sink has caught up', async () => {
  const heard: string[] = [];
  const finish: (() => void)[] = [];
  const slow = recording('slow', heard, () => new Promise((resolve) => finish.push(resolve)));
  const clock = new FakeClock();
  const reporter = new EventReporter([slow], clock, 'dry-run');
  const told: string[] = [];
  const tell = (reason: string): void => {
    void reporter.event({ kind: 'stop', reason }).then(() => told.push(`${reason} at ${clock.nowMs()}`));
  };
  tell('one');
  await clock.advance(999);
  expect([told, reporter.failures]).toEqual([[], []]);
  await clock.advance(1);
  expect([told, reporter.failures]).toEqual([
    ['one at 1000'],
    [{ component: 'audit', message: '1 records wait for a slow disk' }],
  ]);
  tell('two');
  await settled();
  expect([told.at(-1), reporter.failures]).toEqual([
    'two at 1000',
    [{ component: 'audit', message: '2 records wait for a slow disk' }],
  ]);
  finish.shift()?.();
  await settled();
  finish.shift()?.();
  await settled();
  expect([heard, reporter.failures]).toEqual([['slow stop', 'slow stop'], []]);
  tell('three');
  await settled();
  expect(told).toHaveLength(2);
  finish.shift()?.();
  await settled();
  expect(told.at(-1)).toBe('three at 1000');
});

it('hands many events over in batches, and waits once for each batch', async () => {
  const finish: (() => void)[] = [];
  const slow = recording('slow', [], () => new Promise((resolve) => finish.push(resolve)));
  const reporter = new EventReporter([slow], new FakeClock(), 'dry-run');
  void reporter.events(Array.from({ length: 300 }, () => ({ kind: 'stop', reason: 'r' })));
  await settled();
  expect(finish).toHaveLength(256);
  for (const done of finish) done();
  await settled();
  expect(finish).toHaveLength(300);
});
