import assert from 'node:assert/strict';
import { MIB } from '../guest/machine.ts';
import { tickBeganMs } from '../guest/running-agent.ts';
import { AS_KUBELET } from '../guest/shortage.ts';
import type { Workload } from '../guest/workload.ts';
import { systemctl } from './commands.ts';
import { type Service, UNIT } from './service.ts';

const SIGNAL = 'memory.available';
/** How much memory is left above the threshold before somebody takes it. */
const ROOM_MIB = 60;
/** How far below the threshold a case goes: more than the machine itself gives back meanwhile. */
const BELOW_MIB = 24;
const STEADY_MIB = 4;
const MOST_READINGS = 30;

/** Gives a running service a threshold that lies somewhat below what is available now, by a reload. */
export async function nearThreshold(service: Service, settings: object): Promise<void> {
  const mib = Math.floor((await steadyAvailableMib(service)) - ROOM_MIB);
  const thresholds = { hard: { [SIGNAL]: `${mib}Mi` } };
  const eviction = { enabled: true, ...AS_KUBELET, thresholds, pressureTransitionPeriod: '0s' };
  service.configure({ ...settings, eviction });
  await systemctl('reload', UNIT);
  await service.state(
    ({ thresholds }) => JSON.stringify(thresholds).includes(`"quantity":${mib * MIB}}`),
    'the new threshold',
  );
  assert.equal(service.records('evicting').length, 0, 'the threshold was crossed before its time');
}

/** Has a process take memory until somebody is evicted. */
export async function crossThreshold(service: Service, process: Workload): Promise<void> {
  const { signals } = await service.state(() => true, 'a state');
  const cacheBytes = signals.find(({ signal }) => signal === SIGNAL)?.activeCacheBytes ?? 0;
  process.order(ROOM_MIB + BELOW_MIB + Math.ceil(cacheBytes / MIB));
  await service.recorded('evicting');
}

/** What is available once it holds still. After an OOM kill or a start, it takes some ticks to get there. */
async function steadyAvailableMib(service: Service): Promise<number> {
  const readings: number[] = [];
  for (let round = 0; round < MOST_READINGS; round += 1) {
    const mib = await freshAvailableMib(service);
    if (Math.abs(mib - (readings.at(-1) ?? Number.NaN)) <= STEADY_MIB) return mib;
    readings.push(mib);
  }
  throw new Error(`${SIGNAL} does not hold still; in MiB: ${readings.map(Math.round).join(', ')}`);
}

/** By a tick that has not begun yet: the last one may have seen the shortage before this one. */
async function freshAvailableMib(service: Service): Promise<number> {
  const sinceMs = Date.now();
  const { signals } = await service.state((state) => tickBeganMs(state) >= sinceMs, 'a new tick');
  const { available = Number.NaN, ownProtectedBytes = 0 } =
    signals.find(({ signal }) => signal === SIGNAL) ?? {};
  return (available - ownProtectedBytes) / MIB;
}
