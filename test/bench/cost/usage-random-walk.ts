import { SimRandom } from '#test/fakes/simulation/sim-random.ts';

const PAGE_BYTES = 4096;
const MAX_STEP_PAGES = 1024;
const KEPT_SHARE = 0.8;

/** Returns the step of a container's usage from second to second: up to 4Mi either way, with a pull back to where it began. */
export function wanderer(): (offsetBytes: number) => number {
  const random = new SimRandom(1);
  return (offsetBytes) =>
    PAGE_BYTES *
    (Math.round((offsetBytes * KEPT_SHARE) / PAGE_BYTES) + random.whole(-MAX_STEP_PAGES, MAX_STEP_PAGES));
}
