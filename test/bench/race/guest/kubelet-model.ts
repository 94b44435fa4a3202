import { setTimeout as delay } from 'node:timers/promises';
import { counter, MIB, numberIn } from '../../../kernel/guest/machine.ts';
import { meminfoMib } from '../../support/guest.ts';
import { THRESHOLD_MIB } from '../stories.ts';
import type { RacePod } from './pods.ts';

const INTERVAL_MS = 10_000;
const GRACE_MS = 1000;

/**
 * The kubelet's eviction loop on cgroup v2, until `signal` aborts; `phase` is the part of an interval before its first check.
 * It flatters the kubelet, whose statistics of pods are seconds old and whose runtime takes time to stop a container.
 */
export async function runKubeletModel(
  pods: readonly RacePod[],
  phase: number,
  signal: AbortSignal,
): Promise<void> {
  const wait = async (ms: number): Promise<boolean> => await delay(ms, true, { signal }).catch(() => false);
  for (let waitMs = phase * INTERVAL_MS; await wait(waitMs); ) {
    const running = availableMib() < THRESHOLD_MIB ? pods.filter(({ load }) => load.isRunning) : [];
    // All priorities are equal here.
    const victim = running.toSorted((a, b) => overRequestMib(b) - overRequestMib(a))[0]?.load;
    waitMs = victim === undefined ? INTERVAL_MS : 0;
    if (victim === undefined) continue;
    victim.child.kill('SIGTERM');
    await wait(GRACE_MS);
    victim.child.kill('SIGKILL');
    await victim.closed;
  }
}

function availableMib(): number {
  const stat = (key: string): number => counter('', 'memory.stat', key) / MIB;
  return meminfoMib('MemTotal') - (stat('anon') + stat('file') - stat('inactive_file'));
}

function overRequestMib({ pod: { cgroup }, plan }: RacePod): number {
  const workingSetBytes =
    numberIn(cgroup, 'memory.current') - counter(cgroup, 'memory.stat', 'inactive_file');
  return workingSetBytes / MIB - (plan.requestMib ?? 0);
}
