import type { Evictor } from '../../ports.ts';

/** The dry-run evictor: it touches nothing. */
export const dryEvictor: Evictor = {
  name: 'dry',
  evict: () => Promise.resolve({ kind: 'dry-run' }),
};
