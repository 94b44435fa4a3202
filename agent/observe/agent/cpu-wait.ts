import { readFileSync } from 'node:fs';
import { parsePressure } from '#cgroup/tree/parse.ts';

/**
 * The total time for which this process's cgroup has wanted a CPU without running on any, by PSI; undefined if the kernel does not
 * say. It uses the process's own /proc and /sys, which in a pod are not the node's.
 */
export function readOwnCpuWaitMs(root = ''): number | undefined {
  try {
    const [, cgroup] = /^0::(.*)$/m.exec(readFileSync(`${root}/proc/self/cgroup`, 'utf8')) ?? [];
    if (cgroup === undefined) return undefined;
    const pressure = parsePressure(readFileSync(`${root}/sys/fs/cgroup${cgroup}/cpu.pressure`, 'utf8'));
    const totalUs = pressure?.full?.totalUs;
    return totalUs === undefined ? undefined : Number(totalUs) / 1000;
  } catch {
    return undefined;
  }
}
