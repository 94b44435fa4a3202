import { describe, expect, it } from 'vitest';
import { protectionEvents } from '#agent/report/cluster/event-content.ts';
import { FAILURE_CAUSES } from '#agent/text/failure-causes.ts';

describe('the Event for a failure of protection', () => {
  const reader = (name: string) => ({ name, bytesPerSecond: 60 << 20 });
  const readers = ['shop/dump (tar)', 'shop-2/etl (job)', 'system.slice/sync.service'].map(reader);

  it.each([
    [FAILURE_CAUSES.agentNotRunning, 'the agent was not running'],
    [
      FAILURE_CAUSES.fastReader(reader('bank/ledger (pg)')),
      'a pod of another namespace filled the page cache at 60Mi/s, faster than the agent could reclaim it',
    ],
    [
      FAILURE_CAUSES.notInForce({
        code: 'unwritten',
        message: 'memory.low of bank/ledger cannot be written',
      }),
      'protection was not in force',
    ],
    [
      FAILURE_CAUSES.unknown({ freeBytes: 30 << 20, readers }),
      'the agent does not know (30Mi of memory was free, and the fastest readers were shop/dump (tar) at 60Mi/s, a pod of another namespace at 60Mi/s and system.slice/sync.service at 60Mi/s)',
    ],
  ])('gives the cause $code and its remedy, and names no pod of another namespace', (cause, text) => {
    const loss = { pod: 'shop/db-0', container: 'pg', lostBytes: 700 << 20, rereadBytes: 20 << 20, cause };
    const [event] = protectionEvents({
      event: { kind: 'protection-failed', ...loss },
      mode: 'enforce',
      wallMs: 0,
    });
    expect(event).toMatchObject({
      annotations: { 'nodeqos.dev/container': 'pg', 'nodeqos.dev/cause': cause.code },
      message: `Container pg lost 700Mi and reread 20Mi of page cache within its request; likely cause: ${text}; remedy: ${cause.remedy}.`,
    });
  });
});
