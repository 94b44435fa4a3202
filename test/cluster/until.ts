import { setTimeout as sleep } from 'node:timers/promises';

/** Only a failing test waits this long. */
const PATIENCE_MS = 180_000;
const POLL_MS = 200;

/** Polls until something holds. An error of `isMet` ends the wait at once. */
export async function until(
  what: string,
  isMet: () => boolean | Promise<boolean>,
  failoverAfterMs: number = PATIENCE_MS,
): Promise<void> {
  const endMs = performance.now() + failoverAfterMs;
  while (!(await isMet())) {
    if (performance.now() > endMs) throw new Error(`timed out waiting until ${what}`);
    await sleep(POLL_MS);
  }
}
