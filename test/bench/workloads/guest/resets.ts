// Stories in which another program keeps resetting memory.low, as a kubelet and `systemctl daemon-reload` do.

import { dirname } from 'node:path';
import { sleep, writeCgroup } from '#test/kernel/guest/machine.ts';
import type { Container } from './container.ts';
import { load, onLargeNode } from './floods.ts';
import { allocatingAfterCalm } from './idle-cache.ts';
import { KUBEPODS } from './node.ts';
import { type Play, podOf, type Stage } from './stage.ts';

/** Not a multiple of the agent's interval, so the resets fall on different moments of a tick. */
const RESET_EVERY_MS = 7300;
const SECONDS = 60;

function databases(stage: Stage): readonly Container[] {
  return [podOf(stage, 'guaranteed'), podOf(stage, 'burstable')];
}

const parents = (stage: Stage): readonly string[] => [
  KUBEPODS,
  dirname(podOf(stage, 'burstable').pod.cgroup),
];
const pods = (stage: Stage): readonly string[] => databases(stage).map(({ pod }) => pod.cgroup);
const containers = (stage: Stage): readonly string[] => databases(stage).map(({ cgroup }) => cgroup);

const RESET_CGROUPS = {
  nothing: [],
  parents: [parents],
  containers: [containers],
  all: [parents, pods, containers],
} as const;

type Reset = keyof typeof RESET_CGROUPS;

function withResets(reset: Reset, leftMib: number | undefined, play: Play): Play {
  const resetting: Play = async (stage) => {
    const cgroups = RESET_CGROUPS[reset].flatMap((of) => of(stage));
    const timer = setInterval(() => {
      for (const cgroup of cgroups) writeCgroup(cgroup, 'memory.low', '0');
    }, RESET_EVERY_MS);
    await play(stage).finally(() => clearInterval(timer));
  };
  return onLargeNode(resetting, undefined, leftMib);
}

/** So little is left besides the databases that the agent keeps less memory free than its setting. */
export function idleWithResets(reset: Reset): Play {
  return withResets(reset, 260, () => sleep(SECONDS * 1000));
}

export function allocationWithResets(reset: Reset): Play {
  return withResets(reset, undefined, allocatingAfterCalm(800, 20));
}

export function floodWithResets(reset: Reset, mibPerSecond: number, leftMib?: number): Play {
  return withResets(reset, leftMib, async (stage) => {
    const neighbour = podOf(stage, 'neighbour');
    const pace = await neighbour.exec(load(`flood ${mibPerSecond} ${SECONDS}`));
    neighbour.work = { mibPerSecond: Number(pace) };
  });
}
