/** Set by `npm run check` and in CI. `npm test` leaves it unset, to end within minutes. */
export const IS_FULL: boolean = process.env['NODEQOS_FULL'] === '1';

/** The size of a long test: its rounds, seeds or cases. */
export function sized<T>(quick: T, full: T): T {
  return IS_FULL ? full : quick;
}
