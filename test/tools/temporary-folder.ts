import { chmodSync, mkdtempSync, readFileSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseMounts } from '#agent/observe/node/cgroup2.ts';

const IN_MEMORY = '/dev/shm';
const NEEDED_BYTES = 2 * 2 ** 30;

/** A container's is usually too small, and runs no scripts. */
function isMemoryUsable(): boolean {
  const mount = parseMounts(readFileSync('/proc/mounts', 'utf8')).findLast(
    ({ mountPoint }) => mountPoint === IN_MEMORY,
  );
  if (mount === undefined || mount.options.includes('noexec') || mount.options.includes('ro')) return false;
  const { bavail, bsize } = statfsSync(IN_MEMORY);
  return bavail * bsize >= NEEDED_BYTES;
}

/**
 * Gives the run a temporary folder of its own, and removes it with all that tests have left. It is in memory where possible:
 * a fake node is hundreds of small files, which take three times as long on a disk.
 */
export default function temporaryFolder(): () => void {
  const folder = mkdtempSync(join(isMemoryUsable() ? IN_MEMORY : tmpdir(), 'tests-'));
  // Some tests run the program as another user.
  chmodSync(folder, 0o1777);
  process.env['TMPDIR'] = folder;
  return () => {
    rmSync(folder, { recursive: true, force: true });
  };
}
