import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { FLOUR, onCalmNode } from '../support/agent-on-node.ts';

const SETTINGS = [
  'memoryQos: {enabled: false}',
  'eviction: {availability: kubelet, thresholds: {hard: {memory.available: 380Mi}}}',
  'reclaim: {throttle: enforce, maxDuration: 30s}',
];

it(
  'run throttles only in enforce mode, and a reload to dry-run restores memory.high',
  onCalmNode(async (on) => {
    const high = (): string => readFileSync(`${on.node.mount}/${FLOUR.pod}/memory.high`, 'utf8').trim();
    on.kernel.use(FLOUR.leaf, 120);
    on.configure(...SETTINGS);
    const agent = await on.started([]);
    expect(await on.recorded(agent, 'ladder')).toMatchObject([{ outcome: 'dry-run' }]);
    expect(on.records('reclaim')).toMatchObject([{ step: 'throttle', outcome: 'wanted' }]);
    expect(high()).toBe('max');

    on.configure(...SETTINGS, 'mode: enforce');
    const [lowered] = await on.recorded(agent, 'write');
    expect(lowered).toMatchObject({ cgroup: FLOUR.pod, from: 'max', to: high(), outcome: 'written' });

    on.configure(...SETTINGS);
    await agent.until(() => on.records('write').at(-1)?.['to'] === 'max', 'the old value is back');
    expect(high()).toBe('max');
    expect(on.records('evicting')).toEqual([]);
  }),
);
