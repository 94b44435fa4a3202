/** Asks for what takes too long for every commit: the full size of random runs, and each kernel case on all its kernels. */
export const IS_FULL: boolean = process.env['NODEQOS_FULL'] === '1';

/** The size of a long test: its rounds, seeds or cases. */
export function sized<T>(quick: T, full: T): T {
  return IS_FULL ? full : quick;
}
