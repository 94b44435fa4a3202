import { PassThrough } from 'node:stream';
import { describe, expect, it } from 'vitest';
import type { AgentEvent, AgentMode } from '#agent/model/agent-event.ts';
import { createLogSink, syslogLevel } from '#agent/report/log/log.ts';
import { evictionOrder, WALL_MS } from '#test/fakes/program/tick-records.ts';

const LIMIT = { pod: null, container: null, cgroup: '', file: 'memory.min' } as const;
const DRIFT: AgentEvent = { kind: 'drift', ...LIMIT, wrote: '4096', found: '0' };
const VANISHED: AgentEvent = {
  ...{ kind: 'write', ...LIMIT, from: 'max', to: '1048576' },
  ...{ reason: 'request 1Mi', outcome: 'vanished' },
};
const EVICTION: AgentEvent = {
  ...{ kind: 'eviction', order: evictionOrder(), evictor: 'cgroup' },
  ...{ outcome: { kind: 'gone' }, reactionMs: 200, tookMs: 1250 },
};

describe('the log', () => {
  const STOP: AgentEvent = { kind: 'stop', reason: 'SIGTERM' };
  const TROUBLE: AgentEvent = { kind: 'trouble', part: 'pods', sentence: 'no list', over: false };

  async function logged(
    form: { underJournal: boolean; dated?: boolean; coloured?: boolean; level?: string },
    events: readonly AgentEvent[],
    mode: AgentMode = 'dry-run',
  ): Promise<{ decisions: string; failures: string }> {
    const streams = { decisions: new PassThrough(), failures: new PassThrough() };
    const target = { level: 'info', ...form };
    const sink = createLogSink({
      decisions: { ...target, stream: streams.decisions },
      failures: { ...target, stream: streams.failures },
    });
    for (const event of events) await sink.event({ event, wallMs: WALL_MS, mode });
    sink.close();
    await new Promise((resolve) => setTimeout(resolve, 20));
    return {
      decisions: String(streams.decisions.read() ?? ''),
      failures: String(streams.failures.read() ?? ''),
    };
  }

  it("shows the first repair of a pod's protection, and not those that follow it", async () => {
    const reset = (pod: string): AgentEvent => ({ ...DRIFT, pod, reset: { likelyWriter: 'systemd' } });
    const { decisions } = await logged({ underJournal: true }, [reset('shop/db'), reset('shop/web')]);
    expect(decisions).toMatch(/^<6>memory.min of shop\/db was reset from 4Ki to 0.*\n$/);
  });

  it('prints each detail of the start event on its own line', async () => {
    const host = {
      profile: 'protect',
      kernel: '6.12',
      memoryBytes: 1024n,
      fake: true,
      thresholds: [1],
      none: null,
    };
    const start = { kind: 'start', pid: 7, version: '1.2.3', host, watched: ['/a', '/b'] };
    expect((await logged({ underJournal: true }, [start])).decisions).toBe(
      '<6>nodeqos 1.2.3 starts (dry-run, PID 7, profile protect)\n<6>node: kernel 6.12, memory 1Ki, fake true\n<6>watching /a, /b\n',
    );
  });

  it('has a level prefix and no time under journald', async () => {
    expect(await logged({ underJournal: true, dated: true, coloured: true }, [STOP, TROUBLE])).toEqual({
      decisions: '<6>nodeqos is stopping: SIGTERM\n',
      failures: '<2>pods: no list\n',
    });
  });
  it('has the time and the level when not under journald', async () => {
    expect(await logged({ underJournal: false, dated: true }, [STOP, TROUBLE])).toEqual({
      decisions: '2026-03-04T05:06:07.500Z info: nodeqos is stopping: SIGTERM\n',
      failures: '2026-03-04T05:06:07.500Z crit: pods: no list\n',
    });
  });
  it('colours only the important levels, and only on a terminal', async () => {
    const events: AgentEvent[] = [STOP, EVICTION, DRIFT, TROUBLE];
    expect(await logged({ underJournal: false, coloured: true }, events)).toEqual({
      decisions: [
        'info: nodeqos is stopping: SIGTERM\n',
        '\u001b[1mnotice\u001b[0m: evicted shop/cache: gone after 1.2 s (evictor cgroup)\n',
        '\u001b[33mwarning\u001b[0m: drift in memory.min of /: wrote 4Ki, found 0\n',
      ].join(''),
      failures: '\u001b[31mcrit\u001b[0m: pods: no list\n',
    });
  });
  it('omits events below its level', async () => {
    const events = [STOP, EVICTION, DRIFT, VANISHED];
    const { decisions } = await logged({ underJournal: true, level: 'warning' }, events);
    expect(decisions).toBe('<4>drift in memory.min of /: wrote 4Ki, found 0\n');
    expect((await logged({ underJournal: true, level: 'debug' }, events)).decisions).toContain('<7>');
  });
  it('prints nothing for a tick', () => {
    const stream = new PassThrough();
    const target = { stream, underJournal: false, level: 'info' };
    expect(createLogSink({ decisions: target, failures: target })).not.toHaveProperty('tick');
  });
  it.each([
    ['error', 'error'],
    ['warn', 'warning'],
    ['info', 'info'],
    ['debug', 'debug'],
  ] as const)('log.level %s is %s of syslog', (level, expected) => {
    expect(syslogLevel(level)).toBe(expected);
  });
});
