import { watchFiles } from '../../../config/watch.ts';
import type { WakeSource } from '../../ports.ts';

/**
 * Wakes the loop when one of the paths changes; they need not exist yet. A later failure, such as running out of inotify
 * watches, is passed to `failed`; the loop still polls.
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
        watchFiles(paths, wake, signal).catch((error: unknown) => {
          const why = error instanceof Error ? error.message : String(error);
          failed(`changes of ${paths.join(', ')} are not noticed between ticks: ${why}`);
        });
      }
      return undefined;
    },
  };
}

/** Wakes the loop on SIGHUP, by which an operator requests a reload. */
export const hangupWake: WakeSource = {
  name: 'SIGHUP',
  start: (wake, signal) => {
    process.on('SIGHUP', wake);
    signal.addEventListener('abort', () => process.off('SIGHUP', wake), { once: true });
    return undefined;
  },
};
