import { describe, expect, it } from 'vitest';
import { EvictionModeReporter } from '#agent/assembly/agent/eviction/eviction-mode.ts';
import { dryEvictor } from '#agent/assembly/agent/eviction/evictors.ts';
import { evictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import type { AgentEvent, AgentMode, ReportedEvictionMode } from '#agent/model/agent-event.ts';
import { EventReporter } from '#agent/run/event-reporter.ts';
import type { EvictionRules } from '#agent/run/eviction/rules.ts';
import { readKubeletConfiguration } from '#config/kubelet/read.ts';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';

const DRY = { evictions: 'dry', because: 'a kubelet runs here' } as const;
const ON = { evictions: 'on' } as const;

function rulesOf({ taints, ...evictionMode }: ReportedEvictionMode): EvictionRules {
  const kubelet = readKubeletConfiguration(undefined, []).settings;
  const nodeqos = readNodeQosConfiguration(undefined, []).settings;
  if (kubelet === undefined || nodeqos === undefined) throw new Error('the defaults are refused');
  return {
    ...evictionMode,
    policy: evictionPolicy(kubelet, nodeqos, 'nodeqos', { hasKubelet: false }),
    evictor: { ...dryEvictor, name: evictionMode.evictions === 'on' ? 'cgroup' : 'dry' },
    maxSampleAgeMs: 1000,
    isTraced: false,
    ...(taints === undefined ? {} : { taints: { ...taints, read: () => ({ taints: [], ageMs: 0 }) } }),
  };
}

/** The events that a sequence of eviction modes produces. */
async function told(
  ...steps: readonly (readonly [AgentMode, ReportedEvictionMode])[]
): Promise<readonly AgentEvent[]> {
  const events: AgentEvent[] = [];
  const sink = { name: 'test', event: ({ event }: { event: AgentEvent }) => void events.push(event) };
  const news = new EvictionModeReporter(new EventReporter([sink], new FakeClock(), 'enforce'));
  for (const [mode, evictionMode] of steps)
    await news.report({ mode, eviction: rulesOf(evictionMode), reader: {} });
  return events;
}

describe('the eviction mode', () => {
  it.each<[string, readonly (readonly [AgentMode, ReportedEvictionMode])[], readonly ReportedEvictionMode[]]>(
    [
      ['is reported at the start if evictions are dry in enforce mode', [['enforce', DRY]], [DRY]],
      ['is reported at the start if evictions are real', [['enforce', ON]], [ON]],
      ['is not reported in dry-run', [['dry-run', DRY]], []],
      [
        'is reported only once while it is unchanged',
        [
          ['enforce', DRY],
          ['enforce', DRY],
        ],
        [DRY],
      ],
      [
        'is reported when it changes',
        [
          ['enforce', ON],
          ['enforce', DRY],
          ['enforce', ON],
        ],
        [ON, DRY, ON],
      ],
      [
        'is reported when the reason changes',
        [
          ['enforce', DRY],
          ['enforce', { ...DRY, because: 'eviction.evictor is dry' }],
        ],
        [DRY, { ...DRY, because: 'eviction.evictor is dry' }],
      ],
      [
        'is reported if only evictions for taints are dry',
        [['enforce', { ...ON, taints: DRY }]],
        [{ ...ON, taints: DRY }],
      ],
      [
        'is reported when the mode changes from dry-run to enforce',
        [
          ['dry-run', { ...DRY, because: 'the mode is dry-run' }],
          ['enforce', ON],
        ],
        [ON],
      ],
    ],
  )('%s', async (_, steps, wanted) => {
    const setup: unknown = expect.objectContaining({ evictor: 'cgroup', hasKubelet: false });
    expect(await told(...steps)).toEqual(
      wanted.map((mode) => ({
        kind: 'standing',
        ...mode,
        setup: mode.evictions === 'on' ? setup : undefined,
      })),
    );
  });
});
