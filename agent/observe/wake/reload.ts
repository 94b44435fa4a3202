import { watchFiles } from '../../../config/watch.ts';
import type { WakeSource } from '../../ports.ts';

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

/** Wakes the loop on SIGHUP, by which an operator requests a reload. */
export const hangupWake: WakeSource = {
  name: 'SIGHUP',
  start: (wake, signal) => {
    process.on('SIGHUP', wake);
    signal.addEventListener('abort', () => process.off('SIGHUP', wake), { once: true });
    return undefined;
  },
};
