import { expect, it } from 'vitest';
import { liftThrottles } from '#agent/act/memory-qos/temporary-writes.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { targetKey } from '#cgroup/tree/limit-port.ts';

const THROTTLE = { file: 'memory.high', inode: 7n, before: 'max\n', written: '8192' } as const;

/** Lifts two throttles while `memoryQos.writer` is cgroupfs, and returns the writes. One of them came through systemd. */
async function lifted(record: () => Promise<unknown>): Promise<readonly string[]> {
  const records = [
    { ...THROTTLE, cgroup: 'direct.scope' },
    { ...THROTTLE, cgroup: 'stored.scope', writer: 'systemd' },
  ];
  const writes: string[] = [];
  const files = {
    read: async () => ({ kind: 'read', inode: 7n, text: '8192\n' }),
    routeOf: async () => ({ writer: 'cgroupfs' }),
    write: async ({ cgroup, writer }, text) => {
      writes.push(`${cgroup} ${text.trim()} ${writer}`);
      return { kind: 'written' };
    },
  };
  const journal = { bootId: null, records: new Map(records.map((one) => [targetKey(one), one])) };
  await liftThrottles({ files, journal: { journal, record } }, 'lifted', systemClock);
  return writes;
}

it.each([
  ['works', async () => undefined],
  ['is on a full disk', async () => ({ code: 'ENOSPC', message: 'no space' })],
  ['never answers', () => new Promise(() => undefined)],
])(
  'each memory.high is lifted through the writer that set it (systemd or cgroupfs), if the journal %s',
  async (_, record) => {
    expect(await lifted(record)).toEqual(['direct.scope max cgroupfs', 'stored.scope max systemd']);
  },
);
