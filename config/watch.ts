import { once } from 'node:events';
import { type BigIntStats, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { watch } from 'chokidar';

/** Debounces the writes of one change, such as a file replaced together with a drop-in. */
const DEBOUNCE_MS = 150;
/** How often the paths are polled in addition to inotify. */
const POLL_INTERVAL_MS = 1000;
/** The maximum depth of watched subdirectories. */
const DEPTH = 5;

/**
 * Calls `onChange`, debounced, when files or directories at the paths are created, changed or removed. The paths need not
 * exist. Resolves when the signal aborts. If inotify fails, `onDegraded` is told why, once, and polling goes on alone.
 */
export async function watchFiles(
  paths: readonly string[],
  onChange: () => void,
  signal: AbortSignal,
  onDegraded: (why: string) => void,
): Promise<void> {
  if (signal.aborted) return;
  let known = paths.map(pathSignature).join('\n');
  let debounce: NodeJS.Timeout | undefined;
  const changed = (): void => {
    clearTimeout(debounce);
    debounce = setTimeout(() => {
      known = paths.map(pathSignature).join('\n');
      onChange();
    }, DEBOUNCE_MS);
  };
  const watcher = watch([...paths], { ignoreInitial: true, depth: DEPTH });
  watcher.on('all', changed);
  let isDegraded = false;
  watcher.on('error', (error) => {
    if (!isDegraded)
      onDegraded(
        inotifyFailure(error instanceof Error && 'code' in error ? String(error.code) : String(error)),
      );
    isDegraded = true;
  });
  // inotify watches inodes, not names, so it misses a file that is removed and recreated.
  const poll = setInterval(() => {
    if (paths.map(pathSignature).join('\n') !== known) changed();
  }, POLL_INTERVAL_MS);
  try {
    await once(signal, 'abort');
  } finally {
    clearInterval(poll);
    clearTimeout(debounce);
    await watcher.close();
  }
}

/**
 * A signature that changes when a file, or a direct child of a directory, is created, changed, replaced or removed. Never
 * throws.
 */
export function pathSignature(path: string): string {
  return orCode(path, () => {
    // Optional files are usually missing, and an exception costs ten times as much as the call.
    const stat = statSync(path, { bigint: true, throwIfNoEntry: false });
    if (stat === undefined) return `${path} ENOENT`;
    const own = statSignature(path, stat);
    const names = stat.isDirectory() ? namesIn(path, own, stat) : [];
    return [own, ...names.map((name) => entrySignature(join(path, name)))].join('\n');
  });
}

/** The coarsest resolution of file times. A directory that changed more recently may change again and keep its signature. */
const TIME_RESOLUTION_MS = 2000;
const listings = new Map<string, { readonly signature: string; readonly names: readonly string[] }>();

/** Lists a directory only if it has changed. */
function namesIn(path: string, signature: string, { ctimeMs }: BigIntStats): readonly string[] {
  const known = listings.get(path);
  if (known?.signature === signature) return known.names;
  const isSettled = Date.now() - Number(ctimeMs) > TIME_RESOLUTION_MS;
  const names = readdirSync(path).sort();
  if (isSettled) listings.set(path, { signature, names });
  return names;
}

function entrySignature(path: string): string {
  return orCode(path, () => statSignature(path, statSync(path, { bigint: true })));
}

function statSignature(path: string, { ino, size, mtimeNs, ctimeNs }: BigIntStats): string {
  return `${path} ${ino} ${size} ${mtimeNs} ${ctimeNs}`;
}

/** The result of `read`, or its error code. */
function orCode(path: string, read: () => string): string {
  try {
    return read();
  } catch (error) {
    return `${path} ${error instanceof Error && 'code' in error ? String(error.code) : 'unknown'}`;
  }
}

/** The sysctl behind each inotify error. These limits are per user, so nodeqos shares them with the kubelet and the runtime. */
const SYSCTLS: Readonly<Record<string, string>> = {
  EMFILE: 'fs.inotify.max_user_instances',
  ENOSPC: 'fs.inotify.max_user_watches',
};

/** The failure of inotify with this errno name, and the sysctl that fixes it. */
export function inotifyFailure(code: string): string {
  const sysctl = SYSCTLS[code];
  return `inotify failed (${code})${sysctl === undefined ? '' : `; raise the sysctl ${sysctl}`}`;
}
