import { describe, expect, it } from 'vitest';
import type { ReportedAgentState, ReportedThreshold } from '#agent/model/agent-state.ts';
import type { Readings } from '#agent/model/node.ts';
import { nodeStatus, withAgentState } from '#agent/tools/inspect/status/status.rules.ts';
import type { Threshold } from '#config/signal.ts';

const READINGS: Readings = new Map([
  ['pid.available', { available: 5n, capacity: 10n, source: 'p', atMs: 3 }],
  ['memory.available', { available: 50n, capacity: 100n, source: 'm' }],
]);
const base: Threshold = {
  id: 'a',
  signal: 'memory.available',
  type: 'hard',
  value: { quantity: 10n },
  gracePeriodMs: 0,
  minReclaim: null,
  derived: false,
};

describe('the status of a node', () => {
  it('lists signals sorted by name, and thresholds in input order', () => {
    const thresholds: readonly Threshold[] = [
      base,
      { ...base, id: 'b', type: 'soft', value: { percentage: 0.75 }, gracePeriodMs: 1000 },
      { ...base, id: 'c', signal: 'pid.available', value: { quantity: 6n } },
      { ...base, id: 'd', signal: 'nodefs.available' },
    ];
    const psi = { some: { avg10: 1, avg60: 2, avg300: 3, totalUs: 4n } };
    expect(nodeStatus(READINGS, thresholds, { psi, memAvailableBytes: 70n })).toEqual({
      signals: [
        { signal: 'memory.available', available: 50n, capacity: 100n, source: 'm' },
        { signal: 'pid.available', available: 5n, capacity: 10n, source: 'p' },
      ],
      thresholds: [
        {
          signal: 'memory.available',
          type: 'hard',
          value: { quantity: 10n },
          met: false,
          metSinceMs: null,
          inGrace: false,
        },
        { signal: 'memory.available', type: 'soft', value: { percentage: 0.75 }, met: true, inGrace: true },
        { signal: 'pid.available', type: 'hard', value: { quantity: 6n }, met: true, inGrace: false },
        {
          signal: 'nodefs.available',
          type: 'hard',
          value: { quantity: 10n },
          met: false,
          metSinceMs: null,
          inGrace: false,
        },
      ],
      conditions: ['MemoryPressure', 'PIDPressure'],
      taints: [
        { key: 'node.kubernetes.io/memory-pressure', value: '', effect: 'NoSchedule' },
        { key: 'node.kubernetes.io/pid-pressure', value: '', effect: 'NoSchedule' },
      ],
      psi,
      memAvailableBytes: 70n,
      agent: null,
    });
  });
  it('reports psi as null on a machine without PSI, and omits it if it was not read', () => {
    expect(nodeStatus(new Map(), [], { psi: null })).toEqual({
      signals: [],
      thresholds: [],
      conditions: [],
      taints: [],
      psi: null,
      agent: null,
    });
    expect(nodeStatus(new Map(), [], {})).not.toHaveProperty('psi');
  });
});

describe("the status of a node merged with its agent's state", () => {
  const view = { pid: 7, mode: 'enforce' } as const;
  const thresholds: readonly Threshold[] = [
    { ...base, value: { quantity: 60n } },
    { ...base, type: 'soft', value: { percentage: 0.75 }, gracePeriodMs: 1000 },
    base,
  ];
  const seen = nodeStatus(READINGS, thresholds, {});
  const remembered = (parts: Partial<ReportedThreshold>): ReportedThreshold => ({
    signal: 'memory.available',
    type: 'hard',
    value: { quantity: 60n },
    metSinceMs: 1000,
    inGrace: false,
    ...parts,
  });
  const memory = (...own: readonly ReportedThreshold[]): ReportedAgentState => ({
    view,
    conditions: ['DiskPressure'],
    thresholds: own,
  });

  it("has the agent's conditions, the matching taints, and the agent's details", () => {
    expect(withAgentState(seen, memory())).toEqual({
      ...seen,
      conditions: ['DiskPressure'],
      taints: [{ key: 'node.kubernetes.io/disk-pressure', value: '', effect: 'NoSchedule' }],
      agent: view,
    });
  });
  it('shows since when each threshold has been met, and whether it is in its grace period', () => {
    const own = [
      remembered({}),
      remembered({ type: 'soft', value: { percentage: 0.75 }, metSinceMs: 2000, inGrace: false }),
      remembered({ value: { quantity: 10n } }),
    ];
    const [hard, soft, unmet] = seen.thresholds;
    expect(withAgentState(seen, memory(...own)).thresholds).toEqual([
      { ...hard, metSinceMs: 1000 },
      { ...soft, metSinceMs: 2000, inGrace: false },
      unmet,
    ]);
  });
  it.each([
    ['another signal', { signal: 'pid.available' }],
    ['another type', { type: 'soft' }],
    ['another amount', { value: { quantity: 61n } }],
    ['a percentage instead of a quantity', { value: { percentage: 60 } }],
    ['the same threshold, but not met', { metSinceMs: null }],
  ] as const)("leaves a threshold unchanged if the agent's state has %s", (_, parts) => {
    expect(withAgentState(seen, memory(remembered(parts))).thresholds).toEqual(seen.thresholds);
  });
  it.each([
    ['another percentage', { percentage: 0.5 }],
    ['a quantity instead of a percentage', { quantity: 1n }],
  ] as const)("leaves a percentage threshold unchanged if the agent's state has %s", (_, value) => {
    const own = memory(remembered({ type: 'soft', value }));
    expect(withAgentState(seen, own).thresholds).toEqual(seen.thresholds);
  });
});
