import { statSync } from 'node:fs';
import type { WakeSource } from '#agent/ports.ts';
import { watchFiles } from '#config/watch.ts';

const CHECK_INTERVAL_MS = 5000;

/**
 * Wakes the loop when one of the paths changes; they need not exist yet. A later failure, such as running out of inotify
 * watches, is passed to `failed`; the paths are still polled.
 */
export function filesWake(
  name: string,
  paths: readonly string[],
  failed: (message: string) => void,
): WakeSource {
  return {
    name,
    start: (wake, signal) => {
      if (paths.length > 0) {
        void watchFiles(paths, wake, signal, (why) => {
          failed(`changed files are noticed only by polling, once a second: ${why}`);
        });
      }
      return undefined;
    },
  };
}

/**
 * Catches SIGHUP, with which an operator requests a reload, for the rest of the process. A signal that arrives before the source is
 * started wakes the loop when it starts.
 */
export function catchHangups(): WakeSource {
  let hasArrived = false;
  let wakeLoop: (() => void) | undefined;
  process.on('SIGHUP', () => {
    hasArrived = true;
    wakeLoop?.();
  });
  return {
    name: 'SIGHUP',
    start: (wake) => {
      wakeLoop = wake;
      if (hasArrived) wake();
      return undefined;
    },
  };
}

/**
 * Reports bind-mounted files that were replaced on the host. Such a mount keeps the old inode, which has no link left, so the
 * new contents are invisible until it is mounted again.
 */
export function watchReplacedMounts(
  paths: readonly string[],
  report: (message: string) => void,
  signal: AbortSignal,
): void {
  if (signal.aborted) return;
  // Ignore files that are unlinked from the start, such as a here-document.
  const linked = paths.filter((path) => !isUnlinked(path));
  const timer = setInterval(() => {
    // Check twice, since a single stat can race with a rename over an ordinary file.
    const replaced = linked.filter(isUnlinked).filter(isUnlinked);
    if (replaced.length === 0) return;
    report(
      `${replaced.join(', ')} was replaced on the host, but its mount still shows the old contents; restart the container (kubectl rollout restart)`,
    );
  }, CHECK_INTERVAL_MS).unref();
  signal.addEventListener(
    'abort',
    () => {
      clearInterval(timer);
    },
    { once: true },
  );
}

function isUnlinked(path: string): boolean {
  try {
    return statSync(path, { throwIfNoEntry: false })?.nlink === 0;
  } catch {
    return false;
  }
}
