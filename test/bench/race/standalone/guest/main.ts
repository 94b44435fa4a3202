// Runs in the machine: answers each entry from the host with its measurement.

import { readFileSync, writeFileSync } from 'node:fs';
import { listPods, serveEntries } from '#test/bench/support/guest.ts';
import { writeCgroup } from '#test/kernel/guest/machine.ts';
import { tiers } from '#test/kernel/guest/pod.ts';
import { makeParent } from '#test/kernel/guest/test-node.ts';
import { succeed } from '#test/kernel/systemd/commands.ts';
import { type Entry, MACHINES } from '../entries.ts';
import { BYSTANDERS } from '../stories.ts';
import { assertAlone, Contestant } from './contestant.ts';
import { Load, RacePod } from './pods.ts';
import { runStory } from './run-story.ts';

/** dpkg would take a minute under emulation. */
const INSTALL = String.raw`
cp -r /app/packages/lib/. /usr/lib/
cp -r /app/packages/usr /app/nodeqos/etc /
cd /app/nodeqos/usr
cp -r --parents bin lib/systemd lib/sysusers.d /usr/
ln -s /app/nodeqos/usr/lib/nodeqos /usr/lib/
systemd-sysusers
cd /etc/systemd/system
printf '[Slice]\nManagedOOMMemoryPressure=kill\nManagedOOMSwap=kill\n' >kubepods.slice
printf '[Slice]\nMemorySwapMax=0\nCPUWeight=1000\n' >system.slice
systemctl daemon-reload
systemctl reload dbus
systemctl start kubepods.slice
# The slice's ManagedOOM settings have pulled it in.
systemctl stop systemd-oomd.service
sync`;

async function setUpNode(swapMib: number): Promise<void> {
  if (swapMib > 0) await succeed('sh', '-ec', `fallocate -l ${swapMib}M /swap; mkswap /swap; swapon /swap`);
  await succeed('sh', '-ec', INSTALL);
  // Free pages on per-CPU lists are missing from MemAvailable: tens of MiB after a kill, which would shift the next start.
  writeFileSync('/proc/sys/vm/percpu_pagelist_high_fraction', '1000');
  writeCgroup('kubepods.slice', 'cgroup.subtree_control', '+memory +pids');
  for (const tier of tiers('systemd').slice(1)) makeParent(tier);
  // The referee's own program must neither stall nor count as available.
  const mapped = new Set(readFileSync('/proc/self/maps', 'utf8').match(/\/(?:usr|lib|opt)\/\S+$/gm));
  await new Load(['pin', '/app/loads', ...mapped]).ready;
}

/** Starts those that the last story has ended, or all at first. */
async function replaceBystanders(before: readonly RacePod[]): Promise<readonly RacePod[]> {
  return await Promise.all(
    BYSTANDERS.map(async (plan, index) => {
      const old = before[index];
      if (old?.load.isRunning === true) return old;
      await old?.remove();
      const pod = new RacePod(plan, false);
      await pod.load.ready;
      pod.load.proceed();
      return pod;
    }),
  );
}

let previous: Entry | undefined;
let bystanders: readonly RacePod[] = [];
let contestant: Contestant | undefined;

await serveEntries(async (json) => {
  const entry = JSON.parse(json) as Entry;
  if (previous === undefined) await setUpNode(MACHINES[entry.machine].swapMib);
  bystanders = await replaceBystanders(bystanders);
  // An agent's first eviction is its slowest, so every seed gets a new one.
  if (entry.contestant !== previous?.contestant || entry.seed !== previous.seed) {
    await contestant?.stop();
    listPods(bystanders);
    contestant = await Contestant.start(entry.contestant);
  }
  await contestant?.prepare();
  const measurement = await runStory(entry, bystanders, contestant);
  assertAlone(entry.contestant);
  previous = entry;
  return measurement;
});
