// Stories that test the agent's verdict on protection.

import { sleep, writeCgroup } from '#test/kernel/guest/machine.ts';
import { load } from './floods.ts';
import { growUntil } from './shortages.ts';
import { type Play, podOf } from './stage.ts';

/** The agent samples a container that has reread something within this time. */
const SAMPLED_MS = 6000;

/** The databases are frozen during a flood, so they reread their loss only after the agent has been restarted. */
export const restartBeforeRereads: Play = async (stage) => {
  const freeze = (value: '0' | '1'): void => {
    for (const name of ['guaranteed', 'burstable'])
      writeCgroup(podOf(stage, name).cgroup, 'cgroup.freeze', value);
  };
  freeze('1');
  try {
    await podOf(stage, 'neighbour').exec(load('flood 1000 12'));
    await sleep(SAMPLED_MS);
    if ((await stage.agent?.verdict())?.verdict === 'fails')
      throw new Error('protection failed before the restart');
    await stage.agent?.restart();
  } finally {
    freeze('0');
  }
  await sleep(15_000);
};

/** Ten times, a job writes more than the node has left, deletes it, and reads its input again. */
export const scratchFiles: Play = async (stage) => {
  await growUntil(podOf(stage, 'ballast'), 400, 2000);
  const round = [
    'dd if=/dev/zero of=/tmp/scratch bs=1M count=560',
    'rm /tmp/scratch',
    'dd if=archive of=/dev/null bs=1M count=16',
    'sleep 1',
  ].join('; ');
  await stage.subject.start(`for round in $(seq 10); do ${round}; done`);
  await sleep(SAMPLED_MS);
};
