import { describe, expect, it } from 'vitest';
import { memoryLeft } from '#agent/decide/memory-qos/spare.ts';
import { mayNeedCap, nextCap } from '#cgroup/memory-qos/cap.ts';

const mi = (amount: number) => BigInt(amount * 2 ** 20);
const claim = (allMi: number, heldMi: number, slabMi = 0) => ({
  bytes: mi(allMi),
  heldBytes: mi(heldMi),
  slabBytes: mi(slabMi),
});
const budget = (amountMi: number, slabInUseMi = 0) => ({
  bytes: mi(amountMi),
  slabInUseBytes: mi(slabInUseMi),
});
/** A Guaranteed pod with 600Mi of page cache. */
const DATABASE = { rootLow: claim(1000, 400), burstableLow: claim(0, 0) };

/** The cap of kubepods in Mi after each reading. */
function capsOver(budgetsMi: readonly number[], claims = DATABASE) {
  let cap: ReturnType<typeof nextCap>;
  return budgetsMi.map((amountMi) => {
    cap = nextCap(cap, claims, budget(amountMi), 4096);
    return cap && Number(cap.rootLow) / 2 ** 20;
  });
}

describe("the cap on the parents' memory.low", () => {
  it('applies only once less than 64Mi would be left to kswapd', () => {
    expect([664, 663, 500].flatMap((amountMi) => capsOver([amountMi]))).toEqual([undefined, 999, 836]);
  });

  it.each([500, 660, 664, 668])('changes at most once with 6Mi of noise around %iMi', (centreMi) => {
    const caps = capsOver(Array.from({ length: 240 }, (_, at) => centreMi + ((at * 7) % 13) - 6));
    expect(caps.filter((cap, at) => at > 0 && cap !== caps[at - 1]).length).toBeLessThanOrEqual(1);
  });

  it('tracks a real change, and is removed only well above the level at which it began', () => {
    expect(capsOver([600, 560, 620, 680, 700])).toEqual([936, 896, 956, 1000, undefined]);
  });

  it('does not count swap, which kswapd cannot use under memory.low', () => {
    const reading = { available: 0n, capacity: mi(4096), honestBytes: mi(600), swappableBytes: mi(200) };
    expect(memoryLeft(new Map([['memory.available', reading]]), []).cacheBudget).toEqual(budget(600));
  });

  it('subtracts slab that is in use only once', () => {
    const claims = { ...DATABASE, rootLow: claim(1000, 400, 600) };
    expect(nextCap(undefined, claims, budget(500, 600), 4096)).toBeUndefined();
    expect(nextCap(undefined, claims, budget(500), 4096)?.rootLow).toBe(mi(836));
  });

  it('cuts the protected usage of the Burstable tier if all page cache is there, and otherwise only its margin for growth', () => {
    const capsWith = (burstableLow: ReturnType<typeof claim>) =>
      nextCap(undefined, { rootLow: claim(2000, 1400), burstableLow }, budget(600), 4096);
    expect(capsWith(claim(1000, 400))).toEqual({ rootLow: mi(1936), burstableLow: mi(936) });
    expect(capsWith(claim(1000, 1000))).toEqual({ rootLow: mi(1936), burstableLow: mi(1000) });
  });

  it('needs no reading of the pods on a node with enough free memory', () => {
    const kubepods = { cacheBytes: mi(600), slabBytes: 0n } as Parameters<typeof mayNeedCap>[0];
    expect([2000, 696].map((amountMi) => mayNeedCap(kubepods, budget(amountMi)))).toEqual([false, true]);
  });
});
