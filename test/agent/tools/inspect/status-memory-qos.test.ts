import { expect, it } from 'vitest';
import type { AgentView } from '#agent/model/agent-state.ts';
import type { OverviewPod } from '#agent/model/overview.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import {
  evictorLine,
  memoryQosLines,
  mostAffectedContainers,
} from '#agent/tools/inspect/status/memory-qos.rules.ts';

const setup = { enabled: true, reservationPolicy: 'Soft', throttlingFactor: null, protection: 'safe' };

it('status lists currently throttled containers before those throttled earlier, and at most three', () => {
  const totals = { calm: 0, old: 9000, busy: 40, older: 800, oldest: 700 };
  const containers = Object.entries(totals).map(([name, times]) => ({
    pod: { namespace: 'n', name },
    container: { name: 'c' },
    latest: { highEvents: BigInt(times), refaultedBytes: 4096n },
  })) as unknown as readonly WatchedContainer[];
  const rated = Object.entries({ old: 0, busy: 12 }).map(([name, highHitsPerMinute]) => ({
    namespace: 'n',
    name,
    containers: [{ name: 'c', highHitsPerMinute }],
  })) as unknown as readonly OverviewPod[];
  expect(memoryQosLines({ setup, ...mostAffectedContainers(containers, rated) }, null).slice(1)).toEqual([
    'Most throttled: n/busy (c) 40 times, now 12 times a minute; n/old (c) 9000 times, none in the last minute; n/older (c) 800 times',
    'Most rereads: none',
  ]);
});

it('status says why values are not written, and leaves out what is not known', () => {
  expect(
    memoryQosLines({ setup, values: { asPlanned: 5, toWrite: 2 } }, { pid: 3, mode: 'dry-run' }),
  ).toEqual([
    'Memory QoS: reservation policy Soft, throttling factor none, protection safe',
    'Values: 5 of 7 match the plan; 2 would be written, but the agent is in dry-run',
  ]);
});

it.each<[AgentView | null | undefined, boolean, string]>([
  [{ pid: 3, evictions: 'on' }, true, 'by nodeqos, and by the kubelet'],
  [{ pid: 3, evictions: 'on' }, false, 'by nodeqos'],
  [{ pid: 3, evictions: 'off' }, true, 'by the kubelet; nodeqos has evictions turned off'],
  [{ pid: 3, evictions: 'dry' }, false, 'none, because there is no kubelet and nodeqos only logs them'],
  [{ pid: 3 }, true, 'by the kubelet; it is not known whether nodeqos evicts'],
  [null, true, 'by the kubelet; no running agent was found'],
])(
  'status says whether nodeqos or the kubelet evicts, given the agent %j and whether there is a kubelet: %s',
  (agent, hasKubelet, text) => {
    expect(evictorLine(agent, hasKubelet)).toBe(`Evictions: ${text}`);
  },
);

it('status shows free memory with the keep-free goal, and does not say that protection holds while the agent cannot observe the node', () => {
  const keepFree = { keptBytes: 96n << 20n, freeBytes: 3n << 20n };
  const protection = { state: 'unknown', containers: [] } as const;
  expect(memoryQosLines({ setup, protection, keepFree }, { pid: 3 }).slice(1)).toEqual([
    'Protection: unknown; the agent cannot observe its node',
    "Kept free: up to 96Mi above the kernel's watermarks; 3Mi is free now",
  ]);
});

it.each([
  ['Protected', true, 'holds'],
  ['Values cover', true, 'fails'],
  ['Values cover', true, 'not-in-force'],
  ['Values cover', false, 'none'],
  ['Values cover', false, undefined],
] as const)('status says "%s" if memoryQos.enabled is %s and the verdict is %s', (term, enabled, state) => {
  const status = {
    setup: { ...setup, enabled },
    protected: { podsBytes: 3n << 30n, servicesBytes: 0n },
    protection: state && { state, containers: [] },
  };
  expect(memoryQosLines(status, { pid: 3 })[2]).toMatch(`${term}: 3Gi in pods`);
});
