import { statSync } from 'node:fs';

const CHECK_INTERVAL_MS = 5000;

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
  // A here-document has no link from the start.
  const linked = paths.filter((path) => !isUnlinked(path));
  const timer = setInterval(() => {
    // Twice, since one stat can race with a rename over an ordinary file.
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
