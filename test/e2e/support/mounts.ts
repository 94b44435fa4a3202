import { spawnSync } from 'node:child_process';
import { tmpdir } from 'node:os';

/** Whether a test can mount in a namespace of its own. That takes root, `unshare` and `mount`. */
export const canMount: boolean =
  process.getuid?.() === 0 &&
  spawnSync('unshare', ['-m', 'mount', '-t', 'tmpfs', 'none', tmpdir()]).status === 0;
