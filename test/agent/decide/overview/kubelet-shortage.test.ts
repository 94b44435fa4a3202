import { expect, it } from 'vitest';
import { nodeOverview } from '#agent/decide/overview/overview.ts';
import type { NodeOverview } from '#agent/model/overview.ts';
import { nextEvictionLines } from '#agent/tools/top/summary.ts';
import type { Threshold } from '#config/signal.ts';
import { hard, soft } from '#test/fakes/eviction/eviction.ts';
import { HARD, overviewInputs } from '#test/fakes/eviction/overview.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { memoryPod } from '#test/fakes/eviction/ranking.ts';

const MI = 1n << 20n;
const KUBELET = [soft('memory.available', '200Mi', 90), hard('memory.available', '100Mi')];
const HONEST = { availability: 'honest', swap: 'ignore', stall: { share: 0.1, durationMs: 1000 } } as const;

/** A node full of active page cache, on which the kubelet counts this many MiB as available. */
function cachedNode(mib: bigint, kubeletThresholds?: readonly Threshold[]): NodeOverview {
  const memory = { available: mib * MI, honestBytes: 8000n * MI, stallUs: 0n };
  const policy = policyOf([HARD], { accounting: HONEST, kubeletThresholds });
  return nodeOverview({ ...overviewInputs([memoryPod('reader', 100)], memory), policy });
}

it.each([
  [80n, 'below its hard threshold of 100Mi, so it evicts now'],
  [150n, 'below its soft threshold of 200Mi, so it evicts within 90 s'],
])('reports the shortage that only the kubelet sees at %s MiB', (mib, ending) => {
  const overview = cachedNode(mib, KUBELET);
  expect(overview.next).toMatchObject({
    isLeftToKubelet: true,
    isCalm: false,
    caveat: `the kubelet counts only ${mib}Mi of memory.available, ${ending}`,
  });
  expect(JSON.stringify(nextEvictionLines(overview, 120))).toContain('KUBELET EVICTS');
});

it("is calm above the kubelet's thresholds, and on a host without a kubelet", () => {
  for (const { next } of [cachedNode(300n, KUBELET), cachedNode(80n)])
    expect(next).toMatchObject({ isLeftToKubelet: undefined, isCalm: true, caveat: null });
});

it('reports a signal for which only the kubelet has a threshold', () => {
  const inputs = overviewInputs([memoryPod('writer', 100)], '8Gi', { 'nodefs.available': '1Gi' });
  const policy = policyOf([HARD], { kubeletThresholds: [hard('nodefs.available', '2Gi')] });
  expect(nodeOverview({ ...inputs, policy }).next).toMatchObject({
    isLeftToKubelet: true,
    caveat: expect.stringContaining('1Gi of nodefs.available'),
  });
});

it('adds nothing to a shortage that nodeqos sees too', () => {
  const policy = policyOf([HARD], { kubeletThresholds: KUBELET });
  const { next } = nodeOverview({ ...overviewInputs([memoryPod('hog', 100)], '80Mi'), policy });
  expect(next).toMatchObject({ isLeftToKubelet: undefined, caveat: null });
});
