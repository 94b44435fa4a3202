import { describe, expect, it } from 'vitest';
import type { EvictionMode } from '#agent/decide/node/eviction-mode.ts';
import { taintEvictionMode } from '#agent/decide/taints/mode.ts';

const ON: EvictionMode = { evictions: 'on' };
const CONTROLLER = 'a cluster has a controller that evicts for taints';

describe('evictions for taints', () => {
  it.each<[string, EvictionMode, string | undefined, ReturnType<typeof taintEvictionMode>]>([
    ['are on if evictions are on and the node is in no cluster', ON, undefined, { evictions: 'on' }],
    [
      'are dry, with the same reason, if evictions are dry',
      { evictions: 'dry', because: 'the mode is dry-run' },
      undefined,
      { evictions: 'dry', because: 'the mode is dry-run' },
    ],
    ['are dry where evictions are off', { evictions: 'off' }, undefined, { evictions: 'dry' }],
    [
      "are dry on a kubelet's node, even where evictions for shortages are real",
      ON,
      'process 7 is a kubelet',
      { evictions: 'dry', because: `process 7 is a kubelet, and ${CONTROLLER}` },
    ],
    [
      'give the kubelet as the reason, ahead of the dry-run mode',
      { evictions: 'dry', because: 'the mode is dry-run' },
      'process 7 is a kubelet',
      { evictions: 'dry', because: `process 7 is a kubelet, and ${CONTROLLER}` },
    ],
  ])('%s', (_what, standing, kubelet, expected) => {
    expect(taintEvictionMode(standing, kubelet)).toEqual(expected);
  });
});
