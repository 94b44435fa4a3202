import { expect, it, vi } from 'vitest';
import { lockProgram } from '#agent/assembly/agent/process/lock-program.ts';

const MAPS = `00400000-00402000 r--p 00000000 fe:01 77      /usr/lib/nodeqos/node
00402000-00405000 r-xp 00002000 fe:01 77      /usr/lib/nodeqos/node
00405000-00406000 rw-p 00005000 fe:01 77      /usr/lib/nodeqos/node
00406000-00407000 ---p 00006000 fe:01 77      /usr/lib/nodeqos/node
10000000-10040000 r--p 00000000 00:00 0
7ffc0000-7ffc2000 r-xp 00000000 00:00 0       [vdso]
`;
const files = { readFile: () => ({ kind: 'read', text: MAPS }) as const };

it('locks the read-only file mappings in memory, but not the heap', () => {
  const lockPages = vi.fn(() => ({ ok: true, value: undefined }) as const);
  expect(lockProgram({ lockPages }, files)).toBeUndefined();
  expect(lockPages.mock.calls).toEqual([
    [0x400000n, 0x2000n],
    [0x402000n, 0x3000n],
  ]);
});

it('warns of the missing IPC_LOCK capability if locking fails', () => {
  expect(lockProgram({ lockPages: () => ({ ok: false, code: 'ENOMEM' }) }, files)).toMatch(
    /ENOMEM.*IPC_LOCK/,
  );
});
