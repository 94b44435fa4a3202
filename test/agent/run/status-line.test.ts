import { expect, it } from 'vitest';
import type { TickRecord } from '#agent/model/tick.ts';
import { statusLine } from '#agent/run/loop.ts';
import { tickRecord } from '#test/fakes/program/tick-records.ts';

const { agent, decision } = tickRecord();
const WELL: Partial<TickRecord> = {
  agent: {
    ...agent,
    mode: 'enforce',
    evictions: 'on',
    configurationValid: true,
    blindTicks: 0,
    ownBlindTicks: 0,
    failures: [],
  },
  decision: { ...decision, conditions: [] },
};

it.each<[string, Partial<TickRecord>, string]>([
  ['a healthy agent', {}, 'enforce; no pressure; 3 pods; 12 values, 2 to write'],
  [
    'an agent whose tick took just under a second',
    { tookMs: 999 },
    'enforce; no pressure; 3 pods; 12 values, 2 to write',
  ],
  [
    'an agent whose tick took a second',
    { tookMs: 1000 },
    'enforce; no pressure; slow: the last tick took 1 s; 3 pods; 12 values, 2 to write',
  ],
  [
    'an agent whose tick took several seconds',
    { tookMs: 6600 },
    'enforce; no pressure; slow: the last tick took 7 s; 3 pods; 12 values, 2 to write',
  ],
  [
    'a slow agent that also has failures',
    {
      tookMs: 3000,
      agent: {
        ...agent,
        mode: 'dry-run',
        evictions: 'dry',
        configurationValid: false,
        blindTicks: 1,
        failures: [{ component: 'pods', message: 'none' }],
      },
    },
    'dry-run, evictions dry; no pressure; blind; slow: the last tick took 3 s; 3 pods; 12 values, 2 to write; the configuration on disk was rejected; trouble: pods: none',
  ],
])('the status line of %s', (_, parts, line) => {
  expect(statusLine(tickRecord({ ...WELL, ...parts }))).toBe(line);
});
