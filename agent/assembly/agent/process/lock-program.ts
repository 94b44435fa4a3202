import type { Native } from '#agent/native/native.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';

/** A mapping of a file that is readable and not writable: code and constants (proc_pid_maps(5)). */
const PROGRAM_MAPPING = /^([0-9a-f]+)-([0-9a-f]+) r-.p \S+ \S+ [1-9]\d* +\//gm;

/**
 * Keeps the used pages of Node.js and its libraries in memory. The kernel drops them first under pressure, and a container,
 * unlike the service, cannot ask for a memory.min. The heap is not locked, since V8 could then not return its pages. Returns a
 * warning if it fails.
 */
export function lockProgram(
  native: Pick<Native, 'lockPages'>,
  files: Pick<FileTree, 'readFile'>,
): string | undefined {
  const warning = (why: string): string =>
    `the agent's program is not locked in memory, so it may stall under memory pressure: ${why}`;
  const maps = files.readFile('proc/self/maps');
  if (maps.kind !== 'read') return warning('/proc/self/maps cannot be read');
  for (const [, start = '', end = ''] of maps.text.matchAll(PROGRAM_MAPPING)) {
    const address = BigInt(`0x${start}`);
    const locked = native.lockPages(address, BigInt(`0x${end}`) - address);
    if (!locked.ok)
      return warning(`mlock2 failed (${locked.code}); add IPC_LOCK to the container's capabilities`);
  }
  return undefined;
}
